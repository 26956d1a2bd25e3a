terraform {
  required_version = ">= 1.3"
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.100"
    }
  }
}

data "aws_caller_identity" "current" {}
data "aws_partition" "current" {}
data "aws_region" "current" {}

data "aws_ssm_parameter" "image" {
  count = startswith(var.image_id, "/") ? 1 : 0
  name  = var.image_id
}

# Only a mapping with the name of the image's root device encrypts the root volume.
data "aws_ami" "image" {
  include_deprecated = true # a pinned image stays usable

  filter {
    name   = "image-id"
    values = [local.image_id]
  }

  lifecycle {
    postcondition {
      condition     = self.root_device_type == "ebs"
      error_message = "The root volume of image_id is not on EBS, so the module cannot encrypt it. Choose another image."
    }
  }
}

data "aws_ec2_instance_type" "cluster" {
  count         = local.iops > 3000 || local.throughput > 125 ? 1 : 0
  instance_type = var.instance_type
}

# This fails the plan if a group does not exist.
data "aws_security_group" "clients" {
  for_each = var.client_security_groups
  id       = each.value
}

locals {
  account   = data.aws_caller_identity.current.account_id
  partition = data.aws_partition.current.partition
  region    = data.aws_region.current.id

  name          = "etcd-cluster-${var.cluster_name}"
  keep_tag      = "etcd-appliance:keep"
  image_id      = try(data.aws_ssm_parameter.image[0].insecure_value, var.image_id)
  spans_regions = length(var.active_regions) > 0
  group_region  = local.spans_regions ? "*" : local.region
  one_more      = 100 + ceil(100 / var.instance_count) # percentage with one additional instance

  hosted_zone_id      = var.create_hosted_zone ? aws_route53_zone.cluster[0].zone_id : var.hosted_zone_id
  archive_bucket      = var.create_archive_bucket ? aws_s3_bucket.archive[0].bucket : var.archive_bucket
  archive             = local.archive_bucket == "none" ? "" : "s3://${local.archive_bucket}/${var.cluster_name}"
  restore_parts       = split("/", "${var.restore_from}///")
  release_in_s3       = trimprefix(var.release, "s3://")
  settings            = join("\n", [for name, value in var.settings : "${name}=${value}"])
  authority_key       = var.tls ? aws_kms_alias.authority[0].name : ""
  gives_certificates  = var.tls && var.role_certificates
  peer_security_group = local.spans_regions ? aws_security_group.cluster.id : ""

  # The variables default to null, because another launch template replaces every instance.
  iops       = coalesce(var.volume_iops, 3000)
  throughput = coalesce(var.volume_throughput, 125)

  # The defaults add no line, because other user data replaces every instance.
  access   = var.authentication ? "" : "ETCD_APPLIANCE_AUTHENTICATION=false\n"
  ports    = var.separate_ports == "auto" ? "" : "ETCD_APPLIANCE_SEPARATE_PORTS=${var.separate_ports}\n"
  recovery = var.on_quorum_loss == "recover" ? "ETCD_APPLIANCE_ON_QUORUM_LOSS=recover\nETCD_APPLIANCE_RECOVER_AFTER=15s\n" : ""
}

# Terraform refuses to destroy the zone, the archive and the key. The claim in the
# zone is needed to detect a total loss, and a new cluster can continue the
# archive. To destroy the rest, first remove these from the state.
resource "aws_route53_zone" "cluster" {
  count = var.create_hosted_zone ? 1 : 0
  tags  = var.tags
  name  = var.hosted_zone

  vpc {
    vpc_id = var.vpc_id
  }

  lifecycle {
    prevent_destroy = true
    ignore_changes  = [vpc] # others are associated by aws_route53_zone_association
  }
}

