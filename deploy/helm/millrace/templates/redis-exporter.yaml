{{- /* SPDX-License-Identifier: Apache-2.0
The exporter of k8s/components/monitoring/targets.yaml, for the embedded Redis. */ -}}
{{- if include "millrace.hasExporter" . }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-redis-exporter
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" (list "redis-exporter" "exporter") }}
spec:
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels: {{ include "millrace.selector" (list "redis-exporter" "exporter") }}
  template:
    metadata:
      labels: {{ include "millrace.selector" (list "redis-exporter" "exporter") }}
    spec:
      priorityClassName: millrace-critical-{{ .Release.Namespace }}
      automountServiceAccountToken: false
      {{- include "millrace.podDefaults" (list . 59000) | nindent 6 }}
      containers:
        - name: exporter
          image: {{ .Values.monitoring.redisExporterImage | default "docker.io/oliver006/redis_exporter:v1.67.0" | quote }}
          {{- include "millrace.containerSecurity" . | nindent 10 }}
          env:
            - name: REDIS_ADDR
              valueFrom: {secretKeyRef: {name: {{ include "millrace.storeSecret" . | quote }}, key: redis-url}}
            {{- if include "millrace.hasSentinel" . }}
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "millrace.storeSecret" . | quote }}, key: password}}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 9121}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {cpu: 100m, memory: 64Mi}
          readinessProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "millrace.metadata" (list . "exporter-to-store") }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-redis-exporter}
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: millrace-redis}
      ports:
        - {protocol: TCP, port: 6379}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "millrace.metadata" (list . "store-from-exporter") }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-redis}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: millrace-redis-exporter}
      ports:
        - {protocol: TCP, port: 6379}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "millrace.metadata" (list . "exporter-metrics") }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: millrace-redis-exporter}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: {{ quote .Values.networkPolicy.monitoringNamespace }}}
      ports:
        - {protocol: TCP, port: 9121}
{{- end }}
{{- end }}
