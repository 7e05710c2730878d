# SPDX-License-Identifier: Apache-2.0
# k3s on instances that deploy/ec2 makes: three servers for brokers, store and autoscalers, two gateways, a group of
# workers. deploy/ec2/up fills ec2.env, names the images and applies; deploy/ec2/README.md says why it is as it is.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - ../../../hpa
  - ../../cluster-autoscaler
  - ../../cloud-controller
  - storage.yaml
  - network.yaml
components:
  - ../../components/rabbitmq-cluster
images:
  - {name: millrace-api, newTag: 0.7.0}
  - {name: millrace-worker, newTag: 0.7.0}
  - {name: millrace-worker-image, newTag: 0.7.0}
  - {name: registry.k8s.io/autoscaling/cluster-autoscaler, newTag: v1.34.0} # of the minor version of the cluster
patches:
  - path: gateway.yaml
  - path: service.yaml
  - path: blobs.yaml
  - path: autoscaler.yaml
  - path: worker.yaml
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
  - target: {kind: StatefulSet, name: millrace-redis}
    patch: |-
      - op: add
        path: /spec/template/spec/nodeSelector
        value: {millrace/store: "true"}
      - op: add
        path: /spec/volumeClaimTemplates/0/spec/storageClassName
        value: millrace-disk
      - op: replace
        path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage
        value: 20Gi
  - target: {kind: Deployment, name: cluster-autoscaler}
    patch: |- # five nodes that are always there, and the workers
      - op: test
        path: /spec/template/spec/containers/0/command/5
        value: --max-nodes-total=147
      - op: replace
        path: /spec/template/spec/containers/0/command/5
        value: --max-nodes-total=149
configMapGenerator:
  - name: ec2
    envs: [ec2.env]
    options:
      annotations: {config.kubernetes.io/local-config: "true"} # read below, not sent to the cluster
replacements:
  - source: {kind: ConfigMap, name: ec2, fieldPath: data.CLUSTER}
    targets:
      - select: {kind: Deployment, name: cluster-autoscaler}
        fieldPaths: ["spec.template.spec.containers.[name=cluster-autoscaler].env.[name=CLUSTER].value"]
  - source: {kind: ConfigMap, name: ec2, fieldPath: data.REGION}
    targets:
      - select: {kind: Deployment, name: cluster-autoscaler}
        fieldPaths: ["spec.template.spec.containers.[name=cluster-autoscaler].env.[name=AWS_REGION].value"]
  - source: {kind: ConfigMap, name: ec2, fieldPath: data.BLOB_SERVER}
    targets:
      - select: {kind: PersistentVolume, name: millrace-blobs}
        fieldPaths: [spec.nfs.server]
