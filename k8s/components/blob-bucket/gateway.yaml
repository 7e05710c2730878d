# SPDX-License-Identifier: Apache-2.0
# MILLRACE_BLOB_DIR is local, and holds uploads while they arrive.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-api
  namespace: millrace
spec:
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}} # as in the base; only the switch replaces all at once
  template:
    spec:
      volumes:
        - name: blobs
          persistentVolumeClaim: null
          emptyDir: {}
