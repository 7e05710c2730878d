# SPDX-License-Identifier: Apache-2.0
"""HTTPS: every kind of response, handshakes, certificate renewal and configuration errors in the gateway, and
certificate checks in clients and workers."""

import contextlib
import hashlib
import io
import os
import pathlib
import shutil
import socket
import ssl
import subprocess
import threading

import numpy
import psutil
import pytest
import requests

from certificates import Authority
from cli import AWAY, LOCAL, REFUSED, Client
from harness import eventually, free_port, refused
from mounted_file import mounted_file
from python_client import millrace

LIMIT = 200_000  # the largest body, in bytes


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(autouse=True)
def trusted(authority, monkeypatch):
    """Makes the library requests trust the test authority."""
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", authority.path)


def tls_settings(certificate):
    """Returns the settings of a gateway that presents this certificate."""
    return {"MILLRACE_TLS_CERT_FILE": certificate.path, "MILLRACE_TLS_KEY_FILE": certificate.key}


@pytest.fixture(scope="module")
def secure_fleet(authority, standing_servers, make_standing_fleet):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("REQUESTS_CA_BUNDLE", authority.path)
        fleet = make_standing_fleet(standing_servers, MILLRACE_UPLOAD_MAX=LIMIT, MILLRACE_INLINE_MAX=1024,
                                    **tls_settings(authority.issue("gateway")))
        fleet.start_gateway()
        fleet.start_worker()
    return fleet


def port_of(gateway):
    return int(gateway.url.rsplit(":", 1)[1])


def connect(gateway, authority, **options):
    """Returns a TLS connection that raises an error if the peer closes without close_notify."""
    context = ssl.create_default_context(cafile=authority.path)
    for name, value in options.pop("context", {}).items():
        setattr(context, name, value)
    if "alpn" in options:
        context.set_alpn_protocols(options.pop("alpn"))
    plain = socket.create_connection(("127.0.0.1", port_of(gateway)), timeout=30)
    return context.wrap_socket(plain, server_hostname="localhost", suppress_ragged_eofs=False)


def read_all(connection):
    return b"".join(iter(lambda: connection.recv(65536), b""))


# ---- responses -----------------------------------------------------------------------------


def test_jobs_run_and_large_results_arrive_complete(secure_fleet):
    fleet = secure_fleet
    assert fleet.wait_end(fleet.submit_hash(bytes(range(256)) * 300))["state"] == "completed"
    sides = {"A": {"random": {"rows": 700, "cols": 9, "seed": 1}}, "B": {"random": {"rows": 9, "cols": 700, "seed": 2}}}
    job = fleet.call("POST", "/matrix_multiplication", json=sides).json()["id"]
    assert fleet.wait_end(job)["state"] == "completed"
    file = fleet.result(job, headers={"Accept": "application/x-npy"}).content  # sent from the file as is
    part = fleet.call("GET", f"/jobs/{job}/result", headers={"Accept": "application/x-npy", "Range": "bytes=70000-"})
    assert part.status_code == 206 and part.content == file[70000:]
    text = fleet.result(job, headers={"Accept": "application/json"}).json()["C"]  # converted while it is sent
    assert numpy.array_equal(numpy.load(io.BytesIO(file)), numpy.array(text))


def test_events_are_streamed_without_buffering(secure_fleet):
    answer = secure_fleet.call("GET", "/events?kind=hash", stream=True)
    lines = answer.iter_lines(chunk_size=1, decode_unicode=True)
    next(lines)  # the stream has started
    job = secure_fleet.submit_hash(b"x")
    assert any(job in line for line in lines if line.startswith("data"))
    answer.close()


