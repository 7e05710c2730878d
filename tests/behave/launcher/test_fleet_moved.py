# SPDX-License-Identifier: Apache-2.0
"""A moved, copied or restored data folder of ./run up starts with all its jobs, and leaves the original alone."""

import contextlib
import hashlib
import os
import random
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import pika
import pytest

import backup_page
from fleet.folder import Folder
from harness import BUILD, DUE_QUEUES, REPOSITORY, eventually
from local import FLEET, Local, environment, run
from network import why_not_here
from users import NOBODY

sys.path.insert(0, os.path.join(REPOSITORY, "tests", "compat"))
import versions  # noqa: E402 - needs the path above

SMALL, LARGE = b"only in its message", random.Random(1).randbytes(2_000_000)


class Jobs:
    """Submits a job in each state that a folder must keep."""

    def __init__(self, local):
        self._inputs = {}
        self._completed = self._submit(local, SMALL)
        local.completes(self._completed)
        local.call("POST", "/kinds/hash/pause").raise_for_status()
        eventually(lambda: not declare(local, ["millrace.hash"])[0].consumer_count)
        self._waiting = [self._submit(local, SMALL), self._submit(local, LARGE), self._submit(local, SMALL, delay=8)]
        self._tomorrow = self._submit(local, SMALL, delay=86400)

    def _submit(self, local, data, **params):
        job = local.call("POST", "/jobs/hash", params={"iterations": 1, **params}, data=data).json()["id"]
        self._inputs[job] = data
        return job

    def assert_all_in(self, local):
        assert local.job(self._completed)["state"] == "completed"
        assert {local.job(job)["state"] for job in [*self._waiting, self._tomorrow]} == {"pending"}
        local.call("POST", "/kinds/hash/resume").raise_for_status()
        for job in self._completed, *self._waiting:
            local.completes(job, deadline=60)
            result = local.call("GET", f"/jobs/{job}/result").json()
            assert result["value"] == hashlib.sha512(self._inputs[job]).hexdigest()
        eventually(lambda: any(queue.message_count for queue in declare(local, DUE_QUEUES)), what="tomorrow's job")


def declare(local, names):
    url = f"amqp://guest:{Folder(local.data).password()}@127.0.0.1:{local.state()['ports']['amqp']}/%2F"
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        return [channel.queue_declare(name, passive=True).method for name in names]


def change_times(folder):
    return {path: path.lstat().st_ctime_ns for path in Path(folder).rglob("*")}


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def make_local(cleanup):
    def make(data, *arguments, **env):
        local = Local(data, "--workers", "1", *arguments, **env)
        cleanup.callback(local.end)
        return local
    return make


def test_a_copy_has_all_jobs_and_changes_no_file_of_the_original(make_local, tmp_path):
    original, copy = make_local(tmp_path / "original").up(), make_local(tmp_path / "copy")
    jobs = Jobs(original)
    original.stop()
    subprocess.run(["cp", "-r", original.data, copy.data], check=True)
    before = change_times(original.data)
    jobs.assert_all_in(copy.up())
    assert change_times(original.data) == before


@pytest.mark.not_core
def test_the_manual_restores_a_backup_beside_the_running_original(make_local, tmp_path):
    original, restored = make_local(tmp_path / ".millrace").up(), make_local(tmp_path / "restored")
    # The real ./run would build, and has its default folder in the checkout.
    (tmp_path / "run").write_text(f'#!/bin/bash\nexec "{sys.executable}" "{FLEET}" "$1" --data .millrace "${{@:2}}"\n')
    (tmp_path / "run").chmod(0o755)
    env = {**environment(), "MILLRACE_PORT": str(restored.port), "XDG_CONFIG_HOME": str(tmp_path)}
    save, restore = backup_page.scripts("A local fleet")
    jobs = Jobs(original)

    subprocess.run(["bash", "-ec", save], cwd=tmp_path, env=env, check=True)
    later = original.up().submit(0)
    subprocess.run(["bash", "-ec", restore], cwd=tmp_path, env=env, check=True)

    jobs.assert_all_in(restored)
    assert restored.call("GET", f"/jobs/{later}").status_code == 404
    jobs.assert_all_in(original)


