# SPDX-License-Identifier: Apache-2.0
# A certificate authority for this cluster: clients trust ca.crt of the secret millrace-api-tls. If they already trust a
# ClusterIssuer, name it in the last object and remove the others.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: millrace-itself
  namespace: millrace
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: millrace-authority
  namespace: millrace
spec:
  isCA: true
  commonName: millrace
  secretName: millrace-authority
  duration: 87600h # ten years, because clients keep a copy
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never} # their copy stays valid after a renewal
  issuerRef: {kind: Issuer, name: millrace-itself}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: millrace-authority
  namespace: millrace
spec:
  ca: {secretName: millrace-authority}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: millrace-api
  namespace: millrace
spec:
  secretName: millrace-api-tls
  dnsNames: # add the load balancer's name
    - millrace-api.millrace.svc
    - millrace-api.millrace
    - localhost # kubectl port-forward
  usages: [digital signature, server auth] # Apple's systems require server auth
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {kind: Issuer, name: millrace-authority}
