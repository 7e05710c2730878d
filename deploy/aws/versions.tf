# SPDX-License-Identifier: Apache-2.0
# Terraform 1.7 or later, or OpenTofu 1.8 or later. The state is kept in the folder state/, unless backend.hcl names a
# bucket (see backend.hcl.example).

terraform {
  required_version = ">= 1.7"
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "5.100.0"
    }
  }
}

provider "aws" {
  region = var.region

  default_tags {
    tags = { "millrace:cluster" = var.name }
  }
}
