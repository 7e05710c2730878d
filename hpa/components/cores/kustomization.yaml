# SPDX-License-Identifier: Apache-2.0
# Changes nothing, and exists so that overlays which list it still build. In the gateways' number,
# a job of N cores counts N times (docs/reference/scaling.md).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: []
