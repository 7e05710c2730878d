# SPDX-License-Identifier: Apache-2.0
apiVersion: rabbitmq.com/v1beta1
kind: RabbitmqCluster
metadata:
  name: millrace-rabbitmq # the operator's Service has this name too
  namespace: millrace
spec:
  replicas: 3
  image: docker.io/library/rabbitmq:4.2-management
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {cpu: "1", memory: 2Gi}
  persistence: {storageClassName: millrace-disk, storage: 50Gi}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - labelSelector:
            matchLabels: {app.kubernetes.io/name: millrace-rabbitmq}
          topologyKey: kubernetes.io/hostname
  rabbitmq:
    additionalConfig: |
      cluster_partition_handling = pause_minority
      # each new queue is led by the broker that leads the fewest; by default one broker would lead them all
      queue_leader_locator = balanced
      # users, made by deploy/secrets
      definitions.import_backend = local_filesystem
      definitions.local.path = /etc/millrace/definitions.json
      # above the longest job: whoever has not acknowledged for so long (ms) loses its channel
      consumer_timeout = 604800000
      # the length of a queue that KEDA reads has passed two clocks, of 5 s each by default: the queue's own, which
      # advancedConfig sets to one second, and that of the samples (basic.minute, in seconds)
      management.sample_retention_policies.global.minute = 5
      management.sample_retention_policies.global.hour = 60
      management.sample_retention_policies.basic.minute = 1
      management.sample_retention_policies.basic.hour = 60
      management.sample_retention_policies.detailed.10 = 5
      # of channels and connections (ms), which nobody waits for
      collect_statistics_interval = 5000
      # of quorum queues, as much as this (bytes) is held in memory until it is written to their files. By default half a
      # gigabyte, near the watermark: a backlog of large inputs would block who publishes, with the disk empty
      raft.wal_max_size_bytes = 67108864
      # queues that were declared before all three were there get their three members all the same
      quorum_queue.continuous_membership_reconciliation.enabled = true
      quorum_queue.continuous_membership_reconciliation.target_group_size = 3
    advancedConfig: |
      %% How often (ms) a quorum queue reports its length.
      [{rabbit, [{quorum_tick_interval, 1000},
                 %% How soon (ms) a delayed message is tried again if it expired while the broker was booting.
                 {dead_letter_worker_publisher_confirm_timeout, 5000}]}].
  override:
    statefulSet:
      spec:
        template:
          spec: # what the namespace demands, said here so that it holds whatever version the operator has
            priorityClassName: millrace-critical
            securityContext:
              runAsNonRoot: true
              seccompProfile: {type: RuntimeDefault}
            topologySpreadConstraints:
              - maxSkew: 1
                topologyKey: topology.kubernetes.io/zone
                whenUnsatisfiable: ScheduleAnyway
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: millrace-rabbitmq}
            initContainers:
              - name: setup-container
                securityContext: &closed
                  allowPrivilegeEscalation: false
                  readOnlyRootFilesystem: true
                  capabilities: {drop: [ALL]}
            containers:
              - name: rabbitmq
                securityContext: *closed
                volumeMounts:
                  - {name: definitions, mountPath: /etc/millrace, readOnly: true}
                  - {name: log, mountPath: /var/log/rabbitmq}
                  - {name: tmp, mountPath: /tmp}
            volumes:
              - name: definitions
                secret:
                  secretName: millrace-broker
                  items: [{key: definitions, path: definitions.json}]
              - name: log
                emptyDir: {sizeLimit: 64Mi}
              - name: tmp
                emptyDir: {sizeLimit: 64Mi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: millrace-rabbitmq
  namespace: millrace
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-rabbitmq}
