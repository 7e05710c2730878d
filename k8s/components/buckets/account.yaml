# SPDX-License-Identifier: Apache-2.0
# The identity to which Pod Identity or IRSA gives a role. Only gateways have it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: millrace-api
  namespace: millrace
  labels: {app.kubernetes.io/part-of: millrace}
automountServiceAccountToken: false # AWS mounts a token of its own
