# SPDX-License-Identifier: Apache-2.0
# The URL names all three nodes; a program uses the one that accepts writes.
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
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: millrace-store, key: password}}
            - {name: MILLRACE_REDIS_URL, value: "redis://:$(REDIS_PASSWORD)@millrace-redis-nodes:6379/0", valueFrom: null}
