# The security groups and the roles of the instances.
data "aws_subnet" "first" {
  id = var.subnets[0]
}

data "aws_caller_identity" "current" {}

locals {
  # Partition, region and account. The subnet's own account is another one in a shared VPC.
  arn   = split(":", data.aws_subnet.first.arn)
  scope = "${local.arn[3]}:${data.aws_caller_identity.current.account_id}"

  parameters = "arn:${local.arn[1]}:ssm:${local.scope}:parameter"
}

resource "aws_security_group" "cluster" {
  name_prefix = local.prefix
  description = "Consul and the published ports of containers, between the members"
  vpc_id      = data.aws_subnet.first.vpc_id

  # Not only Consul's ports: a container may publish any port as a service.
  ingress {
    protocol  = "-1"
    from_port = 0
    to_port   = 0
    self      = true
  }

  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}

data "aws_lb_target_group" "served" {
  count = length(var.load_balancer_security_groups) > 0 && var.target_groups != null ? length(var.target_groups) : 0

  arn = var.target_groups[count.index]
}

locals {
  # The ports of the requests and of the health checks, which are TCP for every protocol.
  served = distinct(flatten([
    for group in data.aws_lb_target_group.served : [
      [for protocol in lookup({ UDP = ["udp"], TCP_UDP = ["tcp", "udp"] }, group.protocol, ["tcp"]) : { protocol = protocol, port = group.port }],
      { protocol = "tcp", port = try(tonumber(group.health_check[0].port), group.port) },
    ]
  ]))
}

resource "aws_security_group" "traffic" {
  count = length(var.load_balancer_security_groups) > 0 ? 1 : 0

  name_prefix = "${local.prefix}traffic-"
  description = "The ports of the target groups, from the load balancers"
  vpc_id      = data.aws_subnet.first.vpc_id

  dynamic "ingress" {
    for_each = local.served
    content {
      protocol        = ingress.value.protocol
      from_port       = ingress.value.port
      to_port         = ingress.value.port
      security_groups = var.load_balancer_security_groups
    }
  }

  lifecycle {
    precondition {
      condition     = length(data.aws_lb_target_group.served) > 0
      error_message = "load_balancer_security_groups needs target_groups, whose ports it opens."
    }
  }
}

resource "aws_iam_role" "host" {
  name_prefix = local.prefix
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}

resource "aws_iam_role_policy" "host" {
  role = aws_iam_role.host.name
  policy = templatefile("${path.module}/policy.json.tftpl", {
    parameter = "${local.parameters}${local.has_tokens ? "${local.tokens}/client" : local.gossip_key}"
    groups    = "arn:${local.arn[1]}:autoscaling:${local.scope}:autoScalingGroup:*:autoScalingGroupName/${local.prefix}*"
  })
}

resource "aws_iam_role_policy" "application_secrets" {
  count = local.has_secrets ? 1 : 0

  role = aws_iam_role.host.name
  policy = templatefile("${path.module}/secrets-policy.json.tftpl", {
    parameters = jsonencode(distinct([for name in values(var.application_secrets) : "${local.parameters}${split(":", name)[0]}"]))
  })
}

resource "aws_iam_instance_profile" "host" {
  name_prefix = local.prefix
  role        = aws_iam_role_policy.host.role # no instance starts before its role has the policy
}

# A server's token gives all rights, so the Docker hosts' role must not read it.
resource "aws_iam_role" "server" {
  count = local.has_tokens ? 1 : 0

  name_prefix        = "${local.prefix}server-"
  assume_role_policy = aws_iam_role.host.assume_role_policy
}

resource "aws_iam_role_policy" "server" {
  count = local.has_tokens ? 1 : 0

  role = aws_iam_role.server[0].name
  policy = templatefile("${path.module}/server-policy.json.tftpl", {
    parameters = jsonencode([for name in ["founder", "server", "client"] : "${local.parameters}${local.tokens}/${name}"])
  })
}

# No server can delete a backup. The bucket's own rules expire them.
resource "aws_iam_role_policy" "backups" {
  count = local.has_tokens && local.has_bucket ? 1 : 0

  role = aws_iam_role.server[0].name
  policy = templatefile("${path.module}/backup-policy.json.tftpl", {
    bucket = "arn:${local.arn[1]}:s3:::${var.backup_bucket}"
    prefix = local.cluster
  })
}

resource "aws_iam_instance_profile" "server" {
  count = local.has_tokens ? 1 : 0

  name_prefix = "${local.prefix}server-"
  role        = aws_iam_role_policy.server[0].role
}
