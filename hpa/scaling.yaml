# SPDX-License-Identifier: Apache-2.0
# What all ScaledObjects have in common: a patch of each. hpa/README.md has further reasons.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: every-worker
spec:
  minReplicaCount: 0
  pollingInterval: 5 # seconds; from zero to one
  cooldownPeriod: 60 # seconds without a message; from one to zero
  # A trigger that fails would make the formula fail. With this fallback it is nil from its eighth failure in a row on.
  # Shorter series occur by chance while the Service still lists a gateway on a dead node.
  fallback:
    behavior: scalingModifiers
    failureThreshold: 7
    replicas: 1 # if neither a gateway nor the broker answers
  advanced:
    scalingModifiers:
      formula: slots ?? jobs
      target: "4" # the slots of a pod
    horizontalPodAutoscalerConfig:
      behavior:
        scaleUp: # in one step, and at once: the gateways' number is already a mean over time
          stabilizationWindowSeconds: 0
          selectPolicy: Max
          policies:
            - {type: Pods, value: 128, periodSeconds: 15}
        scaleDown: # to the highest of the last two polls
          stabilizationWindowSeconds: 30
          selectPolicy: Max
          policies:
            - {type: Percent, value: 100, periodSeconds: 15}
