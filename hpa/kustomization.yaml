# SPDX-License-Identifier: Apache-2.0
# Scaling by work: a ScaledObject for each kind (docs/operate/scaling.md). It needs KEDA 2.20 or later.
# components/ has what replaces it: cpu-hpa where there is no KEDA, scaledjob for jobs of hours; and
# what adds to it: tolerance, for clusters that know it, and calendar, for working hours.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: millrace
resources:
  - access.yaml
  - gateway.yaml
  - scaledobjects.yaml
patches:
  - path: scaling.yaml # what all have in common
    target: {kind: ScaledObject}
labels:
  - pairs: {app.kubernetes.io/part-of: millrace}
