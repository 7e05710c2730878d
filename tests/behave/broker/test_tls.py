# SPDX-License-Identifier: Apache-2.0
"""TLS to RabbitMQ and Redis: jobs run over it, and an untrusted certificate is rejected with a remedy."""

import contextlib
import io
import socket
import ssl
import urllib.parse

import numpy
import pytest

from certificates import Authority, amqps, rediss
from harness import eventually
from proxy import Proxy


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="module")
def server_cert(authority):
    """A valid certificate for the servers."""
    return authority.issue("server")


@pytest.fixture
def fleet(make_fleet, standing_servers, authority):
    standing_servers.empty()
    return make_fleet(standing_servers, MILLRACE_TLS_CA_FILE=authority.path)


def run_jobs(fleet):
    """Runs small jobs, a job whose message is larger than a TLS record, and a matrix product."""
    large = bytes(range(256)) * 900
    jobs = [fleet.submit_hash(b"%d" % i) for i in range(20)] + [fleet.submit_hash(large)]
    for job in jobs:
        assert fleet.wait_end(job)["state"] == "completed"
    product = fleet.submit_matrix([[1, 2], [3, 4]], [[5, 6], [7, 8]])
    assert fleet.wait_end(product)["state"] == "completed"
    assert fleet.result(product).json()["C"] == [[19, 22], [43, 50]]
    fleet.assert_adds_up()


def port_of(url):
    return urllib.parse.urlsplit(url).port


def assert_cannot_connect(fleet, *words, event="broker-connection-lost", **env):
    """Starts a gateway with these settings, and checks that it cannot connect to the broker (or the store) and logs a
    reason with all these words."""
    gateway = fleet.start_gateway(wait=False, **env)
    reason = eventually(lambda: gateway.events(event))[0]["reason"]
    for word in words:
        assert word in reason, reason
    assert not gateway.events("broker-connected" if "broker" in event else "store-up")


UNTRUSTED = [
    ("authority", {"days": -1}, ("certificate has expired", "renew it")),
    ("authority", {"names": "DNS:other.example"}, ("'127.0.0.1'", "use a name in the URL that the certificate has")),
    ("stranger", {}, ("its authority is not trusted here", "MILLRACE_TLS_CA_FILE"))]


@pytest.fixture
def untrusted_cert(authority, tmp_path):
    """Returns a function that issues the certificate for a row of UNTRUSTED."""
    def make(issuer_name, options):
        issuer = authority if issuer_name == "authority" else Authority(tmp_path, issuer_name)
        return issuer.issue("doubtful", **options)
    return make


# ---- RabbitMQ ---------------------------------------------------------------------------


@pytest.mark.not_core
def test_jobs_run_over_amqps(fleet, standing_servers, server_cert):
    url = amqps(standing_servers, server_cert)
    fleet.start_gateway(MILLRACE_AMQP_URL=url)
    fleet.start_worker(MILLRACE_AMQP_URL=url.replace("127.0.0.1", "localhost"))
    run_jobs(fleet)
    connections = standing_servers.rabbitmq.ctl("list_connections", "ssl", "ssl_protocol").splitlines()[1:]
    assert connections == ["true\ttlsv1.3"] * 4, connections


@pytest.mark.not_core(but=["authority-options0-words0"])
@pytest.mark.parametrize("issuer_name,options,words", UNTRUSTED)
def test_untrusted_broker_is_rejected(fleet, standing_servers, untrusted_cert, issuer_name, options, words):
    assert_cannot_connect(fleet, *words,
                          MILLRACE_AMQP_URL=amqps(standing_servers, untrusted_cert(issuer_name, options)))


@pytest.mark.not_core
def test_system_authorities_apply_without_a_ca_file(fleet, standing_servers, server_cert):
    url = amqps(standing_servers, server_cert)
    assert_cannot_connect(fleet, "its authority is not trusted here", MILLRACE_AMQP_URL=url, MILLRACE_TLS_CA_FILE="")
    fleet.start_gateway(MILLRACE_AMQP_URL=url, MILLRACE_TLS_CA_FILE="", SSL_CERT_FILE=server_cert.authority)


@pytest.mark.not_core
def test_client_certificate_is_sent_to_the_broker(fleet, standing_servers, authority, server_cert):
    url = amqps(standing_servers, server_cert, verify_client=True)
    client = authority.issue("client")
    assert_cannot_connect(fleet, "MILLRACE_TLS_CLIENT_CERT_FILE", MILLRACE_AMQP_URL=url)
    fleet.start_gateway(MILLRACE_AMQP_URL=url, MILLRACE_TLS_CLIENT_CERT_FILE=client.path,
                        MILLRACE_TLS_CLIENT_KEY_FILE=client.key)


@pytest.mark.not_core
def test_amqps_url_accepts_the_standard_tls_options(fleet, standing_servers, authority):
    """The broker is reached at an address that is not in its certificate, as through a tunnel."""
    tunnelled = authority.issue("tunnelled", names="DNS:broker.example")
    client = authority.issue("optional")
    url = (f"{amqps(standing_servers, tunnelled, verify_client=True)}?verify=verify_peer&cacertfile={authority.path}"
           f"&certfile={client.path}&keyfile={client.key}&server_name_indication=")
    fleet.start_gateway(MILLRACE_AMQP_URL=url + "broker.example", MILLRACE_TLS_CA_FILE="")
    assert_cannot_connect(fleet, "'other.example'", MILLRACE_AMQP_URL=url + "other.example",
                          MILLRACE_TLS_CA_FILE="")


def test_amqps_on_the_plain_port_is_diagnosed(fleet, standing_servers):
    assert_cannot_connect(fleet, "no TLS on this port? That of RabbitMQ is usually 5671",
                          MILLRACE_AMQP_URL=standing_servers.amqp_url.replace("amqp://", "amqps://"))


# ---- Redis ------------------------------------------------------------------------------


@pytest.mark.not_core
def test_jobs_run_over_rediss(fleet, standing_servers, server_cert):
    """The gateway's subscription and its replica connection use TLS too."""
    with rediss(standing_servers, server_cert) as url:
        gateway = fleet.start_gateway(MILLRACE_REDIS_URL=url, MILLRACE_REDIS_READ_URL=url)
        fleet.start_worker(MILLRACE_REDIS_URL=url.replace("127.0.0.1", "localhost"))
        run_jobs(fleet)
        eventually(lambda: gateway.events("replica-up"))
        clients = [client for client in standing_servers.store().client_list()
                   if client["laddr"].endswith(f":{port_of(url)}")]
        assert sorted(client["sub"] for client in clients) == ["0", "0", "0", "3"]  # 3 of the gateway, 1 of the worker


@pytest.mark.not_core
def test_large_result_arrives_intact_over_a_slow_connection(fleet, standing_servers, server_cert):
    sides = {"A": {"random": {"rows": 700, "cols": 9, "seed": 1}}, "B": {"random": {"rows": 9, "cols": 700, "seed": 2}}}
    keep = {"MILLRACE_INLINE_MAX": "4M", "MILLRACE_BLOB_DIR": ""}  # in Redis: 3.9 MB
    with rediss(standing_servers, server_cert) as url, contextlib.closing(Proxy(port_of(url))) as proxy:
        fleet.start_gateway(MILLRACE_REDIS_URL=url, **keep)
        fleet.start_worker(MILLRACE_REDIS_URL=proxy.url(url), **keep)
        proxy.lag_s = 0.01
        job = fleet.call("POST", "/matrix_multiplication", json=sides).json()["id"]
        assert fleet.wait_end(job)["state"] == "completed"
        fleet.start_worker(MILLRACE_REDIS_URL=url, **keep)
        again = fleet.call("POST", "/matrix_multiplication", json=sides).json()["id"]
        assert fleet.wait_end(again)["state"] == "completed"
        both = [numpy.load(io.BytesIO(fleet.result(id, headers={"Accept": "application/x-npy"}).content))
                for id in (job, again)]
        assert both[0].shape == (700, 700) and (both[0] == both[1]).all()


@pytest.mark.not_core(but=["authority-options0-words0"])
@pytest.mark.parametrize("issuer_name,options,words", UNTRUSTED)
def test_untrusted_store_is_rejected(fleet, standing_servers, untrusted_cert, issuer_name, options, words):
    with rediss(standing_servers, untrusted_cert(issuer_name, options)) as url:
        assert_cannot_connect(fleet, *words, event="store-down", MILLRACE_REDIS_URL=url)


@pytest.mark.not_core
def test_client_certificate_is_sent_to_the_store(fleet, standing_servers, authority, server_cert):
    client = authority.issue("client")
    with rediss(standing_servers, server_cert, verify_client="yes") as url:
        assert_cannot_connect(fleet, "MILLRACE_TLS_CLIENT_CERT_FILE", event="store-down", MILLRACE_REDIS_URL=url)
        fleet.start_gateway(MILLRACE_REDIS_URL=url, MILLRACE_TLS_CLIENT_CERT_FILE=client.path,
                            MILLRACE_TLS_CLIENT_KEY_FILE=client.key)


def test_gateway_reconnects_to_the_store_over_tls(fleet, standing_servers, server_cert):
    with rediss(standing_servers, server_cert) as url:
        gateway = fleet.start_gateway(MILLRACE_REDIS_URL=url)
        standing_servers.store().client_kill_filter(_type="normal", skipme=True)
        eventually(lambda: len(gateway.events("store-up")) == 2)
        fleet.submit_hash(b"x")


def test_unreadable_ca_file_prevents_startup(fleet):
    gateway = fleet.start_gateway(wait=False, MILLRACE_REDIS_URL="rediss://127.0.0.1",
                                  MILLRACE_TLS_CA_FILE="/no/such.pem")
    assert gateway.wait() != 0 and "MILLRACE_REDIS_URL: /no/such.pem: No such file" in gateway.log()


@pytest.mark.parametrize("setting, scheme", [("MILLRACE_AMQP_URL", "amqps"), ("MILLRACE_REDIS_URL", "rediss")])
def test_gateway_sends_the_server_name(fleet, server_cert, setting, scheme):
    """Managed servers share an address and choose the certificate by SNI."""
    names, context = [], ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(server_cert.path, server_cert.key)
    context.sni_callback = lambda _, name, __: names.append(name)
    with socket.create_server(("127.0.0.1", 0)) as server:
        fleet.start_gateway(wait=False, **{setting: f"{scheme}://localhost:{server.getsockname()[1]}"})
        context.wrap_socket(server.accept()[0], server_side=True).close()
    assert names == ["localhost"]
