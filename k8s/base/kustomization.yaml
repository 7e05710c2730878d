# SPDX-License-Identifier: Apache-2.0
# What every cluster gets: gateway, workers, Redis, the volume for blobs, rights and walls. The broker and how the
# gateway is reached differ: overlays/ add them. Secrets come from deploy/secrets, never from here.
# Every object says its namespace: a kustomization's would be given to the admission policy too, which has none.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - priority.yaml
  - gateway.yaml
  - workers.yaml
  - redis.yaml
  - blobs.yaml
  - rights.yaml
  - network.yaml
patches:
  - path: worker.yaml # what all workers have in common
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
configMapGenerator: # a name with a hash of the content: whoever changes one rolls the pods that read it
  - name: millrace-settings
    namespace: millrace
    envs: [settings.env]
  - name: millrace-commands
    namespace: millrace
    files: [commands.json]
  - name: millrace-redis-start
    namespace: millrace
    files: [REDIS_REPAIR=redis-repair]
    literals: [REDIS_APPENDFSYNC=always] # no answer before the write is on the disk
labels:
  - pairs: {app.kubernetes.io/part-of: millrace}
    includeTemplates: true
