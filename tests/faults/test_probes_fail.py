# SPDX-License-Identifier: Apache-2.0
"""A gateway's probe of the queues for lost messages fails: the connection breaks, or a queue has no leader."""

import contextlib
import itertools
import time

import pytest
from harness import eventually
from proxy import Proxy

BASIC_GET = b"\x00\x3c\x00\x46\x00\x00"  # class, method and a reserved field; the queue's name follows
FIRST_RETRY_SECONDS = 10


def lose_messages(servers, jobs):
    """jobs: kind -> id. The jobs also seem a minute old, so that the gateway suspects them at once."""
    with servers.amqp() as connection:
        for kind, job in jobs.items():
            connection.channel().queue_purge(f"millrace.{kind}")
            servers.store().zadd(f"ix:{kind}", {job: int(time.time() * 1000) - 60_000})


def test_a_failed_probe_is_repeated_and_delays_no_other_kind(servers, make_fleet):
    """Every probe of the hash queue resets the connection, as a queue without a leader may. Of the matrix queue, only
    the first probe does."""
    resets = {"hash": [], "matrix": []}

    def reset_at_probe(data):
        for kind, times in resets.items():
            queue = f"millrace.{kind}".encode()
            if BASIC_GET + bytes([len(queue)]) + queue in data and (kind == "hash" or not times):
                times.append(time.monotonic())
                raise ConnectionResetError
        return data

    with contextlib.closing(Proxy(servers.amqp_port)) as proxy:
        proxy.edit_request = reset_at_probe
        fleet = make_fleet(servers)
        fleet.start_gateway(MILLRACE_AMQP_URL=proxy.url(servers.amqp_url))
        jobs = {"hash": fleet.submit_hash(b"x"), "matrix": fleet.submit_matrix([[1]], [[1]])}
        lose_messages(servers, jobs)
        assert fleet.wait_end(jobs["matrix"], deadline=90)["error"]["code"] == "message-lost"
        assert fleet.job(jobs["hash"])["state"] == "pending"
    waits = [later - earlier for earlier, later in itertools.pairwise(resets["hash"])]
    assert resets["matrix"] and waits
    assert all(wait > 0.9 * FIRST_RETRY_SECONDS * 2**number for number, wait in enumerate(waits)), waits


@pytest.mark.part("long")
def test_a_lane_without_a_leader_does_not_hide_the_lost_messages_of_other_kinds(private_servers, make_fleet):
    fleet, broker = make_fleet(private_servers), private_servers.rabbitmq
    fleet.start_gateway()
    jobs = {"hash": fleet.submit_hash(b"x"), "matrix": fleet.submit_matrix([[1]], [[1]])}
    queues = len(broker.quorum_folders())
    with broker.crashing_before_it_saves_names():
        private_servers.store().hset("lanes:hash", "top", 1)
        eventually(lambda: len(broker.quorum_folders()) == queues + 2, what="a lane, and its queue for bundles")
    broker.start()
    broker.wait_ready()
    lose_messages(private_servers, jobs)
    assert fleet.wait_end(jobs["matrix"], deadline=180)["error"]["code"] == "message-lost"
