# SPDX-License-Identifier: Apache-2.0
"""One round of load and faults."""

import threading
import time
from dataclasses import dataclass

from check import LOST_SECONDS, Check
from client import Client, Unanswered
from harness import patience
from program_faults import Busy, Unexpected
from ledger import Ledger
from loads import User
from plan import BURST_SECONDS, plan

USERS = 10
PULL_SECONDS = 0.2
GIVE_UP_SECONDS = 90  # a client stops retrying this long after the burst; longer on a busy machine


@dataclass
class InjectedFault:
    """A fault that was injected."""

    fault: str
    ended: float = 0.0  # time.time()


class Burst:
    def __init__(self, testbed, seed, number, faults, loads):
        self.testbed, self.seed, self.number, self._loads = testbed, seed, number, loads
        self.ledger = Ledger()
        self.injected = []
        self._faults = {fault.name: fault for fault in faults}
        self._over = threading.Event()
        self._waiting_since = float("inf")  # monotonic time at which the wait for the last responses began

    def run(self):
        """Runs the load and the faults, restores the fleet, and returns the finished Check."""
        # After a loss of data, late copies of the last burst's messages may still be counted as new jobs.
        before = None if self.testbed.store_lost_data() else self.testbed.counts()
        self.testbed.forget_losses()
        threads = [threading.Thread(target=self._run_user, args=(number,), daemon=True) for number in range(USERS)]
        threads.append(threading.Thread(target=self._pull, daemon=True))
        for thread in threads:
            thread.start()
        self._inject_all()
        self._over.set()
        self.testbed.restore()
        self._waiting_since = time.monotonic()
        for thread in threads:
            thread.join()
        check = Check(self.testbed, self.ledger, self.seed.rng(self.number, "client", "check"), before)
        check.run()
        return check

    # ---- clients

    def _client(self, *names):
        rng = self.seed.rng(self.number, "client", *names)
        return Client(self.testbed.urls, rng, self._should_give_up)

    def _should_give_up(self):
        # A client whose job fails with message-lost may submit it again, as `millrace map` does.
        seconds = GIVE_UP_SECONDS + (LOST_SECONDS if self.testbed.lost else 0)
        return time.monotonic() > self._waiting_since + seconds * patience()

    def _run_user(self, number):
        rng = self.seed.rng(self.number, "user", number)
        user = User(self._client(number), rng, self.ledger, self.testbed)
        functions, weights = zip(*self._loads)
        while not self._over.is_set():
            load, = rng.choices(functions, weights)
            try:
                load(user)
            except Unanswered as error:
                self.ledger.unexpected.append(f"{load.__name__}: no gateway answers any more: {error}")
            except Exception as error:  # a response that the load does not expect
                self.ledger.unexpected.append(f"{load.__name__}: {error!r}")
        user.client.close()

    def _pull(self):
        client = self._client("pull")
        number = 0
        while not self._over.wait(PULL_SECONDS):
            number += 1
            key = f"{self.seed} {self.number} {number}"
            try:
                self.ledger.add_pulled(client.request("POST", "/pullCompleted?top=1000", idempotency_key=key).json())
            except Exception as error:
                self.ledger.unexpected.append(f"pullCompleted: {error!r}")
        client.close()

    # ---- faults

    def _inject_all(self):
        start = time.monotonic()
        futures = []
        for planned in plan(self.seed, self.number, list(self._faults.values())):
            time.sleep(max(0.0, start + planned.at - time.monotonic()))
            futures.append(self.testbed.fault_threads.submit(self._inject, planned))
        time.sleep(max(0.0, start + BURST_SECONDS - time.monotonic()))
        for future in futures:
            future.result()

    def _inject(self, planned):
        try:
            with self._faults[planned.fault].inject(self.testbed, self.seed.rng(planned.seed)):
                time.sleep(planned.seconds)
        except Busy:
            return
        except Unexpected as error:
            self.ledger.unexpected.append(f"{planned.fault}: {error}")
        self.injected.append(InjectedFault(planned.fault, time.time()))
