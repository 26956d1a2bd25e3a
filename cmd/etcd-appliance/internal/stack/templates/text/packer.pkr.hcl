# A machine image that contains etcd-appliance, so that instances start faster.
# Build it with packer init and packer build.
packer {
  required_plugins {
    amazon = {
      source  = "github.com/hashicorp/amazon"
      version = ">= 1.3"
    }
  }
}

variable "region" {
  type        = string
  description = "Region of the image, such as eu-central-1"
}

variable "release" {
  type        = string
  description = "Release archive to install (https://... or s3://...), or a container image. Use the same as for the cluster"
}

variable "release_sha256" {
  type        = string
  description = "SHA-256 checksum of the archive, from SHA256SUMS. Set to none for a container image"
}

variable "instance_profile" {
  type        = string
  default     = ""
  description = "Instance profile that may read the archive if release is s3://..."
}

variable "base_image" {
  type        = string
  default     = "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64"
  description = "SSM parameter with the ID of the machine image to start from"
}

variable "ssh_username" {
  type        = string
  default     = "ec2-user"
  description = "User of the base image"
}

variable "instance_type" {
  type        = string
  default     = "m6i.large"
  description = "Type of the instance that builds the image"
}

variable "subnet_id" {
  type        = string
  default     = ""
  description = "Subnet of that instance, which Packer must reach with SSH. If empty, a subnet of the default VPC"
}

data "amazon-parameterstore" "base" {
  region = var.region
  name   = var.base_image
}

source "amazon-ebs" "etcd" {
  region               = var.region
  ami_name             = "etcd-appliance-${formatdate("YYYYMMDD-hhmmss", timestamp())}"
  ami_description      = var.release
  source_ami           = data.amazon-parameterstore.base.value
  instance_type        = var.instance_type
  iam_instance_profile = var.instance_profile
  subnet_id            = var.subnet_id
  ssh_username         = var.ssh_username

  metadata_options {
    http_endpoint = "enabled"
    http_tokens   = "required"
  }
}

build {
  sources = ["source.amazon-ebs.etcd"]

  provisioner "shell" {
    execute_command = "sudo bash {{ .Path }}"
    inline = [<<-EOT
      <% Install %>
    EOT
    ]
  }
}
