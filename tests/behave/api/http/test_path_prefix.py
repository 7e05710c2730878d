# SPDX-License-Identifier: Apache-2.0
"""A gateway behind nginx, under a path prefix, with the configuration of docs/operate/tls.md."""

import hashlib
import io
import json
import re
import shutil
import subprocess
from pathlib import Path
from urllib.parse import urljoin

import pytest
import requests
from PIL import Image

from browser import Browser
from cli import Client
from harness import REPOSITORY, eventually, free_port, refused
from python_client import millrace

KEY = {"Authorization": "Bearer secret"}
FORWARDED, STRIPPED = "/tools/millrace", "/untold"  # nginx sends X-Forwarded-Prefix only for the first
SCHEDULE = {"cron": "0 0 29 2 *", "name": "leap day", "job": {"kind": "spin", "params": {"seconds": 0}}}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = tmp_path_factory.mktemp("keys") / "keys"
    keys.write_text(f"ann:{hashlib.sha256(b'secret').hexdigest()}:admin\n")
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway(MILLRACE_API_KEY_FILE=keys, MILLRACE_TRUSTED_PROXIES="127.0.0.1")
    fleet.start_worker()
    return fleet


def is_served(url):
    try:
        return requests.get(url, timeout=60).ok
    except requests.ConnectionError:
        return False


@pytest.fixture(scope="module")
def site(fleet, tmp_path_factory):
    """Starts nginx and returns its origin. Outside the two prefixes it answers 404."""
    folder, port = tmp_path_factory.mktemp("nginx"), free_port()
    page = Path(REPOSITORY, "docs/operate/tls.md").read_text(encoding="utf-8")
    block = re.search(r"```nginx\n(.*?)```", page, re.DOTALL)[1].replace("http://127.0.0.1:8080", fleet.gateways[0].url)
    stripped = re.sub(r".*X-Forwarded-Prefix.*", "", block).replace("/millrace", STRIPPED)
    temporary = "".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(f"""daemon off; master_process off; pid nginx.pid; events {{}}
        http {{ access_log off; {temporary}
            server {{ listen 127.0.0.1:{port}; location / {{ return 404; }}
                {block.replace("/millrace", FORWARDED)} {stripped} }} }}""")
    program = shutil.which("nginx") or "/usr/sbin/nginx"
    with subprocess.Popen([program, "-p", folder, "-c", "nginx.conf", "-e", "stderr"]) as nginx:
        try:
            eventually(lambda: is_served(f"http://127.0.0.1:{port}{FORWARDED}/healthz"), deadline=60)
            yield f"http://127.0.0.1:{port}"
        finally:
            nginx.kill()


def call(method, url, **more):
    answer = requests.request(method, url, headers=KEY, timeout=70, **more)
    assert answer.ok, f"{method} {url}: {answer.status_code} {answer.text}"
    return answer


def links_in(answer):
    found = [path for links in re.findall(r'"links":(\{.*?\})', answer.text) for path in json.loads(links).values()]
    return found + ([answer.headers["Location"]] if "Location" in answer.headers else [])


def test_every_link_and_location_has_the_prefix(site):
    base = site + FORWARDED
    group = call("POST", f"{base}/groups")
    job = call("POST", f"{base}/jobs/hash?iterations=1&group={group.json()['id']}", data=b"x")
    answers = [group, job, call("GET", f"{base}/jobs/{job.json()['id']}?wait=50"),
               call("POST", f"{base}/schedules", json=SCHEDULE), call("PUT", f"{base}/blobs", data=b"x"),
               call("POST", f"{base}/jobs/retry?state=failed&dry_run=1"),
               call("GET", f"{base}/groups/{group.json()['id']}/ends"),
               *(call("GET", f"{base}/{name}") for name in ("jobs", "groups", "schedules"))]
    for answer in answers:
        assert links_in(answer), answer.url
        for link in links_in(answer):
            assert link.startswith(FORWARDED + "/"), answer.url
            call("GET", urljoin(answer.url, link))


def test_link_works_when_appended_to_the_base_url_but_other_doubled_prefixes_return_404(site):
    base = site + FORWARDED
    job = call("POST", f"{base}/jobs/spin?seconds=0").json()
    assert call("GET", base + job["links"]["self"]).json()["id"] == job["id"]
    refused(requests.get(f"{base}{FORWARDED}/metrics", headers=KEY, timeout=60), 404, "not-found")
    refused(requests.post(f"{base}{FORWARDED}/jobs/spin?seconds=0", headers=KEY, timeout=60), 404, "not-found")


def test_openapi_and_the_cookie_have_the_prefix_of_each_request(site):
    for prefix, path in (FORWARDED, FORWARDED), (STRIPPED, "/"), (FORWARDED, FORWARDED):
        assert call("GET", f"{site}{prefix}/openapi.json").json()["servers"] == [{"url": path}]
        for method in "POST", "DELETE":
            assert f"; Path={path};" in call(method, f"{site}{prefix}/session").headers["Set-Cookie"]


