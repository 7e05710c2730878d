# SPDX-License-Identifier: Apache-2.0
"""`up --network` and `--folder`, and "writable" in an environment's entry."""

import json
import pathlib
import socket

import pytest
from run_jobs import KEY, run, submit

from harness import BUILD, eventually
from lacking import LANDLOCK
from local import Local
from local import run as launch
from local_shell import SANDBOXES, no_workers  # noqa: F401 (fixture)
from python_client import millrace


def test_the_owner_alone_reaches_network_and_folder(tmp_path, monkeypatch):
    def work():
        socket.create_connection(address).close()
        (media / "report").write_text("stored")

    (media := tmp_path / "media").mkdir()
    local = Local(tmp_path / "data", "--workers", "1", "--share=127.0.0.1", "--network", "--folder", str(media))
    local.url = local.url.replace("http:", "https:")
    monkeypatch.chdir(tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as database:
        address = database.getsockname()
        try:
            local.up()
            assert "owner's alone" in launch("invite", "guest", "--data", local.data, "--env", "python3-open").stderr
            assert not launch("invite", "guest", "--data", local.data).returncode
            with pytest.raises(PermissionError) as raised:
                millrace.Executor(key="@guest.invitation", env="python3").spawn(work).result(120)
            assert "--network" in raised.value.__notes__[0]
            with pytest.raises(millrace.MillraceError, match="python3-open"):
                millrace.Executor(key="@guest.invitation", env="python3-open").spawn(work)
            monkeypatch.setenv("XDG_CONFIG_HOME", local.data + ".config")
            millrace.Executor(local.url).spawn(work).result(120)
            assert (media / "report").read_text() == "stored"
            local.stop()
            again = launch("up", "--data", local.data, "--share=127.0.0.1", "--detach")
            assert f"the last one had: --folder {media} --network" in again.stdout + again.stderr
        finally:
            local.end()


def test_a_client_outlasts_a_restart(tmp_path, monkeypatch):
    local = Local(tmp_path / "data", "--workers", "1")
    monkeypatch.setenv("XDG_CONFIG_HOME", local.data + ".config")
    executor = millrace.Executor(local.url)
    try:
        for number in 1, 2:
            local.up()
            assert executor.spawn(abs, -number).result(120) == number
            local.stop()
    finally:
        local.end()


@pytest.mark.parametrize("folder, words", [("{data}/..", "secrets|data or programs"),
                                           ("{data}/blobs", "data or programs"),
                                           (BUILD, "data or programs"), ("/usr/local", "data or programs"),
                                           ("{data}/missing", "create it")])
def test_a_folder_with_the_fleets_own_files_is_refused(tmp_path, folder, words):
    (tmp_path / "data/blobs").mkdir(parents=True)
    ended = launch("up", "--data", tmp_path / "data", "--port", "0", "--folder", folder.format(data=tmp_path / "data"))
    assert ended.returncode and any(one in ended.stderr for one in words.split("|"))


def test_a_folder_inside_another_is_refused(tmp_path):
    (inner := tmp_path / "media/inner").mkdir(parents=True)
    ended = launch("up", "--data", tmp_path / "data", "--port", "0", "--folder", inner, "--folder", inner.parent)
    assert ended.returncode and f"includes {inner}; leave that one out" in ended.stderr


@pytest.mark.parametrize("sandbox", SANDBOXES)
def test_a_program_changes_only_the_writable_folder_and_cleans_up_after_a_cancel(no_workers, sandbox,  # noqa: F811
                                                                                 tmp_path):
    if sandbox == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    (media := tmp_path / "media").mkdir()
    entries = json.loads(no_workers.listed.read_text())
    listed = {name: entry | {"writable": [str(media)]} for name, entry in entries.items()}
    (tmp_path / "list").write_text(json.dumps(listed))
    worker = no_workers.start_worker(within=SANDBOXES[sandbox], MILLRACE_KINDS="run", MILLRACE_SLOTS=1,
                                     MILLRACE_ENVIRONMENTS_FILE=tmp_path / "list")
    try:
        line = "cd $MILLRACE_WRITABLE; touch ../beside; trap 'sleep 0.2; mv lock done' TERM; touch lock; chmod 640 lock"
        job = submit(no_workers, "sh", "-c", f"({line}; sleep 900 & wait); true").json()["id"]
        eventually(lambda: (media / "lock").exists() and (media / "lock").stat().st_mode & 0o777 == 0o640, 60)
        assert no_workers.call("DELETE", f"/jobs/{job}", headers=KEY).ok
        assert run(no_workers, "true")["state"] == "completed" and no_workers.job(job)["state"] == "cancelled"
        assert [path.name for path in pathlib.Path(media).iterdir()] == ["done"] and not (tmp_path / "beside").exists()
    finally:
        worker.stop()


@pytest.mark.parametrize("more", [{"writable": ["{media}", "{media}/inner"]}, {"writable": ["{media}/.."]},
                                  {"writable": ["{media}"], "folders": ["{media}/inner"]}, {"writable": ["/etc"]}])
def test_a_worker_refuses_a_writable_folder_that_has_what_it_uses(no_workers, more, tmp_path):  # noqa: F811
    (tmp_path / "media/inner").mkdir(parents=True)
    more = {key: [path.format(media=tmp_path / "media") for path in paths] for key, paths in more.items()}
    entries = json.loads(no_workers.listed.read_text())
    (tmp_path / "list").write_text(json.dumps({name: entry | more for name, entry in entries.items()}))
    worker = no_workers.start_worker(wait=False, MILLRACE_KINDS="run", MILLRACE_ENVIRONMENTS_FILE=tmp_path / "list")
    assert worker.wait(60) and "would let programs change" in worker.log()
