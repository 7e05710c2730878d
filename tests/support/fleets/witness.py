# SPDX-License-Identifier: Apache-2.0
"""A client that loads a local fleet, notes all that it was promised, and later checks each promise by its own ids."""

import concurrent.futures
import contextlib
import hashlib
import os
import random
import subprocess
import sys
import threading
import time

import requests

from cli import Client
from harness import REPOSITORY, eventually, patience

SIZES = 10, 1000, 16 << 10, 256 << 10
RUNS = 6
PAUSE_SECONDS = 0.15
END_SECONDS = 300  # a lost message is published again within three minutes
# An Executor would hide a lost job by submitting its calls again.
NO_RESUBMITS = "import millrace._executor.dispatcher\nmillrace._executor.dispatcher.LOSSES_MAX = 0\n"


class Witness:
    def __init__(self, local):
        self._local = local
        self._client = Client(local.url, XDG_CONFIG_HOME=local.config, PYTHONPATH=f"{REPOSITORY}/clients/python")
        self.results, self.cancelled, self.groups = {}, [], []

    @contextlib.contextmanager
    def traffic(self):
        """Hashes, products and cancels, whenever the fleet takes them."""
        def repeat(step):
            while not stop.wait(PAUSE_SECONDS):
                with contextlib.suppress(requests.RequestException):  # no answer, so no promise
                    step()

        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(3) as threads:
            loops = [threads.submit(repeat, step) for step in (self._hash, self._product, self._cancel)]
            try:
                yield
            finally:
                stop.set()
        for loop in loops:
            loop.result()

    def await_promises(self, count):
        results, cancelled = len(self.results), len(self.cancelled)
        eventually(lambda: len(self.results) >= results + count and len(self.cancelled) > cancelled, deadline=120)

    def start_groups(self):
        """A sweep, and a map of Python calls."""
        name = f"g{len(self.groups)}"
        self._python(f"map(lambda n: time.sleep(0.3) or n, range({RUNS}), name='{name}-calls', detach=True)")
        self._client.run("sweep", "--name", name, "--detach", "--array", f"1-{RUNS}", "--",
                         "sh", "-c", "sleep 0.3; echo $0", "{index}")
        self.groups.append(name)

    def check(self):
        """Call during traffic. Fails if an earlier job is lost, stuck, wrong or no longer cancelled."""
        results, cancelled = dict(self.results), list(self.cancelled)
        deadline = time.monotonic() + END_SECONDS * patience()
        wanted = dict.fromkeys(results, "completed") | dict.fromkeys(cancelled, "cancelled")
        broken = {job: f"{state}, not {wanted[job]}" for job in wanted
                  if (state := self._end(job, deadline if job in results else 0)) != wanted[job]}
        broken |= {job: "wrong" for job in results if job not in broken and not self._has_result(job, results[job])}
        assert not broken, f"{len(broken)} of {len(wanted)} jobs"
        for name in self.groups:
            printed = self._client.out("results", "--wait", name, timeout=END_SECONDS * patience())
            assert printed.split() == [str(index + 1) for index in range(RUNS)]
            assert self._python(f"attach('{name}-calls')", show="list") == f"{list(range(RUNS))}\n"
        print(f"kept: {len(results)} results, {len(cancelled)} cancels, {len(self.groups)} sweeps and maps")

    def _call(self, method, path, **more):
        answer = self._local.call(method, path, **more)
        answer.raise_for_status()
        return answer

    def _hash(self):
        data = os.urandom(random.choice(SIZES))
        job = self._call("POST", "/jobs/hash?iterations=1", data=data).json()["id"]
        self.results[job] = hashlib.sha512(data).digest()

    def _product(self):
        number = random.randrange(1000)
        job = self._call("POST", "/jobs/matrix", json={"A": [[number, 1]], "B": [[2], [3]]}).json()["id"]
        self.results[job] = [[2 * number + 3]]

    def _cancel(self):
        job = self._call("POST", "/jobs/spin?seconds=1").json()["id"]
        self._call("DELETE", f"/jobs/{job}")
        self.cancelled.append(job)

    def _python(self, call, show="id"):
        code = f"{NO_RESUBMITS}import time\nwith millrace.Executor() as fleet: print({show}(fleet.{call}))"
        return subprocess.check_output([sys.executable, "-c", code], env=self._client.env, cwd=self._local.config,
                                       text=True, timeout=END_SECONDS * patience())

    def _end(self, job, deadline):
        """Its last state, or the status of the refusal."""
        while True:
            is_late = time.monotonic() > deadline
            answer = self._local.call("GET", f"/jobs/{job}" + ("" if is_late else "?wait=5"))
            state = answer.json()["state"] if answer.ok else answer.status_code
            if is_late or state not in ("pending", "in-progress", "retrying", 503):
                return state

    def _has_result(self, job, expected):
        is_hash = isinstance(expected, bytes)
        answer = self._call("GET", f"/jobs/{job}/result",
                            headers={"Accept": "application/octet-stream" if is_hash else "application/json"})
        return (answer.content if is_hash else answer.json()["C"]) == expected
