# SPDX-License-Identifier: Apache-2.0
"""The bare fleet, floor_gateway and floor_worker, on the servers of a rig and under the same load as the product."""

import contextlib
import socket
import urllib.parse
from collections.abc import Iterator

import drive
import measure
from rig import Failed, Rig


@contextlib.contextmanager
def fleet(rig: Rig, mode: str = "bundles", has_worker: bool = True) -> Iterator[tuple[int, measure.CpuMeter]]:
    """Yields the gateway's port and a CPU meter with the product's roles. `mode` is "bundles" or "alone"."""
    url = urllib.parse.urlsplit(rig.redis_url)
    if url.scheme != "unix":
        raise Failed("the bare fleet needs Redis on a socket: give TMPDIR a shorter path")
    servers = rig.amqp_url, urllib.parse.unquote(url.path), mode
    roles = {role: spent for role, spent in rig.cpu_roles().items() if role in ("broker", "redis")}
    with contextlib.ExitStack() as programs:
        programs.callback(_clear, rig)
        gateway = programs.enter_context(drive.Listening("floor_gateway", *servers, rig.queue_type))
        roles["gateway"] = lambda: measure.own_cpu_seconds(gateway.pid)
        if has_worker:
            worker = programs.enter_context(drive.Listening("floor_worker", *servers))
            roles["worker"] = lambda: measure.own_cpu_seconds(worker.pid)
            roles["executors"] = lambda: measure.children_cpu_seconds(worker.pid)
        yield gateway.port, measure.CpuMeter(roles)


def _clear(rig: Rig) -> None:
    """Removes the bare fleet's messages and records, which would slow down the product's next round."""
    drive.run("floor_broker", "--mode", "purge", "--url", rig.amqp_url, "floor.jobs")
    with socket.create_connection(("127.0.0.1", rig.redis_port), timeout=30) as store:
        store.sendall(b"SELECT 1\r\nFLUSHDB SYNC\r\nQUIT\r\n")
        with store.makefile("rb") as answers:
            if answers.read() != b"+OK\r\n" * 3:
                raise Failed("Redis did not drop the records of the bare fleet")
