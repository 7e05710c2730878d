# SPDX-License-Identifier: Apache-2.0
# Lets the gateways accept keys without a certificate, in place of the component https. For a private network, or a
# balancer that ends TLS itself.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, name: millrace-api}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: millrace-api}
      spec:
        template:
          spec:
            containers:
              - name: api
                env:
                  - {name: MILLRACE_PLAIN_HTTP, value: "1"}
