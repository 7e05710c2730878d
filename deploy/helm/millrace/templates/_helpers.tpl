{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* Takes a list of name and component. Selectors are immutable, so these must never change. */}}
{{- define "millrace.selector" -}}
{app.kubernetes.io/name: millrace-{{ first . }}, app.kubernetes.io/component: {{ last . }}}
{{- end }}

{{- define "millrace.labels" -}}
{app.kubernetes.io/name: millrace-{{ first . }}, app.kubernetes.io/component: {{ last . }}, app.kubernetes.io/part-of: millrace}
{{- end }}

{{/* The metadata of an object without a component. Takes a list of the root context and the name. */}}
{{- define "millrace.metadata" -}}
metadata:
  name: {{ last . }}
  namespace: {{ (first .).Release.Namespace | quote }}
  labels: {app.kubernetes.io/part-of: millrace}
{{- end }}

{{/* Takes a list of the root context and the image's name. */}}
{{- define "millrace.image" -}}
{{- $root := first . }}
{{- $registry := $root.Values.image.registry | trimSuffix "/" }}
{{- printf "%s/%s:%s" $registry (last .) ($root.Values.image.tag | default $root.Chart.AppVersion) | trimPrefix "/" | quote }}
{{- end }}

{{- define "millrace.brokerSecret" }}{{ .Values.rabbitmq.existingSecret | default "millrace-broker" }}{{ end }}
{{- define "millrace.storeSecret" }}{{ .Values.redis.existingSecret | default "millrace-store" }}{{ end }}
{{- define "millrace.keySecret" }}{{ .Values.keys.existingSecret | default "millrace-api-keys" }}{{ end }}

{{/* The next six are conditions: they give "true" or nothing. */}}
{{- define "millrace.hasSentinel" }}{{ if eq (int .Values.redis.replicas) 3 }}true{{ end }}{{ end }}

{{/* With --reuse-values, the values of an earlier release may lack `monitoring`. */}}
{{- define "millrace.hasMonitoring" }}{{ if (.Values.monitoring).enabled }}true{{ end }}{{ end }}

{{- define "millrace.hasExporter" }}{{ if .Values.redis.embedded }}{{ include "millrace.hasMonitoring" . }}{{ end }}{{ end }}

{{- define "millrace.usesS3" }}{{ if or .Values.buckets .Values.blobs.bucket.url }}true{{ end }}{{ end }}

{{- define "millrace.hasBlobVolume" }}
{{- if or (not .Values.blobs.bucket.url) .Values.blobs.bucket.keepVolume }}true{{ end }}
{{- end }}

{{/* False under helm template and Argo CD, where every lookup is empty. */}}
{{- define "millrace.seesCluster" }}{{ if lookup "v1" "Namespace" "" "kube-system" }}true{{ end }}{{ end }}

{{/* JSON: a map without the defaults that the user has removed. With --reuse-values they are still there, as null. */}}
{{- define "millrace.withoutNulls" }}
{{- $kept := dict }}
{{- range $name, $value := . }}{{ if not (kindIs "invalid" $value) }}{{ $_ := set $kept $name $value }}{{ end }}{{ end }}
{{- toJson $kept }}
{{- end }}

{{/* YAML: each kind that has workers, with the common values that it does not replace. `builtin` stands for its four. */}}
{{- define "millrace.kinds" }}
{{- $replaced := list }}
{{- if include "millrace.hasBuiltin" . }}
{{- $replaced = include "millrace.builtinKinds" . | splitList "," }}
builtin: {{ include "millrace.builtin" . }}
{{- end }}
{{- range $kind, $own := .Values.workers.kinds }}
{{- /* With --reuse-values, a kind that the user has removed is still here, as null. */}}
{{- if and $own (not (has $kind $replaced)) (or (ne $kind "run") $.Values.python.enabled) }}
{{- $values := include "millrace.commonValues" $ | fromJson }}
{{- range $name, $value := $own }}{{ $_ := set $values $name $value }}{{ end }}
{{ $kind }}: {{ toJson $values }}
{{- end }}
{{- end }}
{{- end }}

{{/* YAML: the values of each Deployment of workers that scales, by the name of its queue, or as `builtin`. */}}
{{- define "millrace.workers" }}
{{- include "millrace.kinds" . }}
{{- range $queue, $pool := include "millrace.pools" . | fromYaml }}
{{- if not $pool.external }}
{{ $queue }}: {{ toJson $pool }}
{{- end }}
{{- end }}
{{- end }}

