# SPDX-License-Identifier: Apache-2.0
# The node groups that layout.tf chooses: in each zone one for the system, one for workers, and one for each pool. EC2 balances
# a group that spans zones by terminating nodes (AZRebalance), even a busy one, or one whose pods have their disks in its zone.

# The nodes' role. Pods cannot use it (see the hop limit below) and have their own roles.
resource "aws_iam_role" "node" {
  name_prefix = "${var.name}-node-"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.${data.aws_partition.here.dns_suffix}" } }]
  })
}

resource "aws_iam_role_policy_attachment" "node" {
  for_each = toset(["AmazonEKSWorkerNodePolicy", "AmazonEKS_CNI_Policy", "AmazonEC2ContainerRegistryPullOnly"])

  role       = aws_iam_role.node.name
  policy_arn = "${local.policies}/${each.key}"
}

resource "aws_launch_template" "node" {
  name_prefix            = "${var.name}-"
  update_default_version = true

  metadata_options {
    http_tokens                 = "required"
    http_put_response_hop_limit = 1 # only the node itself; pods are one hop further
  }

  block_device_mappings {
    device_name = "/dev/xvda"
    ebs {
      volume_type = "gp3"
      volume_size = 40
      encrypted   = true
    }
  }

  dynamic "tag_specifications" {
    for_each = ["instance", "volume"]
    content {
      resource_type = tag_specifications.value
      tags          = { Name = var.name, "millrace:cluster" = var.name }
    }
  }
}

moved {
  from = aws_eks_node_group.system
  to   = aws_eks_node_group.system["system"]
}

resource "aws_eks_node_group" "system" {
  for_each = local.wanted_system

  cluster_name           = aws_eks_cluster.this.name
  version                = aws_eks_cluster.this.version
  node_group_name_prefix = each.value.prefix
  node_role_arn          = aws_iam_role.node.arn
  subnet_ids             = [for zone in each.value.zones : aws_subnet.private[zone].id]
  ami_type               = "AL2023_x86_64_STANDARD"
  capacity_type          = each.value.capacity
  instance_types         = local.types[each.key]
  labels                 = each.value.labels
  tags                   = { "millrace:choices" = local.choices_tag[each.key] }

  launch_template {
    id      = aws_launch_template.node.id
    version = aws_launch_template.node.latest_version
  }

  scaling_config {
    min_size     = each.value.min
    max_size     = each.value.max
    desired_size = each.value.min
  }

  update_config {
    max_unavailable = 1
  }

  dynamic "taint" {
    for_each = each.value.taints
    content {
      key    = taint.value.key
      value  = taint.value.value
      effect = local.effects[taint.value.effect]
    }
  }

  lifecycle {
    create_before_destroy = true

    precondition {
      condition     = length(local.types[each.key]) > 0
      error_message = "instance_types: none is offered in ${join(" and ", each.value.zones)}, and a cluster cannot change its zones. Add a type that is."
    }
  }

  depends_on = [aws_iam_role_policy_attachment.node, aws_eks_addon.before_nodes, aws_route.nat, aws_route_table_association.private]
}

locals {
  effects = { NoSchedule = "NO_SCHEDULE", NoExecute = "NO_EXECUTE", PreferNoSchedule = "PREFER_NO_SCHEDULE" }
}

resource "aws_eks_node_group" "worker" {
  for_each = local.worker_groups

  cluster_name           = aws_eks_cluster.this.name
  version                = aws_eks_cluster.this.version
  node_group_name_prefix = each.value.prefix
  node_role_arn          = aws_iam_role.node.arn
  subnet_ids             = [for zone in each.value.zones : aws_subnet.private[zone].id]
  ami_type               = "AL2023_x86_64_STANDARD"
  capacity_type          = each.value.capacity
  instance_types         = local.types[each.key]
  labels                 = each.value.labels
  tags                   = { "millrace:choices" = local.choices_tag[each.key] }

  launch_template {
    id      = aws_launch_template.node.id
    version = aws_launch_template.node.latest_version
  }

  scaling_config {
    min_size     = each.value.min
    max_size     = each.value.max
    desired_size = each.value.min
  }

  update_config {
    max_unavailable_percentage = 33
  }

  dynamic "taint" {
    for_each = each.value.taints
    content {
      key    = taint.value.key
      value  = taint.value.value
      effect = local.effects[taint.value.effect]
    }
  }

  lifecycle {
    create_before_destroy = true
    ignore_changes        = [scaling_config[0].desired_size] # set by the Cluster Autoscaler

    precondition {
      condition     = length(local.types[each.key]) > 0
      error_message = "instance_types: none is offered in ${join(" and ", each.value.zones)}, and a cluster cannot change its zones. Add a type that is."
    }
  }

  depends_on = [aws_iam_role_policy_attachment.node, aws_eks_addon.before_nodes, aws_route.nat, aws_route_table_association.private]
}

# These tags describe the nodes of an empty group, so that the Cluster Autoscaler can decide whether a pod would fit.
# EKS itself adds the discovery tags k8s.io/cluster-autoscaler/enabled and .../NAME = owned.
locals {
  template = "k8s.io/cluster-autoscaler/node-template"
  template_tags = {
    for id, group in local.worker_groups : id => merge(
      { for key, value in group.labels : "${local.template}/label/${key}" => value },
      { for taint in group.taints : "${local.template}/taint/${taint.key}" => "${taint.value}:${taint.effect}" },
      { "${local.template}/resources/ephemeral-storage" = "34Gi" }, # the volume, less what the kubelet reserves
    )
  }
  group_tags = merge([
    for id, tags in local.template_tags : { for key, value in tags : "${id} ${key}" => { group = id, key = key, value = value } }
  ]...)
}

resource "aws_autoscaling_group_tag" "worker" {
  for_each = local.group_tags

  autoscaling_group_name = aws_eks_node_group.worker[each.value.group].resources[0].autoscaling_groups[0].name

  tag {
    key                 = each.value.key
    value               = each.value.value
    propagate_at_launch = false
  }
}
