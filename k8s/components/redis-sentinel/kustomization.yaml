# SPDX-License-Identifier: Apache-2.0
# Three Redis nodes with automatic failover (docs/operate/redis.md). It goes on top of an overlay, after the component
# monitoring and before any component of hpa/.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - ../../../deploy/helm/millrace/files/redis
  - nodes.yaml
configMapGenerator:
  - name: millrace-redis-start
    namespace: millrace
    behavior: merge
    literals: [REDIS_APPENDFSYNC=everysec] # the programs wait for a replica instead
patches:
  - path: redis.yaml
  - path: gateway.yaml
  - path: worker.yaml
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
  - path: monitor.yaml
    target: {kind: PodMonitor, name: millrace-redis-exporter}
  - target: {kind: Deployment, name: millrace-redis-exporter}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: millrace-store, key: password}}}
replacements: # the overlay's namespace
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - {select: {labelSelector: app.kubernetes.io/name=millrace-redis}, fieldPaths: [metadata.namespace]}
