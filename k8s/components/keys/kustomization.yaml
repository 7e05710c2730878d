# SPDX-License-Identifier: Apache-2.0
# Every call needs a key from the secret millrace-api-keys, which deploy/secrets --keys makes.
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
                  - {name: MILLRACE_API_KEY_FILE, value: /etc/millrace/keys/keys}
                  - {name: MILLRACE_INSECURE, $patch: delete}
                volumeMounts:
                  - {name: keys, mountPath: /etc/millrace/keys, readOnly: true}
            volumes:
              - name: keys
                secret:
                  secretName: millrace-api-keys
                  items: [{key: keys, path: keys}]
