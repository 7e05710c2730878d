# SPDX-License-Identifier: Apache-2.0
# Part of the 120 s is over before the node gets the notice, and a worker needs 30 s to requeue its jobs and exit.
# MILLRACE_LOSSES_MAX allows for nodes that vanish without a notice.
# Keep comments up here: after a JSON patch, kustomize turns one at the end of a line into invalid YAML.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: every-worker
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 110
      containers:
        - name: worker
          env:
            - {name: MILLRACE_GRACE_SECONDS, value: "80"}
            - {name: MILLRACE_LOSSES_MAX, value: "20"}
