# SPDX-License-Identifier: Apache-2.0
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: millrace-worker-run
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: run}
spec: {}
