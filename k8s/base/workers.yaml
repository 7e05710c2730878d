# SPDX-License-Identifier: Apache-2.0
# The workers, a Deployment for each kind of job; worker.yaml has what they have in common. None says how many: that is
# the autoscaler's field (hpa/), and an apply that names it would fight with it.
#
# MILLRACE_MEMORY_MAX is of one executor: one for each slot, the worker itself and files that are being written have to
# fit into the limit of the pod.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-worker-matrix
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: matrix}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: matrix}
  template:
    metadata:
      labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: matrix}
    spec:
      containers:
        - name: worker
          image: millrace-worker:0.7.0
          env:
            - {name: MILLRACE_KINDS, value: matrix}
            - {name: MILLRACE_MEMORY_MAX, value: 2560M}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-worker-hash
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: hash}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: hash}
  template:
    metadata:
      labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: hash}
    spec:
      containers:
        - name: worker
          image: millrace-worker:0.7.0
          env:
            - {name: MILLRACE_KINDS, value: hash}
            - {name: MILLRACE_MEMORY_MAX, value: 256M}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-worker-spin
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: spin}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: spin}
  template:
    metadata:
      labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: spin}
    spec:
      containers:
        - name: worker
          image: millrace-worker:0.7.0
          env:
            - {name: MILLRACE_KINDS, value: spin}
            - {name: MILLRACE_MEMORY_MAX, value: 128M}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-worker-image
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: image}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: image}
  template:
    metadata:
      labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: image}
    spec:
      containers:
        - name: worker
          image: millrace-worker-image:0.7.0
          env:
            - {name: MILLRACE_KINDS, value: image}
            - {name: MILLRACE_MEMORY_MAX, value: 1536M}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-worker-command
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: command}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: command}
  template:
    metadata:
      labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: command}
    spec:
      containers:
        - name: worker
          image: millrace-worker:0.7.0
          env:
            - {name: MILLRACE_KINDS, value: command}
            - {name: MILLRACE_MEMORY_MAX, value: 1024M}
            - {name: MILLRACE_COMMANDS_FILE, value: /etc/millrace/commands/commands.json}
          volumeMounts:
            - {name: commands, mountPath: /etc/millrace/commands, readOnly: true}
      volumes:
        - name: commands
          configMap: {name: millrace-commands}
        - name: tmp # a run's private folder lies in it
          emptyDir: {sizeLimit: 4Gi}
