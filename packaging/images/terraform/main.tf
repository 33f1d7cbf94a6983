# Consul servers, and an Auto Scaling group of Docker hosts that rolls to a new image: change var.ami and apply.
# A new host enters service only if its applications serve (join.py), and no old host is terminated before that.
# With var.token_path the cluster is one of `init` and `join`, with TLS and ACLs (member.py).
terraform {
  required_version = ">= 1.5"
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.40, < 7"
    }
  }
}

locals {
  roles = toset(["server", "client"])
  hook  = "check"

  # A name has no dot, so no cluster's prefix begins with that of another one, which the hosts' policy relies on.
  cluster = coalesce(var.name, "consul")
  prefix  = var.name == null ? "consul-docker-host-" : "cdh-${var.name}."
  tags    = { for role in local.roles : role => var.name == null ? role : "${var.name}-${role}" }

  has_tokens = var.token_path != null
  tokens     = local.has_tokens ? join("/", compact([var.token_path, var.name])) : ""
  gossip_key = coalesce(var.gossip_key_parameter, join("/", compact(["/consul", var.name, "gossip-key"])))

  has_bucket = var.backup_bucket != null
  backups    = local.has_bucket ? "${var.backup_bucket}/${local.cluster}" : ""

  min_size = coalesce(var.min_size, var.size, min(3, coalesce(var.max_size, 3)))
  max_size = coalesce(var.max_size, local.min_size + 1)
}

resource "aws_launch_template" "host" {
  for_each = local.roles

  name_prefix            = "${local.prefix}${each.key}-"
  image_id               = each.key == "server" ? coalesce(var.server_ami, var.ami) : var.ami
  instance_type          = each.key == "server" ? coalesce(var.server_instance_type, var.instance_type) : var.instance_type
  key_name               = var.key_name
  vpc_security_group_ids = concat([aws_security_group.cluster.id], var.security_groups, each.key == "client" ? aws_security_group.traffic[*].id : [])
  user_data              = local.user_data[each.key]
  update_default_version = true

  block_device_mappings {
    device_name = "/dev/xvda"
    ebs {
      volume_size = var.volume_size
      encrypted   = var.encrypted ? true : null # false would contradict an encrypted AMI
      kms_key_id  = var.kms_key
    }
  }

  iam_instance_profile {
    name = each.key == "server" && local.has_tokens ? aws_iam_instance_profile.server[0].name : aws_iam_instance_profile.host.name
  }

  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1 # containers are one hop further away and get no credentials

    # On a client, join.py reads the name of its group there. EC2 then refuses a tag with a space or slash in its key,
    # which the provider's default_tags would give a server. They do not reach the instances of a group.
    instance_metadata_tags = each.key == "client" ? "enabled" : "disabled"
  }

  tag_specifications {
    resource_type = "instance"
    tags          = { consul = local.tags[each.key] }
  }

  lifecycle {
    precondition {
      condition     = length(local.user_data[each.key]) / 4 * 3 <= 16384
      error_message = "With ${each.key == "server" ? "server_" : ""}cloud_config the user data exceeds EC2's 16 KiB. Move files into the image, or write them with `encoding: gz+b64`."
    }
    precondition {
      condition     = local.has_tokens || !local.has_bucket
      error_message = "backup_bucket needs token_path: without it, every host has the servers' role and could read the backups."
    }
    precondition {
      condition     = var.applications == null || length(setsubtract(keys(var.application_secrets), local.applications)) == 0
      error_message = "application_secrets names an application that the group does not run. Add it to applications, or remove its secrets."
    }
    precondition {
      condition     = var.encrypted || var.kms_key == null
      error_message = "kms_key needs encrypted = true."
    }
  }
}

resource "aws_instance" "server" {
  count = var.servers

  subnet_id = element(var.subnets, count.index)
  tags      = { Name = "${local.cluster}-server-${count.index}", consul = local.tags["server"] }

  launch_template {
    id      = aws_launch_template.host["server"].id
    version = aws_launch_template.host["server"].latest_version
  }

  # Servers hold the cluster's data, so a new image or other subnets must not replace them all at once.
  # Replace one at a time: terraform apply -replace='aws_instance.server[0]'
  lifecycle {
    ignore_changes = [launch_template, user_data, subnet_id]
  }
}

resource "aws_autoscaling_group" "docker" {
  name_prefix               = local.prefix
  min_size                  = local.min_size
  max_size                  = local.max_size
  desired_capacity          = var.min_size == null && var.max_size == null ? var.size : null # null: a policy decides
  target_group_arns         = var.target_groups
  vpc_zone_identifier       = var.subnets
  wait_for_capacity_timeout = "45m"
  depends_on                = [aws_instance.server]

  launch_template {
    id      = aws_launch_template.host["client"].id
    version = aws_launch_template.host["client"].latest_version
  }

  # A resource aws_autoscaling_lifecycle_hook would be created after the first instances. The timeout covers the boot,
  # which may load container images for 30 minutes. From then on, join.py sends heartbeats.
  initial_lifecycle_hook {
    name                 = local.hook
    lifecycle_transition = "autoscaling:EC2_INSTANCE_LAUNCHING"
    heartbeat_timeout    = 2100
    default_result       = "ABANDON" # for an image that does not boot
  }

  # No auto_rollback: the provider gives the group the new template before the refresh, so AWS would return to that.
  instance_refresh {
    strategy = "Rolling"
    preferences {
      min_healthy_percentage = 100 # launch before terminating
      max_healthy_percentage = 110
      instance_warmup        = 60
    }
  }

  lifecycle {
    create_before_destroy = true
    ignore_changes        = [initial_lifecycle_hook] # another timeout would replace an existing group

    precondition {
      condition     = local.min_size <= local.max_size
      error_message = "max_size is ${local.max_size}, which is below the minimum of ${local.min_size}. Raise it, or lower min_size or size."
    }
  }
}