resource "aws_s3_bucket" "archive" {
  count         = var.create_archive_bucket ? 1 : 0
  tags          = var.tags
  bucket_prefix = substr("${local.name}-", 0, 37)

  lifecycle {
    prevent_destroy = true
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "archive" {
  count  = var.create_archive_bucket ? 1 : 0
  bucket = aws_s3_bucket.archive[0].bucket

  rule {
    apply_server_side_encryption_by_default {
      sse_algorithm = "AES256"
    }
  }
}

resource "aws_s3_bucket_versioning" "archive" {
  count  = var.create_archive_bucket ? 1 : 0
  bucket = aws_s3_bucket.archive[0].bucket

  versioning_configuration {
    status = "Enabled"
  }
}

resource "aws_s3_bucket_public_access_block" "archive" {
  count                   = var.create_archive_bucket ? 1 : 0
  bucket                  = aws_s3_bucket.archive[0].bucket
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

resource "aws_s3_bucket_policy" "archive" {
  count  = var.create_archive_bucket ? 1 : 0
  bucket = aws_s3_bucket.archive[0].bucket
  policy = jsonencode(<% BucketPolicy %>)

  depends_on = [aws_s3_bucket_public_access_block.archive] # S3 refuses two changes at a time
}

resource "aws_s3_bucket_lifecycle_configuration" "archive" {
  count  = var.create_archive_bucket ? 1 : 0
  bucket = aws_s3_bucket.archive[0].bucket

  rule {
    id     = "snapshot"
    status = "Enabled"
    filter {
      prefix = "${var.cluster_name}/snapshot/"
    }
    transition {
      days          = 90
      storage_class = "GLACIER_IR"
    }
  }

  dynamic "rule" {
    for_each = { hourly = 7, events = 36, verified = 36 }
    content {
      id     = rule.key
      status = "Enabled"
      filter {
        prefix = "${var.cluster_name}/${rule.key}/"
      }
      expiration {
        days = rule.value
      }
    }
  }

  rule {
    id     = "versions"
    status = "Enabled"
    filter {}
    noncurrent_version_expiration {
      noncurrent_days = 7
    }
    expiration {
      expired_object_delete_marker = true
    }
  }

  rule {
    id     = "uploads"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload {
      days_after_initiation = 1
    }
  }
}

# The rules are resources of their own, because the daemons of a cluster in
# several regions add others, which Terraform would delete.
resource "aws_security_group" "cluster" {
  name_prefix = "${local.name}-"
  tags        = var.tags
  description = "etcd cluster ${var.cluster_name}"
  vpc_id      = var.vpc_id

  lifecycle {
    create_before_destroy = true
    ignore_changes        = [name_prefix, description] # so they keep the first name of the cluster

    postcondition {
      condition     = self.description == "etcd cluster ${var.cluster_name}"
      error_message = "A new cluster_name would create an empty cluster, and delete the old one. Keep the name, or use a second module with restore_from."
    }
  }
}

resource "aws_vpc_security_group_ingress_rule" "clients" {
  for_each          = toset(var.client_cidrs)
  security_group_id = aws_security_group.cluster.id
  description       = "clients"
  ip_protocol       = "tcp"
  from_port         = 2379
  to_port           = 2379
  cidr_ipv4         = each.value
}

resource "aws_vpc_security_group_ingress_rule" "http_clients" {
  for_each          = toset(var.tls ? var.client_cidrs : [])
  security_group_id = aws_security_group.cluster.id
  description       = "HTTP clients"
  ip_protocol       = "tcp"
  from_port         = 2383
  to_port           = 2383
  cidr_ipv4         = each.value
}

resource "aws_vpc_security_group_ingress_rule" "external" {
  count             = var.join == "" ? 0 : 1
  security_group_id = aws_security_group.cluster.id
  description       = "external members"
  ip_protocol       = "tcp"
  from_port         = 2380
  to_port           = 2380
  cidr_ipv4         = var.client_cidrs[0]

  lifecycle {
    precondition {
      condition     = length(var.client_cidrs) > 0
      error_message = "Set the first of client_cidrs to the range of the members in join."
    }
  }
}

resource "aws_vpc_security_group_ingress_rule" "certificates" {
  for_each          = toset(local.gives_certificates ? var.client_cidrs : [])
  security_group_id = aws_security_group.cluster.id
  description       = "certificates"
  ip_protocol       = "tcp"
  from_port         = 2382
  to_port           = 2382
  cidr_ipv4         = each.value
}

# The keys are names, because Terraform must know them when it plans, and may not know the ID of a
# group that it is about to create.
resource "aws_vpc_security_group_ingress_rule" "client_groups" {
  for_each                     = var.client_security_groups
  security_group_id            = aws_security_group.cluster.id
  description                  = "clients"
  ip_protocol                  = "tcp"
  from_port                    = 2379
  to_port                      = 2379
  referenced_security_group_id = each.value
}

resource "aws_vpc_security_group_ingress_rule" "http_client_groups" {
  for_each                     = var.tls ? var.client_security_groups : {}
  security_group_id            = aws_security_group.cluster.id
  description                  = "HTTP clients"
  ip_protocol                  = "tcp"
  from_port                    = 2383
  to_port                      = 2383
  referenced_security_group_id = each.value
}

resource "aws_vpc_security_group_ingress_rule" "certificate_groups" {
  for_each                     = local.gives_certificates ? var.client_security_groups : {}
  security_group_id            = aws_security_group.cluster.id
  description                  = "certificates"
  ip_protocol                  = "tcp"
  from_port                    = 2382
  to_port                      = 2382
  referenced_security_group_id = each.value
}

resource "aws_vpc_security_group_ingress_rule" "http_members" {
  security_group_id            = aws_security_group.cluster.id
  description                  = "members"
  ip_protocol                  = "tcp"
  from_port                    = 2383
  to_port                      = 2383
  referenced_security_group_id = aws_security_group.cluster.id
}

resource "aws_vpc_security_group_ingress_rule" "members" {
  security_group_id            = aws_security_group.cluster.id
  description                  = "members"
  ip_protocol                  = "tcp"
  from_port                    = 2379
  to_port                      = 2381
  referenced_security_group_id = aws_security_group.cluster.id
}

resource "aws_vpc_security_group_egress_rule" "all" {
  security_group_id = aws_security_group.cluster.id
  ip_protocol       = "-1"
  cidr_ipv4         = "0.0.0.0/0"
}

resource "aws_iam_role" "instance" {
  name_prefix = substr("${local.name}-", 0, 38)
  tags        = merge(var.tags, { "etcd-appliance:archive" = "${local.archive_bucket}/${var.cluster_name}/" })
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "ec2.${data.aws_partition.current.dns_suffix}" }
      Action    = "sts:AssumeRole"
    }]
  })

  permissions_boundary = var.permissions_boundary
}

