# SPDX-License-Identifier: Apache-2.0
# Workers for the programs that clients send (docs/reference/environments.md), and keys for every call. It goes on top
# of an overlay, before any component of hpa/:
#
#   resources: [../eks]
#   components: [../../components/programs]
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [copy, ../keys]
patches:
  - path: worker.yaml
  - path: gateway.yaml
  - target: {kind: ScaledObject, name: millrace-worker-run}
    patch: |-
      - {op: replace, path: /spec/scaleTargetRef/name, value: millrace-worker-run}
      - {op: replace, path: /spec/triggers/0/metadata/queueName, value: '^millrace\.run(\..*)?$'}
      - {op: replace, path: /spec/triggers/-1/metadata/valueLocation, value: kinds.run.slots}
  - target: {kind: NetworkPolicy, name: millrace-worker-to-api}
    patch: |-
      - op: add
        path: /spec/podSelector/matchExpressions
        value: [{key: app.kubernetes.io/component, operator: NotIn, values: [run]}]
configMapGenerator:
  - name: millrace-environments
    namespace: millrace
    files: [environments.json]
    options:
      labels: {app.kubernetes.io/part-of: millrace}
replacements: # the overlay's namespace
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {name: millrace-worker-run}
        fieldPaths: [metadata.namespace]
      - select: {name: millrace-environments}
        fieldPaths: [metadata.namespace]
