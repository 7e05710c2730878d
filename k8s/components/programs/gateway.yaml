# SPDX-License-Identifier: Apache-2.0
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
          volumeMounts:
            - {name: environments, mountPath: /etc/millrace/environments, readOnly: true}
      volumes:
        - name: environments
          configMap: {name: millrace-environments}
