# SPDX-License-Identifier: Apache-2.0
# Turns a ScaledObject into a HorizontalPodAutoscaler with the same name, target and maximum.
# A busy worker uses a little more than its request, so the target must be well below 100 for the fleet to grow.
- {op: replace, path: /apiVersion, value: autoscaling/v2}
- {op: replace, path: /kind, value: HorizontalPodAutoscaler}
- {op: move, from: /spec, path: /keda}
- op: add
  path: /spec
  value:
    scaleTargetRef: {apiVersion: apps/v1, kind: Deployment}
    minReplicas: 1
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
- {op: move, from: /keda/scaleTargetRef/name, path: /spec/scaleTargetRef/name}
- {op: move, from: /keda/maxReplicaCount, path: /spec/maxReplicas}
- {op: remove, path: /keda}
