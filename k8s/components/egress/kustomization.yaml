# SPDX-License-Identifier: Apache-2.0
# Lets callbacks leave the cluster, and gateways and workers reach a managed RabbitMQ and Redis
# (k8s/README.md#connections-that-leave-the-cluster).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [network.yaml]
replacements: # the overlay's namespace
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {kind: NetworkPolicy, name: millrace-to-receivers}
        fieldPaths: [metadata.namespace]
      - select: {kind: NetworkPolicy, name: millrace-to-managed-servers}
        fieldPaths: [metadata.namespace]
