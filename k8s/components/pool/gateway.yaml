# SPDX-License-Identifier: Apache-2.0
# All pools, each with MILLRACE_SLOTS and MILLRACE_MEMORY_MAX of its pods. Of several copies of this file, the last one counts.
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
            - {name: RUN_SLOTS, value: "copied from the kind run"}
            - {name: RUN_MEMORY_MAX, value: "copied from the kind run"}
            - {name: MILLRACE_POOLS, value: "default:$(RUN_SLOTS)x$(RUN_MEMORY_MAX),large:16x6425M"}
