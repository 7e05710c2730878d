# SPDX-License-Identifier: Apache-2.0
"""Lets RabbitMQ start after a power cut or a full disk. It does not sync all its new files, and fails on empty ones.

A cut during the very first start can also leave it without its user, or with queues that never get a leader. So the
data of a first start count only once they are complete and synced. Redis has the record of any job accepted before.
"""

import contextlib
import os
import secrets
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from fleet import disk
from fleet.folder import FIRST_START, Folder
from fleet.servers import RabbitMQ

# RabbitMQ makes these again if they are missing.
REMADE = ("data/*/msg_stores/vhosts/*/.config", "data/*/msg_stores/vhosts/*/.vhost",
          "data/*/msg_stores/vhosts/*/recovery.dets", "data/*/*/*/*.dets", "data/*/*/*/*.wal")
# A queue that restarts on a full disk empties this file, and cannot start without it. So each has a copy.
QUEUE_CONFIGS, SAVED = "data/*/quorum/*/*/config", ".saved"
# Adds to names.dets the quorum queues that it lacks (RabbitMQ.unsaved_queues). A queue's file `config` has its name.
REGISTER = ('{ok, Names} = dets:open_file(names, [{file, os:getenv("QUEUES") ++ "/names.dets"}]), '
            '[dets:insert_new(Names, {Name, Id}) || Config <- filelib:wildcard("*/config", os:getenv("QUEUES")), '
            '{ok, [#{id := {Name, _}, uid := Id}]} <- [file:consult(os:getenv("QUEUES") ++ "/" ++ Config)]], '
            "ok = dets:close(Names), halt().")
REGISTER_SECONDS = 60


def begin_start(folder: Folder, say: Callable[[str], None]) -> None:
    """Moves away the data of a first start that was not completed, and notes if this start is a first one."""
    data = folder.file("rabbitmq", "data")
    if FIRST_START in folder.state and os.path.exists(data):
        kept = tempfile.mkdtemp(prefix="incomplete-", dir=folder.file("rabbitmq"))
        os.rename(data, kept)  # they may be a backup that was restored since
        say(f"the first start of this fleet was not completed; RabbitMQ starts with new data. The old are in {kept}")
    if not os.path.exists(data):
        folder.state[FIRST_START] = folder.state["supervisor"]
        folder.write()


def complete_start(folder: Folder) -> None:
    """Call when RabbitMQ has saved its queues."""
    for config in Path(folder.file("rabbitmq")).glob(QUEUE_CONFIGS):
        _copy_if_blank(config, config.with_suffix(SAVED))
    disk.sync_tree(folder.file("rabbitmq"))
    folder.state.pop(FIRST_START, None)
    folder.write()


def repair(folder: Folder, broker: RabbitMQ) -> None:
    """Call before each start of the node."""
    with contextlib.suppress(OSError):  # the node's log then names the cause
        _make_cookie(os.path.join(broker.node.env["HOME"], ".erlang.cookie"))
    for pattern in REMADE:
        for path in filter(disk.is_blank, Path(folder.file("rabbitmq")).glob(pattern)):
            path.unlink()
    for saved in Path(folder.file("rabbitmq")).glob(QUEUE_CONFIGS + SAVED):
        _copy_if_blank(saved, saved.with_suffix(""))
    if broker.unsaved_queues():
        # If this fails, the other queues still work.
        with contextlib.suppress(OSError, subprocess.TimeoutExpired), open(broker.node.log, "ab") as log:
            subprocess.run(["erl", "-noinput", "-eval", REGISTER], cwd="/", stdout=log, stderr=log, check=False,
                           env={**broker.node.env, "QUEUES": broker.quorum_data()}, timeout=REGISTER_SECONDS)


def _copy_if_blank(source: Path, target: Path) -> None:
    with contextlib.suppress(OSError):  # the disk may be full, or the queue deleted
        if disk.is_blank(target) and (text := source.read_bytes()).rstrip().endswith(b"}."):
            disk.replace(str(target), text, is_private=True)


def _make_cookie(path: str) -> None:
    """Erlang would create it empty and readable by others, and refuses both. On a busy machine the node stops waiting
    for the helper that creates it, and may find it so."""
    if disk.is_blank(path):
        disk.replace(path, secrets.token_hex(32).encode(), is_private=True)
