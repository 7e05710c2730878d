# SPDX-License-Identifier: Apache-2.0
# What deploy/local --python and deploy/up --python add: the component programs, and a gateway that needs a key for every
# call, so that roles apply and the page can be used. Later runs of the scripts find the label below and keep all this.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components: [../programs]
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
                  - {name: MILLRACE_API_KEY_FILE, value: /etc/millrace/keys/keys}
                  - {name: MILLRACE_PROGRAM_KEY_FILE, $patch: delete}
                  - {name: MILLRACE_INSECURE, $patch: delete}
  - target: {kind: Deployment, name: millrace-worker-run}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: millrace-worker-run, labels: {millrace/python: "true"}}
