# SPDX-License-Identifier: Apache-2.0
"""Lets RabbitMQ start on data that were moved, copied or restored from another path.

Each quorum queue has a file `config`, an Erlang term with the absolute path of the queues' folder. RabbitMQ 3.10 uses
that path instead of its own setting. So a moved queue does not start, and a copied one works on the original's files.
"""

import contextlib
import json
import re
import stat
import subprocess
from collections.abc import Mapping
from pathlib import Path

from fleet import disk
from fleet.folder import Refused

# Erlang prints a path as a string, or as a list of numbers if it has characters beyond Latin-1.
STORED_PATH = re.compile(rb'(\b(?:wal_)?data_dir\s*=>\s*)("[^"]*"|\[[\d,\s]*\])')
WILDCARD = re.compile(r"[*?{]|\[.*\]")


def why_unsafe(path: str) -> str | None:
    """Why RabbitMQ cannot reopen data below this path, or None."""
    found = WILDCARD.search(path)
    return f"RabbitMQ 3.10 reads the {found[0]} in its path as a wildcard, and can lose queued jobs" if found else None


def adopt(env: Mapping[str, str]) -> None:
    """Prepares the files of the stopped node that has this environment. A further call completes an interrupted one."""
    with contextlib.suppress(FileNotFoundError):
        cookie = Path(env["HOME"], ".erlang.cookie")
        if cookie.stat().st_mode & (stat.S_IRWXG | stat.S_IRWXO):  # a restore lost its mode, and Erlang would refuse it
            cookie.chmod(0o400)
    node = env["RABBITMQ_NODENAME"]
    for queues in Path(env["RABBITMQ_MNESIA_BASE"], node).glob(f"*/{node}"):
        term = erlang_term(str(queues), env)
        for config in queues.glob("*/config*"):  # with the copies of broker_files.py
            _store_path(config, term)


def erlang_term(path: str, env: Mapping[str, str]) -> bytes:
    """Beyond ASCII, Erlang decodes file names by rules that depend on its version and the locale, so it is asked."""
    if path.isascii():
        return f'"{path}"'.encode()  # servers.py refuses quotes and backslashes
    return subprocess.run(["erl", "-noinput", "-eval", 'io:write(os:getenv("QUEUES")), halt().'],
                          env={**env, "QUEUES": path}, cwd="/", stdout=subprocess.PIPE, check=True).stdout


def _path_of(term: bytes) -> str:
    return term[1:-1].decode("latin-1") if term.startswith(b'"') else "".join(map(chr, json.loads(term)))


def _store_path(config: Path, term: bytes) -> None:
    text = config.read_bytes()
    outdated = {_path_of(stored) for _, stored in STORED_PATH.findall(text)} - {_path_of(term)}
    if not outdated:
        return
    if reason := why_unsafe(str(config)):
        old = outdated.pop().rpartition("/rabbitmq/data/")[0]
        raise Refused(f"the data folder was at {old}. {reason}; move the folder back, or to a path without it")
    # A queue whose file is empty after a power cut never starts again.
    disk.replace(str(config), STORED_PATH.sub(lambda found: found[1] + term, text), is_private=True)
