# SPDX-License-Identifier: Apache-2.0
# Jobs may read and write the s3:// prefixes that buckets.json lists (k8s/README.md#buckets). It goes on top
# of an overlay, before https and any component of hpa/.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [account.yaml, network.yaml]
patches:
  - path: gateway.yaml
  - path: worker.yaml
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
  - target: {kind: Deployment, name: millrace-worker-command} # objects are staged there; beyond it the pod is evicted
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: millrace-worker-command}
      spec: {template: {spec: {volumes: [{name: tmp, emptyDir: {sizeLimit: 16Gi}}]}}}
configMapGenerator:
  - name: millrace-buckets
    namespace: millrace
    files: [buckets.json]
    options:
      labels: {app.kubernetes.io/part-of: millrace}
replacements: # the overlay's namespace
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {kind: ServiceAccount, name: millrace-api}
        fieldPaths: [metadata.namespace]
      - select: {kind: ConfigMap, name: millrace-buckets}
        fieldPaths: [metadata.namespace]
      - select: {kind: NetworkPolicy, labelSelector: app.kubernetes.io/component=buckets}
        fieldPaths: [metadata.namespace]
