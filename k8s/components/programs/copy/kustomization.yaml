# SPDX-License-Identifier: Apache-2.0
# Copies the Deployment and the scaler of the kind command, including the overlay's changes, for the kind run.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [objects.yaml]
replacements:
  - source: {kind: Deployment, name: millrace-worker-command, fieldPath: spec}
    targets:
      - select: {kind: Deployment, name: millrace-worker-run}
        fieldPaths: [spec]
  - source: {kind: ScaledObject, name: millrace-worker-command, fieldPath: spec}
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-run}
        fieldPaths: [spec]
