# SPDX-License-Identifier: Apache-2.0
"""Keeps every queue in use after a burst, because a fleet must repair its losses without ever being idle."""

import itertools
import threading

import loads
import pool_loads
from lost_jobs import MINUTE, pass_time
from stores import QUEUES

PAUSE_SECONDS = 0.5


def short_spin(user):
    user.submit("spin", b"", None, seconds=0.01)


LOADS = (loads.User.hash, loads.product, short_spin, loads.image, loads.command, loads.sent_program,
         pool_loads.pool_by_name)


class LightTraffic:
    """It pauses if Redis has lost data and jobs lack a copy: such a job fails only if its queues stay empty."""

    def __init__(self, user):
        self._user, self._over = user, threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def stop(self):
        self._over.set()
        self._thread.join()

    def _run(self):
        loads_in_turn = itertools.cycle(LOADS)
        while not self._over.wait(PAUSE_SECONDS):
            self._user.run(shorten_wait if lacks_copies(self._user.testbed) else next(loads_in_turn))
        self._user.client.close()


def lacks_copies(testbed):
    return testbed.store_lost_data() and testbed.store.without_copy()


def shorten_wait(user):
    """Once gateways have seen a queue empty for one minute, this skips the rest of the ten that they wait."""
    store = user.testbed.store.client()
    for queue in QUEUES:
        idle, looked = store.hmget(f"work:lost:{queue}", "idle", "looked")
        if idle and MINUTE < int(looked) - int(idle) < 10 * MINUTE:
            pass_time(store, 10 * MINUTE, queue)