resource "aws_iam_role_policy" "instance" {
  name = "etcd-appliance"
  role = aws_iam_role.instance.name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = concat(
      <% Policy %>.Statement,
      [for s in [{ Sid = "ReadRelease", Effect = "Allow", Action = "s3:GetObject", Resource = var.release_object_arn }] : s if var.release_object_arn != ""],
      [for s in [
        <% Replace %>
      ] : s if var.replace_unhealthy_after != "off"],
      [for s in [
        <% Peers %>
      ] : s if local.spans_regions],
      [for s in [
        <% Archive %>
      ] : s if local.archive != ""],
      [for s in [
        <% Restore %>
      ] : s if startswith(var.restore_from, "s3://")],
      [for s in [
        <% ReadSource %>
      ] : s if startswith(var.release, "s3://")],
      [for s in [
        <% Logs %>
      ] : s if var.cloudwatch],
      [for s in [
        <% Alarm %>
      ] : s if var.cloudwatch],
      [for s in [
        <% Signal %>
      ] : s if local.signal_stack != ""],
      [for s in [
        <% Login %>
      ] : s if var.session_manager],
    )
  })
}

# A copy that runs must not read the later writes of its original.
resource "aws_iam_role_policy" "restored" {
  count = startswith(var.restore_from, "s3://") && local.signal_stack != "" ? 1 : 0
  name  = "restored"
  role  = aws_iam_role.instance.name
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      <% Restored %>
    ]
  })

  depends_on = [aws_cloudformation_stack.ready]
}

resource "aws_iam_role_policy_attachment" "more" {
  count      = length(var.managed_policies)
  role       = aws_iam_role.instance.name
  policy_arn = var.managed_policies[count.index]
}

resource "aws_iam_instance_profile" "instance" {
  name_prefix = substr("${local.name}-", 0, 38)
  tags        = var.tags
  role        = aws_iam_role.instance.name
}

# The members cannot renew their certificates without this key.
resource "aws_kms_key" "authority" {
  count                    = var.tls && var.authority_key_arn == "" ? 1 : 0
  tags                     = merge(var.tags, { "etcd-appliance:cluster" = var.cluster_name })
  description              = "Certificate authority of the etcd cluster ${var.cluster_name}"
  customer_master_key_spec = "RSA_3072"
  key_usage                = "SIGN_VERIFY"
  policy = jsonencode(<% KeyPolicy %>)

  lifecycle {
    prevent_destroy = true
  }
}

