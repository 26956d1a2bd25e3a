variable "cluster_name" {
  type        = string
  description = "Name of the cluster, such as prod. It starts the cluster's DNS names, and cannot be changed"
  validation {
    condition     = can(regex("^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$", var.cluster_name))
    error_message = "Use lower case letters, digits and hyphens, at most 63."
  }
}

variable "hosted_zone" {
  type        = string
  description = "Name of the private hosted zone, in lower case and without the final dot, such as etcd.internal"
  validation {
    condition     = can(regex("^[a-z0-9_-]+(\\.[a-z0-9_-]+)*$", var.hosted_zone))
    error_message = "Use the name in lower case, without the final dot."
  }
}

# This is a variable of its own because Terraform must know it when it plans, and
# may not know the ID of a zone that it is about to create.
variable "create_hosted_zone" {
  type        = bool
  default     = true
  nullable    = false
  description = "Create the hosted zone. Set to false to use an existing one, and set hosted_zone_id"
}

variable "hosted_zone_id" {
  type        = string
  default     = ""
  nullable    = false
  description = "ID of the existing hosted zone with that name, if create_hosted_zone is false"
}

variable "instance_count" {
  type        = number
  default     = 3
  nullable    = false
  description = "Number of instances, each with one member of the cluster: 1, 3 or 5"
  validation {
    condition     = contains([1, 3, 5], var.instance_count)
    error_message = "Use 1, 3 or 5 instances."
  }
}

variable "etcd_version" {
  type        = string
  default     = "3.7"
  nullable    = false
  description = "etcd version to run. Changing it upgrades a cluster of 3 or 5 instances"
  validation {
    condition     = can(regex("^[0-9]+\\.[0-9]+(\\.[0-9]+)?$", var.etcd_version))
    error_message = "Use a version such as 3.7 or 3.7.1."
  }
}

variable "release" {
  type        = string
  description = "URL of the release to install (https:// or s3://), or a container image from a registry that needs no login"
  validation {
    condition     = can(regex("^[A-Za-z0-9][A-Za-z0-9._:/@%+~=-]+$", var.release))
    error_message = "Use a URL such as https://example.org/etcd-appliance.tar.gz, or an image such as registry.example.org/etcd-appliance:1.0."
  }
}

variable "release_sha256" {
  type        = string
  description = "SHA-256 checksum of the release, from SHA256SUMS. Set to none for a container image, whose name can include a digest"
  validation {
    condition     = can(regex("^([0-9a-f]{64}|none)$", var.release_sha256))
    error_message = "Use the 64 hexadecimal digits that sha256sum prints, or none."
  }
}

variable "release_object_arn" {
  type        = string
  default     = ""
  nullable    = false
  description = "ARN of an S3 object that the instances may read, in addition to the release"
}

variable "image_id" {
  type        = string
  default     = "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64"
  nullable    = false
  description = "ID of an AMI with cloud-init, systemd and python3, or the name of an SSM parameter with that ID. Each apply reads the parameter again, and a new AMI replaces the instances"
  validation {
    condition     = can(regex("^(ami-|/)", var.image_id))
    error_message = "Use an ID such as ami-0123456789abcdef0, or the name of an SSM parameter, which starts with a slash."
  }
}

variable "instance_type" {
  type        = string
  default     = "m6i.large"
  nullable    = false
  description = "EC2 instance type"
}

variable "volume_size" {
  type        = number
  default     = 20
  nullable    = false
  description = "Size of each data volume in GiB. Use at least three times etcd's quota, plus 1 GiB"
}

variable "volume_iops" {
  type        = number
  default     = null
  description = "IOPS of each data volume, from 3000 to 80000, and at most 500 per GiB. If null, the last value that was set, or 3000"
  validation {
    condition     = var.volume_iops == null ? true : var.volume_iops >= 3000 && var.volume_iops <= 80000 && var.volume_iops % 1 == 0
    error_message = "Use a whole number from 3000 to 80000."
  }
}