def test_a_batch_is_answered_while_its_body_is_still_being_sent(secure_fleet, authority):
    """The gateway writes this response itself, without libmicrohttpd."""
    lines = b'{"kind":"hash","params":{"iterations":1},"input":"x"}\n' * 100
    with connect(secure_fleet.gateways[0], authority) as connection:
        connection.sendall(b"POST /jobs HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n")
        for _ in range(20):
            connection.sendall(b"%x\r\n%b\r\n" % (len(lines), lines))
        answer = connection.recv(65536)
        connection.sendall(b"0\r\n\r\n")
        answer += read_all(connection)
    assert answer.startswith(b"HTTP/1.1 200 ") and answer.endswith(b"\r\n0\r\n\r\n")
    assert answer.count(b'"number":') == 2000


def test_a_refusal_arrives_before_the_body_is_complete(secure_fleet, authority):
    with connect(secure_fleet.gateways[0], authority) as connection:
        connection.sendall(b"PUT /blobs HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99000000\r\n\r\n" + b"x" * 1000)
        answer = read_all(connection)
    assert answer.startswith(b"HTTP/1.1 413 ") and str(LIMIT).encode() in answer


@pytest.mark.not_core(but=["30000000"])
@pytest.mark.parametrize("size", [30_000_000, 100_000_000])  # the second is more than the gateway reads and discards
def test_a_refusal_reaches_clients_that_send_the_whole_body_before_reading(secure_fleet, authority, tmp_path, size):
    url, file = secure_fleet.gateways[0].url, tmp_path / "large"
    file.write_bytes(b"x" * size)
    with millrace.Client(url, ca_file=authority.path) as client:
        with pytest.raises(millrace.Refused, match="too-large"):
            client.upload(file)
    program = Client(url, MILLRACE_TLS_CA_FILE=authority.path)
    assert "too-large" in program.run("submit", "hash", "iterations=1", "-f", file, status=REFUSED).stderr


def test_a_disconnect_in_the_middle_of_a_body_is_noticed(secure_fleet, authority):
    gateway = secure_fleet.gateways[0]
    with connect(gateway, authority) as connection:
        connection.sendall(b"PUT /blobs HTTP/1.1\r\nHost: localhost\r\nContent-Length: 90000\r\n\r\n" + b"x" * 1000)
        eventually(lambda: gateway.clients() == 1)
        connection.unwrap()  # a clean TLS shutdown, but the body is incomplete
    eventually(lambda: gateway.clients() == 0)


def cookie_of(fleet, **headers):
    answer = fleet.call("POST", "/session", headers={"Authorization": "Bearer k", **headers})
    return answer.headers["Set-Cookie"].split("; ")


@pytest.fixture
def keys(tmp_path):
    path = tmp_path / "keys"
    path.write_text(f"me:{hashlib.sha256(b'k').hexdigest()}\n")
    return path


@pytest.mark.not_core
def test_the_session_cookie_is_secure(authority, standing_servers, make_fleet, keys):
    fleet = make_fleet(standing_servers, MILLRACE_API_KEY_FILE=keys, **tls_settings(authority.issue("gateway")))
    fleet.start_gateway()
    assert "Secure" in cookie_of(fleet)


def test_local_clients_find_their_key(authority, standing_servers, make_fleet, keys, tmp_path, monkeypatch):
    """The key file is where `./run up --tls` writes it."""
    fleet = make_fleet(standing_servers, MILLRACE_API_KEY_FILE=keys, **tls_settings(authority.issue("gateway")))
    gateway = fleet.start_gateway()
    (tmp_path / "millrace").mkdir()
    key = tmp_path / "millrace" / f"{port_of(gateway)}.key"
    key.write_text("k")
    key.chmod(0o600)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    Client(gateway.url, MILLRACE_TLS_CA_FILE=authority.path).run("stats")
    with millrace.Client(gateway.url, ca_file=authority.path) as client:
        assert client.call("GET", "/stats").status == 200


