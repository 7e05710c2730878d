# SPDX-License-Identifier: Apache-2.0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-api
  namespace: millrace
spec:
  template:
    spec:
      serviceAccountName: millrace-api
      containers:
        - name: api
          env:
            - {name: MILLRACE_BUCKETS_FILE, value: /etc/millrace/buckets/buckets.json}
            # For the source "environment". Pod Identity and IRSA need no secret.
            - name: AWS_ACCESS_KEY_ID
              valueFrom: {secretKeyRef: {name: millrace-s3, key: AWS_ACCESS_KEY_ID, optional: true}}
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom: {secretKeyRef: {name: millrace-s3, key: AWS_SECRET_ACCESS_KEY, optional: true}}
          volumeMounts:
            - {name: buckets, mountPath: /etc/millrace/buckets, readOnly: true}
      volumes:
        - name: buckets
          configMap: {name: millrace-buckets}
