# SPDX-License-Identifier: Apache-2.0
"""While Redis is stopped or Sentinel replaces its primary, no submit is refused and no job is lost or duplicated.

These are the events of ./run bench failover, with less load and the longest hold, so that a slow machine passes."""

import contextlib

import pytest

import outages
from harness import Servers
from network import why_not_here
from sentinel import three_nodes

PER_SECOND = 8
HOLD_SECONDS = 45


@pytest.fixture
def nodes(tmp_path):
    if reason := why_not_here():
        pytest.skip(f"no network namespaces here: {reason}")
    with three_nodes(tmp_path) as started:
        yield started


@pytest.fixture
def gateway(nodes, make_fleet, request):
    with contextlib.closing(Servers()) as servers:  # the shared broker is outside the nodes' network
        fleet = make_fleet(servers, MILLRACE_REDIS_URL=nodes.url, MILLRACE_DURABILITY=getattr(request, "param", "safe"))
        yield start_programs(fleet, nodes.within)
        fleet.stop()


def start_programs(fleet, within=()):
    fleet.start_worker(within=within)
    return fleet.start_gateway(within=within, MILLRACE_HOLD_SECONDS=HOLD_SECONDS)


def assert_only_delays(event, target, gateway):
    outcome, = outages.under_load(event, target, [gateway], PER_SECOND)
    assert (outcome.refused, outcome.lost, outcome.duplicates) == ([], [], [])
    assert gateway.events("store-epoch")


@pytest.mark.part("long")
def test_a_stopped_redis_only_delays_submits(servers, fleet):
    assert_only_delays(outages.single_stopped, servers.redis, start_programs(fleet))


@pytest.mark.parametrize("event", [
    pytest.param(event, marks=() if event is outages.primary_cut_off else pytest.mark.part("long"))
    for event in outages.EVENTS_OF_THREE])
def test_a_failover_only_delays_submits(nodes, gateway, event):
    assert_only_delays(event, nodes, gateway)


@pytest.mark.part("long")
@pytest.mark.parametrize("gateway", ["relaxed"], indirect=True)
def test_a_primary_without_the_guard_loses_jobs_when_it_is_cut_off(nodes, gateway, monkeypatch):
    """Shows that the cut is real, and that the load notices a loss."""
    monkeypatch.setattr(outages, "QUIET_SECONDS", 1)
    nodes.wait_healthy().client().config_set("min-replicas-max-lag", 0)  # turns the guard off, and with it the waiting
    outcome, = outages.under_load(outages.primary_cut_off, nodes, [gateway], PER_SECOND)
    assert outcome.lost
