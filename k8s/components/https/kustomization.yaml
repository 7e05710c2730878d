# SPDX-License-Identifier: Apache-2.0
# The gateways speak HTTPS, with a certificate that cert-manager issues and renews (docs/operate/tls.md). On top of overlays/eks;
# for ec2 take https-blobs. A balancer hands the connections on as they are. certificate.yaml has the names of the gateway.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [certificate.yaml]
patches:
  - path: gateway.yaml
