# SPDX-License-Identifier: Apache-2.0
# What deploy/local --python and deploy/up --python add: the component programs, and a label by which later runs of the
# scripts know to keep it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../programs]
patches:
  - target: {kind: Deployment, name: millrace-worker-run}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: millrace-worker-run, labels: {millrace/python: "true"}}
