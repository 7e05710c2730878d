# SPDX-License-Identifier: Apache-2.0
# The pool "large", whose pods each fill a node of 16 CPUs and 128 GiB (k8s/README.md#pools). For another pool,
# copy this folder and change the name and the numbers, as deploy/aws/render does. List it after programs or python and
# after egress-programs, and before any component of hpa/.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [copy]
patches:
  - path: worker.yaml
  - path: gateway.yaml
  - target: {kind: ScaledObject, name: millrace-worker-run-large}
    patch: |-
      - {op: replace, path: /spec/scaleTargetRef/name, value: millrace-worker-run-large}
      - {op: replace, path: /spec/minReplicaCount, value: 0}
      - {op: replace, path: /spec/maxReplicaCount, value: 4}
      - {op: replace, path: /spec/triggers/0/metadata/queueName, value: '^millrace\.run-large(\..*)?$'}
      - {op: replace, path: /spec/triggers/0/metadata/value, value: "16"}
      - {op: replace, path: /spec/triggers/-1/metadata/valueLocation, value: pools.large.slots}
      - {op: replace, path: /spec/triggers/-1/metadata/targetValue, value: "16"}
      - {op: replace, path: /spec/advanced/scalingModifiers/target, value: "16"}
  - target: {kind: NetworkPolicy, name: millrace-(worker-to-api|programs-to-web)} # both list the component run
    patch: |-
      - {op: add, path: /spec/podSelector/matchExpressions/0/values/-, value: run-large}
replacements: # the overlay's namespace, and its size of the pool default
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {name: millrace-worker-run-large}
        fieldPaths: [metadata.namespace]
  - source:
      kind: Deployment
      name: millrace-worker-run
      fieldPath: spec.template.spec.containers.[name=worker].env.[name=MILLRACE_SLOTS].value
    targets:
      - select: {kind: Deployment, name: millrace-api}
        fieldPaths: ["spec.template.spec.containers.[name=api].env.[name=RUN_SLOTS].value"]
  - source:
      kind: Deployment
      name: millrace-worker-run
      fieldPath: spec.template.spec.containers.[name=worker].env.[name=MILLRACE_MEMORY_MAX].value
    targets:
      - select: {kind: Deployment, name: millrace-api}
        fieldPaths: ["spec.template.spec.containers.[name=api].env.[name=RUN_MEMORY_MAX].value"]
