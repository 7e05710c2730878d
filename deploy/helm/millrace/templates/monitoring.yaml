{{- /* SPDX-License-Identifier: Apache-2.0
The dashboards, rules and monitors of k8s/components/monitoring. files/monitoring has exact copies of its files, because a chart
reads only its own folder, and both folders are also used alone. */ -}}
{{- if include "millrace.hasMonitoring" . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: millrace-dashboards
  namespace: {{ quote .Release.Namespace }}
  labels: {grafana_dashboard: "1", app.kubernetes.io/part-of: millrace}
data:
  {{- (.Files.Glob "files/monitoring/dashboards/*.json").AsConfig | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-api-metrics
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" (list "api" "gateway") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a gateway in trouble is the one to look at
  selector: {{ include "millrace.selector" (list "api" "gateway") }}
  ports:
    - {name: metrics, port: 9090, targetPort: metrics}

{{- $objects := dict "rules" (.Files.Get "files/monitoring/rules.yaml" | fromYaml) }}
{{- range regexSplit "(?m)^---" (.Files.Get "files/monitoring/monitors.yaml") -1 }}
  {{- $monitor := fromYaml . }}
  {{- $_ := set $objects $monitor.metadata.name $monitor }}
{{- end }}
{{- $_ := set (get $objects "keda-operator").spec.namespaceSelector "matchNames" (list .Values.scaling.kedaNamespace) }}
{{- if include "millrace.hasSentinel" . }}
  {{- /* The exporter's own URL would reach another node at each scrape. */}}
  {{- $spec := (get $objects "millrace-redis-exporter").spec }}
  {{- $endpoints := list }}
  {{- range $node := list "millrace-redis-0" "millrace-redis-1" "millrace-redis-2" }}
    {{- $own := dict "path" "/scrape" "params" (dict "target" (list (printf "redis://%s-node:6379" $node)))
      "relabelings" (list (dict "targetLabel" "instance" "replacement" $node)) }}
    {{- $endpoints = append $endpoints (merge $own (first $spec.podMetricsEndpoints)) }}
  {{- end }}
  {{- $_ := set $spec "podMetricsEndpoints" $endpoints }}
{{- end }}

{{- $isPresent := dict "keda-operator" .Values.scaling.keda "millrace-rabbitmq" .Values.rabbitmq.embedded
  "millrace-redis-exporter" .Values.redis.embedded }}
{{- $labels := merge dict (.Values.monitoring.labels | default dict) (dict "app.kubernetes.io/part-of" "millrace") }}
{{- range $name, $object := $objects }}
{{- if dig $name true $isPresent }}
---
{{ set $object "metadata" (dict "name" $object.metadata.name "namespace" $.Release.Namespace "labels" $labels) | toYaml }}
{{- end }}
{{- end }}
{{- end }}
