# SPDX-License-Identifier: Apache-2.0
"""Judges the growth of each size: at most 5 %, unless the fleet has a limit for it that the run is too short to reach.

docs/reference/growth.md states the same limits.
"""

import re
from collections import Counter
from typing import NamedTuple

from aged.aged_fleet import CACHE_BYTES, PROGRAM_BYTES, SENDERS, UNFETCHED_SECONDS
from report import Report

GROWTH = 0.05
MIB, HOUR, DAY = 1 << 20, 3600, 86400
STREAM_NODE = 100  # Redis trims a stream by whole nodes of so many entries
# Units whose own growth is not judged.
ONLY_FOR_LIMITS = "seconds", "span", "entries", "largest", "contents", "segments", "remainder", "overhead", "mapped"


class Limit(NamedTuple):
    sizes: str  # a pattern for their names; a size must keep all limits that match it
    unit: str  # of the size of the same subject that is limited
    most: int


LIMITS = (
    Limit("redis history:10 members", "members", 400 + STREAM_NODE),  # history_append.lua
    Limit("redis history:60 members", "members", 1500 + STREAM_NODE),
    Limit("redis history:hist:60 members", "members", 62),
    Limit("redis history:hist:600 members", "members", 146),
    Limit("redis work:length:ID keys", "keys", 10_000),  # lengths.lua
    Limit("redis work:lengths members", "members", 10_000),
    Limit("redis group:idem:ID keys", "seconds", DAY),  # group_make.lua
    Limit("redis begun:ID keys", "seconds", 300),  # bundle.lua
    Limit("redis work:removed:.*", "members", 3 * 100_000),  # removed.lua: for each final state
    Limit("redis work:removed-created .*", "members", 6 * 3 * 100_000),  # and for each kind
    Limit("redis work:removed-watch:.*", "members", 6),
    Limit("redis account:added:ID keys", "seconds", 600),  # accounts.lua
    Limit("redis account:ID .*", "seconds", 1100 * DAY),
    Limit("redis account:ID keys", "keys", 4),  # a run may touch two days and two months
    Limit("redis account:ID members", "members", 4 * (len(SENDERS) + 1)),
    Limit("redis (job|out):ID:released .*", "seconds", HOUR),  # groups.lua, needs.lua
    Limit("redis jobs:round keys", "keys", 1),  # job_lists.lua: a cursor that comes and goes
    Limit("redis said-kept:.* members", "span", UNFETCHED_SECONDS * 1000),  # output_archive.lua
    Limit("redis schedule:changes members", "span", DAY * 1_000_000),  # schedule.lua
    Limit("redis work:offers members", "span", HOUR * 1000),  # offer.lua
    Limit("redis (leader|work:older|work:lacks:ID|work:slots:eve) .*", "seconds", 5),  # these come and go
    Limit("redis running:eve members", "members", 3),  # its `slots=`, and `wanted`
    Limit("redis lanes:.* members", "members", 4 + 32 * 7),  # lanes.lua
    Limit("redis hist members", "members", 6 * (2 * 63 + 10)),  # for each kind: two of histogram.h, and counters
    Limit("process head/redis-server bytes", "overhead", 32 * MIB),  # a page stays resident while one key is in it
    Limit("rabbitmq all consumers", "consumers_of_a_channel", 1),  # worker/inbox: short jobs enable more of them
    Limit("folder head/data/rabbitmq .*", "segments", 3),  # of one queue; a snapshot deletes the older ones
    Limit("folder head/data/rabbitmq bytes", "remainder", 64 * MIB),  # servers.py: the write-ahead log
    Limit("folder head/data/blobs/senders files", "seconds", HOUR + 120),  # common/blob/sweep.c, once a minute
    Limit(r"folder client/home/\.local bytes", "contents", 32 * MIB),  # ledger.c
    Limit("folder head/data/log bytes", "largest", 65 * MIB),  # logs.py, which looks every 10 s
    Limit("folder head/data/redis bytes", "largest", 256 * MIB),  # servers.py
    Limit("folder .*/tmp/programs .*", "entries", 256),  # kinds/command/run/files/cache.c
    Limit("folder .*/tmp/(data|packages|join/blobs) .*", "contents", CACHE_BYTES),
    Limit("folder .*/tmp/(data|packages) files", "entries", CACHE_BYTES // PROGRAM_BYTES),  # none is smaller
    Limit(r"folder client/home/\.cache/millrace/.*", "entries", 1000),  # cli/cache.c
)


def judge(report: Report, middle: Counter[str], end: Counter[str]) -> None:
    for name in sorted(middle.keys() | end.keys()):
        subject, _, unit = name.rpartition(" ")
        if unit in ONLY_FOR_LIMITS:
            continue
        if limits := [limit for limit in LIMITS if re.fullmatch(limit.sizes, name)]:
            report.fact(name, end[name], floor=middle[name])
            for limit in limits:
                report.bounded(f"{name}: limit of {limit.unit}", end[f"{subject} {limit.unit}"], at_most=limit.most)
        else:
            whole = middle[name] + (middle[f"{subject} mapped"] if unit == "bytes" else 0)  # of a process: its RSS
            report.bounded(name, end[name], at_most=middle[name] + int(GROWTH * whole), floor=middle[name])
