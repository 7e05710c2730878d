# SPDX-License-Identifier: Apache-2.0
# The store: records, results, the outbox. What it loses, docs/internals/delivery.md says; hence the append-only file, and no
# eviction: when it is full it refuses new jobs.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: millrace-redis
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store}
spec:
  replicas: 1
  serviceName: millrace-redis
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store}
  template:
    metadata:
      labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store}
    spec:
      priorityClassName: millrace-critical
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: redis
          image: docker.io/library/redis:7.2-bookworm
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [sh, -c, $(REDIS_REPAIR), redis-repair, /data, redis-server] # a power cut can tear the end of its file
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
            - {name: REDIS_MAXMEMORY, value: 2500mb} # the rest of the limit is for buffers, and for rewriting the file
            - name: REDISCLI_AUTH # by this name redis-cli finds it too
              valueFrom: {secretKeyRef: {name: millrace-store, key: password}}
            # Overlays patch by index, and replace env, envFrom or volumes. So these are last, in both lists, and in no volume.
            - name: REDIS_APPENDFSYNC
              valueFrom: {configMapKeyRef: {name: millrace-redis-start, key: REDIS_APPENDFSYNC}}
            - name: REDIS_REPAIR
              valueFrom: {configMapKeyRef: {name: millrace-redis-start, key: REDIS_REPAIR}}
          envFrom:
            - configMapRef: {name: millrace-redis-start}
          ports:
            - {name: redis, containerPort: 6379}
          resources:
            requests: {cpu: "1", memory: 4Gi}
            limits: {cpu: "1", memory: 4Gi}
          startupProbe: # reading a large file back may take minutes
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
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-redis
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store}
spec:
  selector: {app.kubernetes.io/name: millrace-redis, app.kubernetes.io/component: store}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
