{{- /* SPDX-License-Identifier: Apache-2.0
k8s/base/gateway.yaml and k8s/components/gateway-volume give the reasons for these fields. */ -}}
{{- $role := list "api" "gateway" }}
{{- $usesS3 := include "millrace.usesS3" . }}
{{- $shareNode := include "millrace.gatewaysShareNode" . }}
{{- $bucket := .Values.blobs.bucket -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-api
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
  annotations: {millrace/format: {{ include "millrace.format" . | quote }}}
spec:
  replicas: {{ .Values.gateway.replicas }}
  revisionHistoryLimit: 3
  progressDeadlineSeconds: 1800
  strategy:
    type: RollingUpdate
    {{- if and $bucket.url $bucket.keepVolume }}
    {{- /* All at once: a gateway without the bucket would report the new blobs as missing. */}}
    rollingUpdate: {maxUnavailable: 100%, maxSurge: 0}
    {{- else if include "millrace.changesFormat" . }}
    {{- /* The first new gateway fences out the old ones, which stay ready while they refuse. So they must not wait for a second one. */}}
    rollingUpdate: {maxUnavailable: 50%, maxSurge: 100%}
    {{- else }}
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
    {{- end }}
  selector:
    matchLabels: {{ include "millrace.selector" $role }}
  template:
    metadata:
      labels: {{ include "millrace.labels" $role }}
      annotations:
        checksum/settings: {{ include (print .Template.BasePath "/settings.yaml") . | sha256sum | quote }}
    spec:
      {{- include "millrace.podDefaults" (list . 10001) | nindent 6 }}
      priorityClassName: millrace-critical-{{ .Release.Namespace }}
      {{- if $usesS3 }}
      serviceAccountName: millrace-api
      {{- end }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      affinity:
        {{- if $shareNode }}
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: millrace-api}
        {{- end }}
        podAntiAffinity:
          {{- if $shareNode }} {{- /* excludes no node; it makes the scheduler retry during a drain */}}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: millrace/no-such-label
              labelSelector:
                matchLabels: {app.kubernetes.io/name: millrace-api}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: millrace-api}
      containers:
        - name: api
          image: {{ include "millrace.image" (list . "millrace-api") }}
          {{- include "millrace.containerSecurity" . | nindent 10 }}
          {{- if $bucket.url }}
          envFrom:
            - configMapRef: {name: millrace-blob-bucket}
          {{- end }}
          env:
            {{- include "millrace.settingsEnv" . | trim | nindent 12 }}
            {{- include "millrace.serverEnv" . | nindent 12 }}
            - {name: MILLRACE_METRICS_PORT, value: "9090"}
            - {name: MILLRACE_API_KEY_FILE, value: /etc/millrace/keys/keys}
            - {name: MILLRACE_PLAIN_HTTP, value: "1"} {{- /* checks.yaml has refused what is neither safe nor meant */}}
            - {name: MILLRACE_COMMANDS_FILE, value: /etc/millrace/commands/commands.json}
            - {name: MILLRACE_SCALE_HORIZON_SECONDS, value: {{ quote .Values.scaling.horizonSeconds }}}
            {{- if not (hasKey .Values.settings "MILLRACE_CONNECTIONS_MAX") }}
            - {name: MILLRACE_CONNECTIONS_MAX, value: "6144"}
            {{- end }}
            {{- if .Values.python.enabled }}
            - {name: MILLRACE_ENVIRONMENTS_FILE, value: /etc/millrace/environments/environments.json}
            {{- end }}
            {{- with include "millrace.poolList" . }}
            - {name: MILLRACE_POOLS, value: {{ quote . }}}
            {{- end }}
            {{- if $usesS3 }}
            - {name: MILLRACE_BUCKETS_FILE, value: /etc/millrace/buckets/buckets.json}
            {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
            - name: {{ . }}
              valueFrom: {secretKeyRef: {name: {{ quote $.Values.s3.existingSecret }}, key: {{ . }}, optional: true}}
            {{- end }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: metrics, containerPort: 9090}
          resources: {{ toJson .Values.gateway.resources }}
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          readinessProbe:
            httpGet: {path: "/readyz?for=service", port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          lifecycle:
            preStop: {sleep: {seconds: 5}}
          volumeMounts:
            - {name: blobs, mountPath: /var/lib/millrace/blobs}
            - {name: tmp, mountPath: /tmp}
            - {name: keys, mountPath: /etc/millrace/keys, readOnly: true}
            - {name: commands, mountPath: /etc/millrace/commands, readOnly: true}
            {{- if .Values.python.enabled }}
            - {name: environments, mountPath: /etc/millrace/environments, readOnly: true}
            {{- end }}
            {{- if $usesS3 }}
            - {name: buckets, mountPath: /etc/millrace/buckets, readOnly: true}
            {{- end }}
            {{- if .Values.tls.caSecret }}
            - {name: ca, mountPath: /etc/millrace/ca, readOnly: true}
            {{- end }}
      volumes:
        - name: blobs
          {{- if include "millrace.hasBlobVolume" . }}
          persistentVolumeClaim: {claimName: millrace-blobs}
          {{- else }}
          emptyDir: {}
          {{- end }}
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
        - name: keys
          secret:
            secretName: {{ include "millrace.keySecret" . | quote }}
            items: [{key: keys, path: keys}]
        - name: commands
          configMap: {name: millrace-commands}
        {{- if .Values.python.enabled }}
        - name: environments
          configMap: {name: millrace-environments}
        {{- end }}
        {{- if $usesS3 }}
        - name: buckets
          configMap: {name: millrace-buckets}
        {{- end }}
        {{- if .Values.tls.caSecret }}
        {{- include "millrace.caVolume" . | nindent 8 }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-api
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
  {{- with .Values.gateway.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.gateway.service.type }}
  selector: {{ include "millrace.selector" $role }}
  ports:
    - {name: http, port: 8080, targetPort: http}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-api-peers
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "millrace.selector" $role }}
  ports:
    - {name: peers, port: 9090, targetPort: metrics}
{{- if gt (int .Values.gateway.replicas) 1 }} {{- /* with one gateway it would block the drain of a node */}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: millrace-api
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
spec:
  minAvailable: {{ empty $shareNode | ternary 1 0 }}
  selector:
    matchLabels: {{ include "millrace.selector" $role }}
{{- end }}
{{- if $usesS3 }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "millrace.metadata" (list . "millrace-api") }}
  {{- with .Values.s3.serviceAccountAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
