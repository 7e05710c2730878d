# SPDX-License-Identifier: Apache-2.0
"""The playbook upgrades a fleet that the last release has made, with its own playbook, programs and units."""

import contextlib
import hashlib
import os
import shutil
from pathlib import Path

import pytest

import host
import playbook
from compat import versions
from harness import IS_SANITIZED, eventually
from playbook import assert_completed, call, submit

pytestmark = pytest.mark.part("systems")

OPTIONS = ("--extra-vars=tls=false", "--extra-vars=grace_seconds=1")


@pytest.fixture
def site(tmp_path):
    reason = "a sanitized build is not installed" if IS_SANITIZED else host.why_not_here("ansible-playbook")
    if reason:
        pytest.skip(f"no host can be made: {reason}")
    last, tree, staging = versions.versions()[-1], tmp_path / "last", tmp_path / "staging"
    tree.mkdir()
    versions.extract(last.commit, tree, left_out=("tests",))
    with contextlib.closing(playbook.Site(tmp_path)) as made:
        for name in versions.TARGETS:
            installed, = (path for path in staging.rglob(name) if path.is_file() and os.access(path, os.X_OK))
            shutil.copy(Path(versions.programs(last), name), installed)
        for unit in staging.rglob("millrace-*.service"):
            template = tree / "deploy/systemd" / f"{unit.name}.in"
            unit.write_text(template.read_text().replace("@programs@", "/usr/local/bin"))
        made.boot("head")
        made.play(*OPTIONS, nodes=(), tree=tree)
        made.scheme = "http"
        shutil.rmtree(staging)
        playbook.stage(staging)
        yield made


def test_the_worker_hands_its_job_back_before_the_fence_and_nothing_is_lost(site):
    def job(name):
        return call(site, "GET", f"/jobs/{name}").json()

    data = os.urandom(1_000_000)
    completed = submit(site, data)
    assert_completed(site, completed)
    running = call(site, "POST", "/jobs/spin?seconds=1500").json()["id"]
    eventually(lambda: job(running)["state"] == "in-progress", deadline=60)
    assert call(site, "POST", "/kinds/hash/pause").ok
    waiting = submit(site, data)
    old_version = call(site, "GET", "/healthz").json()["version"]

    site.play(*OPTIONS, nodes=())

    assert call(site, "GET", "/healthz").json()["version"] != old_version
    eventually(lambda: job(running)["state"] == "in-progress", deadline=60)
    assert [attempt.get("ended_by") for attempt in job(running)["attempts"]] == ["drain", None]
    assert call(site, "DELETE", f"/jobs/{running}").ok
    assert job(waiting)["state"] == "pending"
    assert call(site, "POST", "/kinds/hash/resume").ok
    assert_completed(site, waiting)
    for name in completed, waiting:
        assert hashlib.sha512(data).hexdigest() in call(site, "GET", f"/jobs/{name}/result").text
