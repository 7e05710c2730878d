# SPDX-License-Identifier: Apache-2.0
# Programs find the pods through the headless Service. The nodes find each other through a Service each, whose address
# outlasts the pod. All publish unready pods: a node needs the others to become ready, and to hand over when it stops.
# Each selector has the label that the network policies select: only then does EKS allow the Service's address.
apiVersion: v1
kind: Service
metadata:
  name: millrace-redis-nodes
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store, app.kubernetes.io/part-of: millrace}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-redis-0-node
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store, app.kubernetes.io/part-of: millrace}
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: millrace-redis, statefulset.kubernetes.io/pod-name: millrace-redis-0}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-redis-1-node
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store, app.kubernetes.io/part-of: millrace}
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: millrace-redis, statefulset.kubernetes.io/pod-name: millrace-redis-1}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-redis-2-node
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store, app.kubernetes.io/part-of: millrace}
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: millrace-redis, statefulset.kubernetes.io/pod-name: millrace-redis-2}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: millrace-redis
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store, app.kubernetes.io/part-of: millrace}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-redis-peers
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store, app.kubernetes.io/part-of: millrace}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-redis}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: millrace-redis}
      ports:
        - {protocol: TCP, port: 6379}
        - {protocol: TCP, port: 26379}
  egress:
    - to:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: millrace-redis}
      ports:
        - {protocol: TCP, port: 6379}
        - {protocol: TCP, port: 26379}
