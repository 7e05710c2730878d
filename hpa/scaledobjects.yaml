# SPDX-License-Identifier: Apache-2.0
# One for each kind; scaling.yaml has the rest. value: the jobs that one pod takes at a time, MILLRACE_SLOTS. A kind has
# several queues: one for small jobs that travel together, where a bundle counts as one job and takes as long as one, and
# more while several owners have jobs.
# The maxima together are the worker nodes there may be (nodes.yaml): no kind waits for room that another has. That of
# matrix is made for 1,000 jobs a minute of 20 seconds each, which is 333 slots: while nodes start, a backlog asks for all
# that it may get, and this is what it gets.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: millrace-worker-matrix
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: matrix}
spec:
  scaleTargetRef: {name: millrace-worker-matrix}
  maxReplicaCount: 96
  triggers:
    - type: rabbitmq
      metadata:
        {protocol: http, mode: QueueLength, value: "4", useRegex: "true", queueName: '^millrace\.matrix(\..*)?$', vhostName: /}
      authenticationRef: {name: millrace-broker}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: millrace-worker-hash
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: hash}
spec:
  scaleTargetRef: {name: millrace-worker-hash}
  maxReplicaCount: 16
  triggers:
    - type: rabbitmq
      metadata:
        {protocol: http, mode: QueueLength, value: "4", useRegex: "true", queueName: '^millrace\.hash(\..*)?$', vhostName: /}
      authenticationRef: {name: millrace-broker}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: millrace-worker-spin
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: spin}
spec:
  scaleTargetRef: {name: millrace-worker-spin}
  maxReplicaCount: 8
  triggers:
    - type: rabbitmq
      metadata:
        {protocol: http, mode: QueueLength, value: "4", useRegex: "true", queueName: '^millrace\.spin(\..*)?$', vhostName: /}
      authenticationRef: {name: millrace-broker}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: millrace-worker-image
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: image}
spec:
  scaleTargetRef: {name: millrace-worker-image}
  maxReplicaCount: 16
  triggers:
    - type: rabbitmq
      metadata:
        {protocol: http, mode: QueueLength, value: "4", useRegex: "true", queueName: '^millrace\.image(\..*)?$', vhostName: /}
      authenticationRef: {name: millrace-broker}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: millrace-worker-command
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: command}
spec:
  scaleTargetRef: {name: millrace-worker-command}
  maxReplicaCount: 8
  triggers:
    - type: rabbitmq
      metadata:
        {protocol: http, mode: QueueLength, value: "4", useRegex: "true", queueName: '^millrace\.command(\..*)?$', vhostName: /}
      authenticationRef: {name: millrace-broker}
