# SPDX-License-Identifier: Apache-2.0
# Millrace on plain EC2 instances, without EKS, ECR, S3, EFS, load balancer, NAT gateway or parameter store.
# deploy/ec2/README.md gives the reasons; ./up and ./down run this module. It also works with OpenTofu 1.8 or later.
terraform {
  required_version = ">= 1.7.0"

  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.60, < 7.0"
    }
  }

  # ./up sets the path of the state file. To share the state, name another backend in an override file.
  backend "local" {}
}

provider "aws" {
  region = var.region

  default_tags {
    tags = {
      "millrace/fleet" = var.name
    }
  }
}
