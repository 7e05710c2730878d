# SPDX-License-Identifier: Apache-2.0
# Scales on slots, so a job of N cores counts N times (docs/operate/scaling.md). RabbitMQ counts only messages, so the
# kind command gets a second trigger that asks a gateway; the larger value applies. List this component before pause.
# k8s/components/programs includes it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [gateway.yaml]
patches:
  - target: {kind: ScaledObject, name: millrace-worker-command}
    patch: |-
      - {op: add, path: /metadata/labels/millrace-counts, value: slots}
      - op: add
        path: /spec/triggers/1
        value:
          type: metrics-api
          name: slots
          metadata:
            targetValue: "4"
            url: http://millrace-api-slots.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_slots_wanted{kind="command"}
replacements: # copy the overlay's slots per pod and its namespace
  - source: {kind: ScaledObject, name: millrace-worker-command, fieldPath: spec.triggers.0.metadata.value}
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-command}
        fieldPaths: [spec.triggers.1.metadata.targetValue]
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-command}
        fieldPaths: [spec.triggers.1.metadata.url]
        options: {delimiter: ., index: 1}
      - select: {name: millrace-api-slots}
        fieldPaths: [metadata.namespace]
