# SPDX-License-Identifier: Apache-2.0
# Workers request the disk for their cache of blobs (MILLRACE_BLOB_CACHE_MAX). This is not part of blob-bucket, because an
# empty node group then grows only if a tag describes its disks (docs/operate/blob-bucket.md#the-workers-cache).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/resources/requests/ephemeral-storage, value: 8Gi}
