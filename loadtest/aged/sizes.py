# SPDX-License-Identifier: Apache-2.0
"""Measures all processes, Redis keys, queues and folders of a fleet. They are discovered, so a new one is not missed.

A size is named `AREA SUBJECT UNIT`, as in `redis job:ID keys`.
"""

import collections
import contextlib
import json
import os
import re
import stat
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import measure
from aged.aged_fleet import ROLES, AgedFleet
from fleet import logs
from fleet.servers import RABBITMQ_SERVER
from rig import Failed

Sizes = collections.Counter[str]

ID = re.compile(r"(?<=idem:).*|[0-9a-f]{16,}.*|[^:]*-\d[^:]*")
LENGTH = {"set": "SCARD", "list": "LLEN", "stream": "XLEN"}
FOR_EVER = 1 << 40  # seconds, for a key without expiry
RELEASED = "replaced-by", "fetched", "spare"  # with one of these fields, a job's record may stay for an hour
SAMPLES, SAMPLE_SECONDS = 3, 0.7
# These folders are not measured as one, but by their entries.
DIVIDED = re.compile(r"\w+(/(data|tmp|tmp/join|tmp/join/tmp|home|home/\.cache|home/\.cache/millrace))?")
# RabbitMQ holds its write-ahead log in memory until that has 64 MiB. This does what it would do then, so that both
# measurements find it at the same point of that cycle.
BROKER_FLUSH = ("ra_log_wal:force_roll_over(ra_log_wal), timer:sleep(10000), "
                "[garbage_collect(P) || P <- processes()], timer:sleep(10000)")
BROKER_COUNTS = {
    "queues": "length(rabbit_amqqueue:list())",
    "messages": "lists:sum([N || Q <- rabbit_amqqueue:list(), {_, N} <- rabbit_amqqueue:info(Q, [messages])])",
    "consumers": 'length(rabbit_amqqueue:consumers_all(<<"/">>))',
    "connections": "length(rabbit_networking:connections())",
    "consumers_of_a_channel": "lists:max([N || [{_, N}] <- rabbit_channel:info_all([consumer_count])])",
    "channels": "length(rabbit_channel:list())",
    "atoms": "erlang:system_info(atom_count)",
    "processes": "erlang:system_info(process_count)",
    "allocated": "erlang:memory(total)",
}


def of_fleet(fleet: AgedFleet) -> Sizes:
    tops = {"head": fleet.head.pid, "resident": fleet.resident.pid}
    sizes = Sizes({"process orphans processes": len(set(measure.children(os.getpid())) - set(tops.values()))})
    # Listed before the broker's flush, so that the short helpers of RabbitMQ and `up` have ended when they are read.
    trees = {role: _tree_of(top) for role, top in tops.items()}
    sizes += of_broker(fleet) + of_redis(fleet) + of_redis_memory(fleet) + of_broker_files(fleet.data / "rabbitmq")
    least = _sample(fleet, trees)
    for _ in range(SAMPLES - 1):  # the regular checks of servers and disks have sockets and files for a moment
        time.sleep(SAMPLE_SECONDS)
        least &= _sample(fleet, trees)
    return sizes + least


def _sample(fleet: AgedFleet, trees: dict[str, list[int]]) -> Sizes:
    sizes = Sizes()
    for role, pids in trees.items():
        sizes += of_processes(role, pids)
    for role in ROLES:
        sizes += of_folder(fleet.root / role, role)
    return sizes


def _tree_of(top: int) -> list[int]:
    try:
        return [top, *(pid for child in measure.children(top) for pid in _tree_of(child))]
    except OSError:  # it has just ended
        return []


def of_processes(role: str, pids: list[int]) -> Sizes:
    """Of several processes with one program, the largest counts.

    The RSS is divided into `bytes` and the `mapped` pages of files. The kernel drops and reloads the latter at any
    time, which would hide growth or feign it. So only the number of those `files` is compared."""
    sizes = Sizes()
    for pid in pids:
        with contextlib.suppress(OSError, KeyError):  # it has just ended
            name = f"process {role}/{'launcher' if pid == pids[0] else _program_of(pid)}"
            status, maps = (Path(f"/proc/{pid}/{file}").read_text(errors="replace") for file in ("status", "maps"))
            rss = {kind: int(kib) << 10 for kind, kib in re.findall(r"Rss(\w+):\s+(\d+)", status)}
            sizes |= Sizes({f"{name} bytes": rss["Anon"] + rss["Shmem"], f"{name} mapped": rss["File"],
                            f"{name} files": len(set(re.findall("/.*", maps))),
                            f"{name} descriptors": len(os.listdir(f"/proc/{pid}/fd"))})
            sizes[f"{name} processes"] += 1
    return sizes


def _program_of(pid: int) -> str:
    return os.path.basename(re.split("[ \0]", Path(f"/proc/{pid}/cmdline").read_text(errors="replace"))[0])


