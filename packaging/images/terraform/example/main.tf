# The application "shop" at port 80 of an Auto Scaling group, behind a public load balancer. Copy this file into a
# project that has a clone of consul-docker-host in vendor/cdh. The hosts also get the cloud-config host.yaml, if it exists.
variable "ami" {
  type = string
}

variable "subnets" {
  type        = list(string)
  description = "Public subnets in at least two zones"
}

variable "bucket" {
  type        = string
  description = "For the backups. Terraform does not own it, so that they outlive the cluster"
}

variable "key_name" {
  type        = string
  description = "An EC2 key pair"
}

variable "admin_network" {
  type        = string
  description = "From where SSH is admitted, such as 192.0.2.1/32"
}

module "cluster" {
  source = "./vendor/cdh/packaging/images/terraform"

  name       = "shop"
  ami        = var.ami
  subnets    = var.subnets
  servers    = 3
  token_path = "/consul/tokens" # TLS and ACLs

  min_size     = 2
  max_size     = 10
  applications = ["shop"]
  cloud_config = fileexists("host.yaml") ? file("host.yaml") : null

  application_secrets = { shop = "/shop/env" } # names in Parameter Store

  target_groups                 = [aws_lb_target_group.shop.arn]
  load_balancer_security_groups = [aws_security_group.load_balancer.id]

  backup_bucket   = var.bucket
  key_name        = var.key_name
  security_groups = [aws_security_group.ssh.id]
}

resource "aws_autoscaling_policy" "cpu" {
  name                   = "cpu"
  autoscaling_group_name = module.cluster.group
  policy_type            = "TargetTrackingScaling"

  target_tracking_configuration {
    target_value = 60
    predefined_metric_specification {
      predefined_metric_type = "ASGAverageCPUUtilization"
    }
  }
}

data "aws_subnet" "first" {
  id = var.subnets[0]
}

resource "aws_security_group" "ssh" {
  name_prefix = "shop-ssh-"
  vpc_id      = data.aws_subnet.first.vpc_id

  ingress {
    protocol    = "tcp"
    from_port   = 22
    to_port     = 22
    cidr_blocks = [var.admin_network]
  }
}

resource "aws_security_group" "load_balancer" {
  name_prefix = "shop-load-balancer-"
  vpc_id      = data.aws_subnet.first.vpc_id

  ingress {
    protocol    = "tcp"
    from_port   = 80
    to_port     = 80
    cidr_blocks = ["0.0.0.0/0"]
  }

  egress {
    protocol    = "tcp"
    from_port   = 80
    to_port     = 80
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_lb" "shop" {
  name_prefix     = "shop-"
  subnets         = var.subnets
  security_groups = [aws_security_group.load_balancer.id]
}

resource "aws_lb_target_group" "shop" {
  name_prefix          = "shop-"
  vpc_id               = data.aws_subnet.first.vpc_id
  protocol             = "HTTP"
  port                 = 80
  deregistration_delay = 30
}

resource "aws_lb_listener" "http" {
  load_balancer_arn = aws_lb.shop.arn
  protocol          = "HTTP"
  port              = 80

  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.shop.arn
  }
}

output "group" {
  value = module.cluster.group
}

output "url" {
  value = "http://${aws_lb.shop.dns_name}/"
}
