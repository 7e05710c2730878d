# SPDX-License-Identifier: Apache-2.0
# Copies the Deployment and the scaler of the kind run, including the overlay's changes, for the pool.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [objects.yaml]
replacements:
  - source: {kind: Deployment, name: millrace-worker-run, fieldPath: spec}
    targets:
      - select: {kind: Deployment, name: millrace-worker-run-large}
        fieldPaths: [spec]
  - source: {kind: ScaledObject, name: millrace-worker-run, fieldPath: spec}
    targets:
      - select: {kind: ScaledObject, name: millrace-worker-run-large}
        fieldPaths: [spec]