@pytest.mark.parametrize("trusted", ["", "127.0.0.0/8, fd00::/8"])
def test_forwarded_headers_count_only_from_trusted_proxies(standing_servers, make_fleet, keys, trusted):
    fleet = make_fleet(standing_servers, MILLRACE_API_KEY_FILE=keys, MILLRACE_TRUSTED_PROXIES=trusted)
    gateway = fleet.start_gateway()
    assert ("Secure" in cookie_of(fleet, **{"X-Forwarded-Proto": "https"})) == bool(trusted)
    assert "Secure" not in cookie_of(fleet, **{"X-Forwarded-Proto": "https, http"})  # the first value is the client's
    # A proxy that adds a second header.
    with socket.create_connection(("127.0.0.1", port_of(gateway)), timeout=30) as proxy:
        proxy.sendall(b"POST /session HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer k\r\n"
                      b"X-Forwarded-For: 192.0.2.1\r\nx-forwarded-for: 198.51.100.7\r\nContent-Length: 0\r\n\r\n")
        assert proxy.recv(100).startswith(b"HTTP/1.1 200 ")
    assert gateway.events("signed-in")[-1]["peer"] == ("198.51.100.7" if trusted else "127.0.0.1")


def test_trusted_proxies_must_be_addresses_not_names(standing_servers, make_fleet):
    gateway = make_fleet(standing_servers).start_gateway(wait=False, MILLRACE_TRUSTED_PROXIES="proxy.example")
    assert gateway.wait() != 0 and "'proxy.example'" in gateway.events("cannot-start")[0]["reason"]


# ---- handshakes ----------------------------------------------------------------------------


def test_tls_1_2_is_the_minimum_version(secure_fleet, authority):
    gateway = secure_fleet.gateways[0]
    with connect(gateway, authority, alpn=["h2", "http/1.1"]) as connection:
        assert (connection.version(), connection.selected_alpn_protocol()) == ("TLSv1.3", "http/1.1")
    with connect(gateway, authority, context={"maximum_version": ssl.TLSVersion.TLSv1_2}) as connection:
        assert connection.version() == "TLSv1.2"
    with pytest.raises((ssl.SSLError, ConnectionError)), pytest.warns(DeprecationWarning):
        connect(gateway, authority, context={"minimum_version": ssl.TLSVersion.TLSv1,
                                             "maximum_version": ssl.TLSVersion.TLSv1_1})


def test_plain_http_on_the_tls_port_gets_an_error_that_suggests_https(secure_fleet, authority):
    gateway = secure_fleet.gateways[0]
    plain = gateway.url.replace("https://", "http://")
    refused(requests.get(plain + "/healthz", timeout=30), 400, "bad-request", "https://")
    refused(requests.post(plain + "/jobs/hash?iterations=1", data=b"x" * 50_000, timeout=30), 400, "bad-request")
    assert "https://" in Client(plain).run("ls", status=3).stderr
    with socket.create_connection(("127.0.0.1", port_of(gateway)), timeout=30) as garbage:
        garbage.sendall(bytes(300))
        assert not garbage.recv(100)
    assert secure_fleet.call("GET", "/healthz").ok


@pytest.mark.not_core
def test_stalled_handshakes_use_no_cpu_and_can_continue(secure_fleet, authority):
    """Left to itself, the gateway's HTTP library would poll such connections in a busy loop."""
    gateway = secure_fleet.gateways[0]
    held = secure_fleet.submit("spin", seconds=600)
    from_client, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    context = ssl.create_default_context(cafile=authority.path)
    hello = context.wrap_bio(to_client, from_client, server_hostname="localhost")
    with pytest.raises(ssl.SSLWantReadError):
        hello.do_handshake()
    first = from_client.read()
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.create_connection(("127.0.0.1", port_of(gateway)), timeout=30))
                   for _ in range(3)]
        clients[1].sendall(first[:100])
        clients[2].sendall(first)
        process = psutil.Process(gateway.pid)
        before = sum(process.cpu_times()[:2])
        assert secure_fleet.call("GET", f"/jobs/{held}?wait=2").json()["state"] != "completed"  # takes two seconds
        assert sum(process.cpu_times()[:2]) - before < 0.2
        clients[1].sendall(first[100:])
        assert clients[1].recv(1) == clients[2].recv(1) == b"\x16"
    secure_fleet.call("DELETE", f"/jobs/{held}")


