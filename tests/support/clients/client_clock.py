# SPDX-License-Identifier: Apache-2.0
"""A clock for the Python client that advances only when the client or the test sleeps."""

import threading
import time


class Clock:
    """Threads of earlier tests may still be retrying their requests, so they keep the real time."""

    def __init__(self, monkeypatch):
        self.now, self.pauses = 0, []
        self._earlier = set(threading.enumerate()) - {threading.current_thread()}
        for module in "_http.patience", "_http.gateways", "_executor.slots":
            monkeypatch.setattr(f"millrace.{module}.time", self)

    def monotonic(self):
        return time.monotonic() if threading.current_thread() in self._earlier else self.now

    def sleep(self, seconds):
        if threading.current_thread() in self._earlier:
            time.sleep(seconds)
        else:
            self.now += seconds
            self.pauses.append(seconds)
