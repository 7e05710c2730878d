# SPDX-License-Identifier: Apache-2.0
# An autoscaler for each kind, with the overlay's maximum of pods and in the overlay's namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [hpa.yaml]
replacements:
  - source: {kind: ScaledObject, name: millrace-worker-matrix, fieldPath: spec.maxReplicaCount}
    targets:
      - select: {kind: HorizontalPodAutoscaler, name: millrace-worker-matrix}
        fieldPaths: [spec.maxReplicas]
  - source: {kind: ScaledObject, name: millrace-worker-hash, fieldPath: spec.maxReplicaCount}
    targets:
      - select: {kind: HorizontalPodAutoscaler, name: millrace-worker-hash}
        fieldPaths: [spec.maxReplicas]
  - source: {kind: ScaledObject, name: millrace-worker-spin, fieldPath: spec.maxReplicaCount}
    targets:
      - select: {kind: HorizontalPodAutoscaler, name: millrace-worker-spin}
        fieldPaths: [spec.maxReplicas]
  - source: {kind: ScaledObject, name: millrace-worker-image, fieldPath: spec.maxReplicaCount}
    targets:
      - select: {kind: HorizontalPodAutoscaler, name: millrace-worker-image}
        fieldPaths: [spec.maxReplicas]
  - source: {kind: ScaledObject, name: millrace-worker-command, fieldPath: spec.maxReplicaCount}
    targets:
      - select: {kind: HorizontalPodAutoscaler, name: millrace-worker-command}
        fieldPaths: [spec.maxReplicas]
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {kind: HorizontalPodAutoscaler}
        fieldPaths: [metadata.namespace]
