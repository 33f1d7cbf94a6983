# Consul servers, and an Auto Scaling group of Docker hosts that rolls to a new image: change var.ami and apply.
# A new host enters service only if its check passes (join.py), and no old host is terminated before that.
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
  prefix = "consul-docker-host-"
  hook   = "check"
  arguments = {
    server = ["--servers", tostring(var.servers)]
    client = ["--hook", local.hook]
  }
  by_gossip_key = {
    for role, arguments in local.arguments : role => yamlencode({
      write_files = [{ path = "/run/consul-join.py", content = file("${path.module}/join.py") }]
      runcmd      = [concat(["python3", "/run/consul-join.py", var.gossip_key_parameter], arguments)]
    })
  }

  # Not in /run: a host that is rebooted before it has joined runs member.py again, as its JOIN_TOKEN_COMMAND.
  scripts = "/usr/local/lib/consul-ec2"
  by_token = {
    for role, arguments in { server = [], client = local.arguments.client } : role => yamlencode({
      write_files = [
        for name in ["join.py", "member.py"] :
        { path = "${local.scripts}/${name}", content = file("${path.module}/${name}") }
      ]
      runcmd = [concat(["python3", "${local.scripts}/member.py", var.token_path, role], arguments)]
    })
  }

  has_tokens = var.token_path != null
  user_data  = { for role, text in(local.has_tokens ? local.by_token : local.by_gossip_key) : role => "#cloud-config\n${text}" }
}

resource "aws_launch_template" "host" {
  for_each = local.user_data

  name_prefix            = "${local.prefix}${each.key}-"
  image_id               = var.ami
  instance_type          = var.instance_type
  key_name               = var.key_name
  vpc_security_group_ids = concat([aws_security_group.cluster.id], var.security_groups)
  user_data              = base64encode(each.value)
  update_default_version = true

  block_device_mappings {
    device_name = "/dev/xvda"
    ebs {
      volume_size = var.volume_size
    }
  }

  iam_instance_profile {
    name = each.key == "server" && local.has_tokens ? aws_iam_instance_profile.server[0].name : aws_iam_instance_profile.host.name
  }

  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1         # containers are one hop further away and get no credentials
    instance_metadata_tags      = "enabled" # join.py reads the name of its group there
  }

  tag_specifications {
    resource_type = "instance"
    tags          = { consul = each.key }
  }
}

resource "aws_instance" "server" {
  count = var.servers

  subnet_id = element(var.subnets, count.index)
  tags      = { Name = "consul-server-${count.index}", consul = "server" }

  launch_template {
    id      = aws_launch_template.host["server"].id
    version = aws_launch_template.host["server"].latest_version
  }

  # Servers hold the cluster's data, so a new image must not replace them all at once. Replace one at a time:
  # terraform apply -replace='aws_instance.server[0]'
  lifecycle {
    ignore_changes = [launch_template, user_data]
  }
}

resource "aws_autoscaling_group" "docker" {
  name_prefix               = local.prefix
  min_size                  = var.size
  max_size                  = var.size + 1
  desired_capacity          = var.size
  vpc_zone_identifier       = var.subnets
  wait_for_capacity_timeout = "15m"
  depends_on                = [aws_instance.server]

  launch_template {
    id      = aws_launch_template.host["client"].id
    version = aws_launch_template.host["client"].latest_version
  }

  # A resource aws_autoscaling_lifecycle_hook would be created after the first instances.
  initial_lifecycle_hook {
    name                 = local.hook
    lifecycle_transition = "autoscaling:EC2_INSTANCE_LAUNCHING"
    heartbeat_timeout    = 900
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
  }
}

output "group" {
  description = "The name of the Auto Scaling group"
  value       = aws_autoscaling_group.docker.name
}
