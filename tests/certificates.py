# SPDX-License-Identifier: Apache-2.0
"""An authority of a test's own, and servers that show its certificates.

    authority = Authority(tmp_path)
    own = authority.issue("server", names="DNS:localhost,IP:127.0.0.1")
    url = amqps(servers, own)           # one more listener of the running RabbitMQ
    with rediss(servers, own) as url:   # and of the running Redis
"""

import contextlib
import time

from harness import eventually, free_port

from fleet import authority

LOOPBACK = "DNS:localhost,IP:127.0.0.1"
CLOCK_TICK = 0.01  # seconds by which time() of C may lag


class Authority(authority.Authority):
    """Each certificate has files of its own: RabbitMQ remembers them by their names."""
    _issued = 0

    def issue(self, name, names=LOOPBACK, days=30):
        """days below 0: it has expired."""
        self._issued += 1
        certificate = super().issue(f"{name}-{self._issued}", names, max(days, 0))
        if days < 0:  # OpenSSL 3.5 refuses an end before the start, so this one ends in the second of its issue
            expired = int(time.time()) + 1
            eventually(lambda: time.time() > expired + CLOCK_TICK)
        return certificate


def amqps(servers, certificate, wants_one=False):
    """RabbitMQ listens on one more port, until it ends; the URL. wants_one: of each client a certificate, too."""
    port = free_port()
    verify = "{verify, verify_peer}, {fail_if_no_peer_cert, true}" if wants_one else "{verify, verify_none}"
    options = (f'[{{cacertfile, "{certificate.authority}"}}, {{certfile, "{certificate.path}"}}, '
               f'{{keyfile, "{certificate.key}"}}, {verify}]')
    listen = f'ssl:start(), rabbit_networking:start_ssl_listener({{"127.0.0.1", {port}}}, {options}, 1).'
    assert servers.rabbitmq.ctl("eval", listen).strip() == "ok"
    return servers.amqp_url.replace("amqp://", "amqps://").replace(str(servers.amqp_port), str(port))


@contextlib.contextmanager
def rediss(servers, certificate, wants_one="no"):
    """The running Redis listens on one more port; yields the URL. wants_one: `yes`, one of each client, too."""
    port = free_port()
    store = servers.store()
    store.config_set("tls-cert-file", certificate.path, "tls-key-file", certificate.key, "tls-ca-cert-file",
                     certificate.authority, "tls-auth-clients", wants_one, "tls-port", port)
    try:
        yield servers.redis_url.replace("redis://", "rediss://").replace(str(servers.redis_port), str(port))
    finally:
        store.config_set("tls-port", 0)
