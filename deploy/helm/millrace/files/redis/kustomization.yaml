# SPDX-License-Identifier: Apache-2.0
# The script's ConfigMap for k8s/components/redis-sentinel. The script is here because a chart reads only its own files.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: millrace-redis-node
    namespace: millrace
    files: [redis-node]
    options:
      labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store, app.kubernetes.io/part-of: millrace}
