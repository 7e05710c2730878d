# SPDX-License-Identifier: Apache-2.0
# One slot a pod, as worker.yaml has it, and few pods. The trigger slots is the last one, also with calendar.
- {op: replace, path: /spec/maxReplicaCount, value: 4}
- {op: replace, path: /spec/triggers/0/metadata/value, value: "1"}
- {op: replace, path: /spec/triggers/-1/metadata/targetValue, value: "1"}
- {op: replace, path: /spec/triggers/-1/metadata/url, value: "http://millrace-api-scaling.default.svc:9090/scaling"}
- {op: replace, path: /spec/advanced/scalingModifiers/target, value: "1"}
