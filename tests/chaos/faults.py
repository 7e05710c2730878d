# SPDX-License-Identifier: Apache-2.0
"""The table of faults. To add one, write a row here and a context manager in the *_faults.py file for its target."""

from dataclasses import dataclass
from signal import SIGKILL, SIGSTOP
from typing import Callable

import joining_faults
import link_faults
import program_faults
import sentinel_faults
import server_faults


@dataclass(frozen=True)
class Fault:
    name: str
    weight: float  # relative frequency
    shortest: float  # duration in seconds
    longest: float
    inject: Callable
    brokers: int = 1  # the number of brokers that the fault needs
    needs_root: bool = False  # for the run's own tmpfs, or for a host name
    buckets: bool | None = None  # True: only with --buckets; False: only without
    sentinel: bool | None = None  # the same for --sentinel


FAULTS = (
    Fault("worker-killed", 6, 0, 2, program_faults.killed("worker")),
    Fault("worker-killed-at-step", 8, 0, 0.5, program_faults.signalled_at_step("worker", SIGKILL)),
    Fault("worker-stopped-at-step", 2, 6, 9, program_faults.signalled_at_step("worker", SIGSTOP)),
    Fault("worker-frozen", 2, 0.5, 9, program_faults.frozen("worker")),
    Fault("worker-ended", 3, 0, 1, program_faults.ended("worker")),
    Fault("worker-clock-jumped", 1, 2, 5, program_faults.clock_jumps("worker")),
    Fault("worker-of-release-before", 1, 3, 8, program_faults.previous_release_runs("worker")),
    Fault("joiner-drained", 3, 2, 8, joining_faults.joins(joining_faults.drained), needs_root=True),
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
    Fault("gateway-of-release-before", 1, 3, 8, program_faults.previous_release_runs("gateway")),
    Fault("link-cut", 6, 0, 0.5, link_faults.cut),
    Fault("link-frozen", 3, 0.5, 8, link_faults.degraded("frozen", True)),
    Fault("link-half-open", 3, 0.5, 8, link_faults.degraded("black_hole", True)),
    Fault("link-slow", 3, 1, 5, link_faults.degraded("lag_s", 0.05)),
    Fault("broker-killed", 1.5, 0, 2, server_faults.broker_killed),
    Fault("broker-frozen", 1.5, 0.5, 5, server_faults.broker_frozen),
    Fault("broker-out-of-memory", 0.7, 1, 4, server_faults.broker_out_of_memory),
    Fault("broker-in-the-minority", 1, 2, 5, server_faults.broker_in_the_minority, brokers=3),
    Fault("queue-deleted", 0.3, 0, 0, server_faults.queue_deleted),
    Fault("store-killed", 2, 0, 2, server_faults.store_killed, sentinel=False),
    Fault("store-frozen", 2, 0.5, 5, server_faults.store_frozen, sentinel=False),
    Fault("store-emptied", 1, 0, 0, server_faults.store_emptied),
    Fault("store-full", 1, 0.5, 3, server_faults.store_full),
    Fault("store-failed-over", 1, 0.2, 2, server_faults.store_failed_over, sentinel=False),
    Fault("store-replaced", 1, 6, 9, server_faults.store_replaced, sentinel=False),
    Fault("store-replay-cut", 1, 0, 0, server_faults.store_replay_cut),
    Fault("disk-full", 1, 0.5, 4, server_faults.disk_full, needs_root=True),
    Fault("blob-truncated", 1, 0, 0, server_faults.blob_truncated, buckets=False),
    Fault("s3-killed", 4, 0, 3, server_faults.s3_killed, buckets=True),
    Fault("s3-frozen", 3, 0.5, 9, server_faults.s3_frozen, buckets=True),
    Fault("s3-slow", 3, 1, 6, server_faults.s3_slow, buckets=True),
    Fault("redis-primary-killed", 4, 0, 8, sentinel_faults.primary_killed, sentinel=True),
    Fault("redis-primary-frozen", 2, 1, 9, sentinel_faults.primary_frozen, sentinel=True),
    Fault("redis-primary-cut-off", 4, 2, 14, sentinel_faults.primary_cut_off, sentinel=True),
    Fault("redis-primary-silent", 2, 2, 10, sentinel_faults.primary_silent, sentinel=True),
    Fault("redis-planned-failover", 3, 0, 0, sentinel_faults.planned_failover, sentinel=True),
    Fault("redis-all-restarted", 3, 0, 0, sentinel_faults.all_restarted, sentinel=True),
    Fault("redis-replicas-killed", 2, 0, 5, sentinel_faults.replicas_killed, sentinel=True),
)


def matches(name, words):
    return any(word in name for word in words.split(","))


def choose_faults(brokers=1, buckets=False, only="", without="", sentinel=False):
    """The faults of a run. `only` and `without` are the words of --faults and --without."""
    return [fault for fault in FAULTS if fault.brokers <= brokers and fault.buckets in (None, buckets)
            and fault.sentinel in (None, sentinel)
            and matches(fault.name, only) and not (without and matches(fault.name, without))]
