# SPDX-License-Identifier: Apache-2.0
"""Panels and alarms in a real Prometheus, against a fleet whose load is known.

The fleet has two gateways, the senders ann and bob, and the pool large. Each step builds on the state that the earlier
ones have left, so they form one test. alerts/*.yaml has the alarms' waiting times.
"""
import bisect
import contextlib
import datetime
import json
import math
import shutil

import pytest

import pool_fleet
from harness import Servers, eventually, free_port, refused
from lost_jobs import pass_time
from prometheus import exporters, scraping, target
from queue_tools import purge
from watching import alarms, is_canned, of_dashboards

WAIT, RUN = "fleet, Wait: submit to start", "fleet, Run: claim to end of an attempt"
SECONDS = (1, 2, 4, 8, 16, 32, 32)
QUOTA = 16 << 20


class Watched:
    """A fleet, the calls of its senders, and waits for what its Prometheus shows."""

    def __init__(self, fleet, prometheus):
        self.fleet, self.prometheus, self.store = fleet, prometheus, fleet.servers.store()

    def call(self, method, path, sender="ann", **more):
        gateway = self.fleet.gateways[sender == "bob"]
        return self.fleet.call(method, path, gateway, headers={"Authorization": f"Bearer {sender}"}, **more)

    def batch(self, sender, count, kind, **params):
        """Returns the answer for each job."""
        job = {"kind": kind, "params": params, "array": f"1-{count}", **({"input": "x"} if kind == "hash" else {})}
        answer = self.call("POST", "/jobs", sender, data=json.dumps(job) + "\n")
        assert answer.status_code == 200, answer.text
        return [json.loads(line) for line in answer.text.splitlines()]

    def submit(self, sender, count, kind, **params):
        answers = self.batch(sender, count, kind, **params)
        assert all("id" in one for one in answers), answers[-1]
        return [one["id"] for one in answers]

    def ended(self, job):
        return eventually(lambda: (one := self.call("GET", f"/jobs/{job}?wait=10").json()).get("finished") and one, 90)

    def shows(self, where, wanted, legend=0):
        """wanted: the panel's number, or its series that are not 0."""
        def agrees():
            found = self.prometheus.panel(where, legend)
            is_number = not isinstance(wanted, dict)
            assert (found.get("") if is_number else {name: n for name, n in found.items() if n}) == wanted
            return True
        eventually(agrees, 30, every=0.5, what=where)

    def suffers(self, *names):
        """Waits until the expressions of just these alarms are true, apart from what depends on this machine."""
        disk = shutil.disk_usage(self.fleet.blob_dir)
        ignored = {"limit": "disk"} if disk.free < 0.15 * disk.total else None

        def agrees():
            true = {name for name, rule in alarms().items()
                    if any(labels != ignored for labels, _ in self.prometheus.ask(rule["expr"]))}
            assert true - {"MillraceConfirmSlow"} == {f"Millrace{name}" for name in names}
            return True
        eventually(agrees, 30, every=1)

    def is_true(self, alarm):
        return self.prometheus.ask(alarms()[f"Millrace{alarm}"]["expr"])


@pytest.fixture
def watched(make_fleet, tmp_path):
    broker, default, large, *gateways = (free_port() for _ in range(5))
    with contextlib.ExitStack() as stack:
        servers = stack.enter_context(contextlib.closing(Servers(metrics_port=broker)))
        servers.store().config_set("maxmemory", "1gb")
        fleet = pool_fleet.create(servers, make_fleet, tmp_path)
        stack.callback(fleet.stop)
        fleet.keys.write_text(pool_fleet.key_line("ann", "ann") + pool_fleet.key_line("bob", "bob"))
        for port in gateways:
            fleet.start_gateway(wait=False, MILLRACE_API_KEY_FILE=fleet.keys, MILLRACE_METRICS_PORT=port,
                                MILLRACE_POOLS="large", MILLRACE_BLOB_QUOTA=QUOTA).wait_ready(60)
        pool_fleet.start_worker(fleet, MILLRACE_PROBE_PORT=default, MILLRACE_SLOTS=len(SECONDS))
        pool_fleet.start_worker(fleet, "large", MILLRACE_PROBE_PORT=large)
        targets = {"millrace": [target(port) for port in (default, large, *gateways)],
                   **stack.enter_context(exporters(tmp_path, servers, broker))}
        yield Watched(fleet, stack.enter_context(scraping(tmp_path, targets)))


def assert_quantiles(w, where, kind, durations):
    """Checks the panel's three quantiles, and with its query the one in the middle of each sample."""
    durations = sorted(durations)
    metric = f'millrace_job_{"run" if where == RUN else "wait"}_seconds_count{{kind="{kind}"}}'
    eventually(lambda: w.prometheus.number(f"min({metric})") == len(durations), 30, every=0.5)
    queries = dict(zip((0.5, 0.95, 0.99), (one.text for one in of_dashboards("1h") if one.where == where)))
    for rank in range(len(durations)):
        part = (rank + 0.5) / len(durations)
        queries[part] = queries[0.5].replace("(0.5,", f"({part},")
    for part, query in queries.items():
        shown, = (value for labels, value in w.prometheus.ask(query) if labels["kind"] == kind)
        true = durations[math.ceil(part * len(durations)) - 1]
        assert true / 1.5 <= shown <= true * 1.5, (where, part)


def seconds_between(record, start, end):
    first, last = (datetime.datetime.fromisoformat(record[name]) for name in (start, end))
    return (last - first).total_seconds()


