# SPDX-License-Identifier: Apache-2.0
"""One round of load and faults."""

import threading
import time
from dataclasses import dataclass

from check import LOST_SECONDS, STALL_SECONDS, Check, scaled_stall
from client import Client
from program_faults import Busy, Unexpected
from ledger import Ledger
from light_traffic import LightTraffic
from loads import User, removals
from plan import BURST_SECONDS, plan
from pool_loads import change_pool, pool_growing

USERS = 10
PULL_SECONDS = 0.2
# If the first load is chosen, the second runs at this interval. So each restart meets the messages of removed jobs.
REPEATED = ((pool_growing, change_pool, 4), (removals, removals, 1))
GIVE_UP_SECONDS = 45  # clients wait for the time of a stall and this much more; longer on a busy machine
SERVER_FAULTS = ("broker-", "queue-", "store-", "redis-", "host-", "power-")  # after these, messages may be missing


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
        for chosen, load, seconds in REPEATED:
            if chosen in dict(self._loads):
                threads.append(threading.Thread(target=self._repeat, args=(load, seconds), daemon=True))
        for thread in threads:
            thread.start()
        self._inject_all()
        self._over.set()
        self.testbed.restore()
        self._waiting_since = time.monotonic()
        traffic = LightTraffic(self._user("traffic"))
        for thread in threads:
            thread.join()
        check = Check(self.testbed, self.ledger, self.seed.rng(self.number, "client", "check"), before,
                      self._stall_seconds())
        check.run(traffic)
        return check

    def _stall_seconds(self):
        return LOST_SECONDS if any(each.fault.startswith(SERVER_FAULTS) for each in self.injected) else STALL_SECONDS

    # ---- clients

    def _client(self, *names):
        rng = self.seed.rng(self.number, "client", *names)
        return Client(self.testbed.urls, rng, self._should_give_up)

    def _should_give_up(self):
        return time.monotonic() > self._waiting_since + scaled_stall(self._stall_seconds() + GIVE_UP_SECONDS)

    def _user(self, name):
        return User(self._client(name), self.seed.rng(self.number, "user", name), self.ledger, self.testbed)

    def _run_user(self, number):
        user = self._user(number)
        functions, weights = zip(*self._loads)
        while not self._over.is_set():
            user.run(*user.rng.choices(functions, weights))
        user.client.close()

    def _repeat(self, load, seconds):
        """The other users may wait for long jobs most of the time, and never draw this load."""
        user = self._user(load.__name__)
        while not self._over.wait(seconds):
            user.run(load)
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
