# SPDX-License-Identifier: Apache-2.0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: any
spec:
  template:
    spec:
      containers:
        - name: worker
          env:
            - {name: MILLRACE_BLOB_URL, value: "https://millrace-api.millrace.svc:8080"}
