# SPDX-License-Identifier: Apache-2.0
# Lets commands and environments with "network": true reach the web
# (k8s/README.md#connections-that-leave-the-cluster).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [network.yaml]
replacements: # the overlay's namespace
  - source: {kind: Deployment, name: millrace-api, fieldPath: metadata.namespace}
    targets:
      - select: {kind: NetworkPolicy, name: millrace-programs-to-web}
        fieldPaths: [metadata.namespace]
