{{- /* SPDX-License-Identifier: Apache-2.0
k8s/base/redis.yaml gives the reasons for these fields. */ -}}
{{- if .Values.redis.embedded }}
{{- $role := list "redis" "store" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: millrace-redis
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
spec:
  replicas: 1
  serviceName: millrace-redis
  selector:
    matchLabels: {{ include "millrace.selector" $role }}
  template:
    metadata:
      labels: {{ include "millrace.labels" $role }}
    spec:
      {{- include "millrace.podDefaults" (list . 999) | nindent 6 }}
      priorityClassName: millrace-critical-{{ .Release.Namespace }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      containers:
        - name: redis
          image: {{ quote .Values.redis.image }}
          {{- include "millrace.containerSecurity" . | nindent 10 }}
          command: [redis-server]
          args:
            - --dir
            - /data
            - --appendonly
            - "yes"
            - --appendfsync
            - everysec
            - --save
            - ""
            - --auto-aof-rewrite-min-size
            - 256mb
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
          ports:
            - {name: redis, containerPort: 6379}
          resources: {{ toJson .Values.redis.resources }}
          startupProbe:
            exec: {command: [redis-cli, -e, ping]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          readinessProbe:
            exec: {command: [redis-cli, -e, ping]}
            periodSeconds: 10
            timeoutSeconds: 10
          livenessProbe:
            tcpSocket: {port: redis}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        {{- include "millrace.claimSpec" .Values.redis.volume | nindent 8 }}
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
