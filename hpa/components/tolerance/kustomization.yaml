# SPDX-License-Identifier: Apache-2.0
# Where the cluster knows a tolerance of its own for each autoscaler (Kubernetes 1.35 or later), the
# dead zone of a tenth is gone. Others forget the field: hence apart.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: ScaledObject}
    patch: |-
      - op: add
        path: /spec/advanced/horizontalPodAutoscalerConfig/behavior/scaleUp/tolerance
        value: "0"
