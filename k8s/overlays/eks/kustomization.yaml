# SPDX-License-Identifier: Apache-2.0
# EKS: nodes of their own for workers, three RabbitMQs, keys, a network load balancer. First set eks.env, and below
# where the images are. k8s/README.md has the whole way, and what must be in the cluster before.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - ../../../hpa
  - ../../cluster-autoscaler
  - storage.yaml
components:
  - ../../components/rabbitmq-cluster
  - ../../components/monitoring
images: # newName: where the nodes pull them from; better by digest: sha256:.. than by newTag
  - {name: millrace-api, newTag: 0.7.0}
  - {name: millrace-worker, newTag: 0.7.0}
  - {name: millrace-worker-image, newTag: 0.7.0}
  - {name: registry.k8s.io/autoscaling/cluster-autoscaler, newTag: v1.34.4} # of the minor version of the cluster
patches:
  - path: gateway.yaml
  - path: service.yaml
  - path: blobs.yaml
  - path: worker.yaml
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
  - target: {kind: StatefulSet, name: millrace-redis}
    patch: |-
      - op: add
        path: /spec/volumeClaimTemplates/0/spec/storageClassName
        value: millrace-disk
      - op: replace
        path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage
        value: 20Gi
configMapGenerator:
  - name: eks
    envs: [eks.env]
    options:
      annotations: {config.kubernetes.io/local-config: "true"} # read below, not sent to the cluster
replacements:
  - source: {kind: ConfigMap, name: eks, fieldPath: data.CLUSTER}
    targets:
      - select: {kind: Deployment, name: cluster-autoscaler}
        fieldPaths: ["spec.template.spec.containers.[name=cluster-autoscaler].env.[name=CLUSTER].value"]
  - source: {kind: ConfigMap, name: eks, fieldPath: data.REGION}
    targets:
      - select: {kind: Deployment, name: cluster-autoscaler}
        fieldPaths: ["spec.template.spec.containers.[name=cluster-autoscaler].env.[name=AWS_REGION].value"]
  - source: {kind: ConfigMap, name: eks, fieldPath: data.FILE_SYSTEM}
    targets:
      - select: {kind: StorageClass, name: millrace-files}
        fieldPaths: [parameters.fileSystemId]
  - source: {kind: ConfigMap, name: eks, fieldPath: data.SOURCE_RANGES}
    targets:
      - select: {kind: Service, name: millrace-api}
        fieldPaths: ["metadata.annotations.[service.beta.kubernetes.io/load-balancer-source-ranges]"]
