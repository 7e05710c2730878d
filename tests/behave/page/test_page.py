# SPDX-License-Identifier: Apache-2.0
"""The web page over plain HTTP: its static files and its sessions."""

import gzip
import hashlib
import re

import pytest
import requests

from harness import refused

BROWSER = {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8"}
PAGE_HEADER = {"X-Millrace-Page": "1"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    return fleet


@pytest.fixture(scope="module")
def key_file(tmp_path_factory):
    """Returns a function that writes a key file from NAME=KEY arguments."""
    def write(**keys):
        path = tmp_path_factory.mktemp("keys") / "keys"
        path.write_text("".join(f"{name}:{hashlib.sha256(key.encode()).hexdigest()}\n" for name, key in keys.items()))
        return path
    return write


@pytest.fixture(scope="module")
def locked(fleet, key_file):
    return fleet.start_gateway(MILLRACE_API_KEY_FILE=key_file(bob="other", ann="secret"))


def sign_in(gateway, key="secret", **headers):
    return requests.post(gateway.url + "/session", headers={"Authorization": f"Bearer {key}", **headers}, timeout=60)


def cookie_of(answer):
    return {"Cookie": answer.headers["Set-Cookie"].split(";")[0]}


def access(gateway, **headers):
    return requests.get(gateway.url + "/session", headers=headers, timeout=60).json()


# ---- files ------------------------------------------------------------------------------------


def test_root_serves_the_page_to_browsers_and_404_to_programs(fleet):
    page = fleet.call("GET", "/", headers=BROWSER)
    assert page.status_code == 200 and page.headers["Content-Type"] == "text/html; charset=utf-8"
    assert "Accept" in page.headers["Vary"]
    for accept in "*/*", "application/json":
        refused(fleet.call("GET", "/", headers={"Accept": accept}), 404, "not-found", "no such path")


def test_content_security_policy_allows_only_own_files(fleet):
    policy = fleet.call("GET", "/", headers=BROWSER).headers["Content-Security-Policy"]
    rules = dict(rule.split(" ", 1) for rule in policy.split("; "))
    assert rules["default-src"] == rules["frame-ancestors"] == rules["base-uri"] == "'none'"
    assert rules["script-src"] == rules["style-src"] == rules["connect-src"] == "'self'"
    assert rules["require-trusted-types-for"] == "'script'"


def page_files(fleet):
    """Fetches all files of the page by following the references from one file to the next."""
    found, left = {}, ["/"]
    while left:
        path = left.pop()
        answer = fleet.call("GET", path, headers=BROWSER)
        assert answer.status_code == 200, path
        found[path] = answer
        names = re.findall(r'"page/([\w.]+)"|from "\./([\w.]+)"', answer.text)
        left += {f"/page/{''.join(name)}" for name in names} - set(found) - set(left)
    return found


def test_all_files_exist_and_are_small(fleet):
    found = page_files(fleet)
    assert {"/page/style.css", "/page/app.js", "/page/signin.js"} <= set(found)
    assert {answer.headers["Content-Encoding"] for answer in found.values()} == {"gzip"}
    assert sum(int(answer.headers["Content-Length"]) for answer in found.values()) < 150_000
    refused(fleet.call("GET", "/page/none.js"), 404, "not-found")


def test_files_are_served_gzipped_or_plain_with_etags(fleet):
    packed = fleet.call("GET", "/page/app.js", headers={"Accept-Encoding": "gzip"}, stream=True)
    plain = fleet.call("GET", "/page/app.js", headers={"Accept-Encoding": "identity"})
    assert "Content-Encoding" not in plain.headers
    assert gzip.decompress(packed.raw.read()) == plain.content
    assert packed.headers["ETag"] != plain.headers["ETag"]
    for answer in packed, plain:
        coding = answer.headers.get("Content-Encoding", "identity")
        condition = {"Accept-Encoding": coding, "If-None-Match": answer.headers["ETag"]}
        again = fleet.call("GET", "/page/app.js", headers=condition)
        assert again.status_code == 304 and not again.content


# ---- sessions -----------------------------------------------------------------------------------


def test_page_without_keys_is_open_only_on_loopback(fleet):
    assert access(fleet.gateways[0]) == {"access": "open"}
    reachable = fleet.start_gateway(wait=False, MILLRACE_LISTEN="::", MILLRACE_INSECURE=1)
    reachable.url = reachable.url.replace("http://:::", "http://[::1]:")
    reachable.wait_ready()
    assert access(reachable) == {"access": "closed"}


def test_a_key_opens_a_session(fleet, locked):
    assert access(locked) == {"access": "key"}
    answer = sign_in(locked)
    assert answer.json() == {"access": "signed-in", "name": "ann", "role": "admin"}
    assert access(locked, **cookie_of(answer)) == {"access": "signed-in", "name": "ann", "role": "admin"}
    assert fleet.call("GET", "/stats", locked, headers=cookie_of(answer)).status_code == 200
    refused(fleet.call("GET", "/stats", locked), 401, "no-key")


def test_cookie_is_http_only_same_site_and_hides_the_key(locked):
    cookie = sign_in(locked).headers["Set-Cookie"]
    over_tls = {"Origin": "https://jobs.example", "Sec-Fetch-Site": "same-origin"}
    assert {"HttpOnly", "SameSite=Strict", "Path=/"} <= set(cookie.split("; ")) and "Secure" not in cookie
    assert "secret" not in cookie and b"secret".hex() not in cookie
    assert "; Secure" in sign_in(locked, **over_tls).headers["Set-Cookie"]


@pytest.mark.parametrize("key", ["wrong", "", hashlib.sha256(b"secret").hexdigest()], ids=["other", "none", "hash"])
def test_wrong_key_opens_no_session(locked, key):
    answer = sign_in(locked, key)
    refused(answer, 401, "no-key")
    assert "Set-Cookie" not in answer.headers


def test_write_with_a_cookie_needs_the_page_header(fleet, locked):
    cookie = cookie_of(sign_in(locked))
    for method, path in ("POST", "/jobs/spin?seconds=0"), ("POST", "/groups"), ("DELETE", "/jobs/x"), ("PUT", "/blobs"):
        refused(fleet.call(method, path, locked, headers=cookie), 401, "no-key")
    assert fleet.call("POST", "/groups", locked, headers=cookie | PAGE_HEADER).status_code == 201
    refused(fleet.call("POST", "/groups", locked, headers=PAGE_HEADER), 401, "no-key")


def test_session_is_rejected_from_a_foreign_origin(fleet, locked):
    foreign = cookie_of(sign_in(locked)) | PAGE_HEADER | {"Origin": "https://evil.example"}
    refused(fleet.call("POST", "/groups", locked, headers=foreign), 403, "foreign-origin")


def test_a_session_works_at_every_gateway_and_ends_with_its_key(fleet, locked, key_file):
    cookie = cookie_of(sign_in(locked))
    other = fleet.start_gateway(MILLRACE_API_KEY_FILE=key_file(carl="third", anna="secret"))
    assert access(other, **cookie) == {"access": "signed-in", "name": "anna", "role": "admin"}
    without = fleet.start_gateway(MILLRACE_API_KEY_FILE=key_file(bob="other"))
    assert access(without, **cookie) == {"access": "key"}
    refused(fleet.call("GET", "/stats", without, headers=cookie), 401, "no-key")


def test_altered_cookie_is_not_a_session(locked):
    session = cookie_of(sign_in(locked))["Cookie"]
    for at in range(len("millrace="), len(session), 7):
        altered = session[:at] + ("0" if session[at] != "0" else "1") + session[at + 1:]
        assert access(locked, Cookie=altered) == {"access": "key"}
    for other in "millrace=", "millrace=00", "millrace=xyz", f"{session}00", session[:-2], f"millrace={'0' * 5000}":
        assert access(locked, Cookie=other) == {"access": "key"}


def test_signing_out_removes_the_cookie(locked):
    answer = requests.delete(locked.url + "/session", headers=cookie_of(sign_in(locked)), timeout=60)
    assert answer.status_code == 204 and "millrace=; Path=/; Max-Age=0" in answer.headers["Set-Cookie"]


def test_key_too_long_for_a_cookie_still_works_as_bearer_token(fleet, key_file):
    gateway = fleet.start_gateway(MILLRACE_API_KEY_FILE=key_file(ann="long" * 600))
    refused(sign_in(gateway, "long" * 600), 401, "no-key", "too long")
    assert fleet.call("GET", "/stats", gateway, headers={"Authorization": "Bearer " + "long" * 600}).status_code == 200
