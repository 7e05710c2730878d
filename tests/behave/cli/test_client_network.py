# SPDX-License-Identifier: Apache-2.0
"""How both clients reach a gateway: MILLRACE_PROXY, a separate CA file for gateways, and Retry-After."""

import base64
import contextlib
import email.utils
import http.server
import os
import select
import socket
import threading
import time
from urllib.parse import urlsplit

import pytest

from certificates import Authority
from cli import AWAY, USAGE, Client
from fleet.access.program_access import offer_key
from fleet.folder import reserve
from harness import free_port
from python_client import millrace

LOGIN = "ann:p%40ss"


@contextlib.contextmanager
def serving(handler):
    """Yields the server's address."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def relay(one, other):
    with contextlib.suppress(OSError):
        while True:
            source = select.select([one, other], [], [])[0][0]
            data = source.recv(65536)
            if not data:
                return
            (other if source is one else one).sendall(data)


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="module")
def gateways(standing_fleet, authority):
    """Returns {scheme: URL} of an HTTP and an HTTPS gateway."""
    certificate = authority.issue("gateway")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("REQUESTS_CA_BUNDLE", authority.path)
        secure = standing_fleet.start_gateway(MILLRACE_TLS_CERT_FILE=certificate.path,
                                              MILLRACE_TLS_KEY_FILE=certificate.key)
    return {"http": standing_fleet.gateways[0].url, "https": secure.url}


@pytest.fixture
def proxy(gateways):
    """A forward proxy that requires LOGIN and connects only to the gateways. Yields its address and the list of request
    heads that it has received."""
    heads, ports = [], {urlsplit(url).port for url in gateways.values()}

    class Handler(http.server.BaseHTTPRequestHandler):
        rbufsize = 0  # what follows the head is left for relay

        def forward(self):
            heads.append(f"{self.requestline}\r\n{self.headers}".replace("\r\n", "\n").replace("\n", "\r\n"))
            port = urlsplit("//" + self.path.removeprefix("http://")).port
            if self.headers["Proxy-Authorization"] != "Basic " + base64.b64encode(b"ann:p@ss").decode():
                self.send_error(407)
            elif port not in ports:
                self.send_error(403)
            else:
                with socket.create_connection(("127.0.0.1", port)) as gateway:
                    if self.command == "CONNECT":
                        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                    else:
                        gateway.sendall(heads[-1].encode())  # a gateway accepts an absolute URL as the target
                    relay(self.connection, gateway)

        do_CONNECT = do_GET = do_POST = forward  # noqa: N815 - names of http.server

    with serving(Handler) as address:
        yield address, heads


def submit_with_cli(url, env):
    return Client(url, **env).out("submit", "spin", "seconds=0", "--patience", 0)


def submit_with_python(url, env):
    with pytest.MonkeyPatch.context() as patch:
        for name, value in env.items():
            patch.setenv(name, value)
        with millrace.Client(url, patience=0) as client:
            return client.submit("spin", seconds=0).id


def error_messages(url, env, status=AWAY):
    """Returns the error messages of the Python client and the CLI."""
    with pytest.raises(ValueError if status == USAGE else millrace.GatewayAway) as raised:
        submit_with_python(url, env)
    return str(raised.value), Client(url, **env).run("stats", "--patience", 0, status=status).stderr


each_client = pytest.mark.parametrize("submit", [submit_with_cli, submit_with_python])
each_scheme = pytest.mark.parametrize("scheme", ["http", "https"])


@each_client
@each_scheme
def test_only_millrace_proxy_selects_a_proxy(gateways, authority, proxy, submit, scheme):
    address, heads = proxy
    url, proxy_url = gateways[scheme], f"http://{LOGIN}@{address}"
    env = {"MILLRACE_TLS_CA_FILE": authority.path}
    assert submit(url, env | dict.fromkeys(["http_proxy", "https_proxy", "HTTPS_PROXY", "ALL_PROXY"], proxy_url))
    assert not heads
    assert submit(url, env | {"MILLRACE_PROXY": proxy_url, "no_proxy": "*"})
    assert heads[0].startswith(f"POST {url}/jobs/spin?" if scheme == "http" else f"CONNECT {urlsplit(url).netloc} ")


@each_client
def test_the_local_key_is_not_sent_to_a_proxy(gateways, proxy, submit, tmp_path):
    address, heads = proxy
    key = tmp_path / "millrace" / f"{urlsplit(gateways['http']).port}.key"
    key.parent.mkdir()
    key.write_text("secret")
    key.chmod(0o600)
    submit(gateways["http"], {"MILLRACE_PROXY": f"http://{LOGIN}@{address}/", "XDG_CONFIG_HOME": str(tmp_path)})
    assert "secret" not in heads[0]


@each_client
def test_the_files_of_a_shared_fleet_count_only_while_it_runs_on_this_host(gateways, authority, submit, tmp_path):
    ports = {scheme: urlsplit(url).port for scheme, url in gateways.items()}
    env = {"XDG_CONFIG_HOME": str(tmp_path)}
    offer_key(ports["http"], env, "secret", authority.path)
    assert submit(gateways["http"], env)
    offer_key(ports["https"], env, "secret", authority.path)
    reserve(ports["https"], "shared")
    assert submit(gateways["https"].replace("https:", "http:"), env)


@each_scheme
def test_a_failure_names_the_proxy_and_not_its_password(gateways, proxy, scheme):
    for address, words in (proxy[0], "valid USER:PASSWORD@"), (f"127.0.0.1:{free_port()}", "through MILLRACE_PROXY"):
        for text in error_messages(gateways[scheme], {"MILLRACE_PROXY": f"http://ann:wrong@{address}"}):
            assert words in text and "wrong" not in text


def test_a_refused_tunnel_is_reported_with_its_status(proxy):
    for text in error_messages(f"https://127.0.0.1:{free_port()}", {"MILLRACE_PROXY": f"http://{LOGIN}@{proxy[0]}"}):
        assert "MILLRACE_PROXY refuses to connect there (403)" in text


@pytest.mark.parametrize("form", ["{}", "socks5://{}", "https://{}", "http://{}/path", "http://127.0.0.1",
                                  "http://127.0.0.1:99999", "http://:3128"])
def test_a_malformed_proxy_url_is_refused(gateways, proxy, form):
    for text in error_messages(gateways["http"], {"MILLRACE_PROXY": form.format(proxy[0])}, USAGE):
        assert "MILLRACE_PROXY must be http://HOST:PORT" in text


@each_client
def test_the_gateway_ca_file_overrides_the_general_one(gateways, authority, submit, tmp_path):
    assert submit(gateways["https"], {"MILLRACE_TLS_GATEWAY_CA_FILE": authority.path,
                                      "MILLRACE_TLS_CA_FILE": Authority(tmp_path).path})


def test_the_python_client_needs_neither_poll_nor_geteuid(gateways, monkeypatch, tmp_path):
    """Windows has neither."""
    (tmp_path / "millrace").mkdir()
    (tmp_path / "millrace" / f"{urlsplit(gateways['http']).port}.key").touch()
    with monkeypatch.context() as patch:
        patch.setenv("XDG_CONFIG_HOME", str(tmp_path))
        patch.delattr(select, "poll")
        patch.delattr(os, "geteuid")
        with millrace.Client(gateways["http"]) as client:
            assert client.submit("spin", seconds=0).id != client.submit("spin", seconds=0).id


@pytest.mark.parametrize("status", [429, 503])
def test_retry_after_may_be_a_date(status):
    """A rate-limiting proxy may send a date. The second response, 404, ends the call."""
    calls = {}

    class Handler(http.server.BaseHTTPRequestHandler):
        def refuse(self):
            times = calls.setdefault(self.headers["User-Agent"], [])
            times.append(time.time())
            self.send_response(status if len(times) == 1 else 404)
            self.send_header("Retry-After", email.utils.formatdate(int(times[0]) + 3, usegmt=True))
            self.end_headers()

        do_GET = do_POST = refuse  # noqa: N815 - names of http.server

    with serving(Handler) as address:
        program = Client(f"http://{address}").start("stats", "--patience", 600)
        with millrace.Client(f"http://{address}", patience=600) as client, pytest.raises(millrace.Refused):
            client.submit("spin", seconds=0)
        program.communicate()
    assert len(calls) == 2 and all(second > int(first) + 2.9 for first, second in calls.values())
