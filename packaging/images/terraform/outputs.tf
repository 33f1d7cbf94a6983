output "group" {
  description = "The name of the Auto Scaling group"
  value       = aws_autoscaling_group.docker.name
}

output "host_role" {
  description = "The name of the IAM role of the group's hosts, for further policies"
  value       = aws_iam_role.host.name
}

output "server_role" {
  description = "The name of the servers' IAM role; without token_path it is that of the hosts"
  value       = local.has_tokens ? aws_iam_role.server[0].name : aws_iam_role.host.name
}

output "security_group" {
  description = "The ID of the security group of all instances, as a source in other groups; the module owns its rules"
  value       = aws_security_group.cluster.id
}
