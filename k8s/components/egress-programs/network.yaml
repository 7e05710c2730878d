# SPDX-License-Identifier: Apache-2.0
# Public addresses only: programs must not reach the nodes or the cloud's metadata service.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-programs-to-web
  namespace: millrace
  labels: {app.kubernetes.io/part-of: millrace}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-worker}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [command, run]}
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