def check_real_durations(w):
    jobs = [w.submit("ann", 1, "run", arg=["sleep", str(seconds)], delay=2)[0] for seconds in SECONDS]
    records = [w.ended(job) for job in jobs]
    assert {one["state"] for one in records} == {"completed"}
    assert_quantiles(w, RUN, "run", [seconds_between(one, "started", "finished") for one in records])
    assert_quantiles(w, WAIT, "run", [seconds_between(one, "created", "started") for one in records])


def check_injected_durations(w):
    times = w.call("GET", "/history/times").json()
    fine, durations = times["fine"]["bounds"], [86400 / 1.25 ** step for step in range(51)]
    for name, where in ("wait:image", WAIT), ("run:image", RUN):
        with w.store.pipeline() as pipe:
            for seconds in durations:
                pipe.hincrby("hist", f"{name}|{bisect.bisect_left(times['bounds'], seconds)}")
                pipe.hincrby("hist", f"fine:{name}|{fine[bisect.bisect_left(fine, seconds)]}")
            pipe.execute()
        assert_quantiles(w, where, "image", durations)


def count_consumers(w):
    queues = w.fleet.servers.rabbitmq.ctl("list_consumers", "queue_name").split()
    return sum(name.startswith("millrace.run") for name in queues)


def check_backlog(w):
    for sender, count in ("ann", 26), ("bob", 292):
        w.submit(sender, count, "run", arg=["sleep", "3000"], pool="large")
    w.shows("fleet, Pending jobs", 316)
    w.shows("fleet, Backlog", {"run": 316})
    w.shows("fleet, Running", 2)
    w.shows("fleet, Slots in use", 2 / 9)
    w.shows("fleet, Jobs, by pool", {"large pending": 316, "large in-progress": 2})
    w.shows("fleet, Slots, by pool", {"default": 7, "large": 2})
    w.shows("fleet, Slots, by pool", {"large": 318}, legend=1)
    w.shows("fleet, Unaccounted jobs", 0)
    w.shows("gateway, Gateways", 2)
    w.shows("broker, Ready", 316)
    w.shows("broker, Ready, by queue", {"millrace.run-large": 316})
    w.shows("broker, Unacknowledged", 2)
    w.shows("broker, Unacknowledged, by queue", {"millrace.run-large": 2})
    assert w.prometheus.ask('rabbitmq_detailed_queue_messages_ready{queue=~".*lane.*"} > 0')
    assert len(w.prometheus.panel("broker, Ready, by queue")) == 10  # six kinds, the pool, delay, due and dead
    eventually(lambda: {"": count_consumers(w)} == w.prometheus.panel("broker, Consumers"), 60, every=3)


def check_all_panels_have_data(w):
    for one in of_dashboards("1h"):
        if not is_canned(one):
            eventually(lambda query=one.text: any(math.isfinite(n) for _, n in w.prometheus.ask(query)), what=one)


def check_errors_of_senders_raise_no_alarm(w):
    for _ in range(50):
        refused(w.call("POST", "/jobs/spin?seconds=soon"), 400, "bad-parameter")
    w.submit("bob", 2, "run", arg=["false"], attempts=1)
    w.shows("fleet, Failed in the last hour", 2)
    w.suffers()


def check_failing_jobs(w):
    jobs = w.submit("bob", 10, "run", arg=["false"], attempts=1)
    w.shows("fleet, Failed in the last hour", 12)
    w.suffers("JobsFailing")
    assert w.call("POST", f"/jobs/{jobs[0]}/retry").ok
    w.shows("fleet, Failed in the last hour", 13)


def check_lost_messages(w):
    w.submit("ann", 5, "spin", seconds=1)
    w.shows("broker, Ready", 321)
    purge(w.fleet.servers, "spin")
    eventually(lambda: pass_time(w.store, 31_000, "spin") or w.is_true("MessagesLost"), 90, every=5)
    w.shows("fleet, Lost messages", {"again": 5})


def check_bundles(w):
    w.submit("ann", 2500, "hash", iterations=1)  # without a worker, bundles begin after 1,000 messages
    w.shows("fleet, Backlog", {"run": 316, "spin": 5, "hash": 2500})
    with w.fleet.servers.amqp() as connection:
        singles, bundles = (connection.channel().queue_declare(queue, passive=True).method.message_count
                            for queue in ("millrace.hash", "millrace.hash.bundles"))
    assert bundles
    w.shows("broker, Ready", 321 + singles + bundles)


def check_full_blob_store(w):
    assert w.call("PUT", "/blobs", data=bytes(QUOTA * 15 // 16)).ok
    eventually(lambda: ({"limit": "quota"}, pytest.approx(15 / 16, abs=0.01)) in w.is_true("BlobsNearlyFull"), 30, 0.5)


def check_full_redis(w):
    w.store.setrange("ballast", 64 << 20, "x")  # what the fleet can free is small beside it
    used = w.store.info("memory")["used_memory"]
    w.store.config_set("maxmemory", int(used / 0.96))
    eventually(lambda: w.is_true("RedisNearlyFull"), 30, every=0.5)
    assert not w.is_true("SubmitsRefused")
    w.store.config_set("maxmemory", used // 2)
    assert {one["error"]["code"] for one in w.batch("bob", 215, "spin", seconds=1)} == {"store-full"}
    eventually(lambda: w.is_true("SubmitsRefused"), 30, every=0.5)
    eventually(lambda: w.prometheus.number("sum(millrace_submits_refused_total)") == 215, 30, every=0.5)


def test_panels_show_the_load_and_alarms_notice_each_fault(watched):
    watched.suffers()
    check_real_durations(watched)
    check_injected_durations(watched)
    check_backlog(watched)
    check_all_panels_have_data(watched)
    check_errors_of_senders_raise_no_alarm(watched)
    check_failing_jobs(watched)
    check_lost_messages(watched)
    check_bundles(watched)
    check_full_blob_store(watched)
    check_full_redis(watched)
