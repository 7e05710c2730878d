# SPDX-License-Identifier: Apache-2.0
# For minikube or kind: small requests, one broker, an open gateway on a node port.
# ./deploy/local does all that this needs before it can be applied.
#
# It lives in the namespace default, where kubectl and `minikube service` look when nobody tells them. That one is shared,
# so nothing here speaks for pods of others: network.yaml narrows the walls down to our own, and no label holds the
# namespace to the restricted profile, which our pods meet all the same.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: default
resources:
  - ../../base
  - ../../../hpa
components:
  - ../../components/rabbitmq-single
  - ../../components/gateway-volume
configMapGenerator:
  - name: millrace-settings
    namespace: millrace
    behavior: merge
    literals: [MILLRACE_SCALE_HORIZON_SECONDS=30] # the default allows for nodes that boot; here a pod starts in seconds
patches:
  - patch: |-
      apiVersion: v1
      kind: Namespace
      metadata: {name: millrace}
      $patch: delete
  - path: gateway.yaml
  - path: service.yaml
  - path: redis.yaml
  - path: worker.yaml
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
  - path: scaledobject.yaml
    target: {kind: ScaledObject}
  - target: {kind: ScaledObject, name: millrace-worker-matrix}
    patch: |-
      - {op: add, path: /metadata/annotations/millrace~1builtin-pods, value: "4"}
  - target: {kind: HorizontalPodAutoscaler} # if cpu-hpa is listed in this file
    patch: |-
      - {op: replace, path: /spec/maxReplicas, value: 4}
  - path: network.yaml
    target: {kind: NetworkPolicy, name: millrace-(nobody|names)}
transformers:
  - nowhere.yaml
