# SPDX-License-Identifier: Apache-2.0
"""A fleet with the pools default, large and arm; the last has no size. run_jobs.py submits its jobs."""

import contextlib
import hashlib
import json

import pika
from run_jobs import PYTHON, submit

from harness import eventually

POOLS = "default:2x128M,large:2x1G,arm"
SLOT_MIB = {"default": 128, "large": 1024, "arm": 128}
NEEDS_512M = ("sh", "-c", "[ ${MILLRACE_MEMORY_MIB:-$(($(ulimit -d) / 1024))} -ge 512 ] || "
                          "{ echo out of memory >&2; exit 1; }")


def key_line(name, key, rights=""):
    return f"{name}:{hashlib.sha256(key.encode()).hexdigest()}{rights}\n"


def purge_pools(servers):
    """The harness empties only the queues of kinds."""
    with servers.amqp() as connection:
        for queue in [f"millrace.run-{pool}{lane}" for pool in ("large", "arm") for lane in ("", ".lane.1", ".lane.2")]:
            with contextlib.suppress(pika.exceptions.ChannelClosedByBroker):
                connection.channel().queue_purge(queue)


def create(servers, make_fleet, folder, **settings):
    """Returns the fleet, without daemons. `fleet.keys` is its key file, which has run_jobs.KEY."""
    purge_pools(servers)
    environments, keys = folder / "environments.json", folder / "keys"
    environments.write_text(json.dumps({"python3": {"interpreter": PYTHON}}))
    keys.write_text(key_line("ann", "one"))
    fleet = make_fleet(servers, **{"MILLRACE_ENVIRONMENTS_FILE": environments, "MILLRACE_PROGRAM_KEY_FILE": keys,
                                   "MILLRACE_BACKOFF_BASE_SECONDS": 1} | settings)
    fleet.keys = keys
    return fleet


def start(servers, make_fleet, folder, workers=(), **settings):
    """Returns the fleet with a gateway, and a worker for each pool in `workers`."""
    fleet = create(servers, make_fleet, folder, **settings)
    fleet.start_gateway(MILLRACE_POOLS=POOLS)
    for pool in workers:
        start_worker(fleet, pool)
    return fleet


def start_worker(fleet, pool="default", **settings):
    own = {"MILLRACE_KINDS": "run", "MILLRACE_SLOTS": 2, "MILLRACE_MEMORY_MAX": SLOT_MIB[pool] << 20}
    worker = fleet.start_worker(**own | ({} if pool == "default" else {"MILLRACE_POOL": pool}) | settings)
    worker.pool = pool
    return worker


def limit_key(fleet, pools, name="ann"):
    """Rewrites the key file, and waits until the last gateway has read it. pools: None for all."""
    before = len(fleet.gateways[-1].events("keys-read"))
    fleet.keys.write_text(key_line(name, "one", f":submit:pools={pools}" if pools else ""))
    eventually(lambda: len(fleet.gateways[-1].events("keys-read")) > before, 30)


def accepted(fleet, *arguments, **params):
    """Submits a job and returns its id."""
    answer = submit(fleet, *arguments, **params)
    assert answer.status_code == 202, answer.text
    return answer.json()["id"]


def completed_in(fleet, job, deadline=60):
    """Waits until the job has completed, and returns the pool of the worker that says so in its log."""
    record = fleet.wait_end(job, deadline)
    assert record["state"] == "completed", record
    return eventually(lambda: [one.pool for one in fleet.workers if one.events("job-completed", job_id=job)])[0]


def indexed_in(fleet, job):
    """Returns the pools whose index has the job."""
    reads = fleet.servers.store().pipeline()
    for pool in SLOT_MIB:
        reads.zscore(f"ix:run-{pool}".removesuffix("-default"), job)
    return [pool for pool, score in zip(SLOT_MIB, reads.execute()) if score is not None]
