# SPDX-License-Identifier: Apache-2.0
# MILLRACE_DURABILITY=relaxed, for slow disks: a machine that stops can lose the jobs of its last seconds
# (docs/reference/power-cuts.md). Redis does not read millrace-settings, or each change of a setting would restart it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: millrace-settings
    namespace: millrace
    behavior: merge
    literals: [MILLRACE_DURABILITY=relaxed]
  - name: millrace-redis-start
    namespace: millrace
    behavior: merge
    literals: [REDIS_APPENDFSYNC=everysec]