# Without the bypass, the provider would give the key KMS's default policy when this
# resource is destroyed. That lets every IAM principal with kms:Sign become root.
resource "aws_kms_key_policy" "authority" {
  count                              = var.tls && var.authority_key_arn != "" ? 1 : 0
  key_id                             = var.authority_key_arn
  bypass_policy_lockout_safety_check = true
  policy = jsonencode(<% KeyPolicy %>)
}

resource "aws_kms_alias" "authority" {
  count         = var.tls ? 1 : 0
  name          = "alias/etcd-${var.cluster_name}"
  target_key_id = var.authority_key_arn == "" ? aws_kms_key.authority[0].key_id : var.authority_key_arn

  # rekey moves the alias. Moving it back would let a key sign that was rotated out.
  lifecycle {
    ignore_changes = [target_key_id]
  }
}

# The volumes of a terminated instance can have writes that the archive lacks. A
# stack creates the rule, because aws_rbin_rule of provider 5 refuses EBS_VOLUME.
resource "aws_cloudformation_stack" "volume_rule" {
  count = var.keep_volumes_days > 0 ? 1 : 0
  name  = "${local.name}-volume-rule"
  tags  = var.tags
  template_body = jsonencode({
    Resources = {
      VolumeRule = {
        Type = "AWS::Rbin::Rule"
        Properties = {
          Description     = "Volumes of the etcd cluster ${var.cluster_name}"
          ResourceType    = "EBS_VOLUME"
          ResourceTags    = [{ ResourceTagKey = local.keep_tag, ResourceTagValue = var.cluster_name }]
          RetentionPeriod = { RetentionPeriodUnit = "DAYS", RetentionPeriodValue = var.keep_volumes_days }
          Tags            = [{ Key = local.keep_tag, Value = var.cluster_name }]
        }
      }
    }
  })
}

resource "aws_launch_template" "cluster" {
  name_prefix            = "${local.name}-"
  tags                   = var.tags
  image_id               = local.image_id
  instance_type          = var.instance_type
  vpc_security_group_ids = [aws_security_group.cluster.id]

  iam_instance_profile {
    arn = aws_iam_instance_profile.instance.arn
  }

  # Version 1 of the metadata service is never used. One hop is enough for the
  # container too, because it uses the network of the host.
  metadata_options {
    http_endpoint               = "enabled"
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }

  block_device_mappings {
    device_name = "/dev/sdf"
    ebs {
      volume_type           = "gp3"
      volume_size           = var.volume_size
      iops                  = var.volume_iops
      throughput            = var.volume_throughput
      encrypted             = true
      kms_key_id            = var.kms_key_arn
      delete_on_termination = true
    }
  }

  block_device_mappings {
    device_name = data.aws_ami.image.root_device_name
    ebs {
      encrypted             = true
      kms_key_id            = var.kms_key_arn
      delete_on_termination = true
    }
  }

  # The group ignores changes of its tags, so the instances get theirs from here.
  dynamic "tag_specifications" {
    for_each = length(var.tags) == 0 ? [] : ["instance"]
    content {
      resource_type = tag_specifications.value
      tags          = var.tags
    }
  }

  # The tag is set without a rule too, so that keep_volumes_days applies to running instances.
  tag_specifications {
    resource_type = "volume"
    tags          = merge(var.tags, { (local.keep_tag) = var.cluster_name })
  }

  user_data = base64encode(<<-EOT
    <% UserData %>
  EOT
  )

  lifecycle {
    precondition {
      condition     = local.iops <= max(3000, 500 * var.volume_size)
      error_message = "A gp3 volume has at most 500 IOPS for each GiB. Set volume_size to ${ceil(local.iops / 500)} or more."
    }
    precondition {
      condition     = 4 * local.throughput <= local.iops
      error_message = "A gp3 volume needs 4 IOPS for each MiB/s. Set volume_iops to ${4 * local.throughput} or more."
    }
    precondition {
      condition = alltrue([for t in data.aws_ec2_instance_type.cluster : coalesce(t.ebs_performance_maximum_iops, 0) == 0 ? true : (
        local.iops <= max(3000, t.ebs_performance_maximum_iops) && local.throughput <= max(125, t.ebs_performance_maximum_throughput / 1.048576)
      )])
      error_message = "The instance type cannot use that much of a volume. Choose a larger instance_type, or lower volume_iops and volume_throughput."
    }
    precondition {
      condition     = var.create_hosted_zone == (var.hosted_zone_id == "")
      error_message = "Set either create_hosted_zone to false and hosted_zone_id to the ID of the zone, or neither."
    }
    precondition {
      condition     = var.restore_from == "" || var.archive_bucket != "none"
      error_message = "restore_from needs an archive: set create_archive_bucket, or archive_bucket to a bucket."
    }
    precondition {
      condition     = var.create_archive_bucket || var.archive_bucket != ""
      error_message = "With create_archive_bucket = false, set archive_bucket to an existing bucket, or to none for no archive."
    }
    precondition {
      condition     = !var.create_archive_bucket || var.archive_bucket == ""
      error_message = "To use an existing archive_bucket, or none, set create_archive_bucket to false."
    }
    precondition {
      condition     = !var.create_archive_bucket || !local.spans_regions
      error_message = "A cluster in several regions needs an existing archive_bucket, the same in every region, or none: set create_archive_bucket to false."
    }
    precondition {
      condition     = var.cloudwatch || "${var.alarm_email}${var.alarm_topic}" == ""
      error_message = "Without cloudwatch there are no alarms. Leave alarm_email and alarm_topic empty."
    }
    precondition {
      condition     = !var.tls || !local.spans_regions
      error_message = "This module cannot encrypt a cluster in several regions, whose members would trust another key in each. Set tls to false."
    }
  }
}

