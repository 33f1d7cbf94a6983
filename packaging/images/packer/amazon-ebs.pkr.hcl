variable "aws_region" {
  type    = string
  default = "eu-central-1"
}

variable "aws_architecture" {
  type        = string
  description = "amd64, or arm64 for Graviton"
  default     = "amd64"
}

# The AMI inherits the boot mode of Debian's.
source "amazon-ebs" "debian" {
  region          = var.aws_region
  instance_type   = var.aws_architecture == "arm64" ? "t4g.small" : "t3.small"
  ami_name        = local.name
  ami_description = "Consul and Docker at 169.254.1.1"
  ena_support     = true
  imds_support    = "v2.0"
  ssh_username    = "admin"

  source_ami_filter {
    filters = {
      name                = "debian-13-${var.aws_architecture}-*"
      root-device-type    = "ebs"
      virtualization-type = "hvm"
    }
    most_recent = true
    owners      = ["136693071363"] # Debian
  }

  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1 # containers are one hop further away and get no credentials
  }
}
