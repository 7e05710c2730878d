# SPDX-License-Identifier: Apache-2.0
# Stand-ins for the images of other projects, with the same users and paths. The build context is a conda environment
# with the server (node_images.py).
FROM debian:bookworm-slim AS pause
USER 65535:65535
ENTRYPOINT ["/bin/sleep", "infinity"]

FROM debian:bookworm-slim AS redis
COPY . /opt/conda
RUN groupadd --gid 999 redis && useradd --system --uid 999 --gid 999 redis \
    && ln -s /opt/conda/bin/redis-* /usr/local/bin/
WORKDIR /data
CMD ["redis-server"]

FROM debian:bookworm-slim AS rabbitmq
COPY . /opt/conda
RUN groupadd --gid 999 rabbitmq && useradd --system --uid 999 --gid 999 --home-dir /var/lib/rabbitmq rabbitmq \
    && sed -i 's/^SYS_PREFIX=.*/SYS_PREFIX=/' /opt/conda/lib/rabbitmq/sbin/rabbitmq-defaults \
    && mkdir -p /etc/rabbitmq/conf.d \
    && echo '[rabbitmq_management,rabbitmq_prometheus].' >/etc/rabbitmq/enabled_plugins
# Without busy waiting, since all pods share a few cores.
ENV PATH=/opt/conda/lib/rabbitmq/sbin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/conda/bin LANG=C.UTF-8 HOME=/var/lib/rabbitmq \
    ERL_AFLAGS="+sbwt none +sbwtdcpu none +sbwtdio none"
CMD ["rabbitmq-server"]
