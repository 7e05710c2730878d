{{- /* SPDX-License-Identifier: Apache-2.0
k8s/base/redis.yaml and k8s/components/redis-sentinel give the reasons for these fields. */ -}}
{{- if .Values.redis.embedded }}
{{- $hasSentinel := include "millrace.hasSentinel" . }}
{{- $isRelaxed := get .Values.settings "MILLRACE_DURABILITY" | toString | trim | lower | eq "relaxed" }}
{{- $fsync := ternary "always" "everysec" (not (or $hasSentinel $isRelaxed)) }}
{{- $role := list "redis" "store" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: millrace-redis
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
spec:
  replicas: {{ .Values.redis.replicas | default 1 }}
  serviceName: millrace-redis
  selector:
    matchLabels: {{ include "millrace.selector" $role }}
  template:
    metadata:
      labels: {{ include "millrace.labels" $role }}
      annotations:
        checksum/settings: {{ sha256sum $fsync | quote }}
        {{- if $hasSentinel }}
        checksum/script: {{ .Files.Get "files/redis/redis-node" | sha256sum | quote }}
        {{- end }}
    spec:
      {{- include "millrace.podDefaults" (list . 999) | nindent 6 }}
      priorityClassName: millrace-critical-{{ .Release.Namespace }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      {{- if $hasSentinel }}
      affinity:
        podAntiAffinity:
          {{- if .Values.redis.requireSpread }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: millrace-redis}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: millrace-redis}
            {{- end }}
      {{- end }}
      containers:
        - name: redis
          image: {{ quote .Values.redis.image }}
          {{- include "millrace.containerSecurity" . | nindent 10 }}
          command:
            - sh
            - -c
            - $(REDIS_REPAIR)
            - redis-repair
            - /data
            {{- if $hasSentinel }}
            - /etc/millrace/redis-node
            - run
            {{- else }}
            - redis-server
            {{- end }}
          args:
            - --dir
            - /data
            - --appendonly
            - "yes"
            - --appendfsync
            - $(REDIS_APPENDFSYNC)
            - --save
            - ""
            - --auto-aof-rewrite-min-size
            - 256mb
            - --hash-max-listpack-value # keeps the records of runs compact
            - "2048"
            - --maxmemory-policy
            - noeviction
            - --maxmemory
            - $(REDIS_MAXMEMORY)
            - --requirepass
            - $(REDISCLI_AUTH)
          env:
            - {name: REDIS_MAXMEMORY, value: {{ .Values.redis.maxMemory }}}
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: {{ include "millrace.storeSecret" . | quote }}, key: password}}
            {{- if $hasSentinel }}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: REDIS_NODE, value: $(POD_NAME)-node}
            - {name: REDIS_NODES, value: millrace-redis-0-node millrace-redis-1-node millrace-redis-2-node}
            - {name: REDIS_PODS, value: millrace-redis-nodes}
            - name: REDIS_MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: REDIS_RUN_DIR, value: /run/redis}
            - {name: SENTINEL_BIND, value: "* -::*"}
            - {name: REDIS_DNS_SECONDS, value: "30"}
            {{- end }}
            - name: REDIS_APPENDFSYNC
              valueFrom: {configMapKeyRef: {name: millrace-redis-start, key: REDIS_APPENDFSYNC}}
            - name: REDIS_REPAIR
              valueFrom: {configMapKeyRef: {name: millrace-redis-start, key: REDIS_REPAIR}}
          envFrom:
            - configMapRef: {name: millrace-redis-start}
          ports:
            - {name: redis, containerPort: 6379}
            {{- if $hasSentinel }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          resources: {{ toJson .Values.redis.resources }}
          startupProbe:
            exec: {command: [redis-cli, -e, ping]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          readinessProbe:
            {{- if $hasSentinel }}
            exec: {command: [/etc/millrace/redis-node, ready]}
            periodSeconds: 2
            {{- else }}
            exec: {command: [redis-cli, -e, ping]}
            periodSeconds: 10
            {{- end }}
            timeoutSeconds: 10
          livenessProbe:
            tcpSocket: {port: redis}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /data}
      {{- if $hasSentinel }}
            - {name: script, mountPath: /etc/millrace, readOnly: true}
            - {name: run, mountPath: /run/redis}
      volumes:
        - name: script
          configMap: {name: millrace-redis-node, defaultMode: 365} # 0555
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
      {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        {{- include "millrace.claimSpec" .Values.redis.volume | nindent 8 }}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-redis-start") }}
data:
  REDIS_APPENDFSYNC: {{ $fsync }}
  REDIS_REPAIR: |
    {{- .Files.Get "files/redis/redis-repair" | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-redis
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
spec:
  selector: {{ include "millrace.selector" $role }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
{{- end }}
