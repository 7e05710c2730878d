{{- /* SPDX-License-Identifier: Apache-2.0
The format of the data in Redis (common/store/lua/lib/formats.lua). */ -}}

{{- define "millrace.format" }}7{{ end }}

{{- /* Whether gateways of another format may be running: also after an upgrade that has not replaced them all. */}}
{{- define "millrace.changesFormat" }}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace "millrace-api" }}
{{- $isOther := dig "metadata" "annotations" "millrace/format" "" . | ne (include "millrace.format" .) }}
{{- $hasBegun := dig "spec" "strategy" "rollingUpdate" "maxUnavailable" "" . | toString | eq "50%" }}
{{- $hasOldPods := gt (dig "status" "replicas" 0 . | int) (dig "status" "updatedReplicas" 0 . | int) }}
{{- if or $isOther (and $hasBegun $hasOldPods) }}true{{ end }}
{{- end }}
{{- end }}
