{{- /* SPDX-License-Identifier: Apache-2.0
k8s/components/rabbitmq-single/rabbitmq.yaml gives the reasons for these fields. */ -}}
{{- if .Values.rabbitmq.embedded }}
{{- $role := list "rabbitmq" "broker" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: millrace-rabbitmq
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
spec:
  replicas: 1
  serviceName: millrace-rabbitmq
  selector:
    matchLabels: {{ include "millrace.selector" $role }}
  template:
    metadata:
      labels: {{ include "millrace.labels" $role }}
      annotations:
        checksum/settings: {{ (.Files.Glob "files/*").AsConfig | sha256sum | quote }}
    spec:
      {{- include "millrace.podDefaults" (list . 999) | nindent 6 }}
      priorityClassName: millrace-critical-{{ .Release.Namespace }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 120
      containers:
        - name: rabbitmq
          image: {{ quote .Values.rabbitmq.image }}
          {{- include "millrace.containerSecurity" . | nindent 10 }}
          env:
            - {name: HOME, value: /var/lib/rabbitmq}
          ports:
            - {name: amqp, containerPort: 5672}
            - {name: management, containerPort: 15672}
            - {name: prometheus, containerPort: 15692}
          resources:
            requests: {cpu: 100m, memory: 512Mi}
            limits: {cpu: "1", memory: 1Gi}
          startupProbe:
            tcpSocket: {port: amqp}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          readinessProbe:
            tcpSocket: {port: amqp}
            periodSeconds: 10
            timeoutSeconds: 10
          livenessProbe:
            tcpSocket: {port: amqp}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 9
          volumeMounts:
            - {name: data, mountPath: /var/lib/rabbitmq/mnesia}
            - {name: home, mountPath: /var/lib/rabbitmq}
            - {name: log, mountPath: /var/log/rabbitmq}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/rabbitmq/conf.d/20-millrace.conf, subPath: rabbitmq.conf, readOnly: true}
            - {name: config, mountPath: /etc/rabbitmq/advanced.config, subPath: advanced.config, readOnly: true}
            - {name: definitions, mountPath: /etc/millrace, readOnly: true}
      volumes:
        - name: config
          configMap: {name: millrace-rabbitmq}
        - name: definitions
          secret:
            secretName: {{ include "millrace.brokerSecret" . | quote }}
            items: [{key: definitions, path: definitions.json}]
        - name: home
          emptyDir: {sizeLimit: 64Mi}
        - name: log
          emptyDir: {sizeLimit: 64Mi}
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        {{- include "millrace.claimSpec" .Values.rabbitmq.volume | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-rabbitmq
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "millrace.labels" $role }}
spec:
  selector: {{ include "millrace.selector" $role }}
  ports:
    - {name: amqp, port: 5672, targetPort: amqp}
    - {name: management, port: 15672, targetPort: management}
---
apiVersion: v1
kind: ConfigMap
{{ include "millrace.metadata" (list . "millrace-rabbitmq") }}
data:
  {{- (.Files.Glob "files/*").AsConfig | nindent 2 }}
{{- end }}
