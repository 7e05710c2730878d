# SPDX-License-Identifier: Apache-2.0
# Callbacks, to public addresses. MILLRACE_CALLBACK_HOSTS still decides which hosts are called.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-to-receivers
  namespace: millrace
  labels: {app.kubernetes.io/part-of: millrace}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-api}
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16]
        - ipBlock: {cidr: "2000::/3"}
      ports:
        - {protocol: TCP, port: 80}
        - {protocol: TCP, port: 443}
---
# Managed servers, at public or private addresses. Narrow this to your servers' network.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-to-managed-servers
  namespace: millrace
  labels: {app.kubernetes.io/part-of: millrace}
spec:
  podSelector:
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [millrace-api, millrace-worker]}
  policyTypes: [Egress]
  egress:
    - to:
        - ipBlock: {cidr: 0.0.0.0/0, except: [169.254.0.0/16]}
        # AWS's agent pools the exceptions of all policies of a pod, and opens an excepted network only where it is named.
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 100.64.0.0/10}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
        - ipBlock: {cidr: "2000::/3"}
        - ipBlock: {cidr: "fc00::/7"}
      ports:
        - {protocol: TCP, port: 5671}
        - {protocol: TCP, port: 6379}
        - {protocol: TCP, port: 6380}
