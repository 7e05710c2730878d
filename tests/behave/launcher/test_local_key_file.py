# SPDX-License-Identifier: Apache-2.0
"""Under ./run up, changes to the user's key file reach the running gateway."""

import os
import pathlib
import threading

import pytest
import requests

from fleet.access.keys import KeyMirror
from fleet.folder import Refused
from harness import events_of, eventually
from local import Local
from callers import KeyFile


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return KeyFile(tmp_path_factory.mktemp("keys") / "keys.txt")


@pytest.fixture(scope="module")
def local(standing_servers, keys, tmp_path_factory):
    keys.write(keys.line("ann", "submit"))
    fleet = Local(tmp_path_factory.mktemp("up") / "data", "--workers", "0..1", MILLRACE_KINDS="spin",
                  MILLRACE_API_KEY_FILE=str(keys.path), MILLRACE_AMQP_URL=standing_servers.amqp_url,
                  MILLRACE_REDIS_URL=standing_servers.redis_url)
    yield fleet.up()
    fleet.end()


def call(local, name, method="GET", path="/jobs"):
    return requests.request(method, local.url + path, headers={"Authorization": f"Bearer key-of-{name}"}, timeout=60)


def await_status(local, name, status):
    eventually(lambda: call(local, name).status_code == status, what=f"{status} for {name}")


def refusals(local):
    log = pathlib.Path(local.data, "log", "gateway.log").read_text(encoding="utf-8")
    return [event["reason"] for event in events_of(log, "keys-refused")]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
def test_a_key_is_added_and_revoked(local, keys, encoding):
    ann, bob = keys.line("ann", "submit"), keys.line("bob", "submit")
    keys.path.write_text(f"{bob}\r\n{ann}", encoding=encoding)
    await_status(local, "bob", 200)
    draft = keys.path.with_suffix(".new")  # save by rename, as editors do
    draft.write_text(ann, encoding=encoding)
    draft.replace(keys.path)
    await_status(local, "bob", 401)
    assert call(local, "ann").status_code == 200


def test_the_last_key_is_revoked_and_the_scaler_keeps_its_own(local, keys):
    keys.write()
    await_status(local, "ann", 401)
    keys.write(keys.line("ann", "submit"))
    await_status(local, "ann", 200)
    job = call(local, "ann", "POST", "/jobs/spin?seconds=0").json()["id"]
    eventually(lambda: call(local, "ann", path=f"/jobs/{job}").json()["state"] == "completed", deadline=30,
               what="a worker that the scaler starts")


@pytest.mark.parametrize("fault", ["cleo:typo", "\0\0\0"])
def test_a_key_is_revoked_although_the_file_has_an_error(local, keys, fault):
    keys.write(keys.line("ann", "submit"), keys.line("bob", "submit"))
    await_status(local, "bob", 200)
    keys.write("# people", fault, keys.line("ann", "submit"))
    await_status(local, "bob", 401)
    assert call(local, "ann").status_code == 200
    assert "line 2: " in eventually(lambda: refusals(local))[-1]


@pytest.mark.not_core(but=["deleted"])
@pytest.mark.parametrize("is_folder", [False, True], ids=["deleted", "folder"])
def test_without_the_file_its_keys_are_refused(local, keys, is_folder):
    keys.write(keys.line("ann", "submit"))
    await_status(local, "ann", 200)
    keys.path.unlink()
    if is_folder:
        keys.path.mkdir()
    await_status(local, "ann", 401)
    assert "its keys are refused until it is back" in local.output()
    if is_folder:
        keys.path.rmdir()
    keys.write(keys.line("ann", "submit"))
    await_status(local, "ann", 200)


def test_a_pipe_is_read_once(tmp_path):
    pipe, copy = tmp_path / "pipe", tmp_path / "copy"
    os.mkfifo(pipe)
    threading.Thread(target=pipe.write_text, args=("# keys",), daemon=True).start()
    KeyMirror(str(pipe), str(copy)).refresh(pytest.fail)
    assert copy.read_text().startswith("# keys\nlocal-scaler:")


def test_the_copy_cannot_be_its_own_source(tmp_path):
    (tmp_path / "copy").touch()
    with pytest.raises(Refused, match="another file"):
        KeyMirror(str(tmp_path / "copy"), str(tmp_path / "copy"))
