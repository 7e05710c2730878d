# SPDX-License-Identifier: Apache-2.0
"""A host with the Redis primary, a gateway and a worker dies under load, while replication is 200 ms behind.

No program of that host replays anything. Jobs are judged by the ids and the answers that the client got, since the
fleet's own counters roll back with the records."""

import contextlib
import hashlib
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from harness import BUILD, TERMINAL, eventually, patience
from library_fleet import start_fleet
from replicated import Replicated
from witness import NO_RESUBMITS

LAG_SECONDS = 0.2
SIZES = (10, 1000, 16 << 10, 256 << 10)
SUBMITS_MAX = 200  # of each thread before one death
RUNS = 8
CALLS = f"""{NO_RESUBMITS}
with millrace.Executor() as pool:
    print(*pool.map(abs, range(-{RUNS}, 0), chunksize=1))
"""


class Client:
    """`expected` has, for each accepted job, a part of its result, or None if its cancel was answered."""

    def __init__(self, fleet):
        self.fleet, self.expected = fleet, {}

    def hash(self, size):
        data = os.urandom(size)
        self.expected[self.fleet.submit_hash(data)] = hashlib.sha512(data).hexdigest()

    def product(self):
        factor = 1000 + len(self.expected)
        self.expected[self.fleet.submit_matrix([[factor]], [[1001]])] = str(factor * 1001)

    def cancel(self, job):
        assert self.fleet.call("DELETE", f"/jobs/{job}").status_code == 202
        self.expected[job] = None

    @contextlib.contextmanager
    def submitting(self):
        is_over = threading.Event()

        def repeat(submit, *arguments):
            for _ in range(SUBMITS_MAX):
                with contextlib.suppress(requests.RequestException, AssertionError):  # no 202, so no promise
                    submit(*arguments)
                if is_over.wait(0.1):
                    return

        with ThreadPoolExecutor(len(SIZES) + 1) as threads:
            loops = [threads.submit(repeat, self.product), *(threads.submit(repeat, self.hash, size) for size in SIZES)]
            try:
                yield
            finally:
                is_over.set()
        for loop in loops:
            loop.result()

    def verdict(self, job):
        state = (self.fleet.job(job) or {}).get("state")
        if self.expected[job] is None:
            return "" if state == "cancelled" else "uncancelled"
        if state not in TERMINAL:
            return "stuck" if state else "lost"
        return "" if state == "completed" and self.expected[job] in self.fleet.result(job).text else "wrong"

    def assert_all_right(self):
        verdicts = dict.fromkeys(self.expected)

        def is_settled():
            nonlocal verdicts
            verdicts = {job: verdict for job in verdicts if (verdict := self.verdict(job))}
            return set(verdicts.values()) != {"stuck"}
        eventually(is_settled, deadline=120, every=0.5, what="no job is stuck")
        assert not verdicts


@contextlib.contextmanager
def sweep_and_calls(fleet, folder):
    """Both have begun when the block starts, and must give all their results after it."""
    numbers = [str(number) for number in range(1, RUNS + 1)]
    commands = [f"{BUILD}/millrace", "sweep", "--", "echo", ":::", *numbers], [sys.executable, "-c", CALLS]

    def groups():
        return len({line.get("group") for line in fleet.gateways[0].events("job-accepted", kind="run")} - {None})

    before = groups()
    clients = [subprocess.Popen(command, env=fleet.client, cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                text=True) for command in commands]
    try:
        eventually(lambda: groups() >= before + len(clients), deadline=60, every=0.1)
        yield
        for client in clients:
            printed = client.communicate(timeout=120 * patience())[0]
            assert (client.returncode, sorted(printed.split())) == (0, numbers)
    finally:
        for client in clients:
            client.kill()
            client.wait()


def die_once(fleet, nodes, client, folder):
    programs, gateway = (fleet.gateways[0], fleet.workers[0]), fleet.gateways[0]
    unwanted, enough = fleet.submit("spin", seconds=0, delay=3600), len(client.expected) + 20
    with contextlib.ExitStack() as later:
        with client.submitting():
            eventually(lambda: len(client.expected) >= enough, deadline=60)
            later.enter_context(sweep_and_calls(fleet, folder))
            client.cancel(unwanted)
            for each in programs:  # so that they do nothing while the primary dies
                each.process.signal(signal.SIGSTOP)
            for each in nodes.primary, *programs:
                each.kill9()
        nodes.fail_over()
        for each in programs:
            each.start()
        gateway.wait_ready()
        client.assert_all_right()


@pytest.mark.parametrize("deaths", [1, pytest.param(10, marks=[pytest.mark.part("long"), pytest.mark.timeout(3600)])])
def test_no_job_is_lost_and_no_cancel_undone(servers, make_fleet, tmp_path, deaths):
    (tmp_path / "client").mkdir()
    with contextlib.closing(Replicated(servers, tmp_path, 3)) as nodes:
        nodes.stream.delay_s = LAG_SECONDS
        fleet = start_fleet(lambda on, **env: make_fleet(on, MILLRACE_REDIS_URL=nodes.url, **env), servers, tmp_path,
                            sys.executable, slots=())
        fleet.start_worker(MILLRACE_SLOTS=4)
        fleet.start_worker()  # on another host
        client = Client(fleet)
        for _ in range(deaths):
            die_once(fleet, nodes, client, tmp_path / "client")
        print(f"{len(client.expected) - deaths} jobs and {deaths} cancels, besides sweeps and calls")
        fleet.stop()
