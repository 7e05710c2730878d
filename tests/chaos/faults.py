# SPDX-License-Identifier: Apache-2.0
"""The table of faults. To add one, write a row here and a context manager in the *_faults.py file for its target."""

from dataclasses import dataclass
from signal import SIGKILL, SIGSTOP
from typing import Callable

import alarm_faults
import folder_faults
import joining_faults
import link_faults
import machine_faults
import program_faults
import sentinel_faults
import server_faults
from brokers import DISK_ALARM, MEMORY_ALARM


@dataclass(frozen=True)
class Fault:
    name: str
    weight: float  # relative frequency
    shortest: float  # duration in seconds
    longest: float
    inject: Callable
    needs: str = ""  # only in a run that has this mode, or "root", "fuse", or "cluster" (of three brokers)
    unless: tuple = ()  # not in a run that has one of these modes


MODES = {  # options of ./run chaos
    "buckets": "an S3 server holds the blobs and many inputs and outputs, and has faults too",
    "sentinel": "three Redis nodes with Sentinel, which are killed, cut off and restarted",
    "data-loss": "also faults that destroy an only copy: Redis is emptied, blobs are truncated",
}
SENTINEL = ("sentinel",)

FAULTS = (
    Fault("worker-killed", 6, 0, 2, program_faults.killed("worker")),
    Fault("worker-killed-at-step", 8, 0, 0.5, program_faults.signalled_at_step("worker", SIGKILL)),
    Fault("worker-stopped-at-step", 2, 6, 9, program_faults.signalled_at_step("worker", SIGSTOP)),
    Fault("worker-frozen", 2, 0.5, 9, program_faults.frozen("worker")),
    Fault("worker-ended", 3, 0, 1, program_faults.ended("worker")),
    Fault("worker-clock-jumped", 1, 2, 5, program_faults.clock_jumps("worker")),
    Fault("joiner-drained", 3, 2, 8, joining_faults.joins(joining_faults.drained), "root"),
    Fault("joiner-cancelled", 3, 2, 10, joining_faults.joins(joining_faults.cancelled)),
    Fault("joiner-killed", 2, 2, 10, joining_faults.joins(joining_faults.killed)),
    Fault("executor-killed", 4, 0, 0, program_faults.executor(SIGKILL)),
    Fault("executor-frozen", 1, 1, 5, program_faults.executor(SIGSTOP)),
    Fault("kept-process-killed", 3, 0, 0, program_faults.kept_process_killed),
    Fault("kept-process-frozen", 2, 1, 8, program_faults.kept_process_frozen),
    Fault("cache-cleaned", 2, 0, 0, program_faults.cache_cleaned),
    Fault("gateway-killed", 4, 0, 2, program_faults.killed("gateway")),
    Fault("gateway-killed-at-step", 6, 0, 0.5, program_faults.signalled_at_step("gateway", SIGKILL)),
    Fault("gateway-frozen", 2, 0.5, 5, program_faults.frozen("gateway")),
    Fault("gateway-ended", 2, 0, 1, program_faults.ended("gateway")),
    Fault("gateway-clock-jumped", 1, 2, 5, program_faults.clock_jumps("gateway")),
    Fault("link-cut", 6, 0, 0.5, link_faults.cut),
    Fault("link-frozen", 3, 0.5, 8, link_faults.degraded("frozen", True)),
    Fault("link-half-open", 3, 0.5, 8, link_faults.degraded("black_hole", True)),
    Fault("link-slow", 3, 1, 5, link_faults.degraded("lag_s", 0.05)),
    Fault("broker-killed", 1.5, 0, 2, server_faults.broker_killed),
    Fault("broker-frozen", 1.5, 0.5, 5, server_faults.broker_frozen),
    Fault("broker-memory-alarm", 1, 1, 8, alarm_faults.alarm(MEMORY_ALARM)),
    Fault("broker-disk-alarm", 1, 1, 8, alarm_faults.alarm(DISK_ALARM)),
    Fault("broker-in-the-minority", 1, 2, 5, server_faults.broker_in_the_minority, "cluster"),
    Fault("queue-deleted", 0.5, 0, 0, server_faults.queue_deleted),
    Fault("store-killed", 2, 0, 2, server_faults.store_killed, unless=SENTINEL),
    Fault("store-frozen", 2, 0.5, 5, server_faults.store_frozen, unless=SENTINEL),
    Fault("store-emptied", 1, 0, 0, server_faults.store_emptied, "data-loss"),
    Fault("store-full", 1, 0.5, 3, server_faults.store_full),
    Fault("store-failed-over", 2, 0.2, 8, server_faults.store_failed_over, unless=SENTINEL),
    Fault("store-replay-cut", 1, 0, 0, server_faults.store_replay_cut, "data-loss"),
    Fault("host-dies", 4, 0, 3, machine_faults.host_dies),
    Fault("power-cut", 1.5, 0, 2, machine_faults.power_cut, "root", unless=SENTINEL),
    Fault("disk-full", 1, 0.5, 4, server_faults.disk_full, "root"),
    Fault("blob-folder-hangs", 2, 1, 20, folder_faults.hangs, "fuse"),
    Fault("blob-truncated", 1, 0, 0, server_faults.blob_truncated, "data-loss", unless=("buckets",)),
    Fault("s3-killed", 4, 0, 3, server_faults.s3_killed, "buckets"),
    Fault("s3-frozen", 3, 0.5, 9, server_faults.s3_frozen, "buckets"),
    Fault("s3-slow", 3, 1, 6, server_faults.s3_slow, "buckets"),
    Fault("redis-primary-killed", 4, 0, 8, sentinel_faults.primary_killed, "sentinel"),
    Fault("redis-primary-frozen", 2, 1, 9, sentinel_faults.primary_frozen, "sentinel"),
    Fault("redis-primary-cut-off", 4, 2, 14, sentinel_faults.primary_cut_off, "sentinel"),
    Fault("redis-primary-silent", 2, 2, 10, sentinel_faults.primary_silent, "sentinel"),
    Fault("redis-planned-failover", 3, 0, 0, sentinel_faults.planned_failover, "sentinel"),
    Fault("redis-all-restarted", 3, 0, 0, sentinel_faults.all_restarted, "sentinel"),
    Fault("redis-replicas-killed", 2, 0, 5, sentinel_faults.replicas_killed, "sentinel"),
)


def matches(name, words):
    return any(word in name for word in words.split(","))


def choose_faults(modes, only="", without=""):
    """The faults of a run. `only` and `without` are the words of --faults and --without."""
    return [fault for fault in FAULTS if fault.needs in ("", *modes) and set(modes).isdisjoint(fault.unless)
            and matches(fault.name, only) and not (without and matches(fault.name, without))]
