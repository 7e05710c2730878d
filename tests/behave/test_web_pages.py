# SPDX-License-Identifier: Apache-2.0
"""What web pages of other sites may send to a gateway: by their headers, and out of a real browser."""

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
PAGES = free_port()  # where pages of another site come from
CROSS = {"Sec-Fetch-Site": "cross-site"}
VISIT = {**CROSS, "Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    return fleet


@pytest.fixture(scope="module")
def listing(fleet):
    """A gateway that knows other pages and names."""
    return fleet.start_gateway(MILLRACE_ORIGINS=f"https://Jobs.example/, http://localhost:{PAGES}",
                               MILLRACE_HOST_NAMES="jobs.example mill")


@pytest.fixture(scope="module")
def locked(fleet, tmp_path_factory):
    keys = tmp_path_factory.mktemp("keys") / "keys"
    keys.write_text(f"ann:{hashlib.sha256(b'secret').hexdigest()}\n")
    return fleet.start_gateway(MILLRACE_API_KEY_FILE=keys)


def post(fleet, gateway=None, **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    return fleet.call("POST", "/groups", gateway, headers=headers)


# ---- by headers -----------------------------------------------------------------------------


@pytest.mark.parametrize("headers", [
    {"Origin": "https://evil.example"}, {"Origin": "null"}, CROSS, {"Origin": "http://localhost:1"},
    {"Origin": "https://evil.example", **VISIT}])
def test_a_page_of_another_site_is_refused_by_name(fleet, headers):
    accepted = fleet.stats()["jobs"]["accepted"]
    for method, path in ("POST", "/jobs/spin?seconds=0"), ("POST", "/groups"), ("PUT", "/blobs"), ("DELETE", "/jobs/x"):
        refused(fleet.call(method, path, data=b"x", headers=headers), 403, "foreign-origin", "MILLRACE_ORIGINS")
    assert fleet.stats()["jobs"]["accepted"] == accepted


def test_a_page_of_another_site_reads_nothing_and_a_link_works(fleet):
    refused(fleet.call("GET", "/stats", headers=CROSS), 403, "foreign-origin")
    refused(fleet.call("GET", "/stats", headers={**VISIT, "Sec-Fetch-Dest": "iframe"}), 403, "foreign-origin")
    assert fleet.call("GET", "/stats", headers=VISIT).status_code == 200


def test_own_pages_and_programs_notice_nothing(fleet):
    own = fleet.gateways[0].url
    assert post(fleet).status_code == 201
    assert post(fleet, Origin=own, Sec_Fetch_Site="same-origin").status_code == 201
    assert post(fleet, Origin=own).status_code == 201
    assert post(fleet, Sec_Fetch_Site="none").status_code == 201
    behind_a_proxy = {"Origin": "https://front.example", "Sec-Fetch-Site": "same-origin"}
    assert post(fleet, **behind_a_proxy).status_code == 201


@pytest.mark.parametrize("host", ["localhost", "LOCALHOST.:80", "a.localhost", "127.0.0.1", "[::1]:8080", "192.0.2.7"])
def test_hosts_that_are_ours(fleet, host):
    assert post(fleet, Host=host).status_code == 201


def test_a_host_that_is_not_ours_is_refused_but_to_probes(fleet, listing, locked):
    for host in "evil.example", "evil.example:8080", "localhost.evil.example", "127.0.0.1.evil.example":
        refused(post(fleet, Host=host), 403, "foreign-host", "MILLRACE_HOST_NAMES")
        refused(fleet.call("GET", "/stats", headers={**VISIT, "Host": host}), 403, "foreign-host")
        for path in "/healthz", "/readyz":
            assert fleet.call("GET", path, headers={"Host": host}).status_code == 200
    refused(post(fleet, listing, Host="evil.example"), 403, "foreign-host")
    assert post(fleet, listing, Host="Jobs.example:443").status_code == 201
    assert post(fleet, listing, Host="mill").status_code == 201
    assert post(fleet, locked, Host="evil.example").status_code == 401


def test_a_gateway_for_anyone_has_any_name(fleet):
    gateway = fleet.start_gateway(MILLRACE_INSECURE=1)
    assert post(fleet, gateway, Host="mill.example").status_code == 201
    refused(post(fleet, gateway, Origin="https://evil.example"), 403, "foreign-origin")


def test_a_key_opens(fleet, locked):
    key = {"Authorization": "Bearer secret"}
    assert post(fleet, locked, Origin="https://evil.example", Host="evil.example", **CROSS, **key).status_code == 201
    wrong = {"Authorization": "Bearer other"}
    refused(post(fleet, locked, Origin="https://evil.example", **wrong), 403, "foreign-origin", "key")
    refused(post(fleet, locked), 401, "no-key")


def test_a_listed_page_may_call_and_read(fleet, listing):
    answer = post(fleet, listing, Origin="https://jobs.example", **CROSS)
    assert answer.status_code == 201
    assert answer.headers["Access-Control-Allow-Origin"] == "https://jobs.example"
    assert answer.headers["Vary"] == "Origin"
    asked = {"Origin": "https://jobs.example", "Access-Control-Request-Method": "PUT",
             "Access-Control-Request-Headers": "authorization,content-type", **CROSS}
    answer = fleet.call("OPTIONS", "/blobs", listing, headers=asked)
    assert answer.status_code == 204
    assert "PUT" in answer.headers["Access-Control-Allow-Methods"]
    assert answer.headers["Access-Control-Allow-Headers"] == "authorization,content-type"
    asked["Origin"] = "https://evil.example"
    refused(fleet.call("OPTIONS", "/blobs", listing, headers=asked), 403, "foreign-origin")
    refused(post(fleet, listing, Origin="http://jobs.example"), 403, "foreign-origin")
    assert "Access-Control-Allow-Origin" not in post(fleet, listing).headers


@pytest.mark.parametrize("name, value, word", [
    ("MILLRACE_ORIGINS", "https://jobs.example jobs.example", "'jobs.example'"), ("MILLRACE_ORIGINS", "*", "'*'"),
    ("MILLRACE_ORIGINS", "https://jobs.example/page", "/page"), ("MILLRACE_HOST_NAMES", "a,http://b", "'http://b'"),
    ("MILLRACE_HOST_NAMES", "jobs.example:80", ":80")])
def test_a_word_that_is_none_stops_the_start(fleet, name, value, word):
    gateway = fleet.start_gateway(wait=False, **{name: value})
    fleet.gateways.remove(gateway)
    eventually(lambda: not gateway.is_alive(), what="its end")
    refusal, = gateway.events("cannot-start")
    assert name in refusal["reason"] and word in refusal["reason"]


# ---- out of a browser -------------------------------------------------------------------------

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
    """Serves the page, and gives the list of what it has seen."""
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

    server = http.server.ThreadingHTTPServer(("127.0.0.1", PAGES), Handler)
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
    """It asks nobody but this machine."""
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
    """How many requests for /dead were served."""
    lines = requests.get(gateway.url + "/metrics", timeout=60).text.splitlines()
    return sum(float(line.split()[-1]) for line in lines
               if line.startswith("millrace_http_requests_total") and 'route="/dead"' in line and 'code="200"' in line)


@pytest.mark.skipif(not BROWSER, reason="chromium is not installed")
@pytest.mark.parametrize("is_listed", [False, True], ids=["stranger", "listed"])
def test_a_page_in_a_browser(fleet, listing, tmp_path, is_listed):
    gateway = listing if is_listed else fleet.gateways[0]
    accepted = fleet.stats()["jobs"]["accepted"]
    with other_site() as seen, browser(f"http://localhost:{PAGES}/?gateway={gateway.url}", tmp_path / "profile"):
        eventually(lambda: seen, deadline=60, what="the page's report")
        eventually(lambda: visits(gateway), deadline=20, what="the link is followed")
    if is_listed:
        assert seen[0] == {"simple": 0, "json": 202, "read": 200}  # 0: the page did not ask to read it
        assert fleet.stats()["jobs"]["accepted"] == accepted + 3  # two documents and the form, not what has no origin
    else:
        assert seen[0] == {"simple": 0, "json": "blocked", "read": "blocked"}
        assert fleet.stats()["jobs"]["accepted"] == accepted
