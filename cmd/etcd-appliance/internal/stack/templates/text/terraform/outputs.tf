output "endpoint" {
  description = "Client URL, which resolves to all members"
  value       = "${var.tls ? "https" : "http"}://${var.cluster_name}.${var.hosted_zone}:2379"
}

output "http_endpoint" {
  description = "URL for clients that use HTTP and not gRPC"
  value       = var.tls ? "https://${var.cluster_name}.${var.hosted_zone}:2383" : "http://${var.cluster_name}.${var.hosted_zone}:2379"
}

output "load_balancer_endpoint" {
  description = "Client URL of the load balancer, or none"
  value       = var.load_balancer ? "${var.tls ? "https" : "http"}://lb.${var.cluster_name}.${var.hosted_zone}:2379" : "none"
}

output "discovery_srv" {
  description = "Value for etcdctl --discovery-srv"
  value       = "${var.cluster_name}.${var.hosted_zone}"
}

output "hosted_zone_id" {
  description = "ID of the hosted zone"
  value       = local.hosted_zone_id
}

output "archive" {
  description = "Location of the archive, for etcd-appliance archive list, or none"
  value       = coalesce(local.archive, "none")
}

output "group_name" {
  description = "Name of the Auto Scaling group"
  value       = aws_autoscaling_group.cluster.name
}

output "security_group_id" {
  description = "Security group of the instances"
  value       = aws_security_group.cluster.id
}

output "role_arn" {
  description = "ARN of the instance role"
  value       = aws_iam_role.instance.arn
}

output "alarm_topic" {
  description = "SNS topic of the alarms, or none"
  value       = coalesce(local.alarm_topic, "none")
}
