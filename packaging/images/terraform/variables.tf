variable "name" {
  type        = string
  description = "Sets this cluster apart from others in the region, in tags, parameters and roles; it cannot be changed later"
  default     = null

  validation {
    condition     = var.name == null || (can(regex("^[a-z0-9][a-z0-9-]{0,23}$", var.name)) && var.name != "consul")
    error_message = "Use up to 24 lower-case letters, digits and hyphens, such as shop. The name consul belongs to the cluster without a name."
  }
}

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
  description = "How many Consul servers to create; 0 if you have servers with the tag consul=server, or consul=NAME-server"

  validation {
    condition     = contains([0, 1, 3, 5], var.servers)
    error_message = "Use 3 or 5 servers, 1 for a trial, or 0 to join your own."
  }
}

variable "size" {
  type        = number
  description = "A fixed number of Docker hosts, which each apply restores; beside max_size, it is the minimum"
  default     = null
}

variable "min_size" {
  type        = number
  description = "The fewest Docker hosts; null: size, or 3. An apply keeps the number that a scaling policy has chosen"
  default     = null
}

variable "max_size" {
  type        = number
  description = "The most Docker hosts; null: one more than the minimum"
  default     = null
}

variable "applications" {
  type        = list(string)
  description = "The package's applications that the group runs; null: those of its settings, by default all that keep no data or have data_per_host. Servers run none"
  default     = null

  validation {
    condition     = try(alltrue([for name in var.applications : can(regex("^[a-z0-9][a-z0-9_-]*$", name)) && !contains(["all", "none"], name)]), true)
    error_message = "Give the names of [[applications]] in cdh.toml, such as [\"shop\"]. For none give []."
  }
}

variable "application_secrets" {
  type        = map(string)
  description = "For each application, the name of your SecureString in Parameter Store with its secrets file; NAME:3 selects a version"
  default     = {}
  nullable    = false

  validation {
    condition = alltrue([
      for name, parameter in var.application_secrets :
      can(regex("^[a-z0-9][a-z0-9_-]*$", name)) && can(regex("^(/[A-Za-z0-9_.-]+)+(:[0-9]+)?$", parameter))
    ])
    error_message = "Give names of applications and parameters, such as { shop = \"/shop/env\" }, and not the secrets."
  }
}

variable "target_groups" {
  type        = list(string)
  description = "ARNs of the target groups that get the hosts"
  default     = null
}

variable "load_balancer_security_groups" {
  type        = list(string)
  description = "IDs of the groups that may reach the hosts at the ports of target_groups"
  default     = []
}

variable "cloud_config" {
  type        = string
  description = "Your cloud-config for the group's hosts; its runcmd runs before the instance joins"
  default     = null
  sensitive   = true

  validation {
    condition = var.cloud_config == null || can([
      keys(yamldecode(var.cloud_config)),
      [for key in ["write_files", "runcmd"] : concat(lookup(yamldecode(var.cloud_config), key, []))],
    ])
    error_message = "Give the text of a cloud-config, such as file(\"host.yaml\"): a YAML mapping, in which write_files and runcmd are lists."
  }
}

variable "server_cloud_config" {
  type        = string
  description = "Your cloud-config for the servers; its runcmd runs before the instance joins"
  default     = null
  sensitive   = true

  validation {
    condition = var.server_cloud_config == null || can([
      keys(yamldecode(var.server_cloud_config)),
      [for key in ["write_files", "runcmd"] : concat(lookup(yamldecode(var.server_cloud_config), key, []))],
    ])
    error_message = "Give the text of a cloud-config, such as file(\"host.yaml\"): a YAML mapping, in which write_files and runcmd are lists."
  }
}

variable "backup_bucket" {
  type        = string
  description = "An S3 bucket in this region, which receives the servers' backups below NAME/, or consul/"
  default     = null

  validation {
    condition     = var.backup_bucket == null || can(regex("^[a-z0-9][a-z0-9.-]{2,62}$", var.backup_bucket))
    error_message = "Give the name of the bucket, without s3:// or a path."
  }
}

variable "token_path" {
  type        = string
  description = "Where the first server stores the join tokens in Parameter Store, followed by /NAME, such as /consul/tokens. Give null only for a running cluster that was created without it, and so has no TLS or ACLs"

  validation {
    condition     = var.token_path == null || can(regex("^(/[A-Za-z0-9_.-]+)+$", var.token_path))
    error_message = "Give a path such as /consul/tokens, without a slash at its end."
  }
}

variable "gossip_key_parameter" {
  type        = string
  description = "If token_path is null: the name of the SecureString with the gossip key in Parameter Store; null: /consul/gossip-key, or /consul/NAME/gossip-key"
  default     = null

  validation {
    condition     = startswith(coalesce(var.gossip_key_parameter, "/"), "/")
    error_message = "Give the name of the parameter, such as /consul/gossip-key, and not the key."
  }
}

variable "instance_type" {
  type        = string
  description = "Of the AMI's architecture, such as t4g.medium for arm64"
  default     = "t3.medium"
}

variable "server_ami" {
  type        = string
  description = "The AMI of new servers; null: ami"
  default     = null
}

variable "server_instance_type" {
  type        = string
  description = "The type of new servers; null: instance_type"
  default     = null
}

variable "encrypted" {
  type        = bool
  description = "Whether to encrypt the root volumes of new instances"
  default     = true
}

variable "kms_key" {
  type        = string
  description = "The ARN of the key for that, which must admit Auto Scaling's service-linked role; null: the account's default key"
  default     = null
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
