# SPDX-License-Identifier: Apache-2.0
# Of the pods in a shared namespace, ours.
- op: replace
  path: /spec/podSelector
  value:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [millrace-api, millrace-worker, millrace-rabbitmq, millrace-redis, millrace-redis-exporter]
