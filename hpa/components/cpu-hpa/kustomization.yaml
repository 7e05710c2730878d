# SPDX-License-Identifier: Apache-2.0
# For clusters without KEDA: the plain autoscaler, on CPU. It sees no backlog, never goes to zero, and may pick busy
# pods when it shrinks (hpa/README.md). In place of hpa/'s ScaledObjects, all of which it removes: with scaledjob,
# which removes one of them too, the build fails, as it should.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - autoscalers # copies from the ScaledObjects before they are deleted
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
  - patch: |-
      apiVersion: v1
      kind: Service
      metadata: {name: millrace-api-scaling, namespace: millrace}
      $patch: delete
  - patch: |-
      apiVersion: networking.k8s.io/v1
      kind: NetworkPolicy
      metadata: {name: millrace-gateway-scaling, namespace: millrace}
      $patch: delete
