# SPDX-License-Identifier: Apache-2.0
# The groups of nodes that overlays/eks is made for, which no Kubernetes object says. Read by the tests (requests
# fit and divide a node) and by the simulator; whoever makes the groups makes them so. The nodes of a pool
# get the labels and taints of the first group, and millrace/pool as both (deploy/aws/pools.tf).
groups:
  - name: millrace-worker # grown by the Cluster Autoscaler
    instanceType: m7i.xlarge # or others of the same CPUs and memory
    cores: 4
    memory: 16Gi
    allocatable: {cpu: 3920m, memory: 14Gi} # what EKS leaves of them
    daemons: {cpu: 370m, memory: 1Gi} # room for what DaemonSets ask for on each node
    labels: {millrace/worker: "true", node.kubernetes.io/exclude-from-external-load-balancers: "true"}
    taints: [{key: millrace/worker, value: "true", effect: NoSchedule}]
    min: 0
    max: 144
  - name: system # gateways, brokers, store, KEDA and the like; a node in each of three zones, not autoscaled
    instanceType: m7i.xlarge
    cores: 4
    memory: 16Gi
    allocatable: {cpu: 3920m, memory: 14Gi}
    daemons: {cpu: 370m, memory: 1Gi}
    labels: {}
    taints: []
    min: 3
    max: 3
