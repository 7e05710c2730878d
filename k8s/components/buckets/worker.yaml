# SPDX-License-Identifier: Apache-2.0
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
            - {name: MILLRACE_GATEWAY_URL, value: "http://millrace-api:8080"}
