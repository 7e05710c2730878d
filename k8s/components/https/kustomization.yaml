# SPDX-License-Identifier: Apache-2.0
# The gateways serve HTTPS with a certificate that cert-manager issues and renews (docs/operate/tls.md). Use this on top
# of overlays/eks; for ec2 or blob-bucket use https-blobs. The load balancer passes TLS through. certificate.yaml has
# the host names.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [certificate.yaml]
patches:
  - path: gateway.yaml
  - path: worker.yaml
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
replacements: # the overlay's namespace
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - {select: {group: cert-manager.io, namespace: millrace}, fieldPaths: [metadata.namespace]}
