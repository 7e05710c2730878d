# SPDX-License-Identifier: Apache-2.0
# An EKS cluster for Millrace in any account and region. This file has the look-ups and values that the others share.
# README.md describes the parts; deploy/up and deploy/down run Terraform and do the rest.

data "aws_partition" "here" {}

data "aws_caller_identity" "here" {}

locals {
  account   = data.aws_caller_identity.here.account_id
  partition = data.aws_partition.here.partition
  policies  = "arn:${local.partition}:iam::aws:policy"

  # hpa/nodes.yaml is the one definition of the nodes. The tests check pod requests against it; the simulator reads it.
  groups      = { for group in yamldecode(file("${path.module}/../../hpa/nodes.yaml")).groups : group.name => group }
  workers     = local.groups["millrace-worker"]
  system      = local.groups["system"]
  max_workers = var.max_workers == null ? local.workers.max : var.max_workers
}
