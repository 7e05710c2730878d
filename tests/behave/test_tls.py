# SPDX-License-Identifier: Apache-2.0
"""Connections with TLS: jobs run over them, and a certificate that cannot be trusted is refused with what to do."""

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
def own(authority):
    """The certificate that servers should have."""
    return authority.issue("server")


@pytest.fixture
def fleet(make_fleet, standing_servers, authority):
    standing_servers.empty()
    return make_fleet(standing_servers, MILLRACE_TLS_CA_FILE=authority.path)


def run_jobs(fleet):
    """Small ones, one whose message is larger than a TLS record, and one that fails."""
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


def lost(fleet, *words, event="broker-connection-lost", **env):
    """The reason for which a gateway with these settings has no broker, or no store, has all these words."""
    gateway = fleet.start_gateway(wait=False, **env)
    reason = eventually(lambda: gateway.events(event))[0]["reason"]
    for word in words:
        assert word in reason, reason
    assert not gateway.events("broker-connected" if "broker" in event else "store-up")


DOUBTFUL = [
    ("authority", {"days": -1}, ("certificate has expired", "renew it")),
    ("authority", {"names": "DNS:other.example"}, ("'127.0.0.1'", "use a name in the URL that the certificate has")),
    ("stranger", {}, ("its authority is not trusted here", "MILLRACE_TLS_CA_FILE"))]


@pytest.fixture
def doubtful(authority, tmp_path):
    """Makes such a certificate."""
    def make(of_whom, issued):
        issuer = authority if of_whom == "authority" else Authority(tmp_path, of_whom)
        return issuer.issue("doubtful", **issued)
    return make


# ---- RabbitMQ ---------------------------------------------------------------------------


def test_jobs_run_over_amqps(fleet, standing_servers, own):
    url = amqps(standing_servers, own)
    fleet.start_gateway(MILLRACE_AMQP_URL=url)
    fleet.start_worker(MILLRACE_AMQP_URL=url.replace("127.0.0.1", "localhost"))
    run_jobs(fleet)
    connections = standing_servers.rabbitmq.ctl("list_connections", "ssl", "ssl_protocol").splitlines()[1:]
    assert connections == ["true\ttlsv1.3"] * 4, connections


@pytest.mark.parametrize("of_whom,issued,words", DOUBTFUL)
def test_a_broker_that_cannot_show_who_it_is_gets_no_password(fleet, standing_servers, doubtful, of_whom, issued,
                                                              words):
    lost(fleet, *words, MILLRACE_AMQP_URL=amqps(standing_servers, doubtful(of_whom, issued)))


def test_without_a_file_of_authorities_those_of_the_system_count(fleet, standing_servers, own):
    url = amqps(standing_servers, own)
    lost(fleet, "its authority is not trusted here", MILLRACE_AMQP_URL=url, MILLRACE_TLS_CA_FILE="")
    fleet.start_gateway(MILLRACE_AMQP_URL=url, MILLRACE_TLS_CA_FILE="", SSL_CERT_FILE=own.authority)


def test_a_broker_that_wants_a_certificate_gets_ours(fleet, standing_servers, authority, own):
    url = amqps(standing_servers, own, wants_one=True)
    client = authority.issue("client")
    lost(fleet, "MILLRACE_TLS_CLIENT_CERT_FILE", MILLRACE_AMQP_URL=url)
    fleet.start_gateway(MILLRACE_AMQP_URL=url, MILLRACE_TLS_CLIENT_CERT_FILE=client.path,
                        MILLRACE_TLS_CLIENT_KEY_FILE=client.key)


def test_an_amqps_url_has_the_options_of_other_clients(fleet, standing_servers, authority):
    """Here the broker is reached by an address that its certificate does not have, as through a tunnel."""
    tunnelled = authority.issue("tunnelled", names="DNS:broker.example")
    client = authority.issue("optional")
    url = (f"{amqps(standing_servers, tunnelled, wants_one=True)}?verify=verify_peer&cacertfile={authority.path}"
           f"&certfile={client.path}&keyfile={client.key}&server_name_indication=")
    fleet.start_gateway(MILLRACE_AMQP_URL=url + "broker.example", MILLRACE_TLS_CA_FILE="")
    lost(fleet, "'other.example'", MILLRACE_AMQP_URL=url + "other.example", MILLRACE_TLS_CA_FILE="")


