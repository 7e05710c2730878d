# SPDX-License-Identifier: Apache-2.0
"""A fleet of the playbook without TLS, and its switch. Runs are expensive, so the tests share the hosts, and the
refusals come before the switch. test_three_hosts.py switches three Redis nodes."""

import contextlib
import os

import pytest

import host
import playbook
from harness import IS_SANITIZED, eventually
from playbook import assert_completed, assert_refused, call, submit

pytestmark = pytest.mark.part("systems")

WITH_NEW_WORKER = {"nodes": (), "workers": ("head", "left")}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    reason = "a sanitized build is not installed" if IS_SANITIZED else host.why_not_here("ansible-playbook")
    if reason:
        pytest.skip(f"no host can be made: {reason}")
    with contextlib.closing(playbook.Site(tmp_path_factory.mktemp("site"))) as made:
        for name in ("head", "left"):
            made.boot(name)
        made.play("--extra-vars=tls=false", "--extra-vars=grace_seconds=1", nodes=())
        made.scheme = "http"
        yield made


@pytest.mark.parametrize(("options", "messages"), [
    ([], ["tls=true switches to TLS", "tls=false keeps plain connections"]),
    (["--limit=left"], ["tls=true switches to TLS"]),
    (["--extra-vars=tls=flase"], ["Set tls=true or tls=false"]),
    (["--extra-vars=tls=true", "--limit=head"], ["Missing: left"]),
    (["--extra-vars=tls=true", "--tags=redis"], ["without --limit and tags"])])
def test_a_fleet_without_tls_is_not_touched_until_its_owner_chooses(site, options, messages):
    played = site.try_play(*options, **WITH_NEW_WORKER)
    for message in messages:
        assert_refused(played, message)


def test_the_switch_loses_no_job_and_leaves_no_plain_port(site):
    head = site.hosts["head"]
    completed = submit(site)
    assert_completed(site, completed)
    running = call(site, "POST", "/jobs/spin?seconds=1500").json()["id"]
    eventually(lambda: call(site, "GET", f"/jobs/{running}").json()["state"] == "in-progress", deadline=60)
    assert call(site, "POST", "/kinds/hash/pause").ok
    waiting = [submit(site), submit(site, os.urandom(1_000_000))]

    site.play("--extra-vars=tls=true", "--extra-vars=grace_seconds=1", **WITH_NEW_WORKER)
    site.scheme = "https"

    head.run("systemctl", "stop", "millrace-worker")  # the new worker on left must fetch the blob
    eventually(lambda: call(site, "GET", f"/jobs/{running}").json()["state"] == "in-progress", deadline=60)
    assert call(site, "GET", f"/jobs/{running}").json()["losses"] == 0
    assert call(site, "DELETE", f"/jobs/{running}").ok
    assert call(site, "POST", "/kinds/hash/resume").ok
    assert_completed(site, completed, *waiting)
    assert "PLAIN_HTTP" not in head.run("cat", "/etc/millrace/api.env")
    assert f"{head.address}:5672" not in head.run("ss", "-Hltn")
    assert "NOAUTH" not in head.try_run("redis-cli", "-h", head.address, "ping").stdout
