# SPDX-License-Identifier: Apache-2.0
# The defaults fit a laptop. docs/operate/helm.md has examples, and the keys that an existing secret needs.

image:
  registry: "" # such as registry.example.org/team; empty: the images are on the nodes
  tag: "" # empty: the chart's appVersion
  pullSecrets: [] # names

python:
  enabled: false # adds workers of the kind run, for the functions and programs that clients send
  environments: # docs/guide/programs.md
    python3: {interpreter: /usr/bin/python3, modules: [numpy, cloudpickle]}

commands: # the programs of the kind command (docs/guide/commands.md)
  sort:
    argv: [/usr/bin/sort, "-k{column}"]
    parameters: {column: {pattern: "[1-9]", default: "1"}}

settings: {} # further MILLRACE_* settings of gateways and workers (docs/reference/settings.md)
timeLimitSeconds: 1800 # of a job. A worker that receives SIGTERM gets this long to finish

keys:
  existingSecret: "" # empty: millrace-api-keys, generated if it is missing

gateway:
  replicas: 2
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {cpu: "1", memory: 512Mi}
  service: {type: ClusterIP, annotations: {}} # other types need TLS, as an ingress does (docs/reference/helm.md#tls)

ingress:
  host: "" # empty: no Ingress
  className: ""
  tlsSecret: "" # the certificate of the host
  annotations: {}

workers:
  slots: 1 # jobs that a pod runs at a time
  minReplicas: 0 # pods of each kind, or of builtin
  maxReplicas: 4
  fixedReplicas: 1 # used instead of those two if scaling.keda is false
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {cpu: "1", memory: 3Gi}
  nodeSelector: {}
  tolerations: [] # the chart adds 15 s for node.kubernetes.io/unreachable and not-ready, unless you list them
  kinds: # a kind may replace any value above. memoryMax is for each slot, and all slots must fit the pod's limit
    matrix: {memoryMax: 2560M}
    hash: {memoryMax: 256M}
    spin: {memoryMax: 128M}
    image: {memoryMax: 1536M}
    command: {memoryMax: 1024M}
    run: {memoryMax: 2560M}
  builtin: # may replace values like a kind. Its memoryMax is by default the largest of its four kinds
    enabled: false # one set of workers for matrix, hash, spin and image, in place of a set for each
  resident: # may have resources, nodeSelector and tolerations (docs/reference/helm.md#the-resident-worker)
    enabled: false # a worker of one slot that always runs, so that a first job starts at once; needs builtin
  pools: {} # further workers of the kind run, such as large: {slots: 2, memoryMax: 30G} (docs/reference/helm.md#pools)

scaling:
  keda: true
  kedaNamespace: keda
  horizonSeconds: 240 # how soon a backlog should be worked off; a longer time needs fewer pods

rabbitmq:
  embedded: true # one broker, for a trial
  existingSecret: "" # empty: millrace-broker, generated if it is missing
  vhost: / # of your own broker, as in its amqp-url
  image: docker.io/library/rabbitmq:4.2-management
  volume: {size: 8Gi, storageClass: ""}

redis:
  embedded: true
  replicas: 1 # or 3, for automatic failover (docs/operate/redis.md)
  requireSpread: false # true: each of the three waits for a node of its own
  existingSecret: "" # empty: millrace-store, generated if it is missing
  image: docker.io/library/redis:7.2-bookworm
  volume: {size: 8Gi, storageClass: ""}
  maxMemory: 600mb # at most 60 % of the limit
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {cpu: "1", memory: 1Gi}

tls:
  caSecret: "" # a secret whose ca.crt verifies your own RabbitMQ and Redis; empty: the system's CAs

blobs: # large inputs and results
  # On NFS or EFS, give the storage class mountOptions: [lookupcache=positive].
  volume:
    size: 10Gi
    storageClass: ""
    accessMode: ReadWriteOnce # gateways on several nodes need ReadWriteMany, or the bucket
    mountedBy: auto # or gateways, or all (docs/reference/helm.md#volumes)
  bucket:
    url: "" # s3://BUCKET/PREFIX/ replaces the volume
    region: ""
    endpoint: "" # empty: AWS
    credentials: environment # from s3.existingSecret; or container (Pod Identity), web-identity (IRSA)
    keepVolume: false # for a fleet that has blobs: the gateways still read the older ones from the volume

buckets: [] # the s3:// prefixes that jobs may read or write (docs/guide/buckets.md)

s3: # the gateways' credentials for blobs.bucket and buckets
  existingSecret: millrace-s3 # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; need not exist
  serviceAccountAnnotations: {}

monitoring:
  enabled: false # scrape targets, alarms and dashboards; needs the Prometheus Operator
  labels: {} # of the monitors and rules, for a Prometheus that selects them by label
  redisExporterImage: "" # empty: oliver006/redis_exporter from Docker Hub

networkPolicy:
  enabled: true
  monitoringNamespace: monitoring # may read the metrics
  dnsAddresses: [] # of DNS servers that are not pods of kube-system, such as 169.254.20.10
