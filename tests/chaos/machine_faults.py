# SPDX-License-Identifier: Apache-2.0
"""Faults that stop a whole machine, so that none of its programs can replay a write. They excuse nothing."""

import contextlib
import signal
import time

from program_faults import exclusive
from server_faults import on

LAG_SECONDS = 0.2


@on("power")
def power_cut(testbed, _):
    """Only the joiners, the S3 server, and the second and third broker are on other machines. The cut waits for the
    faults that use its programs or its disks."""
    with contextlib.ExitStack() as locks:
        for lock in *(testbed.busy[name] for name in ("broker", "store", "disk")), *(m.busy for m in testbed.members):
            locks.enter_context(lock)
        broker = testbed.broker.nodes[0]
        testbed.machine.cut_power([broker, *testbed.store.servers, *(member.running for member in testbed.members)])
        for member in testbed.members:
            member.kill()
        testbed.broker.reroute()
        yield
        testbed.broker.repair_first()
        broker.start()
        testbed.store.start_both()
        for member in testbed.members:
            member.start(seconds=0)
        testbed.broker.wait(broker)


@on("store")
def host_dies(testbed, rng):
    """It has the Redis primary, a gateway and a worker. The replicas lack its last writes."""
    with exclusive(rng, testbed.gateways) as gateway, exclusive(rng, testbed.workers) as worker:
        testbed.has_failed_over = True
        with testbed.store.losing_primary():
            time.sleep(LAG_SECONDS)
            for member in gateway, worker:
                member.running.process.signal(signal.SIGSTOP)
            for member in gateway, worker:
                member.kill()
        yield
        for member in gateway, worker:
            member.start()
