# SPDX-License-Identifier: Apache-2.0
# The component https for fleets whose workers fetch blobs from the gateways, as on overlays/ec2 or with blob-bucket.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../https]
patches:
  - path: worker.yaml
    target: {kind: Deployment, labelSelector: app.kubernetes.io/name=millrace-worker}
