{{- /* SPDX-License-Identifier: Apache-2.0
Each pod has a checksum of the values that it reads from these, so a change replaces it. */ -}}
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-commands") }}
data:
  commands.json: {{ include "millrace.withoutNulls" .Values.commands | quote }}
{{- if .Values.python.enabled }}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-environments") }}
data:
  environments.json: {{ include "millrace.withoutNulls" .Values.python.environments | quote }}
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
