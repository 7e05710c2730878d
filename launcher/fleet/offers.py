# SPDX-License-Identifier: Apache-2.0
"""Finds out whether several `up` and `join` on this machine together offer more than it has.

Each holds an abstract socket whose name has its size. All users can list these, and they vanish with their process.
"""

import hashlib
import re
import secrets
from collections.abc import Mapping

from fleet import machine
from fleet.folder import reserve

NAME = re.compile(r" @millrace-offer-(\w+)-(\d+)-(\d+)-\w+$", re.MULTILINE)


def announce(settings: Mapping[str, str], workers: int = 1) -> None:
    """settings: those of each of so many workers."""
    slots, memory = (int(settings.get(name, "0")) * workers for name in ("MILLRACE_SLOTS", "MILLRACE_MEMORY_TOTAL"))
    if workers:
        reserve(f"{_part()}-{slots}-{memory}-{secrets.token_hex(4)}", "offer")


def describe_excess() -> str:
    """A warning, or "". Those in our allocation or cgroup are compared with that, and all with the machine."""
    try:
        everywhere = NAME.findall((machine.ROOT / "proc/net/unix").read_text("ascii", "replace"))
    except OSError:
        return ""
    part = _part()
    beside = [offer for offer in everywhere if offer[0] == part]
    for offers, (cpus, memory) in (beside, (machine.cpus(), machine.memory())), (everywhere, machine.whole()):
        slots, offered = (sum(int(offer[column]) for offer in offers) for column in (1, 2))
        excess = [f"{slots} slots on {cpus} CPU{'s' * (cpus > 1)}"] if slots > cpus else []
        if offered > memory:
            excess.append(f"{offered // machine.MIB} MiB of {memory // machine.MIB} MiB")
        if excess and len(offers) > 1:
            return (f"another `join` or `up` already runs on this machine. Together they offer {' and '.join(excess)}, "
                    "so jobs may be slow or run out of memory; stop one, or divide it with --slots and --memory")
    return ""


def _part() -> str:
    return hashlib.sha256(machine.part().encode()).hexdigest()[:12]
