# SPDX-License-Identifier: Apache-2.0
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
            - {name: MILLRACE_INSECURE, value: "1"} # whoever reaches the node may submit jobs, unless the component keys is added
            - {name: MILLRACE_PLAIN_HTTP, value: "1"} # traffic to a node of minikube or kind stays on this machine
          resources:
            requests: {cpu: 50m, memory: 64Mi}
