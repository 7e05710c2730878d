# SPDX-License-Identifier: Apache-2.0
# Millrace on one machine: docker compose up --build --scale worker=4
# The gateway is at http://127.0.0.1:8080; two of them share that port. With --profile watch: Prometheus at 9091,
# Grafana at 3000, with the dashboards that clusters have.
# PROGRAM_KEYS_DIR, a folder with the key file `keys`, turns on programs, and keys for every call.
name: millrace

x-hardened: &hardened
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: ["/tmp:exec"] # jobs run binaries that were sent or compiled there; Docker's default is noexec
  restart: unless-stopped

x-servers: &servers
  MILLRACE_DURABILITY: # only if the shell has it

# A file, not one of the configs below: Compose cannot write those into a read-only container.
x-environments: &environments ./docker/environments.json:/etc/millrace/environments.json:ro

x-secrets: &secrets secrets:/run/millrace:ro

x-worker-entrypoint: &worker-entrypoint [sh, -c, '. /run/millrace/urls && exec "$$0" "$$@"', /usr/bin/millrace-worker]

x-needs: &needs
  broker: {condition: service_healthy}
  store: {condition: service_healthy}

services:
  # Other users of this machine can reach the containers' addresses, so RabbitMQ and Redis get a random password.
  secrets:
    <<: *hardened
    image: docker.io/library/redis:7.2-bookworm # for its shell
    network_mode: none
    restart: "no"
    environment:
      PROGRAM_KEYS_DIR: ${PROGRAM_KEYS_DIR:-}
    volumes: ["secrets:/run/millrace"]
    entrypoint:
      - sh
      - -euc
      - |
        fail() { echo "$$*" >&2 && exit 1; }
        cd /run/millrace
        umask 022 # the containers have different users; on the host, only root reaches a volume
        if [ -n "$$PROGRAM_KEYS_DIR" ]; then
          : >had-keys
        elif [ -e had-keys ]; then
          fail "This fleet has keys: set PROGRAM_KEYS_DIR again, best in the file .env. To open its jobs to all users" \
            "of this machine instead: docker compose --profile '*' down && docker volume rm ${COMPOSE_PROJECT_NAME}_secrets"
        fi
        if [ -n "$${WORKER_KEY-}" ]; then echo "$$WORKER_KEY" >worker-key; fi
        if [ -n "$${NEEDS_WORKER_KEY-}" ] && [ ! -s worker-key ]; then
          fail "Workers need a key for the blobs:" \
            "export WORKER_KEY=\$$(millrace key new worker --role worker --append $$PROGRAM_KEYS_DIR/keys)"
        fi
        [ ! -s password ] || exit 0
        password=$$(head -c 24 /dev/urandom | od -An -v -tx1 | tr -d ' \n')
        echo "requirepass $$password" >redis.conf
        printf '{"redis://store:6379": "%s"}' "$$password" >exporter.json
        cat >rabbitmq.json <<END
        {"vhosts": [{"name": "/"}], "users": [{"name": "millrace", "password": "$$password", "tags": "administrator"}],
         "permissions": [{"user": "millrace", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}]}
        END
        cat >urls <<END
        export MILLRACE_AMQP_URL="\$${MILLRACE_AMQP_URL:-amqp://millrace:$$password@broker:5672/%2F}"
        export MILLRACE_REDIS_URL="\$${MILLRACE_REDIS_URL:-redis://:$$password@store:6379/0}"
        END
        sync ./*
        echo "$$password" >password # last, since it marks the others as whole

  broker:
    image: docker.io/library/rabbitmq:4.2-management
    hostname: broker # its data belongs to this name
    configs:
      - {source: broker, target: /etc/rabbitmq/conf.d/90-millrace.conf}
      - {source: broker-advanced, target: /etc/rabbitmq/advanced.config}
    volumes: ["broker:/var/lib/rabbitmq", *secrets]
    depends_on: &needs-secrets
      secrets: {condition: service_completed_successfully}
    # its port is the last thing that it opens; rabbitmq-diagnostics would cost a second of CPU each time
    healthcheck: {test: [CMD, bash, -c, ": </dev/tcp/127.0.0.1/5672"], interval: 5s, timeout: 10s, retries: 20}
    restart: unless-stopped

  store:
    image: docker.io/library/redis:7.2-bookworm
    environment:
      MILLRACE_DURABILITY:
    entrypoint: # a power cut can tear the end of its file. An override may replace the image or command
      - sh
      - -c
      - |
        [ $$# -gt 0 ] || set -- redis-server
        set -- "$$@" --include /run/millrace/redis.conf
        if echo "$$MILLRACE_DURABILITY" | grep -iqw relaxed; then set -- "$$@" --appendfsync everysec; fi
        if command -v docker-entrypoint.sh >/dev/null; then set -- docker-entrypoint.sh "$$@"; fi
        repair=/opt/millrace/redis-repair
        if [ -f $$repair ] && [ -r $$repair ]; then exec sh $$repair /data "$$@"; fi
        echo "warning: Redis may not start after a power cut. Mount launcher/fleet/redis-repair as $$repair" >&2
        exec "$$@"
      - entrypoint
    command: [redis-server, --appendonly, "yes", --appendfsync, always, --maxmemory-policy, noeviction, --hash-max-listpack-value, "2048"]
    volumes: ["store:/data", "./launcher/fleet/redis-repair:/opt/millrace/redis-repair:ro", *secrets]
    depends_on: *needs-secrets
    healthcheck:
      test: [CMD-SHELL, "REDISCLI_AUTH=$$(cat /run/millrace/password) redis-cli ping"]
      interval: 2s
      timeout: 2s
      retries: 300 # a large file takes minutes to check
    restart: unless-stopped

  api:
    <<: *hardened
    image: millrace-api
    build: {context: ., dockerfile: docker/Dockerfile.api}
    deploy: {replicas: 2}
    entrypoint:
      - sh
      - -c
      - |
        if [ -z "$$MILLRACE_API_KEY_FILE" ] &&
          { [ -n "$$MILLRACE_ENVIRONMENTS_FILE$$MILLRACE_COMMANDS_FILE" ] || [ -e /run/millrace/had-keys ]; }; then
          echo "This fleet runs programs or commands, so every call needs a key: set PROGRAM_KEYS_DIR" >&2
          exit 1
        fi
        . /run/millrace/urls && exec "$$0" "$$@"
      - /usr/bin/millrace-api
    environment:
      <<: *servers
      MILLRACE_INSECURE: 1 # has no effect with a key file
      MILLRACE_PLAIN_HTTP: 1 # the door's port is on loopback
      MILLRACE_METRICS_PORT: 9090
      MILLRACE_ENVIRONMENTS_FILE: ${PROGRAM_KEYS_DIR:+/etc/millrace/environments.json}
      MILLRACE_API_KEY_FILE: ${PROGRAM_KEYS_DIR:+/etc/millrace/keys.d/keys}
    # Compose cannot refuse a variable, but it quotes an invalid value. Ignoring this one would open the fleet.
    tty: ${PROGRAM_KEYS:+unset PROGRAM_KEYS, and set PROGRAM_KEYS_DIR to a folder that has that file as keys. }false
    stop_grace_period: 55s # for uploads, and requests that wait for Redis
    volumes:
      - blobs:/var/lib/millrace/blobs
      - *environments
      - *secrets
      - ${PROGRAM_KEYS_DIR:-/dev/null}:/etc/millrace/keys.d:ro # a folder, since a mounted file misses its replacement
    depends_on: *needs

  worker:
    <<: *hardened
    image: millrace-worker-image
    build: {context: ., dockerfile: docker/Dockerfile.worker, target: worker-image}
    entrypoint: *worker-entrypoint
    environment:
      <<: *servers
      MILLRACE_SLOTS: 1
      MILLRACE_GRACE_SECONDS: 30
      MILLRACE_STAY_DRAINED: 1 # Docker would restart a worker that exits
    stop_grace_period: 45s
    volumes: ["blobs:/var/lib/millrace/blobs", *secrets]
    depends_on: *needs

  # Kind run: the programs and Python functions that clients send.
  worker-python:
    <<: *hardened
    profiles: [programs]
    image: millrace-worker-python
    build: {context: ., dockerfile: docker/Dockerfile.worker, target: worker-python}
    entrypoint: *worker-entrypoint
    environment:
      <<: *servers
      MILLRACE_KINDS: run
      MILLRACE_ONE_OWNER: # only if the shell has it
      TMPDIR: /var/tmp # unpacked packages can take several GB, and /tmp is in memory
      MILLRACE_ENVIRONMENTS_FILE: /etc/millrace/environments.json
      MILLRACE_SLOTS: 1
      MILLRACE_GRACE_SECONDS: 30
      MILLRACE_STAY_DRAINED: 1 # Docker would restart a worker that exits
    stop_grace_period: 45s
    volumes: ["blobs:/var/lib/millrace/blobs", "programs:/var/tmp", *environments, *secrets]
    depends_on: *needs

  # One port for both gateways. TCP alone: bodies of gigabytes and long polls go through untouched.
  door:
    image: docker.io/library/haproxy:2.8-trixie
    configs:
      - {source: door, target: /usr/local/etc/haproxy/haproxy.cfg}
    ports: ["127.0.0.1:${MILLRACE_PORT:-8080}:8080"]
    depends_on: [api]
    restart: unless-stopped

  store-numbers:
    <<: *hardened
    profiles: [watch]
    image: docker.io/oliver006/redis_exporter:v1.67.0
    environment:
      REDIS_ADDR: redis://store:6379
      REDIS_PASSWORD_FILE: /run/millrace/exporter.json
      REDIS_EXPORTER_DISABLE_EXPORTING_KEY_VALUES: "true" # a caller of /scrape can name keys
    volumes: [*secrets]
    depends_on: [store]

  machine-numbers:
    <<: *hardened
    profiles: [watch]
    image: docker.io/prom/node-exporter:v1.8.2
    command: [--path.rootfs=/host]
    pid: host
    volumes: ["/:/host:ro"]

  prometheus:
    profiles: [watch]
    image: docker.io/prom/prometheus:v2.53.3
    configs:
      - {source: prometheus, target: /etc/prometheus/prometheus.yml}
    ports: ["127.0.0.1:9091:9090"]

  grafana:
    profiles: [watch]
    image: docker.io/grafana/grafana:11.4.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Admin
    configs:
      - {source: grafana, target: /etc/grafana/provisioning/datasources/prometheus.yaml}
      - {source: dashboards, target: /etc/grafana/provisioning/dashboards/millrace.yaml}
    volumes: ["./k8s/components/monitoring/dashboards:/var/lib/grafana/dashboards:ro"]
    ports: ["127.0.0.1:3000:3000"]

configs:
  broker:
    content: |
      # Read at each start, so they also replace an earlier password. With definitions there is no user guest.
      definitions.import_backend = local_filesystem
      definitions.local.path = /run/millrace/rabbitmq.json
      # Above the longest job that a fleet may be set to allow, or the broker takes it away.
      consumer_timeout = 604800000
      collect_statistics_interval = 2000
      vm_memory_high_watermark.relative = 0.4
  broker-advanced:
    content: |
      %% How soon (ms) a delayed message is tried again if it expired while the broker was booting.
      [{rabbit, [{dead_letter_worker_publisher_confirm_timeout, 5000}]}].
  door:
    content: |
      defaults
        mode tcp
        timeout connect 2s
        timeout client 10m
        timeout server 10m
      resolvers docker
        nameserver inside 127.0.0.11:53
        hold valid 2s
      frontend door
        bind :8080
        default_backend gateways
      backend gateways
        balance leastconn
        option httpchk GET /readyz
        server-template api 2 api:8080 check resolvers docker init-addr libc,none
  prometheus:
    content: |
      global: {scrape_interval: 5s}
      scrape_configs:
        - job_name: gateways
          dns_sd_configs: [{names: [api], type: A, port: 9090, refresh_interval: 5s}]
        - job_name: workers
          dns_sd_configs: [{names: [worker, worker-python], type: A, port: 9090, refresh_interval: 5s}]
        - job_name: broker
          static_configs: [{targets: ["broker:15692"]}]
        - job_name: queues
          metrics_path: /metrics/detailed
          params: {family: [queue_coarse_metrics, queue_consumer_count]}
          static_configs: [{targets: ["broker:15692"]}]
        - job_name: store
          static_configs: [{targets: ["store-numbers:9121"]}]
        - job_name: machine
          static_configs: [{targets: ["machine-numbers:9100"], labels: {node: this machine}}]
  grafana:
    content: |
      apiVersion: 1
      datasources:
        - name: Prometheus
          type: prometheus
          url: http://prometheus:9090
          isDefault: true
          jsonData: {timeInterval: 5s} # as often as it asks
  dashboards:
    content: |
      apiVersion: 1
      providers:
        - {name: millrace, type: file, options: {path: /var/lib/grafana/dashboards}}

volumes:
  secrets:
  broker:
  store:
  blobs:
  programs: # shared, so that all workers together unpack an archive once
