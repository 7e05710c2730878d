{{- /* SPDX-License-Identifier: Apache-2.0
A worker may change the deletion cost of its own pod, and nothing else (k8s/base/rights.yaml). The admission policy is
cluster-scoped, so it is named after the release's namespace and bound only to that. */ -}}
apiVersion: v1
kind: ServiceAccount
{{ include "millrace.metadata" (list . "millrace-worker") }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "millrace.metadata" (list . "millrace-worker") }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "millrace.metadata" (list . "millrace-worker") }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: millrace-worker}
subjects:
  - {kind: ServiceAccount, name: millrace-worker, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: millrace-worker-{{ .Release.Namespace }}
  labels: {app.kubernetes.io/part-of: millrace}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods]
        operations: [UPDATE]
  matchConditions:
    - name: by-a-worker
      expression: request.userInfo.username == 'system:serviceaccount:' + request.namespace + ':millrace-worker'
  variables:
    - name: pod
      expression: request.userInfo.extra[?'authentication.kubernetes.io/pod-name'][0].orValue('')
    - name: cost
      expression: "'controller.kubernetes.io/pod-deletion-cost'"
    - name: before
      expression: oldObject.metadata.?annotations.orValue({})
    - name: after
      expression: object.metadata.?annotations.orValue({})
  validations:
    - expression: variables.pod == object.metadata.name
      message: a worker may change its own pod alone
      reason: Forbidden
    - expression: >-
        object.spec == oldObject.spec
        && object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({})
        && object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
        && object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([])
        && variables.after.all(name, name == variables.cost
           || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, name == variables.cost || name in variables.after)
      message: a worker may change the deletion cost of its pod and nothing else
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: millrace-worker-{{ .Release.Namespace }}
  labels: {app.kubernetes.io/part-of: millrace}
spec:
  policyName: millrace-worker-{{ .Release.Namespace }}
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