def test_page_finds_its_files_without_a_trailing_slash(fleet):
    page = fleet.call("GET", "/", headers={"Accept": "text/html", "X-Forwarded-Prefix": "/a/"}).text
    files = re.findall(r'"([^"]+\.(?:css|js))"', page)
    assert files and all(urljoin("http://host/a", file).startswith("http://host/a/page/") for file in files)
    assert page.endswith("</html>\n")


def test_a_prefix_from_an_untrusted_peer_is_ignored_with_one_warning(fleet):
    gateway = fleet.start_gateway()
    for _ in range(2):
        answer = fleet.call("POST", "/groups", gateway, headers={"X-Forwarded-Prefix": "/a"})
        assert answer.headers["Location"].startswith("/groups/")
    gateway.stop()
    warning, = gateway.events("prefix-ignored")
    assert warning["peer"] == "127.0.0.1" and "MILLRACE_TRUSTED_PROXIES" in warning["reason"]


@pytest.mark.parametrize("prefix", [FORWARDED, STRIPPED])
def test_both_clients_accept_a_url_with_a_path(site, prefix, tmp_path):
    data = bytes(3 << 20)  # more than nginx accepts by default
    (tmp_path / "data").write_bytes(data)
    program = Client(f"{site}{prefix}/", MILLRACE_API_KEY="secret")
    job = program.out("submit", "hash", "iterations=1", "-f", tmp_path / "data")
    assert program.out("wait", job) == f"{job} completed"
    assert hashlib.sha512(data).hexdigest() in program.out("result", job)
    with millrace.Client(site + prefix, "secret") as client:
        assert hashlib.sha512(data).hexdigest() in str(client.submit("hash", data, iterations=1).result())


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("browser")) as browser:
        yield browser


def sign_in(browser, base):
    browser.call("Network.clearBrowserCookies")
    browser.open(base + "/")
    browser.sees("Sign in", deadline=60)
    browser.write("secret", "#key")
    browser.press("Enter")
    browser.sees("RabbitMQ and Redis are healthy.", deadline=60)  # comes from the event stream


@pytest.mark.parametrize("prefix", [FORWARDED, STRIPPED])
def test_page_requests_only_urls_under_the_prefix(site, prefix, browser):
    base, picture = site + prefix, io.BytesIO()
    Image.new("RGB", (8, 8)).save(picture, "png")
    job = call("POST", f"{base}/jobs/image?ops=gray", data=picture.getvalue()).json()["id"]
    call("POST", f"{base}/schedules", json=SCHEDULE | {"name": prefix})  # one of the same name would keep its pause
    browser.open("about:blank")
    browser.requests.clear()
    sign_in(browser, base)
    browser.open(f"{base}/#/jobs/{job}")
    eventually(lambda: browser.run("document.querySelector('main img')?.naturalWidth"), deadline=60)
    assert browser.run("document.querySelector('a[download]').href") == f"{base}/jobs/{job}/result"
    browser.open(f"{base}/#/schedules")
    browser.click("button", "Pause")
    paused = browser.text("tbody").count("paused")
    browser.sees(f"'{base}/schedules/", "dialog")  # the equivalent shell command
    browser.click("dialog button", "Pause")
    eventually(lambda: browser.text("tbody").count("paused") > paused, deadline=60)
    browser.click("button", "Sign out")
    browser.sees("Your API key", deadline=60)
    assert [url for url in browser.requests if not url.startswith((base + "/", "data:"))] == []
    assert [line for line in browser.console if "401" not in line] == []  # a request may race with the sign-out


def test_crafted_url_cannot_inject_into_the_shown_shell_command(site, browser):
    """nginx resolves the encoded dots and slash, so the page also loads from this URL."""
    call("POST", f"{site}{FORWARDED}/schedules", json=SCHEDULE)
    sign_in(browser, site + STRIPPED)
    browser.open(f"{site}{STRIPPED}/'$(id)'/..%2F/#/schedules")
    browser.click("button", "Run now")
    browser.sees("/%27%24%28id%29%27/", "dialog")


def test_tabs_under_different_prefixes_share_no_stream(site, browser):
    """The prefixes could be two fleets, and a tab would then show the numbers of the other one."""
    sign_in(browser, site + STRIPPED)  # this cookie is valid for the whole host
    browser.requests.clear()
    browser.new_window()
    browser.open(f"{site}{FORWARDED}/")
    browser.sees("RabbitMQ and Redis are healthy.", deadline=60)
    assert any(url.startswith(f"{site}{FORWARDED}/events") for url in browser.requests)