def test_a_gateway_stops_while_a_handshake_is_pending(standing_servers, make_fleet, authority):
    gateway = make_fleet(standing_servers, **tls_settings(authority.issue("gateway"))).start_gateway()
    with socket.create_connection(("127.0.0.1", port_of(gateway)), timeout=30) as silent:
        gateway.wait_ready()  # proves that the connection was accepted; otherwise the kernel would reset it
        eventually(lambda: gateway.clients() == 1)
        gateway.sigterm()
        assert gateway.wait() == 0 and not silent.recv(1)


def test_the_health_flag_works_over_https(secure_fleet):
    program = secure_fleet.gateways[0].program
    command = [program.argv[0], "--health"]
    assert subprocess.run(command, env=program.env, check=False).returncode == 0
    wrong_port = {**program.env, "MILLRACE_PORT": str(free_port())}
    assert subprocess.run(command, env=wrong_port, check=False, capture_output=True).returncode == 1


# ---- certificates of the gateway -------------------------------------------------------------


@pytest.mark.parametrize("spoil,words", [
    (lambda a: tls_settings(a.issue("old", days=-1)), ("has expired", "renew it")),
    (lambda a: {**tls_settings(a.issue("one")), "MILLRACE_TLS_KEY_FILE": a.issue("two").key}, ("does not belong",)),
    (lambda a: {"MILLRACE_TLS_CERT_FILE": a.issue("alone").path}, ("must be a certificate and its key",)),
    (lambda a: {"MILLRACE_TLS_CERT_FILE": "/no/such.pem"}, ("/no/such.pem: No such file",))])
def test_an_unusable_certificate_is_refused_at_startup(standing_servers, make_fleet, authority, spoil, words):
    gateway = make_fleet(standing_servers).start_gateway(wait=False, **spoil(authority))
    assert gateway.wait() != 0
    for word in words:
        assert word in gateway.events("cannot-start")[0]["reason"]


@pytest.mark.not_core
def test_a_renewed_certificate_is_loaded_without_closing_connections(standing_servers, make_fleet, authority, tmp_path):
    """Certificate and key share one file, which is replaced by a rename, as renewal tools do."""
    file = tmp_path / "gateway.pem"

    def install(certificate, key=None):
        new = tmp_path / "new"
        with open(new, "wb") as whole:
            for path in (certificate.path, (key or certificate).key):
                with open(path, "rb") as part:
                    shutil.copyfileobj(part, whole)
        os.replace(new, file)

    def serial():
        with connect(gateway, authority) as connection:
            return connection.getpeercert()["serialNumber"]

    install(authority.issue("gateway"))
    fleet = make_fleet(standing_servers, MILLRACE_TLS_CERT_FILE=file)
    gateway = fleet.start_gateway()
    first = serial()
    with requests.Session() as open_before, connect(gateway, authority) as idle:
        assert open_before.get(gateway.url + "/healthz", timeout=30).ok
        install(authority.issue("gateway"), key=authority.issue("other"))
        reason = eventually(lambda: gateway.events("certificate-refused"))[0]["reason"]
        assert "does not belong" in reason and serial() == first
        install(authority.issue("gateway"))
        eventually(lambda: serial() != first)
        assert open_before.get(gateway.url + "/healthz", timeout=30).ok
        idle.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        assert read_all(idle).startswith(b"HTTP/1.1 200 ")
    assert len(gateway.events("certificate-read")) == 2


