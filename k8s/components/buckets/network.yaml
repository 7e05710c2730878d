# SPDX-License-Identifier: Apache-2.0
# Workers get signed URLs from the gateways.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-worker-to-gateway
  namespace: millrace
  labels: {app.kubernetes.io/part-of: millrace, app.kubernetes.io/component: buckets}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-worker}
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: millrace-api}
      ports:
        - {protocol: TCP, port: 8080}
---
# S3 and STS. Their addresses are public, also behind a gateway endpoint.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-to-s3
  namespace: millrace
  labels: {app.kubernetes.io/part-of: millrace, app.kubernetes.io/component: buckets}
spec:
  podSelector:
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [millrace-api, millrace-worker]}
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16]
        - ipBlock: {cidr: "2000::/3"}
      ports:
        - {protocol: TCP, port: 443}
---
# The agent of EKS Pod Identity. The node's metadata service stays closed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-to-pod-identity
  namespace: millrace
  labels: {app.kubernetes.io/part-of: millrace, app.kubernetes.io/component: buckets}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-api}
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock: {cidr: 169.254.170.23/32}
        - ipBlock: {cidr: "fd00:ec2::23/128"}
      ports:
        - {protocol: TCP, port: 80}
