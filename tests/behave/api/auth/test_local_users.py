# SPDX-License-Identifier: Apache-2.0
"""A gateway without a key file admits its own user, root and one group, by the uid behind the connection."""

import grp
import json
import os
import signal
import socket
import subprocess

import pytest

from callers import KeyFile
from harness import eventually
from refused_start import start_refused
from users import IS_ROOT, NOBODY

AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
needs_root = pytest.mark.skipif(not IS_ROOT, reason="only root can switch to another user")


def as_nobody(url, *options):
    """The status and the body."""
    said = subprocess.run([*AS_NOBODY, "curl", "-q", "-s", "-w", "\n%{http_code}", *options, url], capture_output=True,
                          text=True, check=True, cwd="/").stdout
    body, _, status = said.rpartition("\n")
    return int(status), body


def port_of(gateway):
    return int(gateway.url.rpartition(":")[2])


@needs_root
def test_another_user_can_neither_read_nor_change_jobs(start_fleet):
    fleet = start_fleet()
    url = fleet.gateways[0].url
    job = fleet.call("POST", "/jobs/spin?seconds=0&delay=600").json()["id"]
    for method, path in ("GET", "/jobs"), ("GET", f"/jobs/{job}"), ("DELETE", f"/jobs/{job}"), ("POST", "/jobs/spin"):
        status, body = as_nobody(url + path, "-X", method)
        assert status == 401 and "millrace invite" in body
    assert fleet.call("GET", f"/jobs/{job}").json()["state"] == "pending"
    assert as_nobody(url + "/healthz")[0] == 200
    assert json.loads(as_nobody(url + "/session")[1]) == {"access": "closed"}
    assert fleet.call("GET", "/session").json() == {"access": "open"}


@needs_root
def test_a_caller_that_has_closed_its_socket_is_not_taken_for_root(start_fleet):
    fleet = start_fleet()
    gateway = fleet.gateways[0]
    request = r"POST /kinds/spin/pause HTTP/1.1\r\nHost: localhost\r\n\r\n"
    request = r"POST /kinds/spin/pause HTTP/1.1\r\nHost: localhost\r\n\r\n"
    line = f"printf '{request}' >/dev/tcp/127.0.0.1/{port_of(gateway)}"
    os.kill(gateway.pid, signal.SIGSTOP)
    try:
        subprocess.run([*AS_NOBODY, "bash", "-c", line], check=True, cwd="/")
    finally:
        os.kill(gateway.pid, signal.SIGCONT)
    assert eventually(lambda: gateway.events("refused", "kind-paused"))[0]["event"] == "refused"


@needs_root
@pytest.mark.not_core
def test_members_of_the_group_are_admitted(start_fleet):
    own = start_fleet(MILLRACE_ADMIN_GROUP=grp.getgrgid(NOBODY).gr_name)
    assert as_nobody(own.gateways[0].url + "/jobs")[0] == 200
    status, body = as_nobody(own.start_gateway(MILLRACE_ADMIN_GROUP=grp.getgrgid(0).gr_name).url + "/jobs")
    assert status == 401 and "usermod -aG root" in body
    assert as_nobody(own.start_gateway(MILLRACE_ADMIN_GROUP="", MILLRACE_INSECURE=1).url + "/jobs")[0] == 200
    assert "no such group" in start_refused("millrace-api", MILLRACE_ADMIN_GROUP="no group has this name")


@needs_root
@pytest.mark.not_core
def test_a_key_for_programs_admits_another_user_with_its_role(start_fleet, tmp_path):
    keys = KeyFile(tmp_path / "keys")
    keys.write(keys.line("ann", "submit"), keys.line("adam", "admin"))
    fleet = start_fleet(MILLRACE_PROGRAM_KEY_FILE=keys.path)
    url = fleet.gateways[0].url
    ann, adam, eve = (("-H", f"Authorization: Bearer key-of-{name}") for name in ("ann", "adam", "eve"))
    owners = fleet.call("POST", "/jobs/spin?seconds=0&delay=600").json()["id"]
    anns = json.loads(as_nobody(url + "/jobs/spin?seconds=0&delay=600", "-X", "POST", *ann)[1])["id"]
    assert [as_nobody(f"{url}/jobs/{owners}", *key)[0] for key in (ann, adam, eve)] == [404, 200, 401]
    assert as_nobody(f"{url}/jobs/{anns}", *ann)[0] == 200


@needs_root
@pytest.mark.not_core
def test_a_schedule_of_another_user_does_not_reuse_the_owners_job(start_fleet, tmp_path):
    keys = KeyFile(tmp_path / "keys")
    keys.write(keys.line("ann", "submit"))
    fleet = start_fleet(MILLRACE_PROGRAM_KEY_FILE=keys.path)

    def made_by_ann(path, *options):
        key = "Authorization: Bearer key-of-ann"
        return json.loads(as_nobody(fleet.gateways[0].url + path, "-X", "POST", "-H", key, *options)[1])["id"]

    job = {"kind": "spin", "params": {"seconds": 0, "reuse": 1}}
    owners = fleet.call("POST", "/jobs/spin", params=job["params"]).json()["id"]
    schedule = made_by_ann("/schedules", "--json", json.dumps({"cron": "0 0 1 1 *", "job": job}))
    assert made_by_ann(f"/schedules/{schedule}/run") != owners


@needs_root
@pytest.mark.not_core
def test_a_key_file_is_not_replaced_by_the_uid(start_fleet, tmp_path):
    keys = KeyFile(tmp_path / "keys")
    keys.write(keys.line("ann", "read"))
    fleet = start_fleet(MILLRACE_API_KEY_FILE=keys.path)
    assert fleet.call("GET", "/jobs").status_code == 401
    assert as_nobody(fleet.gateways[0].url + "/jobs", "-H", "Authorization: Bearer key-of-ann")[0] == 200


@pytest.mark.not_core
@pytest.mark.parametrize("listen, target", [("::1", "::1"), ("127.0.0.1", "::ffff:127.0.0.1")])
def test_the_owner_is_known_on_ipv6_sockets(standing_servers, make_fleet, listen, target):
    gateway = make_fleet(standing_servers).start_gateway(wait=False, MILLRACE_LISTEN=listen)
    eventually(lambda: gateway.events("gateway-started"))
    with socket.create_connection((target, port_of(gateway)), timeout=30) as client:
        client.sendall(b"GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert client.recv(12) == b"HTTP/1.1 200"
