# SPDX-License-Identifier: Apache-2.0
"""Every query of every dashboard and alarm, asked of a real Prometheus that watches a real fleet under load.

    fleet (two gateways, a worker) · RabbitMQ · redis_exporter · node_exporter  <-  Prometheus, each second

A query that is misspelt, or that joins what does not meet, has no answer here. What needs a cluster is in CANNED.
"""
import contextlib
import http.server
import math
import os
import re
import signal
import threading

import pytest

from harness import Fleet, Servers, eventually, free_port
from prometheus import exporters, scraping, target
from watching import CANNED, COMPONENT, alarms, is_canned, of_alarms, of_dashboards

WINDOW = "10s"


class Page(http.server.BaseHTTPRequestHandler):
    """Serves cluster.prom."""
    text = (COMPONENT.parents[2] / "tests" / "deploy" / "monitoring" / "cluster.prom").read_bytes()

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.text)

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def watched(tmp_path_factory):
    """(Prometheus, fleet) under load; everything that there is was scraped."""
    folder = tmp_path_factory.mktemp("watched")
    broker, worker, *gateways = (free_port() for _ in range(4))
    with contextlib.ExitStack() as stack:
        page = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page)
        threading.Thread(target=page.serve_forever, daemon=True).start()
        stack.callback(page.shutdown)
        servers = stack.enter_context(contextlib.closing(Servers(metrics_port=broker)))
        servers.store().config_set("maxmemory", "1gb")
        fleet = Fleet(servers, folder)
        stack.callback(fleet.stop)
        for port in gateways:
            fleet.start_gateway(MILLRACE_METRICS_PORT=port, MILLRACE_POOLS="arm")
        fleet.start_worker(MILLRACE_PROBE_PORT=worker, MILLRACE_SLOTS=2)
        targets = {"millrace": [target(port, pod=f"pod-{port}") for port in (worker, *gateways)],
                   "cluster": [(page.server_port, "/metrics", {}, {})],
                   **stack.enter_context(exporters(folder, servers, broker))}
        prometheus = stack.enter_context(scraping(folder, targets))
        load(fleet)
        yield prometheus, fleet


def load(fleet):
    """Of everything a little: jobs that end well and badly, that run, that wait, and one that is lost with its executor."""
    lost = fleet.submit("spin", seconds=600)
    fleet.wait_state(lost, "in-progress")
    os.kill(fleet.workers[0].executors()[0], signal.SIGKILL)
    eventually(lambda: fleet.job(lost)["losses"] == 1)
    for _ in range(3):
        fleet.submit("spin", seconds=600)
    for index in range(20):
        fleet.submit_hash(b"x", 1000 + index, gateway=fleet.gateways[index % 2])
    fleet.submit_matrix([[1e200]], [[1e200]])
    fleet.call("GET", "/audit")


def test_every_query_has_an_answer(watched):
    prometheus, _ = watched
    queries = of_dashboards(WINDOW) + of_alarms()
    assert len(queries) > 100
    silent = queries

    def all_answered():
        nonlocal silent
        silent = [one for one in silent if not prometheus.ask(one.text)]
        return not silent

    try:
        eventually(all_answered, deadline=30, every=0.5)
    except AssertionError:
        pytest.fail("no data for\n" + "\n".join(map(str, silent)))
    assert sum(map(is_canned, queries)) < len(queries) / 3


def test_a_query_that_is_wrong_is_noticed(watched):
    prometheus, _ = watched
    for query in ('millrace_jobs{state="waiting"}', "millrace_job * on (kind) millrace_worker_busy"):
        assert prometheus.ask(query) == []
    with pytest.raises(pytest.fail.Exception, match="parse error"):
        prometheus.ask("sum(millrace_jobs")
    with pytest.raises(pytest.fail.Exception, match="many-to-many"):
        prometheus.ask("millrace_jobs * on (kind) millrace_jobs")


def test_what_is_canned_is_what_cannot_be_had(watched):
    names = {line.split("{")[0].split()[0] for line in Page.text.decode().splitlines() if not line.startswith("#")}
    assert all(any(name.startswith(prefix) for prefix in CANNED) for name in names), CANNED
    used = " ".join(one.text for one in of_dashboards(WINDOW) + of_alarms())
    assert all(re.search(rf"\b{name}\b", used) for name in names)


def value_of(prometheus, where, legend=0):
    """The one number that a panel shows."""
    return prometheus.number([one.text for one in of_dashboards(WINDOW) if one.where == where][legend])


def test_the_nodes_are_shown_as_they_are(watched):
    prometheus, _ = watched
    assert value_of(prometheus, "nodes, Active nodes") == 1
    assert value_of(prometheus, "nodes, CPU of the cluster: cores") == os.cpu_count()
    assert 0 < value_of(prometheus, "nodes, CPU of the cluster") <= 1.05
    assert 0 < value_of(prometheus, "nodes, CPU of each node") <= 1.05
    assert math.isclose(value_of(prometheus, "nodes, Worker CPU requested"), (3.5 + 0.126) / 3.92)
    assert math.isclose(value_of(prometheus, "nodes, Cores: allocatable, requested, used"), 3.92)
    assert 0 < value_of(prometheus, "nodes, Cores: allocatable, requested, used", 2) <= os.cpu_count() * 1.05
    assert value_of(prometheus, "nodes, Nodes not ready") == 0


def test_the_fleet_is_shown_as_it_is(watched):
    prometheus, _ = watched
    assert eventually(lambda: value_of(prometheus, "fleet, Running") == 2)
    assert value_of(prometheus, "fleet, Slots in use") == 1
    assert value_of(prometheus, "fleet, Unaccounted jobs") == 0
    assert value_of(prometheus, "gateway, Gateways") == value_of(prometheus, "gateway, With RabbitMQ") == 2
    assert prometheus.number('max(millrace_job_losses_total{kind="spin"})') == 1
    assert eventually(lambda: value_of(prometheus, "fleet, Oldest pending") > 0)


def test_every_alarm_is_evaluated_and_those_without_patience_are_silent(watched):
    prometheus, _ = watched
    found = [rule for group in eventually(lambda: all_evaluated(prometheus)) for rule in group["rules"]]
    assert {rule["name"] for rule in found} == set(alarms())
    assert [rule for rule in found if rule["health"] != "ok"] == []
    assert [rule["name"] for rule in found if rule["state"] == "firing"] == []


def all_evaluated(prometheus):
    groups = prometheus.get("rules")["groups"]
    return all(rule["health"] != "unknown" for group in groups for rule in group["rules"]) and groups


def test_an_alarm_rings_on_a_fleet_whose_books_are_wrong(watched):
    prometheus, fleet = watched
    fleet.servers.store().hincrby("count", "accepted:hash", 1)
    eventually(lambda: prometheus.rings("MillraceAuditMismatch"), deadline=20)
    fleet.servers.store().hincrby("count", "accepted:hash", -1)
    eventually(lambda: not prometheus.rings("MillraceAuditMismatch"), deadline=20)