resource "aws_autoscaling_group" "cluster" {
  name                      = local.name
  vpc_zone_identifier       = var.subnet_ids
  min_size                  = var.instance_count
  max_size                  = var.instance_count * 2 # unhealthy instances may stay until all are replaced
  desired_capacity          = var.instance_count
  health_check_type         = "EC2" # never ELB: without a quorum, it would terminate every member
  health_check_grace_period = 0

  # A canceled refresh leaves a surplus. By default the group would terminate an old
  # member, and keep the instance that has the wrong settings.
  termination_policies = ["NewestInstance"]

  # Do not wait for the instances: if they took too long, Terraform would mark the
  # group as tainted, and replace the whole cluster with the next apply.
  wait_for_capacity_timeout = "0"

  launch_template {
    id      = aws_launch_template.cluster.id
    version = aws_launch_template.cluster.latest_version
  }

  # Launch before terminating, for every kind of replacement.
  instance_maintenance_policy {
    min_healthy_percentage = 100
    max_healthy_percentage = local.one_more
  }

  # Every change of the launch template replaces the instances one by one: the new
  # instance joins before the old one leaves. AWS documents that for an explicit
  # 100 and 100, but not how it rounds another maximum.
  instance_refresh {
    strategy = "Rolling"
    preferences {
      min_healthy_percentage = 100
      max_healthy_percentage = 100
      instance_warmup        = 0
    }
  }

  # The daemon completes the launching hook when its member is a healthy voter, and
  # the terminating hook when the member has left the cluster. An instance that
  # never becomes a member is replaced.
  initial_lifecycle_hook {
    name                 = "etcd-appliance-launching"
    lifecycle_transition = "autoscaling:EC2_INSTANCE_LAUNCHING"
    heartbeat_timeout    = 900
    default_result       = "ABANDON"
  }
  initial_lifecycle_hook {
    name                 = "etcd-appliance-terminating"
    lifecycle_transition = "autoscaling:EC2_INSTANCE_TERMINATING"
    heartbeat_timeout    = 300
    default_result       = "CONTINUE"
  }

  # The commands find the archive by its tag while EC2 cannot return the user data.
  dynamic "tag" {
    for_each = merge({ Name = local.name, "etcd-appliance:archive" = local.archive }, var.tags)
    content {
      key                 = tag.key
      value               = tag.value
      propagate_at_launch = tag.key == "Name"
    }
  }

  # Until the last instance has left, it needs its permissions, the network, and the
  # rule that keeps its volumes.
  depends_on = [
    aws_cloudformation_stack.volume_rule,
    aws_iam_role_policy.instance,
    aws_iam_role_policy_attachment.more,
    aws_vpc_security_group_ingress_rule.members,
    aws_vpc_security_group_ingress_rule.http_members,
    aws_vpc_security_group_ingress_rule.external,
    aws_vpc_security_group_egress_rule.all,
  ]

  lifecycle {
    ignore_changes = [tag] # etcd-appliance roll sets the tag etcd-version, which Terraform would delete
  }
}

<% Balancer %>

<% Monitoring %>
