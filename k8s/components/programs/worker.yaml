# SPDX-License-Identifier: Apache-2.0
# These pods run clients' code, so they have no token for the cluster's API. Without one they cannot raise their
# deletion cost: scaling in may choose a busy pod, which then finishes its jobs within its grace period.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-worker-run
  namespace: millrace
spec:
  selector:
    matchLabels: {app.kubernetes.io/component: run}
  template:
    metadata:
      labels: {app.kubernetes.io/component: run}
    spec:
      serviceAccountName: null
      automountServiceAccountToken: false
      containers:
        - name: worker
          image: millrace-worker-python:0.7.0
          env:
            - {name: MILLRACE_KINDS, value: run}
            - {name: MILLRACE_MEMORY_MAX, value: 2560M}
            - {name: MILLRACE_PACKAGES_CACHE_MAX, value: 5G}
            - {name: MILLRACE_DATA_CACHE_MAX, value: 4G}
            - {name: MILLRACE_ENVIRONMENTS_FILE, value: /etc/millrace/environments/environments.json}
            - {name: MILLRACE_COMMANDS_FILE, $patch: delete}
            - {name: MILLRACE_POD_NAME, $patch: delete}
            - {name: MILLRACE_POD_NAMESPACE, $patch: delete}
            - {name: MILLRACE_POD_COST_SECONDS, $patch: delete}
          volumeMounts:
            - {name: environments, mountPath: /etc/millrace/environments, readOnly: true}
            - {mountPath: /etc/millrace/commands, $patch: delete}
      volumes:
        - name: environments
          configMap: {name: millrace-environments}
        - {name: commands, $patch: delete}
        - name: tmp # the caches of packages, data and programs, a build, the jobs' folders; beyond it the pod is evicted
          emptyDir: {sizeLimit: 16Gi}
