# SPDX-License-Identifier: Apache-2.0
# A bucket as the blob store of compose.yaml, after docker/buckets.yaml (docs/start/containers.md#buckets).
# The gateways keep the volume blobs: it holds uploads while they arrive, and the blobs from before.
services:
  secrets:
    environment:
      NEEDS_WORKER_KEY: ${PROGRAM_KEYS_DIR:+1}
      WORKER_KEY: # needed once, since the volume keeps it

  api:
    environment:
      MILLRACE_BLOB_BUCKET: ${MILLRACE_BLOB_BUCKET:?set it to s3://BUCKET/PREFIX/}
      MILLRACE_BLOB_BUCKET_REGION:
      MILLRACE_BLOB_BUCKET_ENDPOINT:
      MILLRACE_BLOB_BUCKET_CREDENTIALS: ${MILLRACE_BLOB_BUCKET_CREDENTIALS:-environment}

  worker: &through-gateways
    environment:
      MILLRACE_BLOB_URL: http://door:8080
      MILLRACE_BLOB_KEY_FILE: ${PROGRAM_KEYS_DIR:+/run/millrace/worker-key}
    volumes: ["cache:/var/lib/millrace/blobs"]

  worker-python: *through-gateways

volumes:
  cache:
