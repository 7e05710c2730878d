# SPDX-License-Identifier: Apache-2.0
"""Compares the workers of `up` and `join` with the sizes in MILLRACE_POOLS.

The gateway places jobs and counts slots by those sizes, whatever the workers have. The rules of the list are those
of common/job/pool.c, repeated here so that a mistake is found before the servers start.
"""

import argparse
import os
import re
from collections.abc import Callable
from typing import Any, NamedTuple

from fleet import flags, machine
from fleet.access.token_file import COPY_AGAIN
from fleet.folder import Refused

SETTING = "MILLRACE_POOLS"
DEFAULT = "default"
EXAMPLE = "default:4x3G,large:16x8G,licensed"
ENTRY = re.compile(r"([a-z][a-z0-9-]{0,19})(?<!-)(?::(\+?[0-9]+)x(.+))?")
SLOT_BYTES_MIN = 16 << 20
POOLS_MAX = 8  # including DEFAULT


class Size(NamedTuple):
    """Of one worker."""
    slots: int
    memory: int  # bytes, of all slots

    def __str__(self) -> str:
        return f"{self.slots} slot{'s' * (self.slots > 1)} and {self.memory // machine.MIB} MiB"


def parse(text: str) -> dict[str, Size | None]:
    """By name; it always has DEFAULT."""
    sizes: dict[str, Size | None] = {}
    for entry in text.replace(",", " ").split():
        if not (found := ENTRY.fullmatch(entry)):
            raise Refused(f"the pool {entry!r} is not NAME or NAME:SLOTSxMEMORY, with a name of up to 20 lower-case "
                          f"letters, digits and inner -. For example: --pools {EXAMPLE}")
        if found[1] in sizes:
            raise Refused(f"the list of pools has {found[1]} twice; remove one")
        slots, slot_bytes = int(found[2] or 0), flags.bytes_of(found[3] or "") or 0
        if found[2] and not (0 < slots <= machine.SLOTS_MAX and slot_bytes >= SLOT_BYTES_MIN):
            raise Refused(f"the pool {entry!r} needs 1 to {machine.SLOTS_MAX} slots, and 16M or more for each. "
                          f"For example: --pools {EXAMPLE}")
        sizes[found[1]] = Size(slots, slots * slot_bytes) if slots else None
    sizes = {DEFAULT: None, **sizes}
    if len(sizes) > POOLS_MAX:
        raise Refused(f"a fleet has up to {POOLS_MAX} pools, including {DEFAULT}; remove {len(sizes) - POOLS_MAX}")
    if any(sizes.values()) and not sizes[DEFAULT]:
        raise Refused(f"if a pool has a size, the pool {DEFAULT} needs one too. For example: --pools {EXAMPLE}")
    return sizes


def declare(options: argparse.Namespace) -> None:
    """For `up`: exports the list for the gateway and the token, and gives its own workers the size of DEFAULT."""
    if options.pools is not None:
        os.environ[SETTING] = options.pools
    size = parse(os.environ.get(SETTING, ""))[DEFAULT]
    if options.workers == (0, 0):
        return
    if (pool := os.environ.get("MILLRACE_POOL", "").strip()) not in ("", DEFAULT):
        raise Refused(f"the workers of `up` serve the pool {DEFAULT}; unset MILLRACE_POOL, and add others with "
                      f"`up --share` and `join --pool {pool}`")
    if not size:
        return
    if Size(options.slots or size.slots, options.memory or size.memory) != size:
        raise Refused(f"the pool {DEFAULT} is declared with {size} for each worker; change that, or leave out --slots "
                      "and --memory (MILLRACE_SLOTS and MILLRACE_MEMORY_TOTAL)")
    options.slots, options.memory = size
    fitting = min(machine.cpus() // size.slots, int(machine.memory() * machine.JOBS_SHARE) // size.memory)
    options.workers = options.workers or (1, min(max(1, fitting), flags.WORKERS_MAX))


def warn_of_removed(stats: dict[str, Any], say: Callable[[str], None]) -> None:
    """For `up`, which does not restore --pools. stats: the answer of GET /stats."""
    for name, pool in stats.get("pools", {}).items():
        if pool.get("removed"):
            say(f"warning: the pool {name} still has jobs or workers, but is not in --pools. Start the fleet with it "
                f"again, or cancel its jobs with `millrace cancel --pool {name}`")


def worker_settings(pool: str, declared: str, env: dict[str, str], warn: Callable[[str], None]) -> dict[str, str]:
    """For `join`: the settings with which the worker of `env` serves a pool of the list `declared`."""
    sizes = parse(declared)
    if pool not in sizes:
        raise Refused(f"the fleet has no such pool, only {', '.join(sizes)}. To add one, restart the fleet with "
                      f"--pools, and {COPY_AGAIN}")
    own, size = Size(int(env["MILLRACE_SLOTS"]), int(env["MILLRACE_MEMORY_TOTAL"])), sizes[pool]
    if size and (own.slots < size.slots or own.memory < size.memory):
        warn(f"this worker has {own}, but the pool {pool} is declared with {size}. Jobs that do not fit here need "
             "another worker; if there is none, declare a smaller size, or raise --slots and --memory")
    if pool == DEFAULT:
        return {"MILLRACE_POOL": ""}
    # Other kinds have no pools. Their jobs would occupy this machine, and keep it beyond --idle.
    return {"MILLRACE_POOL": pool, "MILLRACE_KINDS": env.get("MILLRACE_KINDS", "run")}
