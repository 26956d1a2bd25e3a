resource "aws_cloudwatch_metric_alarm" "<% Name %>" {
  count               = <% Condition %> ? 1 : 0
  alarm_name          = "${local.name}-<% Name %>"
  alarm_description   = "<% Description %>"
  namespace           = "EtcdAppliance"
  metric_name         = "<% Metric %>"
  dimensions          = { Cluster = var.cluster_name }
  statistic           = "<% Statistic %>"
  comparison_operator = "<% Comparison %>"
  threshold           = <% Threshold %>
  period              = 60
  evaluation_periods  = <% Minutes %>
  treat_missing_data  = <% Missing %>
  alarm_actions       = [local.alarm_topic]
  ok_actions          = [local.alarm_topic]
  tags                = var.tags
  depends_on          = [aws_autoscaling_group.cluster, aws_cloudformation_stack.ready]
}
