variable "ami" {
  type        = string
  description = "The AMI from cdh image.ami or Packer"
}

variable "subnets" {
  type        = list(string)
  description = "Subnets of one VPC, whose instances reach AWS's APIs by a public address or a NAT gateway"
}

variable "servers" {
  type        = number
  description = "How many Consul servers to create; 0 if you have servers with the tag consul=server"

  validation {
    condition     = contains([0, 1, 3, 5], var.servers)
    error_message = "Use 3 or 5 servers, 1 for a trial, or 0 to join your own."
  }
}

variable "size" {
  type        = number
  description = "How many Docker hosts the Auto Scaling group has"
  default     = 3
}

variable "token_path" {
  type        = string
  description = "Where the first server stores the join tokens in Parameter Store; null: no TLS or ACLs, only gossip_key_parameter"
  default     = null

  validation {
    condition     = var.token_path == null || can(regex("^(/[A-Za-z0-9_.-]+)+$", var.token_path))
    error_message = "Give a path such as /consul/tokens, without a slash at its end."
  }
}

variable "gossip_key_parameter" {
  type        = string
  description = "Without token_path: the name of the SecureString with the gossip key in Parameter Store; only the instances read it"
  default     = "/consul/gossip-key"

  validation {
    condition     = startswith(var.gossip_key_parameter, "/")
    error_message = "Give the name of the parameter, such as /consul/gossip-key, and not the key."
  }
}

variable "instance_type" {
  type        = string
  description = "Of the AMI's architecture, such as t4g.medium for arm64"
  default     = "t3.medium"
}

variable "volume_size" {
  type        = number
  description = "Of the root volume, in GiB"
  default     = 20
}

variable "security_groups" {
  type        = list(string)
  description = "IDs of further groups for all instances: that of your own servers, or one that admits SSH"
  default     = []
}

variable "key_name" {
  type        = string
  description = "An EC2 key pair for SSH"
  default     = null
}