variable "volume_throughput" {
  type        = number
  default     = null
  description = "Throughput of each data volume in MiB/s, from 125 to 2000, and at most a quarter of volume_iops. If null, the last value that was set, or 125"
  validation {
    condition     = var.volume_throughput == null ? true : var.volume_throughput >= 125 && var.volume_throughput <= 2000 && var.volume_throughput % 1 == 0
    error_message = "Use a whole number from 125 to 2000."
  }
}

variable "kms_key_arn" {
  type        = string
  default     = null
  description = "KMS key for the data and root volumes. If null, the account's default key for EBS. Its policy must let the role AWSServiceRoleForAutoScaling use the key, or no instance starts: docs/configuration.md#your-own-key-for-the-volumes"
}

variable "replace_unhealthy_after" {
  type        = string
  default     = "10m"
  nullable    = false
  description = "Replace an instance whose member has been unhealthy for this long, such as 15m, or off for never"
  validation {
    condition     = can(regex("^([1-9][0-9]*[mh]|off)$", var.replace_unhealthy_after))
    error_message = "Use minutes or hours, such as 15m, or off."
  }
}

variable "on_quorum_loss" {
  type        = string
  default     = "wait"
  nullable    = false
  description = "What to do if a majority of the instances is terminated. Either wait for an operator, or recover automatically, which can lose the last writes"
  validation {
    condition     = contains(["wait", "recover"], var.on_quorum_loss)
    error_message = "Use wait or recover."
  }
}

variable "vpc_id" {
  type        = string
  description = "VPC of the instances. It needs enableDnsSupport and enableDnsHostnames, or the cluster's names do not resolve"
}

variable "subnet_ids" {
  type        = list(string)
  description = "One subnet in each availability zone, with IPv4 addresses"
}

variable "client_cidrs" {
  type        = list(string)
  description = "Address ranges that clients may connect from, such as 10.0.0.0/16. Set to [] to admit only client_security_groups"
}

variable "client_security_groups" {
  type        = map(string)
  default     = {}
  nullable    = false
  description = "IDs of the clients' security groups, in this VPC or a peered one, each under a name of your choice"
  validation {
    condition     = alltrue([for id in values(var.client_security_groups) : can(regex("^sg-[0-9a-f]+$", id))])
    error_message = "Use IDs such as { app = \"sg-0123456789abcdef0\" }."
  }
}

variable "tls" {
  type        = bool
  default     = true
  nullable    = false
  description = "Encrypt all traffic with certificates from a CA key that the module creates in KMS. An existing cluster without TLS stays unencrypted until you run etcd-appliance secure"
}

variable "authentication" {
  type        = bool
  default     = true
  nullable    = false
  description = "Start a new, empty cluster with etcd's authentication, which keeps each application to its keys. It needs tls. A running, restored or migrated cluster keeps its state"
}

variable "separate_ports" {
  type        = string
  default     = "auto"
  nullable    = false
  description = "With tls, serve only gRPC on port 2379, which nearly doubles its reads: auto, on or off. HTTP clients use port 2383. With auto, only a cluster that was first started empty separates them"

  validation {
    condition     = contains(["auto", "on", "off"], var.separate_ports)
    error_message = "Use auto, on or off."
  }
}

variable "load_balancer" {
  type        = bool
  default     = false
  nullable    = false
  description = "Create an internal Network Load Balancer, for programs whose etcd client cannot be configured"
}

variable "role_certificates" {
  type        = bool
  default     = true
  nullable    = false
  description = "Let applications request certificates with their IAM role, on port 2382. It needs tls"
}

variable "authority_key_arn" {
  type        = string
  default     = ""
  nullable    = false
  description = "Existing CA key, after a rotation or from a destroyed cluster. The module manages its policy. See docs/security.md#the-ca-key"
}

variable "operator_role" {
  type        = string
  default     = ""
  nullable    = false
  description = "ARN of an IAM role that may create certificates for any etcd user, including root. Operators need this for etcd-appliance cert, and for commands that connect to the members directly. If empty, only the instances may create certificates"
}

