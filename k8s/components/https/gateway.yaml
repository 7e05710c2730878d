# SPDX-License-Identifier: Apache-2.0
# Gateways reload the files when cert-manager renews them. Probes use the metrics port, which has no TLS.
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
            - {name: MILLRACE_TLS_CERT_FILE, value: /etc/millrace/tls/tls.crt}
            - {name: MILLRACE_TLS_KEY_FILE, value: /etc/millrace/tls/tls.key}
          volumeMounts:
            - {name: tls, mountPath: /etc/millrace/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: millrace-api-tls}
