# SPDX-License-Identifier: Apache-2.0
# New blobs go to the bucket of blob-bucket.env. The gateways keep the volume, and read older blobs from it
# (k8s/README.md#buckets). Includes the component buckets.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../buckets]
patches:
  - path: worker.yaml
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
  - target: {kind: Deployment, name: millrace-api}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/envFrom/-
        value: {configMapRef: {name: millrace-blob-bucket}}
      # All at once: a gateway without the bucket would report the new blobs as missing.
      - op: replace
        path: /spec/strategy/rollingUpdate
        value: {maxUnavailable: 100%, maxSurge: 0}
configMapGenerator:
  - name: millrace-blob-bucket
    namespace: millrace
    envs: [blob-bucket.env]
    options:
      labels: {app.kubernetes.io/part-of: millrace}
replacements: # the overlay's namespace
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {kind: ConfigMap, name: millrace-blob-bucket}
        fieldPaths: [metadata.namespace]
