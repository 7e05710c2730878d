{{- /* SPDX-License-Identifier: Apache-2.0
Each pod has a checksum of the values that it reads from these, so a change replaces it. */ -}}
{{- $defaults := dict
  "MILLRACE_LISTEN" "0.0.0.0"
  "MILLRACE_QUEUE_TYPE" "quorum"
  "MILLRACE_BLOB_DIR" "/var/lib/millrace/blobs"
  "MILLRACE_TIMEOUT_SECONDS" .Values.timeLimitSeconds
  "MILLRACE_TIMEOUT_MAX_SECONDS" .Values.timeLimitSeconds -}}
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-settings") }}
data:
  {{- range $name, $value := mergeOverwrite $defaults .Values.settings }}
  {{- /* Helm would print 1000000 as 1e+06, and the programs expect 1 for true. */}}
  {{ $name }}: {{ kindIs "string" $value | ternary $value (int64 $value) | quote }}
  {{- end }}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-commands") }}
data:
  commands.json: {{ .Values.commands | default dict | toJson | quote }}
{{- if .Values.python.enabled }}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-environments") }}
data:
  environments.json: {{ toJson .Values.python.environments | quote }}
{{- end }}
{{- if include "millrace.usesS3" . }}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-buckets") }}
data:
  buckets.json: {{ toJson .Values.buckets | quote }}
{{- end }}
{{- if .Values.blobs.bucket.url }}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-blob-bucket") }}
data:
  {{- with .Values.blobs.bucket }}
  MILLRACE_BLOB_BUCKET: {{ quote .url }}
  MILLRACE_BLOB_BUCKET_REGION: {{ required "blobs.bucket.url needs blobs.bucket.region" .region | quote }}
  MILLRACE_BLOB_BUCKET_CREDENTIALS: {{ .credentials }}
  {{- with .endpoint }}
  MILLRACE_BLOB_BUCKET_ENDPOINT: {{ quote . }}
  {{- end }}
  {{- end }}
{{- end }}
