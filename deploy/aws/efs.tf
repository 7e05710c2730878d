# SPDX-License-Identifier: Apache-2.0
# The file system of a cluster that was created by release 0.2.0 or older. It stays until var.efs is "none".
#
# Terraform cannot ask whether its state has a resource. So the cluster's role gets a tag when it is created, and never
# later (cluster.tf): a role without the tag belongs to a cluster that was created with EFS.

locals {
  efs     = try(aws_iam_role.cluster.tags["millrace:blobs"], "") == "bucket" ? "none" : var.efs
  has_efs = local.efs != "none"
}

resource "aws_efs_file_system" "blobs" {
  count = local.has_efs ? 1 : 0

  creation_token  = "${var.name}-blobs"
  encrypted       = true
  throughput_mode = "elastic" # billed by transfer; bursting mode would throttle a small, busy file system

  tags = { Name = "${var.name}-blobs" }
}

resource "aws_security_group" "blobs" {
  count = local.has_efs ? 1 : 0

  name_prefix = "${var.name}-blobs-"
  description = "the file system of blobs, for the nodes of ${var.name}"
  vpc_id      = aws_vpc.this.id

  lifecycle {
    create_before_destroy = true
  }
}

resource "aws_vpc_security_group_ingress_rule" "blobs" {
  count = local.has_efs ? 1 : 0

  security_group_id            = aws_security_group.blobs[0].id
  description                  = "NFS"
  referenced_security_group_id = aws_eks_cluster.this.vpc_config[0].cluster_security_group_id
  ip_protocol                  = "tcp"
  from_port                    = 2049
  to_port                      = 2049
}

resource "aws_efs_mount_target" "blobs" {
  for_each = { for zone, subnet in aws_subnet.private : zone => subnet if local.has_efs }

  file_system_id  = aws_efs_file_system.blobs[0].id
  subnet_id       = each.value.id
  security_groups = [aws_security_group.blobs[0].id]
}
