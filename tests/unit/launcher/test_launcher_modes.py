# SPDX-License-Identifier: Apache-2.0
"""Other users can neither read, replace nor lock what the launcher writes."""

import fcntl
import os
import resource
import stat
import tempfile
from pathlib import Path

import pytest

from fleet import disk, modes
from fleet.folder import Folder, Refused

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")


@pytest.fixture
def data(monkeypatch):
    """As mkdir makes it, in a place that other users can reach."""
    monkeypatch.delenv("MILLRACE_BLOB_DIR", raising=False)
    mask = os.umask(0)
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        os.chmod(name, 0o755)
        yield Path(name)
    os.umask(mask)


def start(path):
    folder = Folder(path)
    try:
        return " ".join(folder.open())
    finally:
        folder.unlock()


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def test_a_new_folder_is_private_under_any_umask(data):
    assert start(data) == "" and start(data / "above/fleet") == ""
    assert mode(data) == mode(data / "above") == 0o755
    assert {path.name for path in data.rglob("*") if mode(path) & 0o77} == {"above"}


def test_an_existing_folder_is_mended_once_and_other_files_stay(data):
    data.chmod(0o775)
    for name in "blobs", "redis", "tls", "papers":
        (data / name).mkdir(0o755)
    for name in "token", "lock", "notes":
        (data / name).touch(0o644)
    assert f"had access to these in {data}: lock, redis, tls, token, the folder itself, blobs." in start(data)
    assert {path.name for path in data.iterdir() if mode(path) & 0o77} == {"papers", "notes"} and mode(data) == 0o755
    assert start(data) == ""


@pytest.mark.parametrize("name", ["log", "blobs"])
def test_a_linked_folder_outside_keeps_its_mode_and_is_named(data, name):
    (data / "scratch").mkdir(0o777)
    (data / "fleet").mkdir(0o755)
    (data / "fleet" / name).symlink_to("../scratch")
    assert f"leads to {data}/scratch" in start(data / "fleet") and mode(data / "scratch") == 0o777


@pytest.mark.parametrize(("top", "before", "after"), [(0o755, 0o750, 0o700), (0o755, 0o770, 0o700),
                                                      (0o2755, 0o2750, 0o2700), (0o755, 0o2750, 0o2750),
                                                      (0o2755, 0o2770, 0o2770)], ids=oct)
def test_blobs_stay_open_only_if_they_were_shared_on_purpose(data, top, before, after):
    (data / "blobs").mkdir()
    data.chmod(top)
    (data / "blobs").chmod(before)
    assert ("MILLRACE_BLOB_DIR" in start(data)) == (before == after) and mode(data / "blobs") == after


@needs_root
def test_blobs_of_another_group_stay_open(data):
    (data / "blobs").mkdir(0o770)
    os.chown(data / "blobs", -1, 4300)
    assert "the group of" in start(data) and mode(data / "blobs") == 0o770


@pytest.mark.parametrize(("named", "after"), [("blobs", 0o770), ("blobs/below", 0o770), ("elsewhere", 0o700)])
def test_the_operators_blob_folder_stays(data, monkeypatch, named, after):
    for name in "blobs", "elsewhere":
        (data / name).mkdir(0o770)
    monkeypatch.setenv("MILLRACE_BLOB_DIR", str(data / named))
    start(data)
    assert (mode(data / "blobs"), mode(data / "elsewhere")) == (after, 0o770)


@needs_root
@pytest.mark.parametrize("name", ["host", "password", "log"])
def test_another_users_entry_is_refused(data, name):
    data.chmod(0o775)
    (data / "thesis").write_text("chapter 1")
    (data / name).symlink_to("thesis")
    os.lchown(data / name, 4302, -1)
    with pytest.raises(Refused, match=f"{name} belongs to another user"):
        start(data)
    assert (data / "thesis").read_text() == "chapter 1"


def test_a_replaced_file_follows_no_link_and_leaves_no_draft(data):
    (data / "thesis").write_text("chapter 1")
    for name in "file", "file.new":
        (data / name).symlink_to("thesis")
    disk.replace(str(data / "file"), b"key", is_private=True)
    assert (data / "thesis").read_text() == "chapter 1" and mode(data / "file") == 0o600
    (data / "folder").mkdir()
    with pytest.raises(IsADirectoryError):
        disk.replace(str(data / "folder"), b"key")
    assert sorted(os.listdir(data)) == ["file", "file.new", "folder", "thesis"]


def test_a_file_that_cannot_be_written_whole_keeps_its_old_content(data):
    disk.replace(str(data / "state.json"), b"old")
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (2, limits[1]))  # the write stops half way, as on a full disk
    try:
        with pytest.raises(OSError, match="too large"):
            disk.replace(str(data / "state.json"), b"new")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert {path.name: path.read_bytes() for path in data.iterdir()} == {"state.json": b"old"}


def test_a_lock_that_others_may_hold_is_replaced(data):
    path = str(data / "invite.lock")
    with open(path, "wb") as old, open(modes.open_lock(path), "wb") as new, open(modes.open_lock(path), "wb") as second:
        for file in old, new:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        with pytest.raises(BlockingIOError):
            fcntl.flock(second, fcntl.LOCK_EX | fcntl.LOCK_NB)
    assert mode(data / "invite.lock") == 0o600
