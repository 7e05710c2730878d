# SPDX-License-Identifier: Apache-2.0
# cpu-hpa for a fleet with the component programs or python: list it after that one, in place of cpu-hpa.
# The kind run gets a copy of the autoscaler of the kind command.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../cpu-hpa]
resources: [hpa.yaml]
patches:
  - target: {kind: ScaledObject, name: millrace-worker-run}
    patch: |-
      apiVersion: keda.sh/v1alpha1
      kind: ScaledObject
      metadata: {name: millrace-worker-run}
      $patch: delete
replacements:
  - source: {kind: HorizontalPodAutoscaler, name: millrace-worker-command, fieldPath: spec}
    targets:
      - select: {kind: HorizontalPodAutoscaler, name: millrace-worker-run}
        fieldPaths: [spec]
  - source: {kind: Deployment, name: millrace-worker-run, fieldPath: metadata.name}
    targets:
      - select: {kind: HorizontalPodAutoscaler, name: millrace-worker-run}
        fieldPaths: [spec.scaleTargetRef.name]
