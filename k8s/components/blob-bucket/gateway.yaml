# SPDX-License-Identifier: Apache-2.0
# MILLRACE_BLOB_DIR becomes the pod's cache.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-api
  namespace: millrace
spec:
  template:
    spec:
      volumes:
        - name: blobs
          persistentVolumeClaim: null
          emptyDir: {}
