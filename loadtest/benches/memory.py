# SPDX-License-Identifier: Apache-2.0
"""What each process holds: idle, under load, and with jobs queued; what a job costs in Redis.

Flat means: the gateway holds with 400,000 jobs queued what it held with 200,000.
Both are taken after more than 5 s of load, since the redo ring (what was
accepted in the last 5 s) grows with the rate until then, and no further.
"""

import time

import drive
import measure
import redis
from benches import floor, sweep
from rig import QUEUE_TYPES, Rig, wait_for

QUEUED_JOBS = 400_000
LIMITS_MB = {"gateway": 10, "worker": 8, "executor": 16}
REDIS_BYTES, REDIS_BYTES_WITH_COPY = 600, 1200
RUNS, TINY_JOBS = 2000, 20_000
FLAT = 1.1  # what is left to the allocator


def run(report, options):
    for queue_type in options.queue_types(QUEUE_TYPES):
        with Rig(queue_type) as rig:
            rig.start_gateway()
            worker = rig.start_worker(floor.SLOTS)
            _idle(report, rig, worker, queue_type)
            rig.stop_worker(worker)
            _queued(report, rig, queue_type, options.size(QUEUED_JOBS, tiny=400))
    _records(report, options.size(RUNS, tiny=10), options.size(TINY_JOBS, tiny=200))


def _idle(report, rig, worker, queue_type):
    """Before the first job, and after some thousands have gone through."""
    pids = {"gateway": rig.gateway.pid, "worker": worker.pid, "executor": measure.children(worker.pid)[0]}
    for role, pid in pids.items():
        report.measured(f"{role}_idle_{queue_type}", **measure.memory_mb(pid))
    drive.run("load_submit", rig.port, 5000, drive.CONNECTIONS)
    pids["executor"] = measure.children(worker.pid)[0]
    for role, pid in pids.items():
        report.measured(f"{role}_after_5000_jobs_{queue_type}", **measure.memory_mb(pid))
    for role, limit in LIMITS_MB.items():
        report.bounded(f"{role}_idle_rss_mb_{queue_type}", report.median(f"{role}_idle_{queue_type}", "rss_mb"),
                       at_most=limit)


def _queued(report, rig, queue_type, jobs):
    """The gateway's memory may not depend on how many jobs wait. Bundled jobs would have smaller records."""
    rig.prevent_bundles()
    used, copies, half = [], [], jobs // 2
    for queued in (half, jobs):
        _submit(rig, half)
        gateway = measure.memory_mb(rig.gateway.pid)
        used.append(_data_bytes(rig))
        copies.append(_spare_copy_bytes(rig))
        report.measured(f"gateway_{queued}_queued_{queue_type}", redis_bytes=used[-1], **gateway)
    idle_mb = report.median(f"gateway_idle_{queue_type}", "rss_mb")
    first_mb, last_mb = (report.median(f"gateway_{queued}_queued_{queue_type}", "rss_mb")
                         for queued in (half, jobs))
    report.ratio(f"gateway_rss_mb_queued_{queue_type}", last_mb, first_mb, at_most=FLAT)
    report.fact(f"gateway_rss_mb_under_load_{queue_type}", last_mb, idle_mb)
    job_bytes, copy_bytes = ((last - first) / half for first, last in (used, copies))
    report.bounded(f"redis_bytes_per_pending_job_{queue_type}", job_bytes, at_most=REDIS_BYTES_WITH_COPY)
    report.bounded(f"redis_bytes_per_pending_record_{queue_type}", job_bytes - copy_bytes, at_most=REDIS_BYTES)


def _records(report, runs, tiny_jobs):
    """The first jobs of each sort are not counted: they create what Redis has only once."""
    with Rig(QUEUE_TYPES[0]) as rig:
        rig.start_for_programs("/usr/bin/python3", floor.SLOTS)
        _run_bytes(report, rig, runs // 10)
        for state, size in _run_bytes(report, rig, runs).items():
            report.fact(f"redis_bytes_per_{state}_run", size)
        rig.use_default_hash_encoding()
        for state, size in _run_bytes(report, rig, runs).items():
            report.fact(f"redis_bytes_per_{state}_run_default_config", size)
    with Rig(QUEUE_TYPES[0]) as rig:
        rig.start_gateway()
        rig.start_worker(floor.SLOTS)
        used = []
        for _ in range(2):
            drive.run("load_submit", rig.port, tiny_jobs, drive.CONNECTIONS)
            used.append(_data_bytes(rig))
        report.fact("redis_bytes_per_ended_tiny_job", (used[1] - used[0]) / tiny_jobs)


def _run_bytes(report, rig, count):
    """For each run of a sweep that sends a file, by state."""
    def have_ended():
        time.sleep(0.2)
        jobs = rig.stats()["jobs"]
        return jobs["completed"] == completed + count

    completed = rig.stats()["jobs"]["completed"]
    before = _data_bytes(rig)
    sweep.submit_paused(report, "sweep", rig, [*sweep.SWEEP, "--with", __file__], count)
    waiting = _data_bytes(rig)
    rig.call("POST", "/kinds/run/resume")
    wait_for(have_ended, 300, "the end of the sweep")
    return {"waiting": (waiting - before) / count, "ended": (_data_bytes(rig) - before) / count}


def _data_bytes(rig):
    """Without the buffers of clients and of the append-only file, whose sizes Redis updates once a second.
    Also without the batches of spare copies, which last some seconds even if their jobs have ended."""
    with redis.Redis.from_url(rig.redis_url) as store:
        wait_for(lambda: not store.exists("work:spares:fresh"), 120, "the split of the batches of spare copies")
    time.sleep(1.2)
    return rig.redis_info("used_memory") - rig.redis_info("mem_clients_normal") - rig.redis_info("mem_aof_buffer")


def _spare_copy_bytes(rig):
    with redis.Redis.from_url(rig.redis_url) as store:
        return sum(store.memory_usage(key, samples=0) or 0 for key in ("work:spares", "work:spares:sizes"))


def _submit(rig, jobs):
    drive.run("load_submit", rig.port, jobs, drive.CONNECTIONS, "nowait")
