locals {
  balanced_ports = slice([2379, 2383], 0, !var.load_balancer ? 0 : var.tls ? 2 : 1)
}

resource "aws_security_group" "balancer" {
  count       = var.load_balancer ? 1 : 0
  tags        = var.tags
  name_prefix = "${local.name}-lb-"
  description = "load balancer of the etcd cluster ${var.cluster_name}"
  vpc_id      = var.vpc_id

  dynamic "ingress" {
    for_each = local.balanced_ports
    content {
      protocol        = "tcp"
      from_port       = ingress.value
      to_port         = ingress.value
      cidr_blocks     = var.client_cidrs
      security_groups = values(var.client_security_groups)
    }
  }

  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_vpc_security_group_ingress_rule" "balancer" {
  for_each                     = toset(var.load_balancer ? ["2379", "2381", "2383"] : [])
  security_group_id            = aws_security_group.cluster.id
  ip_protocol                  = "tcp"
  from_port                    = each.value
  to_port                      = each.value
  referenced_security_group_id = aws_security_group.balancer[0].id
}

resource "aws_lb" "clients" {
  count                            = var.load_balancer ? 1 : 0
  tags                             = var.tags
  name_prefix                      = "etcd-"
  load_balancer_type               = "network"
  internal                         = true
  subnets                          = var.subnet_ids
  security_groups                  = [aws_security_group.balancer[0].id]
  enable_cross_zone_load_balancing = true # a zone usually has only one member

  lifecycle {
    precondition {
      condition     = !local.spans_regions
      error_message = "A load balancer covers only one region. Set load_balancer to false."
    }
  }
}

resource "aws_lb_target_group" "members" {
  count                  = length(local.balanced_ports)
  tags                   = var.tags
  name_prefix            = "etcd-"
  vpc_id                 = var.vpc_id
  protocol               = "TCP"
  port                   = local.balanced_ports[count.index]
  deregistration_delay   = 30
  connection_termination = true
  preserve_client_ip     = false # otherwise an instance cannot reach itself through the load balancer

  health_check {
    protocol            = "HTTP"
    port                = 2381
    path                = "/takes-clients"
    matcher             = "200"
    interval            = 5
    timeout             = 3
    healthy_threshold   = 2
    unhealthy_threshold = 2
  }

  depends_on = [aws_vpc_security_group_ingress_rule.balancer]
}

# A separate resource leaves other target groups of the group attached.
resource "aws_autoscaling_attachment" "members" {
  count                  = length(local.balanced_ports)
  autoscaling_group_name = aws_autoscaling_group.cluster.name
  lb_target_group_arn    = aws_lb_target_group.members[count.index].arn
}

resource "aws_lb_listener" "clients" {
  count             = length(local.balanced_ports)
  tags              = var.tags
  load_balancer_arn = aws_lb.clients[0].arn
  protocol          = "TCP"
  port              = local.balanced_ports[count.index]

  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.members[count.index].arn
  }
}

# The certificates of the members cover this name.
resource "aws_route53_record" "balancer" {
  count   = var.load_balancer ? 1 : 0
  zone_id = local.hosted_zone_id
  name    = "lb.${var.cluster_name}.${var.hosted_zone}"
  type    = "CNAME"
  ttl     = 60
  records = [aws_lb.clients[0].dns_name]
}
