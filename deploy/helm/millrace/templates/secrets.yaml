{{- /* SPDX-License-Identifier: Apache-2.0
The secrets of deploy/secrets, each generated only if it is missing. Helm does not manage hooks, so no
upgrade, rollback or uninstall changes a password or restores a revoked key. */ -}}

{{- define "millrace.generatedSecret" -}}
apiVersion: v1
kind: Secret
{{ include "millrace.metadata" . }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade"}
{{- end }}

{{- if not (include "millrace.seesCluster" .) }}
# No secrets were generated: without access to the cluster, each rendering would replace the passwords.
# Create them once with: deploy/secrets --worker-key {{ .Release.Namespace }}
{{- else }}

{{- if not (or .Values.rabbitmq.existingSecret (lookup "v1" "Secret" .Release.Namespace "millrace-broker")) }}
{{- $password := randAlphaNum 40 }}
{{- $kedaPassword := randAlphaNum 40 }}
---
{{ include "millrace.generatedSecret" (list . "millrace-broker") }}
stringData:
  amqp-url: amqp://millrace:{{ $password }}@millrace-rabbitmq:5672/%2F
  keda-host: http://millrace-rabbitmq.{{ .Release.Namespace }}.svc:15672/
  keda-username: keda
  keda-password: {{ quote $kedaPassword }}
  definitions: |
    {
        "vhosts": [{"name": "/"}],
        "users": [
            {"name": "millrace", "password": "{{ $password }}", "tags": ""},
            {"name": "keda", "password": "{{ $kedaPassword }}", "tags": "management"}
        ],
        "permissions": [
            {"user": "millrace", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"},
            {"user": "keda", "vhost": "/", "configure": "^$", "write": "^$", "read": "^$"}
        ]
    }
{{- end }}

{{- if not (or .Values.redis.existingSecret (lookup "v1" "Secret" .Release.Namespace "millrace-store")) }}
{{- $password := randAlphaNum 40 }}
---
{{ include "millrace.generatedSecret" (list . "millrace-store") }}
stringData:
  password: {{ quote $password }}
  redis-url: redis://:{{ $password }}@millrace-redis:6379/0
{{- end }}

{{- if not (or .Values.keys.existingSecret (lookup "v1" "Secret" .Release.Namespace "millrace-api-keys")) }}
{{- $client := randAlphaNum 40 }}
{{- $worker := randAlphaNum 40 }}
---
{{ include "millrace.generatedSecret" (list . "millrace-api-keys") }}
stringData:
  client: {{ quote $client }}
  worker: {{ quote $worker }}
  keys: |
    client:{{ sha256sum $client }}:admin
    millrace-worker:{{ sha256sum $worker }}:worker
{{- end }}
{{- end }}
