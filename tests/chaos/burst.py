# SPDX-License-Identifier: Apache-2.0
"""One round of load and faults."""

import threading
import time
from dataclasses import dataclass

from check import LOST_SECONDS, Check
from client import Client, Unanswered
from harness import patience
from hit_programs import Busy
from ledger import Ledger
from loads import User
from plan import BURST_SECONDS, plan

USERS = 10
PULL_SECONDS = 0.2
GIVE_UP_SECONDS = 90  # after the burst, on a quiet machine: who has no answer by then will get none


@dataclass
class Struck:
    """A fault as it was."""

    fault: str
    ended: float = 0.0  # time.time()


class Burst:
    def __init__(self, stage, seed, number, faults, loads):
        self.stage, self.seed, self.number, self._loads = stage, seed, number, loads
        self.ledger = Ledger()
        self.struck = []
        self._faults = {fault.name: fault for fault in faults}
        self._over = threading.Event()
        self._waiting_since = float("inf")  # monotonic; for the last answers

    def run(self):
        """Load and faults, then all is well again. Returns the check."""
        # After a loss of data, late copies of the last burst's messages may still be counted as new jobs.
        before = None if self.stage.has_forgotten() else self.stage.counts()
        self.stage.lost.clear()
        threads = [threading.Thread(target=self._use, args=(number,), daemon=True) for number in range(USERS)]
        threads.append(threading.Thread(target=self._pull, daemon=True))
        for thread in threads:
            thread.start()
        self._strike_all()
        self._over.set()
        self.stage.heal()
        self._waiting_since = time.monotonic()
        for thread in threads:
            thread.join()
        check = Check(self.stage, self.ledger, self.seed.dice(self.number, "client", "check"), before)
        check.run()
        return check

    # ---- clients

    def _client(self, *names):
        dice = self.seed.dice(self.number, "client", *names)
        return Client(self.stage.urls, dice, self._is_given_up)

    def _is_given_up(self):
        # A client that hears of a lost message sends its job again: `millrace map` does.
        seconds = GIVE_UP_SECONDS + (LOST_SECONDS if self.stage.lost else 0)
        return time.monotonic() > self._waiting_since + seconds * patience()

    def _use(self, number):
        dice = self.seed.dice(self.number, "user", number)
        user = User(self._client(number), dice, self.ledger, self.stage)
        functions, weights = zip(*self._loads)
        while not self._over.is_set():
            load, = dice.choices(functions, weights)
            try:
                load(user)
            except Unanswered as error:
                self.ledger.surprises.append(f"{load.__name__}: no gateway answers any more: {error}")
            except Exception as error:  # an answer that no client expects
                self.ledger.surprises.append(f"{load.__name__}: {error!r}")
        user.client.close()

    def _pull(self):
        client = self._client("pull")
        number = 0
        while not self._over.wait(PULL_SECONDS):
            number += 1
            key = f"{self.seed} {self.number} {number}"
            try:
                self.ledger.hand_out(client.ask("POST", "/pullCompleted?top=1000", idempotency_key=key).json())
            except Exception as error:
                self.ledger.surprises.append(f"pullCompleted: {error!r}")
        client.close()

    # ---- faults

    def _strike_all(self):
        start = time.monotonic()
        strikes = []
        for strike in plan(self.seed, self.number, list(self._faults.values())):
            time.sleep(max(0.0, start + strike.at - time.monotonic()))
            strikes.append(self.stage.hands.submit(self._strike, strike))
        time.sleep(max(0.0, start + BURST_SECONDS - time.monotonic()))
        for strike in strikes:
            strike.result()

    def _strike(self, strike):
        try:
            with self._faults[strike.fault].strike(self.stage, self.seed.dice(strike.dice)):
                time.sleep(strike.seconds)
        except Busy:
            return
        self.struck.append(Struck(strike.fault, time.time()))
