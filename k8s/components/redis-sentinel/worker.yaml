# SPDX-License-Identifier: Apache-2.0
# As gateway.yaml, for all workers.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-worker
  namespace: millrace
spec:
  template:
    spec:
      containers:
        - name: worker
          env:
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: millrace-store, key: password}}
            - {name: MILLRACE_REDIS_URL, value: "redis://:$(REDIS_PASSWORD)@millrace-redis-nodes:6379/0", valueFrom: null}
