# SPDX-License-Identifier: Apache-2.0
# For clusters without KEDA: the plain autoscaler, on CPU. It sees no backlog, never goes to zero, and may pick busy
# pods when it shrinks (docs/operate/scaling.md). It replaces all ScaledObjects of workers. With scaledjob, which
# needs KEDA, the build fails.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |-
      apiVersion: keda.sh/v1alpha1
      kind: TriggerAuthentication
      metadata: {name: millrace-broker, namespace: millrace}
      $patch: delete
  - patch: |- # changes nothing, but fails after scaledjob
      apiVersion: keda.sh/v1alpha1
      kind: ScaledObject
      metadata: {name: millrace-worker-command, namespace: millrace}
  - path: autoscaler.yaml
    target: {kind: ScaledObject, labelSelector: app.kubernetes.io/name=millrace-worker}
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
