# SPDX-License-Identifier: Apache-2.0
# Buckets for compose.yaml (docs/start/containers.md#buckets):
#   BUCKETS_DIR=./settings docker compose -f compose.yaml -f docker/buckets.yaml up --build
# That folder has the file buckets.json.
# Paths are relative to compose.yaml. A variable without a value is passed on from the shell, if it is set there.
services:
  api:
    # An invalid value, as for PROGRAM_KEYS in compose.yaml
    tty: ${BUCKETS_FILE:+unset BUCKETS_FILE, and set BUCKETS_DIR to a folder that has that file as buckets.json. }false
    environment:
      MILLRACE_BUCKETS_FILE: ${BUCKETS_DIR:+/etc/millrace/buckets.d/buckets.json}
      AWS_ACCESS_KEY_ID:
      AWS_SECRET_ACCESS_KEY:
      AWS_SESSION_TOKEN:
    volumes:
      - ${BUCKETS_DIR:-/dev/null}:/etc/millrace/buckets.d:ro

  worker:
    environment:
      MILLRACE_GATEWAY_URL: http://door:8080
      TMPDIR: /var/tmp # objects are staged there, and /tmp is in memory
    volumes: ["objects:/var/tmp"]

  worker-python:
    environment:
      MILLRACE_GATEWAY_URL: http://door:8080

volumes:
  objects:
