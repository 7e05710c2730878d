# SPDX-License-Identifier: Apache-2.0
# The AWS permissions of the instances. Only servers have a role, for the cloud controller and the Cluster Autoscaler.
# Both run on the host network; the hop limit of 1 keeps all other pods from the role.

data "aws_partition" "here" {}

data "aws_caller_identity" "me" {}

resource "aws_key_pair" "admin" {
  key_name   = var.name
  public_key = var.ssh_public_key
}

data "aws_iam_policy_document" "instances" {
  statement {
    actions = ["sts:AssumeRole"]
    principals {
      type        = "Service"
      identifiers = ["ec2.${data.aws_partition.here.dns_suffix}"]
    }
  }
}

data "aws_iam_policy_document" "server" {
  # Read-only. The cloud controller checks whether a node's instance still exists, and reads its zone and type.
  statement {
    sid = "See"
    actions = [
      "ec2:DescribeAvailabilityZones",
      "ec2:DescribeImages",
      "ec2:DescribeInstanceTopology",
      "ec2:DescribeInstanceTypes",
      "ec2:DescribeInstances",
      "ec2:DescribeLaunchTemplateVersions",
      "ec2:DescribeRegions",
      "ec2:GetInstanceTypesFromInstanceRequirements",
      "autoscaling:DescribeAutoScalingGroups",
      "autoscaling:DescribeAutoScalingInstances",
      "autoscaling:DescribeLaunchConfigurations",
      "autoscaling:DescribeScalingActivities",
      "autoscaling:DescribeTags",
    ]
    resources = ["*"]
  }

  # The Cluster Autoscaler may scale only this fleet's group of workers.
  statement {
    sid = "Scale"
    actions = [
      "autoscaling:SetDesiredCapacity",
      "autoscaling:TerminateInstanceInAutoScalingGroup",
    ]
    resources = [join(":", [
      "arn:${data.aws_partition.here.partition}:autoscaling:${var.region}",
      data.aws_caller_identity.me.account_id, "autoScalingGroup", "*", "autoScalingGroupName/${var.name}-worker"
    ])]
    condition {
      test     = "StringEquals"
      variable = "aws:ResourceTag/k8s.io/cluster-autoscaler/${var.name}"
      values   = ["owned"]
    }
  }
}

resource "aws_iam_role" "server" {
  name               = "${var.name}-${var.region}-server" # role names are global to the account
  assume_role_policy = data.aws_iam_policy_document.instances.json
}

resource "aws_iam_role_policy" "server" {
  name   = "nodes"
  role   = aws_iam_role.server.id
  policy = data.aws_iam_policy_document.server.json
}

resource "aws_iam_instance_profile" "server" {
  name = aws_iam_role.server.name
  role = aws_iam_role.server.name
}
