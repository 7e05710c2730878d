# SPDX-License-Identifier: Apache-2.0
# One busy worker is at 103 % of its request: above 80 the fleet grows by a quarter every 15 s while all are busy.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: millrace-worker-matrix
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: matrix}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: millrace-worker-matrix}
  minReplicas: 1
  maxReplicas: 1 # replaced by kustomization.yaml
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 0
      selectPolicy: Max
      policies:
        - {type: Percent, value: 100, periodSeconds: 15}
        - {type: Pods, value: 4, periodSeconds: 15}
    scaleDown:
      stabilizationWindowSeconds: 300
      selectPolicy: Max
      policies:
        - {type: Percent, value: 10, periodSeconds: 60}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: millrace-worker-hash
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: hash}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: millrace-worker-hash}
  minReplicas: 1
  maxReplicas: 1 # replaced by kustomization.yaml
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 0
      selectPolicy: Max
      policies:
        - {type: Percent, value: 100, periodSeconds: 15}
        - {type: Pods, value: 4, periodSeconds: 15}
    scaleDown:
      stabilizationWindowSeconds: 300
      selectPolicy: Max
      policies:
        - {type: Percent, value: 10, periodSeconds: 60}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: millrace-worker-spin
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: spin}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: millrace-worker-spin}
  minReplicas: 1
  maxReplicas: 1 # replaced by kustomization.yaml
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 0
      selectPolicy: Max
      policies:
        - {type: Percent, value: 100, periodSeconds: 15}
        - {type: Pods, value: 4, periodSeconds: 15}
    scaleDown:
      stabilizationWindowSeconds: 300
      selectPolicy: Max
      policies:
        - {type: Percent, value: 10, periodSeconds: 60}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: millrace-worker-image
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: image}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: millrace-worker-image}
  minReplicas: 1
  maxReplicas: 1 # replaced by kustomization.yaml
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 0
      selectPolicy: Max
      policies:
        - {type: Percent, value: 100, periodSeconds: 15}
        - {type: Pods, value: 4, periodSeconds: 15}
    scaleDown:
      stabilizationWindowSeconds: 300
      selectPolicy: Max
      policies:
        - {type: Percent, value: 10, periodSeconds: 60}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: millrace-worker-command
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-worker, app.kubernetes.io/component: command}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: millrace-worker-command}
  minReplicas: 1
  maxReplicas: 1 # replaced by kustomization.yaml
  metrics:
    - type: Resource
      resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 0
      selectPolicy: Max
      policies:
        - {type: Percent, value: 100, periodSeconds: 15}
        - {type: Pods, value: 4, periodSeconds: 15}
    scaleDown:
      stabilizationWindowSeconds: 300
      selectPolicy: Max
      policies:
        - {type: Percent, value: 10, periodSeconds: 60}
