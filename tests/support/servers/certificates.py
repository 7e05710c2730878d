# SPDX-License-Identifier: Apache-2.0
"""A certificate authority for one test, and TLS listeners that present its certificates.

    authority = Authority(tmp_path)
    certificate = authority.issue("server", names="DNS:localhost,IP:127.0.0.1")
    url = amqps(servers, certificate)           # adds a listener to the running RabbitMQ
    with rediss(servers, certificate) as url:   # adds a listener to the running Redis
"""

import contextlib

from harness import free_port

from fleet.access import authority

LOOPBACK = "DNS:localhost,IP:127.0.0.1"


class Authority(authority.Authority):
    """Gives each certificate its own files, because RabbitMQ caches certificates by file name."""
    _issued = 0

    def issue(self, name, names=LOOPBACK, days=30):
        """A negative `days` gives an expired certificate."""
        self._issued += 1
        return super().issue(f"{name}-{self._issued}", names, days)


def amqps(servers, certificate, verify_client=False):
    """Adds a TLS listener to RabbitMQ for the rest of its life, and returns the listener's URL."""
    port = free_port()
    verify = "{verify, verify_peer}, {fail_if_no_peer_cert, true}" if verify_client else "{verify, verify_none}"
    options = (f'[{{cacertfile, "{certificate.authority}"}}, {{certfile, "{certificate.path}"}}, '
               f'{{keyfile, "{certificate.key}"}}, {verify}]')
    listen = f'ssl:start(), rabbit_networking:start_ssl_listener({{"127.0.0.1", {port}}}, {options}, 1).'
    assert servers.rabbitmq.ctl("eval", listen).strip() == "ok"
    return servers.amqp_url.replace("amqp://", "amqps://").replace(str(servers.amqp_port), str(port))


@contextlib.contextmanager
def rediss(servers, certificate, verify_client="no"):
    """Adds a TLS listener to the running Redis and yields its URL. `verify_client` is "yes" or "no"."""
    port = free_port()
    store = servers.store()
    store.config_set("tls-cert-file", certificate.path, "tls-key-file", certificate.key, "tls-ca-cert-file",
                     certificate.authority, "tls-auth-clients", verify_client, "tls-port", port)
    try:
        yield servers.redis_url.replace("redis://", "rediss://").replace(str(servers.redis_port), str(port))
    finally:
        store.config_set("tls-port", 0)
