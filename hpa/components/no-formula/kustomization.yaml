# SPDX-License-Identifier: Apache-2.0
# For KEDA 2.17 to 2.19, where a formula fails for as long as one of its triggers does. Without the formula the larger
# of the queue's length and the gateways' number applies, so a backlog of short jobs asks for a slot each. List it last.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: ScaledObject}
    patch: |-
      - {op: remove, path: /spec/fallback}
      - {op: remove, path: /spec/advanced/scalingModifiers}
