# SPDX-License-Identifier: Apache-2.0
# Sending a program needs a key even if all other calls are open. deploy/secrets --keys generates one.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-api
  namespace: millrace
spec:
  template:
    spec:
      containers:
        - name: api
          env:
            - {name: MILLRACE_ENVIRONMENTS_FILE, value: /etc/millrace/environments/environments.json}
            - {name: MILLRACE_PROGRAM_KEY_FILE, value: /etc/millrace/keys/keys}
          volumeMounts:
            - {name: environments, mountPath: /etc/millrace/environments, readOnly: true}
            - {name: keys, mountPath: /etc/millrace/keys, readOnly: true}
      volumes:
        - name: environments
          configMap: {name: millrace-environments}
        - name: keys
          secret:
            secretName: millrace-api-keys
            items: [{key: keys, path: keys}]
