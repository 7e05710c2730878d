# SPDX-License-Identifier: Apache-2.0
# Lets KEDA read from a gateway how many slots each kind needs. It uses the metrics port, which needs no key.
apiVersion: v1
kind: Service
metadata:
  name: millrace-api-scaling
  labels: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
spec:
  selector: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
  ports:
    - {name: scaling, port: 9090, targetPort: metrics} # not "metrics": Prometheus would scrape each gateway twice
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: millrace-gateway-scaling
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-api}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: keda}
      ports:
        - {protocol: TCP, port: 9090}
