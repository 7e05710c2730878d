# SPDX-License-Identifier: Apache-2.0
# For clusters without KEDA: the plain autoscaler, on CPU. It sees no backlog, never goes to zero, and may pick busy
# pods when it shrinks (docs/operate/scaling.md). In place of hpa/'s ScaledObjects, all of which it removes: with scaledjob,
# which removes one of them too, the build fails, as it should.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [hpa.yaml]
patches:
  - patch: |-
      apiVersion: keda.sh/v1alpha1
      kind: TriggerAuthentication
      metadata: {name: millrace-broker, namespace: millrace}
      $patch: delete
  - patch: |-
      apiVersion: keda.sh/v1alpha1
      kind: ScaledObject
      metadata: {name: millrace-worker-matrix, namespace: millrace}
      $patch: delete
  - patch: |-
      apiVersion: keda.sh/v1alpha1
      kind: ScaledObject
      metadata: {name: millrace-worker-hash, namespace: millrace}
      $patch: delete
  - patch: |-
      apiVersion: keda.sh/v1alpha1
      kind: ScaledObject
      metadata: {name: millrace-worker-spin, namespace: millrace}
      $patch: delete
  - patch: |-
      apiVersion: keda.sh/v1alpha1
      kind: ScaledObject
      metadata: {name: millrace-worker-image, namespace: millrace}
      $patch: delete
  - patch: |-
      apiVersion: keda.sh/v1alpha1
      kind: ScaledObject
      metadata: {name: millrace-worker-command, namespace: millrace}
      $patch: delete
replacements: # where an overlay has moved the fleet to
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {kind: HorizontalPodAutoscaler}
        fieldPaths: [metadata.namespace]
