# SPDX-License-Identifier: Apache-2.0
# What follows from var.pools: the node groups for layout.tf, and the size of the pod that fills such a node.

locals {
  pool_types = toset(flatten(values(var.pools)[*].instance_types))
}

data "aws_ec2_instance_type" "pool" {
  for_each = local.pool_types

  instance_type = each.key

  lifecycle {
    postcondition {
      condition     = contains(self.supported_architectures, "x86_64") && self.memory_size >= 8192
      error_message = "pools: replace ${each.key} by an x86 type with at least 8 GiB."
    }
  }
}

data "aws_ec2_instance_type_offerings" "pool" {
  for_each = local.pool_types

  location_type = "availability-zone"

  filter {
    name   = "instance-type"
    values = [each.key]
  }
}

locals {
  type_sizes = { for name, type in data.aws_ec2_instance_type.pool : name => { cpus = type.default_vcpus, mib = type.memory_size } }
  pool_sizes = { for name, pool in var.pools : name => local.type_sizes[pool.instance_types[0]] }

  # One for each pool and zone. layout.tf leaves out those whose zone offers none of the choices.
  wanted_pools = merge([
    for name, pool in var.pools : {
      for zone in local.zones : "${name} ${zone}" => {
        name     = name
        prefix   = "${name}-${zone}-"
        zones    = [zone]
        choices  = pool.instance_types
        capacity = local.worker_capacity
        labels   = merge(local.workers.labels, { "millrace/pool" = name })
        taints   = concat(local.workers.taints, [{ key = "millrace/pool", value = name, effect = "NoSchedule" }])
        min      = 0
        max      = pool.max_nodes
      }
    }
  ]...)
  unoffered_pools = setsubtract(keys(var.pools), [for group in local.pool_groups : group.name])
  uneven_pools    = [for name, pool in var.pools : name if length(distinct([for type in pool.instance_types : local.type_sizes[type]])) > 1]

  # A job takes the first pool that fits, so the keys sort by memory. A pod leaves room for the kernel, the kubelet and the
  # DaemonSets, and its slots leave room for the worker. For the node of hpa/nodes.yaml this gives about the shipped pod.
  pool_pods = {
    for name, node in local.pool_sizes : format("%09d %s", node.mib, name) => join(":", [
      name,
      node.cpus,
      "${floor((node.mib * 0.8 - 2048) / node.cpus)}M",
      "${node.cpus * 995 - 480}m",
      "${floor(node.mib * 0.85 - 1536)}Mi",
      var.pools[name].max_nodes,
      var.pools[name].by_name,
    ])
  }
}