variable "create_archive_bucket" {
  type        = bool
  default     = true
  nullable    = false
  description = "Create the S3 bucket for the archive (the continuous backup). Set to false to use archive_bucket"
}

variable "archive_bucket" {
  type        = string
  default     = ""
  nullable    = false
  description = "Existing S3 bucket for the archive, or none for no archive. Required if create_archive_bucket is false"
}

variable "join" {
  description = "Members of an existing cluster to join, such as 10.0.0.5,10.0.0.6,10.0.0.7. They must be in the first of client_cidrs. See docs/migrate.md."
  type        = string
  default     = ""
  nullable    = false

  validation {
    condition     = can(regex("^([a-z0-9.:/-]+(,[a-z0-9.:/-]+){0,8})?$", var.join))
    error_message = "Give up to 9 IPv4 addresses or DNS names, separated by commas, without a scheme or port."
  }
}

variable "keep_volumes_days" {
  type        = number
  default     = 7
  nullable    = false
  description = "Days for which the Recycle Bin of EBS keeps the volumes of a terminated instance, with any writes that the archive lacks. With 0, they are deleted with the instance"
  validation {
    condition     = contains(range(8), var.keep_volumes_days)
    error_message = "Use a whole number from 0 to 7."
  }
}

variable "restore_from" {
  type        = string
  default     = ""
  nullable    = false
  description = "Archive from which a new cluster gets its data, such as s3://backups/prod. With none it starts empty, even if its own archive has data"

  validation {
    condition     = can(regex("^(none|s3://[a-z0-9][a-z0-9.-]{2,62}/[A-Za-z0-9._-]+/?)?$", var.restore_from))
    error_message = "Give a bucket and one folder, such as s3://backups/prod, or none."
  }
}

variable "active_regions" {
  type        = list(string)
  default     = []
  nullable    = false
  description = "All regions of a multi-region cluster, such as [\"eu-central-1\", \"eu-west-1\"]. Use the module once in each"
}

variable "alarm_email" {
  type        = string
  default     = ""
  nullable    = false
  description = "Email address that receives the alarms, after you confirm the subscription"
}

variable "alarm_topic" {
  type        = string
  default     = ""
  nullable    = false
  description = "ARN of your SNS topic for the alarms. If empty, the module creates one"
}

variable "cloudwatch" {
  type        = bool
  default     = true
  nullable    = false
  description = "Send logs, events and metrics to CloudWatch, and create the alarms"
}

variable "metrics_cidr" {
  type        = string
  default     = ""
  nullable    = false
  description = "Address range that may read metrics and status on port 2381, for Prometheus"
}

variable "wait_for_cluster" {
  type        = bool
  default     = true
  nullable    = false
  description = "Complete the first apply only when the cluster serves clients and is archived. After a timeout, run etcd-appliance events NAME"
}

variable "settings" {
  type        = map(string)
  default     = {}
  nullable    = false
  description = "Environment variables for the daemon, such as ETCD_APPLIANCE_COMPACT_AFTER. They become user data, so include no secrets"
  validation {
    condition     = alltrue([for name, value in var.settings : can(regex("^[A-Za-z_][A-Za-z0-9_]*=[ -~]*$", "${name}=${value}"))])
    error_message = "Use names of variables, and values of one line in ASCII."
  }
}

variable "permissions_boundary" {
  type        = string
  default     = null
  description = "ARN of the permissions boundary of the instance role"
}

variable "managed_policies" {
  type        = list(string)
  default     = []
  nullable    = false
  description = "ARNs of more policies for the instance role"
}

variable "session_manager" {
  type        = bool
  default     = true
  nullable    = false
  description = "Let operators log in to the instances with Session Manager"
}

variable "tags" {
  type        = map(string)
  default     = {}
  nullable    = false
  description = "Tags for the resources, the instances and their volumes"
}
