# SPDX-License-Identifier: Apache-2.0
# For the workers' calls to the gateways, with the component buckets.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: every-worker
spec:
  template:
    spec:
      containers:
        - name: worker
          env:
            - {name: MILLRACE_GATEWAY_URL, value: "https://millrace-api.millrace.svc:8080"}
            - {name: MILLRACE_TLS_GATEWAY_CA_FILE, value: /etc/millrace/tls/ca.crt}
          volumeMounts:
            - {name: authority, mountPath: /etc/millrace/tls, readOnly: true}
      volumes:
        - name: authority
          secret:
            secretName: millrace-api-tls
            items: [{key: ca.crt, path: ca.crt}] # without the private key
