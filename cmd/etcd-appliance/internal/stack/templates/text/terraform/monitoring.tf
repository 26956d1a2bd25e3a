locals {
  log_group    = var.cloudwatch ? "/etcd-appliance/${var.cluster_name}" : ""
  alarm_topic  = var.cloudwatch ? coalesce(var.alarm_topic, one(aws_sns_topic.alarms[*].arn)) : ""
  signal_stack = var.wait_for_cluster && !local.spans_regions && var.join == "" ? "${local.name}-ready" : ""
}

# The apply waits here for the signal of the leader. A timeout taints only this
# resource, and never the group.
resource "aws_cloudformation_stack" "ready" {
  count = local.signal_stack == "" ? 0 : 1
  name  = local.signal_stack
  tags  = var.tags
  template_body = jsonencode({
    Resources = { Group = { Type = "AWS::CloudFormation::WaitCondition", CreationPolicy = { ResourceSignal = { Timeout = "PT30M" } } } }
  })

  timeouts {
    create = "40m"
  }

  depends_on = [aws_autoscaling_group.cluster]
}

# Terraform must know at plan time whether to create the topic, and may not know
# the ARN of yours yet. An unused topic costs nothing.
resource "aws_sns_topic" "alarms" {
  count = var.cloudwatch ? 1 : 0
  name  = local.name
  tags  = var.tags
}

resource "aws_sns_topic_subscription" "email" {
  count     = var.cloudwatch && var.alarm_email != "" ? 1 : 0
  topic_arn = local.alarm_topic
  protocol  = "email"
  endpoint  = var.alarm_email
}

resource "aws_vpc_security_group_ingress_rule" "metrics" {
  count             = var.metrics_cidr == "" ? 0 : 1
  security_group_id = aws_security_group.cluster.id
  description       = "metrics"
  ip_protocol       = "tcp"
  from_port         = 2381
  to_port           = 2381
  cidr_ipv4         = var.metrics_cidr
}

# The names of dashboards are unique in the whole account.
resource "aws_cloudwatch_dashboard" "cluster" {
  count          = var.cloudwatch ? 1 : 0
  dashboard_name = "${local.name}-${local.region}"
  dashboard_body = <<-END
    <% Dashboard %>
  END
}

<% Alarms %>
