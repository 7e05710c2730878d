# SPDX-License-Identifier: Apache-2.0
"""Which requests from other sites' pages a gateway accepts, tested tested with explicit headers and with a real
browser."""

import contextlib
import hashlib
import http.server
import json
import os
import shutil
import subprocess
import threading

import pytest
import requests

from harness import eventually, refused
from fleet.folder import free_port

BROWSER = shutil.which("chromium")
OTHER_SITE_PORT = free_port()
CROSS_SITE = {"Sec-Fetch-Site": "cross-site"}
NAVIGATION = {**CROSS_SITE, "Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    return fleet


@pytest.fixture(scope="module")
def allowlisting(fleet):
    """A gateway that allows further origins and host names."""
    return fleet.start_gateway(MILLRACE_ORIGINS=f"https://Jobs.example/, http://localhost:{OTHER_SITE_PORT}",
                               MILLRACE_HOST_NAMES="jobs.example mill")


@pytest.fixture(scope="module")
def locked(fleet, tmp_path_factory):
    keys = tmp_path_factory.mktemp("keys") / "keys"
    keys.write_text(f"ann:{hashlib.sha256(b'secret').hexdigest()}\n")
    return fleet.start_gateway(MILLRACE_API_KEY_FILE=keys)


def post(fleet, gateway=None, **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return fleet.call("POST", "/groups", gateway, headers=headers)


# ---- with headers set by the test ----------------------------------------------------------------


@pytest.mark.parametrize("headers", [
    {"Origin": "https://evil.example"}, {"Origin": "null"}, CROSS_SITE, {"Origin": "http://localhost:1"},
    {"Origin": "https://evil.example", **NAVIGATION}])
def test_foreign_origin_is_rejected_and_the_error_names_the_setting(fleet, headers):
    accepted = fleet.stats()["jobs"]["accepted"]
    for method, path in ("POST", "/jobs/spin?seconds=0"), ("POST", "/groups"), ("PUT", "/blobs"), ("DELETE", "/jobs/x"):
        refused(fleet.call(method, path, data=b"x", headers=headers), 403, "foreign-origin", "MILLRACE_ORIGINS")
    assert fleet.stats()["jobs"]["accepted"] == accepted


def test_foreign_page_cannot_read_but_can_link(fleet):
    refused(fleet.call("GET", "/stats", headers=CROSS_SITE), 403, "foreign-origin")
    refused(fleet.call("GET", "/stats", headers={**NAVIGATION, "Sec-Fetch-Dest": "iframe"}), 403, "foreign-origin")
    assert fleet.call("GET", "/stats", headers=NAVIGATION).status_code == 200


@pytest.mark.not_core
def test_same_origin_and_non_browser_requests_are_accepted(fleet):
    own = fleet.gateways[0].url
    assert post(fleet).status_code == 201
    assert post(fleet, Origin=own, Sec_Fetch_Site="same-origin").status_code == 201
    assert post(fleet, Origin=own).status_code == 201
    assert post(fleet, Sec_Fetch_Site="none").status_code == 201
    behind_a_proxy = {"Origin": "https://front.example", "Sec-Fetch-Site": "same-origin"}
    assert post(fleet, **behind_a_proxy).status_code == 201


@pytest.mark.parametrize("host", ["localhost", "LOCALHOST.:80", "a.localhost", "127.0.0.1", "[::1]:8080", "192.0.2.7"])
def test_localhost_and_ip_addresses_are_accepted_as_host(fleet, host):
    assert post(fleet, Host=host).status_code == 201


@pytest.mark.not_core
def test_unknown_host_is_rejected_except_for_health_probes(fleet, allowlisting, locked):
    for host in "evil.example", "evil.example:8080", "localhost.evil.example", "127.0.0.1.evil.example":
        refused(post(fleet, Host=host), 403, "foreign-host", "MILLRACE_HOST_NAMES")
        refused(fleet.call("GET", "/stats", headers={**NAVIGATION, "Host": host}), 403, "foreign-host")
        for path in "/healthz", "/readyz":
            assert fleet.call("GET", path, headers={"Host": host}).status_code == 200
    refused(post(fleet, allowlisting, Host="evil.example"), 403, "foreign-host")
    assert post(fleet, allowlisting, Host="Jobs.example:443").status_code == 201
    assert post(fleet, allowlisting, Host="mill").status_code == 201
    assert post(fleet, locked, Host="evil.example").status_code == 401


def test_insecure_gateway_accepts_any_host_but_no_foreign_origin(fleet):
    gateway = fleet.start_gateway(MILLRACE_INSECURE=1)
    assert post(fleet, gateway, Host="mill.example").status_code == 201
    refused(post(fleet, gateway, Origin="https://evil.example"), 403, "foreign-origin")


def test_valid_key_overrides_the_origin_and_host_checks(fleet, locked):
    key = {"Authorization": "Bearer secret"}
    assert post(fleet, locked, Origin="https://evil.example", Host="evil.example",
                **CROSS_SITE, **key).status_code == 201
    wrong = {"Authorization": "Bearer other"}
    refused(post(fleet, locked, Origin="https://evil.example", **wrong), 403, "foreign-origin", "key")
    refused(post(fleet, locked), 401, "no-key")


def test_allowed_origin_gets_cors_headers(fleet, allowlisting):
    answer = post(fleet, allowlisting, Origin="https://jobs.example", **CROSS_SITE)
    assert answer.status_code == 201
    assert answer.headers["Access-Control-Allow-Origin"] == "https://jobs.example"
    assert answer.headers["Vary"] == "Origin"
    preflight = {"Origin": "https://jobs.example", "Access-Control-Request-Method": "PUT",
                 "Access-Control-Request-Headers": "authorization,content-type", **CROSS_SITE}
    answer = fleet.call("OPTIONS", "/blobs", allowlisting, headers=preflight)
    assert answer.status_code == 204
    assert "PUT" in answer.headers["Access-Control-Allow-Methods"]
    assert answer.headers["Access-Control-Allow-Headers"] == "authorization,content-type"
    preflight["Origin"] = "https://evil.example"
    refused(fleet.call("OPTIONS", "/blobs", allowlisting, headers=preflight), 403, "foreign-origin")
    refused(post(fleet, allowlisting, Origin="http://jobs.example"), 403, "foreign-origin")
    assert "Access-Control-Allow-Origin" not in post(fleet, allowlisting).headers


@pytest.mark.parametrize("name, value, word", [
    ("MILLRACE_ORIGINS", "https://jobs.example jobs.example", "'jobs.example'"), ("MILLRACE_ORIGINS", "*", "'*'"),
    ("MILLRACE_ORIGINS", "https://jobs.example/page", "/page"), ("MILLRACE_HOST_NAMES", "a,http://b", "'http://b'"),
    ("MILLRACE_HOST_NAMES", "jobs.example:80", ":80")])
def test_invalid_origin_or_host_name_prevents_startup(fleet, name, value, word):
    gateway = fleet.start_gateway(wait=False, **{name: value})
    fleet.gateways.remove(gateway)
    eventually(lambda: not gateway.is_alive(), what="the gateway exits")
    refusal, = gateway.events("cannot-start")
    assert name in refusal["reason"] and word in refusal["reason"]


# ---- with a real browser -------------------------------------------------------------------------

PAGE = """<!doctype html><title>of another site</title><iframe name="hidden"></iframe>
<form method="post" target="hidden" enctype="text/plain"></form>
<script>
const gateway = new URLSearchParams(location.search).get("gateway"), seen = {};
async function ask(name, path, options) {
    try { const answer = await fetch(gateway + path, options); seen[name] = answer.status; }
    catch (error) { seen[name] = "blocked"; }
}
function sent(frame) { return new Promise(resolve => { frame.onload = resolve; }); }
async function sandboxed() {  /* has the origin null */
    const frame = document.createElement("iframe");
    frame.sandbox = "allow-scripts";
    const done = new Promise(resolve => { onmessage = resolve; });
    frame.srcdoc = `<script>fetch("${gateway}/jobs/spin?seconds=0", {method: "POST", mode: "no-cors"})
        .finally(() => parent.postMessage(1, "*"))<\\/script>`;
    document.body.append(frame);
    await done;
}
(async () => {
    const body = '{"A":[[1]],"B":[[2]]}', type = {"Content-Type": "application/json"};
    await ask("simple", "/matrix_multiplication", {method: "POST", mode: "no-cors", body});
    await ask("json", "/matrix_multiplication", {method: "POST", headers: type, body});
    await ask("read", "/stats", {});
    await sandboxed();
    const form = document.forms[0], done = sent(document.querySelector("iframe"));
    form.action = gateway + "/jobs/spin?seconds=0";
    form.submit();
    await done;
    await fetch("/seen", {method: "POST", body: JSON.stringify(seen)});
    location = gateway + "/dead";  /* as a link that somebody follows */
})();
</script>"""


@contextlib.contextmanager
def other_site():
    """Serves PAGE, and yields the list of the reports that the page posts back."""
    seen = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def _answer(self, body):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_GET(self):
            self._answer(PAGE.encode())

        def do_POST(self):
            seen.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self._answer(b"")

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", OTHER_SITE_PORT), Handler)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield seen
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


@contextlib.contextmanager
def browser(url, folder):
    """Opens the URL in a headless browser that can reach only this machine."""
    command = [BROWSER, "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
               "--disable-background-networking", "--disable-component-update", "--disable-sync",
               f"--user-data-dir={folder}", "--remote-debugging-port=0",
               "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1"]
    if os.geteuid() == 0:
        command.append("--no-sandbox")
    with subprocess.Popen([*command, url], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


def visits(gateway):
    """Counts the successful requests for /dead."""
    lines = requests.get(gateway.url + "/metrics", timeout=60).text.splitlines()
    return sum(float(line.split()[-1]) for line in lines
               if line.startswith("millrace_http_requests_total") and 'route="/dead"' in line and 'code="200"' in line)


@pytest.mark.not_core
@pytest.mark.skipif(not BROWSER, reason="chromium is not installed")
@pytest.mark.parametrize("is_listed", [False, True], ids=["stranger", "listed"])
def test_foreign_page_in_a_browser_can_submit_only_if_its_origin_is_allowed(fleet, allowlisting, tmp_path, is_listed):
    gateway = allowlisting if is_listed else fleet.gateways[0]
    accepted = fleet.stats()["jobs"]["accepted"]
    with other_site() as seen, \
            browser(f"http://localhost:{OTHER_SITE_PORT}/?gateway={gateway.url}", tmp_path / "profile"):
        eventually(lambda: seen, deadline=60, what="the page's report")
        eventually(lambda: visits(gateway), deadline=20, what="the link is followed")
    if is_listed:
        assert seen[0] == {"simple": 0, "json": 202, "read": 200}  # 0: an opaque no-cors response
        assert fleet.stats()["jobs"]["accepted"] == accepted + 3  # two fetches and the form, not the null origin
    else:
        assert seen[0] == {"simple": 0, "json": "blocked", "read": "blocked"}
        assert fleet.stats()["jobs"]["accepted"] == accepted