def of_redis(fleet: AgedFleet) -> Sizes:
    """Keys that differ only in an id count together. `seconds` is the longest time that one of them has left, and
    `span` the range of a sorted set's scores. Released jobs outlast a short retention, and so count separately."""
    sizes, store = Sizes(), fleet.redis
    released = {key.removeprefix("job:") for key in store.scan_iter("job:*", count=1000)
                if any(store.hmget(key, RELEASED))}
    for key in set(store.scan_iter(count=1000)):
        name = f"redis {ID.sub('ID', key)}" + ":released" * (key.rpartition(":")[2] in released)
        ttl, kind = store.ttl(key), store.type(key)
        sizes[f"{name} keys"] += 1
        sizes[f"{name} seconds"] = max(sizes[f"{name} seconds"], FOR_EVER if ttl == -1 else ttl)
        if kind == "zset":
            scores = [min(score, sys.maxsize) for member, score in store.zscan_iter(key) if member not in released]
            sizes[f"{name} members"] += len(scores)
            sizes[f"{name} span"] = round(max(scores, default=0) - min(scores, default=0))
        elif kind == "hash":
            sizes[f"{name} members"] += len(set(store.hkeys(key)) - released)
        elif kind in LENGTH:
            sizes[f"{name} members"] += store.execute_command(LENGTH[kind], key)
    return sizes


# All libraries share one Lua, which is not that of EVAL.
LUA_BYTES = """#!lua name=sizes
redis.register_function('lua_bytes', function() collectgarbage() return collectgarbage('count') * 1024 end)"""


def of_redis_memory(fleet: AgedFleet) -> Sizes:
    """`allocated` leaves out the keys, which have their own limits. `lua` is what the scripts hold, without garbage.
    `overhead` is by how much the RSS exceeds the most that Redis has ever had allocated."""
    store = fleet.redis
    store.execute_command("FUNCTION", "LOAD", "REPLACE", LUA_BYTES)
    lua = store.execute_command("FCALL", "lua_bytes", 0)
    in_keys = sum(store.memory_usage(key, samples=0) or 0 for key in set(store.scan_iter(count=1000)))
    memory = store.info("memory")
    return Sizes({"redis all allocated": memory["used_memory"] - in_keys, "redis all lua": lua,
                  "process head/redis-server overhead": memory["used_memory_rss"] - memory["used_memory_peak"]})


def of_broker(fleet: AgedFleet) -> Sizes:
    epmd, _ = json.loads((fleet.data / "state.json").read_text())["processes"]["epmd"]  # it has the node's variables
    env = dict(entry.split("=", 1) for entry in Path(f"/proc/{epmd}/environ").read_text().split("\0") if entry)
    code = f"{BROKER_FLUSH}, [{', '.join(BROKER_COUNTS.values())}]."
    done = subprocess.run([Path(RABBITMQ_SERVER[0]).with_name("rabbitmqctl"), "eval", code], env=env,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failed(f"rabbitmqctl: {done.stderr.strip()}")
    return Sizes({f"rabbitmq all {unit}": count
                  for unit, count in zip(BROKER_COUNTS, json.loads(done.stdout), strict=True)})


def of_broker_files(path: Path) -> Sizes:
    """`segments` are those of the queue that has the most, and `remainder` the bytes of all files of other types."""
    files = dict(_walk(path))
    segments = Sizes(str(file.parent) for file in files if file.suffix == ".segment")
    remainder = sum(found.st_blocks * 512 for file, found in files.items() if file.suffix != ".segment")
    return Sizes({"folder head/data/rabbitmq segments": max(segments.values(), default=0),
                  "folder head/data/rabbitmq remainder": remainder})


def of_folder(path: Path, name: str) -> Sizes:
    """`bytes` are whole blocks, `contents` are not. `files` include folders, and `entries` are those at the top."""
    sizes = Sizes()
    for entry in path.iterdir():
        if DIVIDED.fullmatch(name) and entry.is_dir():
            sizes += of_folder(entry, f"{name}/" + re.sub(r"^millrace-([a-z]+)-.*", r"\1", entry.name))
            continue
        sizes[f"folder {name} entries"] += 1
        for file, found in _walk(entry):
            if ".by-" in file.name:  # an empty file that names a program's sender, and outlasts a short TTL
                sizes[f"folder {name}/senders files"] += 1
                sizes |= Sizes({f"folder {name}/senders seconds": round(time.time() - found.st_mtime)})
                continue
            sizes[f"folder {name} bytes"] += found.st_blocks * 512
            sizes[f"folder {name} files"] += not file.name.endswith(logs.OLD)  # a log and its copy count once
            if stat.S_ISREG(found.st_mode):
                sizes[f"folder {name} contents"] += min(found.st_size, found.st_blocks * 512)
                sizes[f"folder {name} largest"] = max(sizes[f"folder {name} largest"], found.st_size)
    return sizes


def _walk(path: Path) -> Iterator[tuple[Path, os.stat_result]]:
    with contextlib.suppress(FileNotFoundError):
        yield path, path.lstat()
        if path.is_dir() and not path.is_symlink():
            for entry in path.iterdir():
                yield from _walk(entry)
