# A worker that can also run process.py. Built with this folder as its context:
#   docker build --build-arg WORKER_IMAGE=registry.example/millrace-worker:1.0 -t millrace-worker-process .
ARG WORKER_IMAGE=millrace-worker
FROM ${WORKER_IMAGE}

USER root
RUN apt-get update \
    && apt-get install -y --no-install-recommends python3 python3-pil \
    && rm -rf /var/lib/apt/lists/*
COPY process.py commands.json /opt/process/

ENV MILLRACE_COMMANDS_FILE=/opt/process/commands.json
# The user that runs the worker; the same as in the base image.
ARG WORKER_USER=10001
USER ${WORKER_USER}