def test_amqps_on_the_port_for_amqp_is_named(fleet, standing_servers):
    lost(fleet, "no TLS on this port? That of RabbitMQ is usually 5671",
         MILLRACE_AMQP_URL=standing_servers.amqp_url.replace("amqp://", "amqps://"))


# ---- Redis ------------------------------------------------------------------------------


def test_jobs_run_over_rediss(fleet, standing_servers, own):
    """The gateway also hears of ends by its subscription, and reads a replica's URL: both with TLS."""
    with rediss(standing_servers, own) as url:
        gateway = fleet.start_gateway(MILLRACE_REDIS_URL=url, MILLRACE_REDIS_READ_URL=url)
        fleet.start_worker(MILLRACE_REDIS_URL=url.replace("127.0.0.1", "localhost"))
        run_jobs(fleet)
        eventually(lambda: gateway.events("replica-up"))
        clients = [client for client in standing_servers.store().client_list()
                   if client["laddr"].endswith(f":{port_of(url)}")]
        assert sorted(client["sub"] for client in clients) == ["0", "0", "0", "3"]  # two of the gateway, the worker


def test_a_large_result_is_whole_when_the_network_takes_it_in_pieces(fleet, standing_servers, own):
    sides = {"A": {"random": {"rows": 700, "cols": 9, "seed": 1}}, "B": {"random": {"rows": 9, "cols": 700, "seed": 2}}}
    keep = {"MILLRACE_INLINE_MAX": "4M", "MILLRACE_BLOB_DIR": ""}  # in Redis: 3.9 MB
    with rediss(standing_servers, own) as url, contextlib.closing(Proxy(port_of(url))) as proxy:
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


@pytest.mark.parametrize("of_whom,issued,words", DOUBTFUL)
def test_a_store_that_cannot_show_who_it_is_gets_no_password(fleet, standing_servers, doubtful, of_whom, issued, words):
    with rediss(standing_servers, doubtful(of_whom, issued)) as url:
        lost(fleet, *words, event="store-down", MILLRACE_REDIS_URL=url)


def test_a_store_that_wants_a_certificate_gets_ours(fleet, standing_servers, authority, own):
    client = authority.issue("client")
    with rediss(standing_servers, own, wants_one="yes") as url:
        lost(fleet, "MILLRACE_TLS_CLIENT_CERT_FILE", event="store-down", MILLRACE_REDIS_URL=url)
        fleet.start_gateway(MILLRACE_REDIS_URL=url, MILLRACE_TLS_CLIENT_CERT_FILE=client.path,
                            MILLRACE_TLS_CLIENT_KEY_FILE=client.key)


def test_a_store_that_is_lost_is_found_again_with_tls(fleet, standing_servers, own):
    with rediss(standing_servers, own) as url:
        gateway = fleet.start_gateway(MILLRACE_REDIS_URL=url)
        standing_servers.store().client_kill_filter(_type="normal", skipme=True)
        eventually(lambda: len(gateway.events("store-up")) == 2)
        fleet.submit_hash(b"x")


def test_a_file_that_cannot_be_used_ends_the_start(fleet):
    gateway = fleet.start_gateway(wait=False, MILLRACE_REDIS_URL="rediss://127.0.0.1",
                                  MILLRACE_TLS_CA_FILE="/no/such.pem")
    assert gateway.wait() != 0 and "MILLRACE_REDIS_URL: /no/such.pem: No such file" in gateway.log()


@pytest.mark.parametrize("setting, scheme", [("MILLRACE_AMQP_URL", "amqps"), ("MILLRACE_REDIS_URL", "rediss")])
def test_the_server_is_told_its_name(fleet, own, setting, scheme):
    """Managed servers share an address, and choose the certificate by that."""
    names, context = [], ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(own.path, own.key)
    context.sni_callback = lambda _, name, __: names.append(name)
    with socket.create_server(("127.0.0.1", 0)) as server:
        fleet.start_gateway(wait=False, **{setting: f"{scheme}://localhost:{server.getsockname()[1]}"})
        context.wrap_socket(server.accept()[0], server_side=True).close()
    assert names == ["localhost"]
