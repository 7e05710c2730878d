# SPDX-License-Identifier: Apache-2.0
# The exporter is asked for each node. Its own URL would reach another node at each scrape.
- op: replace
  path: /spec/podMetricsEndpoints
  value:
    - port: metrics
      interval: 15s
      path: /scrape
      params: {target: ["redis://millrace-redis-0-node:6379"]}
      relabelings: [{targetLabel: instance, replacement: millrace-redis-0}]
    - port: metrics
      interval: 15s
      path: /scrape
      params: {target: ["redis://millrace-redis-1-node:6379"]}
      relabelings: [{targetLabel: instance, replacement: millrace-redis-1}]
    - port: metrics
      interval: 15s
      path: /scrape
      params: {target: ["redis://millrace-redis-2-node:6379"]}
      relabelings: [{targetLabel: instance, replacement: millrace-redis-2}]
