# SPDX-License-Identifier: Apache-2.0
# What all ScaledObjects have in common: a patch of each. docs/operate/scaling-settings.md explains every line.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: every-worker
spec:
  minReplicaCount: 0
  pollingInterval: 5 # seconds; from zero to one
  cooldownPeriod: 60 # seconds without a message; from one to zero
  # No fallback: while the broker cannot be asked, nothing grows and nothing shrinks.
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleUp: # in one step to what the backlog asks for, when it has asked for it twice in a row
          stabilizationWindowSeconds: 20
          selectPolicy: Max
          policies:
            - {type: Pods, value: 128, periodSeconds: 15}
        scaleDown: # to the highest of the last minute
          stabilizationWindowSeconds: 60
          selectPolicy: Max
          policies:
            - {type: Percent, value: 100, periodSeconds: 15}