@pytest.mark.not_core
@pytest.mark.parametrize("setting", ["MILLRACE_TLS_CERT_FILE", "MILLRACE_TLS_KEY_FILE"])
@pytest.mark.parametrize("keeps_backup", [False, True])
def test_a_file_renewed_outside_its_mount_is_reported(standing_servers, make_fleet, authority, tmp_path, setting,
                                                      keeps_backup):
    settings = tls_settings(authority.issue("gateway"))
    with mounted_file(tmp_path, pathlib.Path(settings[setting]).read_text(), keeps_backup) as (inside, replace):
        fleet = make_fleet(standing_servers, **settings | {setting: inside})
        gateway = fleet.start_gateway()
        replace()
        assert "mount its folder" in eventually(lambda: gateway.events("certificate-refused"))[0]["reason"]
        assert fleet.call("GET", "/healthz").ok
        gateway.stop()
        assert len(gateway.events("certificate-read")) == 1, "the old certificate was logged as a renewal"


# ---- clients ---------------------------------------------------------------------------------


@contextlib.contextmanager
def tls_server(certificate):
    """A TLS server that presents this certificate and sends nothing else. Yields its URL and a list of the data that it
    has received."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate.path, certificate.key)
    received = []

    def serve():
        with contextlib.suppress(OSError):  # closed below
            while True:
                client = listener.accept()[0]
                with contextlib.suppress(OSError), client, context.wrap_socket(client, server_side=True) as secure:
                    received.append(secure.recv(1000))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield f"https://127.0.0.1:{listener.getsockname()[1]}", received
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


@pytest.mark.parametrize("signer,issued,word", [
    ("authority", {"days": -1}, "expired"),
    ("authority", {"names": "DNS:other.example"}, "127.0.0.1"),
    ("stranger", {}, "issuer")])
def test_clients_do_not_send_their_key_to_an_unverified_server(authority, tmp_path, signer, issued, word):
    issuer = authority if signer == "authority" else Authority(tmp_path, signer)
    with tls_server(issuer.issue("doubtful", **issued)) as (url, received):
        client = Client(url, MILLRACE_API_KEY="secret", MILLRACE_TLS_CA_FILE=authority.path)
        assert word in client.run("ls", status=AWAY).stderr
        with millrace.Client(url, "secret", ca_file=authority.path) as python, \
                pytest.raises(millrace.GatewayAway, match=word):
            next(python.jobs())
    assert not any(received)


def test_clients_trust_the_configured_ca_file(secure_fleet, authority, monkeypatch, tmp_path):
    url = secure_fleet.gateways[0].url
    job = Client(url).run("ls", status=AWAY)
    assert "--cacert" in job.stderr
    job = Client(url).out("submit", "hash", "iterations=1", "-f", __file__, "--cacert", authority.path)
    assert Client(url, MILLRACE_TLS_CA_FILE=authority.path).out("wait", job) == f"{job} completed"
    assert "/no/such" in Client(url).run("ls", "--cacert", "/no/such", status=LOCAL).stderr
    monkeypatch.setenv("MILLRACE_TLS_CA_FILE", authority.path)
    with millrace.Client(url) as client:
        assert client.job(job).state == "completed"


@pytest.mark.not_core
@pytest.mark.parametrize("setting", ["MILLRACE_TLS_CA_FILE", "MILLRACE_TLS_GATEWAY_CA_FILE"])
def test_workers_fetch_blobs_over_https(secure_fleet, authority, make_fleet, standing_servers, tmp_path, setting):
    """A worker that does not trust the gateway's authority refuses to fetch them."""
    gateway = secure_fleet.gateways[0]
    secure_fleet.workers[0].stop()
    remote = make_fleet(standing_servers, MILLRACE_BLOB_URL=gateway.url,
                        MILLRACE_BLOB_DIR=tmp_path / "cache")
    without_ca = remote.start_worker()
    job = secure_fleet.submit_hash(b"x" * 90_000)
    assert "certificate" in eventually(lambda: without_ca.events("blobs-away"))[0]["reason"]
    without_ca.stop()
    remote.start_worker(**{setting: authority.path})
    assert secure_fleet.wait_end(job)["state"] == "completed"
    secure_fleet.workers[0].start()