@pytest.mark.not_core
def test_up_and_down_on_a_copy_of_a_running_fleet_end_none_of_its_processes(make_local, tmp_path):
    original, copy = make_local(tmp_path / "original").up(), make_local(tmp_path / "copy")
    jobs, before, everyone = Jobs(original), original.state(), original.everyone()
    servers = [each for each in everyone if each.pid in (original.pid_of("rabbitmq"), original.pid_of("redis"))]
    for server in servers:
        server.suspend()  # like a snapshot of the file system
    subprocess.run(["cp", "-a", original.data, copy.data], check=True)
    for server in servers:
        server.resume()
    assert "nothing runs" in run("down", "--data", copy.data).stdout
    jobs.assert_all_in(copy.up())
    jobs.assert_all_in(original)
    assert original.state() == before


@pytest.mark.not_core
def test_a_copy_does_not_take_ports_on_which_the_original_is_about_to_listen(tmp_path, cleanup):
    original, copy = Folder(tmp_path / "original"), Folder(tmp_path / "copy")
    for folder in original, copy:
        cleanup.callback(folder.unlock)
    original.open()
    shutil.copytree(original.path, copy.path)
    copy.open()
    assert not set(original.state["ports"].values()) & set(copy.state["ports"].values())


@pytest.mark.not_core
def test_a_folder_moves_between_locales_and_paths_beyond_ascii_but_not_to_a_wildcard(make_local, tmp_path):
    old, new = make_local(tmp_path / "日本 [1]", LC_ALL="C.UTF-8").up(), make_local(tmp_path / "für später", LC_ALL="C")
    assert "warning: move the data folder" in old.output()
    jobs = Jobs(old)
    old.stop()
    unsafe = Path(old.data).rename(tmp_path / "{copy}")
    refused = run("up", "--data", unsafe, "--port", "0")
    assert refused.returncode == 1 and f"was at {old.data}. " in refused.stderr
    unsafe.rename(new.data)
    jobs.assert_all_in(new.up())


@pytest.mark.part("packages")
def test_a_folder_of_0_3_0_with_tls_moves_to_another_user_host_and_ports(make_local, tmp_path, cleanup):
    if reason := why_not_here():
        pytest.skip(f"no network namespaces here: {reason}")
    release = versions.numbered(3)
    old = make_local(tmp_path / "old", "--tls", MILLRACE_BUILD=versions.programs(release))
    old.command[-1] = os.path.join(versions.tree(release), "tools", "fleet")
    jobs = Jobs(old.up())
    old.stop()
    authority = Path(old.data, "tls", "authority.pem").read_bytes()
    for port in old.state()["ports"].values():
        cleanup.enter_context(socket.create_server(("127.0.0.1", port)))

    # That user may be unable to reach the checkout and pytest's folders.
    home = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="millrace-nobody-", dir="/tmp")))
    subprocess.run(["cp", "-r", "--parents", "launcher/fleet", "common/settings.def", "clients/python/millrace", home],
                   cwd=REPOSITORY, check=True)
    for program in versions.TARGETS:
        shutil.copy(Path(BUILD, program), home)
    subprocess.run(["cp", "-r", "--no-preserve=mode", old.data, home / "data"], check=True, umask=0o022)
    subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", home], check=True)
    shutil.rmtree(old.data)

    new = make_local(home / "data", "--tls", MILLRACE_BUILD=str(home), HOME=str(home), TMPDIR=str(home),
                     PATH=os.defpath)
    new.command = ["unshare", "--uts", "sh", "-ec", 'hostname elsewhere; cd; exec "$@"', "sh", "setpriv",
                   f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "python3", "launcher/fleet"]
    jobs.assert_all_in(new.up())
    assert Path(new.data, "tls", "authority.pem").read_bytes() == authority
