# SPDX-License-Identifier: Apache-2.0
# While a kind is paused, only its running jobs count for scaling, so its backlog keeps no pods
# (docs/operate/scaling.md#paused-kinds). Do not combine this with calendar: the formula overrides all triggers.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [gateway.yaml]
patches:
  - target: {kind: ScaledObject, name: millrace-worker-matrix}
    patch: |-
      - {op: add, path: /spec/triggers/0/name, value: jobs}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: paused
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_kind_paused{kind="matrix"}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: running
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_jobs{kind="matrix",state="in-progress"}
      - op: add
        path: /spec/advanced/scalingModifiers
        value: {formula: "paused > 0 ? running : jobs", target: "4"}
  - target: {kind: ScaledObject, name: millrace-worker-hash}
    patch: |-
      - {op: add, path: /spec/triggers/0/name, value: jobs}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: paused
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_kind_paused{kind="hash"}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: running
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_jobs{kind="hash",state="in-progress"}
      - op: add
        path: /spec/advanced/scalingModifiers
        value: {formula: "paused > 0 ? running : jobs", target: "4"}
  - target: {kind: ScaledObject, name: millrace-worker-spin}
    patch: |-
      - {op: add, path: /spec/triggers/0/name, value: jobs}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: paused
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_kind_paused{kind="spin"}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: running
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_jobs{kind="spin",state="in-progress"}
      - op: add
        path: /spec/advanced/scalingModifiers
        value: {formula: "paused > 0 ? running : jobs", target: "4"}
  - target: {kind: ScaledObject, name: millrace-worker-image}
    patch: |-
      - {op: add, path: /spec/triggers/0/name, value: jobs}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: paused
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_kind_paused{kind="image"}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: running
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_jobs{kind="image",state="in-progress"}
      - op: add
        path: /spec/advanced/scalingModifiers
        value: {formula: "paused > 0 ? running : jobs", target: "4"}
  - target: {kind: ScaledObject, name: millrace-worker-command, labelSelector: millrace-counts!=slots}
    patch: |-
      - {op: add, path: /spec/triggers/0/name, value: jobs}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: paused
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_kind_paused{kind="command"}
      - op: add
        path: /spec/triggers/-
        value:
          type: metrics-api
          name: running
          metadata:
            targetValue: "1"
            url: http://millrace-api-scaling.millrace.svc:9090/metrics
            format: prometheus
            valueLocation: millrace_jobs{kind="command",state="in-progress"}
      - op: add
        path: /spec/advanced/scalingModifiers
        value: {formula: "paused > 0 ? running : jobs", target: "4"}
  - target: {kind: ScaledObject, labelSelector: millrace-counts=slots}
    patch: |- # with the component cores: a paused kind's slots already count only its running jobs
      - {op: add, path: /spec/triggers/0/name, value: jobs}
      - op: add
        path: /spec/advanced/scalingModifiers
        value: {formula: slots, target: "4"}
replacements: # copy the overlay's slots per pod and its namespace
  - source: {kind: ScaledObject, name: millrace-worker-matrix, fieldPath: spec.triggers.0.metadata.value}
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-matrix}
        fieldPaths: [spec.advanced.scalingModifiers.target]
  - source: {kind: ScaledObject, name: millrace-worker-hash, fieldPath: spec.triggers.0.metadata.value}
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-hash}
        fieldPaths: [spec.advanced.scalingModifiers.target]
  - source: {kind: ScaledObject, name: millrace-worker-spin, fieldPath: spec.triggers.0.metadata.value}
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-spin}
        fieldPaths: [spec.advanced.scalingModifiers.target]
  - source: {kind: ScaledObject, name: millrace-worker-image, fieldPath: spec.triggers.0.metadata.value}
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-image}
        fieldPaths: [spec.advanced.scalingModifiers.target]
  - source: {group: keda.sh, name: millrace-worker-command, fieldPath: spec.triggers.0.metadata.value} # also a ScaledJob
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-command}
        fieldPaths: [spec.advanced.scalingModifiers.target]
      - select: {kind: ScaledObject, name: millrace-worker-run}
        fieldPaths: [spec.advanced.scalingModifiers.target]
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {kind: ScaledObject, labelSelector: millrace-counts!=slots}
        fieldPaths: ["spec.triggers.[name=paused].metadata.url", "spec.triggers.[name=running].metadata.url"]
        options: {delimiter: ., index: 1}
      - select: {name: millrace-api-scaling}
        fieldPaths: [metadata.namespace]
      - select: {name: millrace-gateway-scaling}
        fieldPaths: [metadata.namespace]