{{/* JSON. Takes the values of a kind or pool. Adds the limits for a dead node, unless the user has set one. They come first,
since Kubernetes uses the first toleration that matches, and one without a key matches every taint. */}}
{{- define "millrace.workerTolerations" }}
{{- $own := .tolerations | default list }}
{{- $added := list }}
{{- range $key := list "node.kubernetes.io/unreachable" "node.kubernetes.io/not-ready" }}
  {{- $isSet := false }}
  {{- range $own }}{{ $isSet = or $isSet (and (eq (.key | default "") $key) (has (.effect | default "") (list "" "NoExecute"))) }}{{ end }}
  {{- if not $isSet }}
    {{- $added = append $added (dict "key" $key "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 15) }}
  {{- end }}
{{- end }}
{{- concat $added $own | toJson }}
{{- end }}

{{/* YAML: the settings that gateways and workers share, as strings. gateway.yaml sets MILLRACE_PLAIN_HTTP. */}}
{{- define "millrace.settings" }}
{{- $defaults := dict
  "MILLRACE_LISTEN" "0.0.0.0"
  "MILLRACE_QUEUE_TYPE" "quorum"
  "MILLRACE_BLOB_DIR" "/var/lib/millrace/blobs"
  "MILLRACE_TIMEOUT_SECONDS" .Values.timeLimitSeconds
  "MILLRACE_TIMEOUT_MAX_SECONDS" .Values.timeLimitSeconds }}
{{- range $name, $value := omit (mergeOverwrite $defaults .Values.settings) "MILLRACE_PLAIN_HTTP" }}
{{- /* Helm would print 1000000 as 1e+06, and the programs expect 1 for true. */}}
{{ $name }}: {{ kindIs "string" $value | ternary $value (int64 $value) | quote }}
{{- end }}
{{- end }}

{{/* The same as variables of a pod, so that the old ReplicaSet keeps its settings when an upgrade has a wrong one. Helm would
change or delete its ConfigMap. Kubernetes expands $(NAME) here, hence $$, and sets the pod's name and namespace itself. */}}
{{- define "millrace.settingsEnv" }}
{{- range $name, $value := omit (include "millrace.settings" . | fromYaml) "MILLRACE_POD_NAME" "MILLRACE_POD_NAMESPACE" }}
- {name: {{ $name }}, value: {{ replace "$" "$$" $value | quote }}}
{{- end }}
{{- end }}

{{/* The names in `settings` that the programs of the chart's version refuse, with commas. */}}
{{- define "millrace.unknownSettings" }}
{{- $unknown := keys .Values.settings }}
{{- range .Files.Lines "setting-names.txt" }}{{ $unknown = without $unknown (trim .) }}{{ end }}
{{- sortAlpha $unknown | join ", " }}
{{- end }}

{{/* What the specs of all pods share. Takes a list of the root context and the user's id. */}}
{{- define "millrace.podDefaults" -}}
enableServiceLinks: false {{- /* they would be variables named MILLRACE_*, which the programs refuse */}}
securityContext:
  runAsNonRoot: true
  runAsUser: {{ last . }}
  runAsGroup: {{ last . }}
  fsGroup: {{ last . }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "millrace.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The variables by which gateways and workers reach RabbitMQ and Redis. */}}
{{- define "millrace.serverEnv" -}}
- name: MILLRACE_AMQP_URL
  valueFrom: {secretKeyRef: {name: {{ include "millrace.brokerSecret" . | quote }}, key: amqp-url}}
{{- if include "millrace.hasSentinel" . }}
- name: REDIS_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ include "millrace.storeSecret" . | quote }}, key: password}}
- {name: MILLRACE_REDIS_URL, value: "redis://:$(REDIS_PASSWORD)@millrace-redis-nodes:6379/0"}
{{- else }}
- name: MILLRACE_REDIS_URL
  valueFrom: {secretKeyRef: {name: {{ include "millrace.storeSecret" . | quote }}, key: redis-url}}
{{- end }}
{{- if .Values.tls.caSecret }}
- {name: MILLRACE_TLS_CA_FILE, value: /etc/millrace/ca/ca.crt}
{{- end }}
{{- end }}

{{- define "millrace.caVolume" -}}
- name: ca
  secret:
    secretName: {{ quote .Values.tls.caSecret }}
    items: [{key: ca.crt, path: ca.crt}]
{{- end }}

{{/* Takes a `volume` of the values. */}}
{{- define "millrace.claimSpec" -}}
accessModes: [{{ .accessMode | default "ReadWriteOnce" }}]
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* Takes a size as a setting has it, such as 50G or a number of bytes. */}}
{{- define "millrace.bytes" -}}
{{- $text := toString . | upper }}
{{- $scale := get (dict "" 1 "K" 1024 "M" 1048576 "G" 1073741824 "T" 1099511627776) (regexFind "[KMGT]" $text) }}
{{- mulf (regexFind "[0-9.E+]+" $text) $scale | int64 }}
{{- end }}

{{/* Takes the same. Rounds up. */}}
{{- define "millrace.gibibytes" }}{{ divf (include "millrace.bytes" .) 1073741824 | ceil | int }}{{ end }}

{{/* Takes a quantity of Kubernetes, where G is less than Gi. */}}
{{- define "millrace.quantityBytes" -}}
{{- $text := toString . }}
{{- with get (dict "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12) (regexFind ".$" $text) }}
{{- mulf (regexFind "[0-9.]+" $text) . | int64 }}
{{- else }}
{{- include "millrace.bytes" $text }}
{{- end }}
{{- end }}
