{{- /* SPDX-License-Identifier: Apache-2.0
A ScaledObject for each kind and pool, as in hpa/ and k8s/components/builtin. hpa/README.md explains the fields. */ -}}
{{- if .Values.scaling.keda }}
{{- $hasOwnCa := and .Values.tls.caSecret (not .Values.rabbitmq.embedded) -}}
apiVersion: v1
kind: Service
metadata:
  name: millrace-api-scaling
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" (list "api" "gateway") }}
spec:
  selector: {{ include "millrace.selector" (list "api" "gateway") }}
  ports:
    - {name: scaling, port: 9090, targetPort: metrics}
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
{{ include "millrace.metadata" (list . "millrace-broker") }}
spec:
  secretTargetRef:
    {{- range list "host" "username" "password" }}
    - {parameter: {{ . }}, name: {{ include "millrace.brokerSecret" $ | quote }}, key: keda-{{ . }}}
    {{- end }}
{{- if $hasOwnCa }}
    - {parameter: ca, name: {{ quote .Values.tls.caSecret }}, key: ca.crt}
  {{- /* KEDA uses the CA only with tls: enable, which it does not accept in a trigger's metadata. */}}
  configMapTargetRef:
    - {parameter: tls, name: millrace-keda, key: tls}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-keda") }}
data: {tls: enable}
{{- end }}
{{- range $queue, $worker := include "millrace.workers" . | fromYaml }}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: millrace-worker-{{ $queue }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "millrace.labels" (list "worker" $queue) }}
spec:
  scaleTargetRef: {name: millrace-worker-{{ $queue }}}
  minReplicaCount: {{ $worker.minReplicas }}
  maxReplicaCount: {{ $worker.maxReplicas }}
  pollingInterval: 5
  cooldownPeriod: 60
  triggers:
    - type: rabbitmq
      name: jobs
      metadata:
        protocol: http
        mode: QueueLength
        value: {{ quote $worker.slots }}
        useRegex: "true"
        {{- if eq $queue "builtin" }}
        queueName: '^millrace\.({{ include "millrace.builtinKinds" $ | replace "," "|" }})(\..*)?$'
        pageSize: "500"
        {{- else }}
        queueName: '^millrace\.{{ $queue }}(\..*)?$'
        {{- end }}
        vhostName: {{ quote $.Values.rabbitmq.vhost }}
      authenticationRef: {name: millrace-broker}
    - type: metrics-api
      name: slots
      metadata:
        url: http://millrace-api-scaling.{{ $.Release.Namespace }}.svc:9090/scaling
        valueLocation: {{ if $worker.pool }}pools.{{ $worker.pool }}{{ else if eq $queue "builtin" }}builtin{{ else }}kinds.{{ $queue }}{{ end }}.slots
        targetValue: {{ quote $worker.slots }}
  fallback: {behavior: scalingModifiers, failureThreshold: 7, replicas: 1}
  advanced:
    scalingModifiers:
      formula: slots ?? jobs
      target: {{ quote $worker.slots }}
    horizontalPodAutoscalerConfig:
      behavior:
        scaleUp:
          stabilizationWindowSeconds: 0
          selectPolicy: Max
          policies:
            - {type: Pods, value: 128, periodSeconds: 15}
        scaleDown:
          stabilizationWindowSeconds: 30
          selectPolicy: Max
          policies:
            - {type: Percent, value: 100, periodSeconds: 15}
{{- end }}
{{- end }}
