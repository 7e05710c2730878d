{{- /* SPDX-License-Identifier: Apache-2.0
What three Redis nodes need beside the StatefulSet. k8s/components/redis-sentinel gives the reasons. */ -}}

{{- define "millrace.redisMetadata" -}}
metadata:
  name: {{ last . }}
  namespace: {{ (first .).Release.Namespace | quote }}
  labels: {{ include "millrace.labels" (list "redis" "store") }}
{{- end }}

{{- /* For what must outlast an upgrade to one node: the primary still hands over, and old workers finish their jobs. */}}
{{- define "millrace.keptRedisMetadata" -}}
{{ include "millrace.redisMetadata" . }}
  annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: Prune=false}
{{- end }}

{{- if include "millrace.hasSentinel" . }}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.keptRedisMetadata" (list . "millrace-redis-node") }}
data:
  redis-node: |
    {{- .Files.Get "files/redis/redis-node" | nindent 4 }}
---
apiVersion: v1
kind: Service
{{ include "millrace.keptRedisMetadata" (list . "millrace-redis-nodes") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "millrace.selector" (list "redis" "store") }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- range until 3 }}
---
apiVersion: v1
kind: Service
{{ include "millrace.keptRedisMetadata" (list $ (printf "millrace-redis-%d-node" .)) }}
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: millrace-redis, statefulset.kubernetes.io/pod-name: millrace-redis-{{ . }} }
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: sentinel, port: 26379, targetPort: sentinel}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "millrace.redisMetadata" (list . "millrace-redis") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "millrace.selector" (list "redis" "store") }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "millrace.keptRedisMetadata" (list . "millrace-redis-peers") }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-redis}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: millrace-redis}
      ports:
        - {protocol: TCP, port: 6379}
        - {protocol: TCP, port: 26379}
  egress:
    - to:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: millrace-redis}
      ports:
        - {protocol: TCP, port: 6379}
        - {protocol: TCP, port: 26379}
{{- end }}
{{- end }}
