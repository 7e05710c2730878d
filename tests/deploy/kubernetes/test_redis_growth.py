# SPDX-License-Identifier: Apache-2.0
"""Gateways refuse no submit while redis-node gives a single Redis its replicas, although the guard comes after them."""
import contextlib
import urllib.parse

import outages
from redis_nodes import PASSWORD, Nodes, until


def test_no_submit_is_refused_while_replicas_join_and_restart(servers, make_fleet, tmp_path):
    def grow(nodes):
        for node in nodes[1:]:
            node.start()
            fleet.start_gateway(wait=False)  # as in a rolling update
            until(node.is_ready)
        nodes[1].stop()
        nodes[1].start()
        until(nodes[1].is_ready)

    with contextlib.ExitStack() as stack:
        nodes = Nodes(tmp_path)
        stack.callback(nodes.kill)
        first = nodes[0]
        first.start(is_single=True)
        until(lambda: first.client.config_set("appendfsync", "always"))
        url = f"redis://:{urllib.parse.quote(PASSWORD, safe='')}@{first.address}:{first.port}/0"
        fleet = make_fleet(servers, MILLRACE_REDIS_URL=url, MILLRACE_HOLD_SECONDS=45)
        fleet.start_worker()
        outcome, = outages.under_load(grow, nodes, [fleet.start_gateway()], 8)
        assert (outcome.refused, outcome.lost) == ([], []) and first.guard() == (1, 2)
        assert not fleet.events("store-unsafe")
        fleet.stop()
