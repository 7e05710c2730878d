{{- /* SPDX-License-Identifier: Apache-2.0
A Deployment for each kind and pool, or one for all built-in kinds, and the resident. k8s/base/worker.yaml and the components
programs and resident give the reasons for these fields. */ -}}
{{- $usesS3 := include "millrace.usesS3" . }}
{{- $fetchesBlobs := include "millrace.workersFetchBlobs" . }}
{{- $blobVolume := and $fetchesBlobs (not .Values.blobs.bucket.url) | empty | ternary "blobs" "millrace-blob-cache" }}
{{- $limitsCache := not (hasKey .Values.settings "MILLRACE_BLOB_CACHE_MAX") }}
{{- $changesFormat := include "millrace.changesFormat" . }}
{{- $timeLimit := int .Values.timeLimitSeconds }}
{{- $images := dict "image" "millrace-worker-image" "builtin" "millrace-worker-image" "run" "millrace-worker-python" }}
{{- $dataGi := include "millrace.gibibytes" (get .Values.settings "MILLRACE_DATA_CACHE_MAX") | max 4 }}
{{- $tmpLimits := dict "command" (empty $usesS3 | ternary "4Gi" "16Gi") "run" (printf "%dGi" (add 12 $dataGi)) }}
{{- $lists := dict "command" .Values.commands "run" .Values.python.environments }}
{{- range $queue, $worker := include "millrace.deployments" . | fromYaml }}
{{- $isResident := eq $queue "resident" }}
{{- $kind := empty $worker.pool | ternary ($isResident | ternary "builtin" $queue) "run" }}
{{- $grace := $isResident | ternary 10 $timeLimit }}
{{- /* MILLRACE_MEMORY_TOTAL would replace the size of a pool or of the resident. */}}
{{- $values := deepCopy $.Values }}
{{- if or $worker.pool $isResident }}{{ $_ := unset $values.settings "MILLRACE_MEMORY_TOTAL" }}{{ end }}
{{- $role := list "worker" $queue }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-worker-{{ $queue }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
spec:
  {{- if $isResident }}
  replicas: 1
  {{- else if not $.Values.scaling.keda }}
  replicas: {{ $worker.fixedReplicas }}
  {{- end }}
  revisionHistoryLimit: 3
  {{- if $isResident }}
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}
  {{- else if $changesFormat }}
  {{- /* Old workers start no job after the fence, so they must not keep the room that new ones need. Half of them
  stay in case no new gateway can serve. Without a surge, Kubernetes stops at least one. */}}
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 50%, maxSurge: 0}}
  {{- else }}
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}}
  {{- end }}
  selector:
    matchLabels: {{ include "millrace.selector" $role }}
  template:
    metadata:
      labels: {{ include "millrace.labels" $role }}
      annotations:
        checksum/settings: {{ get $lists $kind | toJson | sha256sum | quote }}
        cluster-autoscaler.kubernetes.io/safe-to-evict: {{ quote $isResident }}
        {{- if not $isResident }}
        karpenter.sh/do-not-disrupt: "true"
        {{- end }}
    spec:
      {{- include "millrace.podDefaults" (list $ 10001) | nindent 6 }}
      priorityClassName: millrace-{{ $isResident | ternary "resident" "worker" }}-{{ $.Release.Namespace }}
      {{- if eq $kind "run" }} {{- /* runs clients' code */}}
      automountServiceAccountToken: false
      {{- else }}
      serviceAccountName: millrace-worker
      automountServiceAccountToken: true
      {{- end }}
      terminationGracePeriodSeconds: {{ add $grace 30 }}
      {{- with $worker.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      tolerations: {{ include "millrace.workerTolerations" $worker }}
      containers:
        - name: worker
          image: {{ include "millrace.image" (list $ (get $images $kind | default "millrace-worker")) }}
          {{- include "millrace.containerSecurity" $ | nindent 10 }}
          resources: {{ toJson $worker.resources }}
          env:
            {{- include "millrace.settingsEnv" (dict "Values" $values) | trim | nindent 12 }}
            {{- include "millrace.serverEnv" $ | nindent 12 }}
            - {name: MILLRACE_KINDS, value: {{ eq $kind "builtin" | ternary (include "millrace.builtinKinds" $ | quote) $kind }}}
            {{- if $isResident }}
            - {name: MILLRACE_RESIDENT, value: "1"}
            {{- end }}
            {{- with $worker.pool }}
            - {name: MILLRACE_POOL, value: {{ quote . }}}
            {{- end }}
            - {name: MILLRACE_SLOTS, value: {{ quote $worker.slots }}}
            - {name: MILLRACE_MEMORY_MAX, value: {{ $worker.memoryMax }}}
            - {name: MILLRACE_GRACE_SECONDS, value: {{ quote $grace }}}
            - {name: MILLRACE_PROBE_PORT, value: "9090"}
            {{- if eq $kind "run" }}
            - {name: MILLRACE_ENVIRONMENTS_FILE, value: /etc/millrace/environments/environments.json}
            {{- if not (hasKey $.Values.settings "MILLRACE_PACKAGES_CACHE_MAX") }}
            - {name: MILLRACE_PACKAGES_CACHE_MAX, value: 5G}
            {{- end }}
            {{- if not (hasKey $.Values.settings "MILLRACE_DATA_CACHE_MAX") }}
            - {name: MILLRACE_DATA_CACHE_MAX, value: 4G}
            {{- end }}
            {{- else }}
            - name: MILLRACE_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: MILLRACE_POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            {{- if not (hasKey $.Values.settings "MILLRACE_POD_COST_SECONDS") }}
            - {name: MILLRACE_POD_COST_SECONDS, value: "2"}
            {{- end }}
            {{- end }}
            {{- if eq $kind "command" }}
            - {name: MILLRACE_COMMANDS_FILE, value: /etc/millrace/commands/commands.json}
            {{- end }}
            {{- if $usesS3 }}
            - {name: MILLRACE_GATEWAY_URL, value: "http://millrace-api:8080"}
            {{- end }}
            {{- if $fetchesBlobs }}
            - {name: MILLRACE_BLOB_URL, value: "http://millrace-api:8080"}
            - {name: MILLRACE_BLOB_KEY_FILE, value: /etc/millrace/key/worker}
            {{- if $limitsCache }}
            - {name: MILLRACE_BLOB_CACHE_MAX, value: {{ min 8 (mul 2 $worker.slots) }}G}
            {{- end }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 9090}
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 12
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
          volumeMounts:
            - {name: {{ $blobVolume }}, mountPath: /var/lib/millrace/blobs}
            - {name: tmp, mountPath: /tmp}
            {{- if eq $kind "command" }}
            - {name: commands, mountPath: /etc/millrace/commands, readOnly: true}
            {{- else if eq $kind "run" }}
            - {name: environments, mountPath: /etc/millrace/environments, readOnly: true}
            {{- end }}
            {{- if $fetchesBlobs }}
            - {name: key, mountPath: /etc/millrace/key, readOnly: true}
            {{- end }}
            {{- if $.Values.tls.caSecret }}
            - {name: ca, mountPath: /etc/millrace/ca, readOnly: true}
            {{- end }}
      volumes:
        - name: {{ $blobVolume }}
          {{- if $fetchesBlobs }}
          emptyDir: {}
          {{- else }}
          persistentVolumeClaim: {claimName: millrace-blobs}
          {{- end }}
        - name: tmp
          emptyDir: { {{- with get $tmpLimits $kind }}sizeLimit: {{ . }}{{ end -}} }
        {{- if eq $kind "command" }}
        - name: commands
          configMap: {name: millrace-commands}
        {{- else if eq $kind "run" }}
        - name: environments
          configMap: {name: millrace-environments}
        {{- end }}
        {{- if $fetchesBlobs }}
        - name: key
          secret:
            secretName: {{ include "millrace.keySecret" $ | quote }}
            items: [{key: worker, path: worker}]
        {{- end }}
        {{- if $.Values.tls.caSecret }}
        {{- include "millrace.caVolume" $ | nindent 8 }}
        {{- end }}
{{- end }}
