# SPDX-License-Identifier: Apache-2.0
# Pods and scaler start as copies of those of kind command, with all that the overlay has done to these.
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
