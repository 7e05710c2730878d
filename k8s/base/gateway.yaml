# SPDX-License-Identifier: Apache-2.0
# Two gateways, and no autoscaler: two are for the day one is away, not for more requests (hpa/README.md). An overlay
# says who may reach them: without MILLRACE_API_KEY_FILE or MILLRACE_INSECURE they refuse to start. MILLRACE_PLAIN_HTTP
# is not set here, since an overlay may publish the Service. deploy/apply adds it where that is safe.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-api
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
  annotations: {millrace/format: "7"} # of the data in Redis. deploy/apply replaces gateways of another one faster
spec:
  replicas: 2
  revisionHistoryLimit: 3
  progressDeadlineSeconds: 1800 # the first ones wait for broker and store, and for the images of those
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
  template:
    metadata:
      labels: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
    spec:
      priorityClassName: millrace-critical
      automountServiceAccountToken: false
      enableServiceLinks: false # they are variables named MILLRACE_*, and a name that is no setting is refused
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution: # one gateway should outlive a node, but there may be only one
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: millrace-api}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: api
          image: millrace-api:0.7.0
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          envFrom:
            - configMapRef: {name: millrace-settings}
          env:
            - {name: MILLRACE_METRICS_PORT, value: "9090"}
            # Half of 10,000 long polls, and room for submits. Connections and bodies share 384 MiB of the memory below.
            - {name: MILLRACE_CONNECTIONS_MAX, value: "6144"}
            - {name: MILLRACE_COMMANDS_FILE, value: /etc/millrace/commands/commands.json}
            - name: MILLRACE_AMQP_URL
              valueFrom: {secretKeyRef: {name: millrace-broker, key: amqp-url}}
            - name: MILLRACE_REDIS_URL
              valueFrom: {secretKeyRef: {name: millrace-store, key: redis-url}}
          ports:
            - {name: http, containerPort: 8080}
            - {name: metrics, containerPort: 9090}
          resources: # requests are limits: nobody on its node can take anything away
            requests: {cpu: "1", memory: 512Mi}
            limits: {cpu: "1", memory: 512Mi}
          # On a port of their own: clients can take every connection of the other one, and that is no reason to restart.
          startupProbe: # not /readyz: while broker and store are away a restart helps nobody, and its pauses grow
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          readinessProbe: # passes too while no gateway is ready, so that clients get a 503 and no refused connection
            httpGet: {path: "/readyz?for=service", port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          lifecycle:
            preStop: {sleep: {seconds: 5}} # balancers learn of it while it still accepts
          volumeMounts:
            - {name: blobs, mountPath: /var/lib/millrace/blobs}
            - {name: commands, mountPath: /etc/millrace/commands, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: blobs
          persistentVolumeClaim: {claimName: millrace-blobs}
        - name: commands
          configMap: {name: millrace-commands}
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: millrace-api
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
spec:
  selector: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
  ports:
    - {name: http, port: 8080, targetPort: http}
---
# A gateway that is not ready resolves this name, and asks the others whether they are.
apiVersion: v1
kind: Service
metadata:
  name: millrace-api-peers
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
  ports:
    - {name: peers, port: 9090, targetPort: metrics}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: millrace-api
  namespace: millrace
  labels: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
spec:
  minAvailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: millrace-api, app.kubernetes.io/component: gateway}
