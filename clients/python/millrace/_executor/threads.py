# SPDX-License-Identifier: Apache-2.0
"""A small pool of daemon threads. ThreadPoolExecutor refuses work once Python exits, while calls may still end."""
from __future__ import annotations

import threading
from collections.abc import Callable
from queue import Empty, SimpleQueue

NAME = "millrace"
IDLE_SECONDS = 2  # an idle thread exits after this time, because joblib never shuts an executor down


def start(function: Callable[[], object]) -> None:
    threading.Thread(target=function, name=NAME, daemon=True).start()


def is_ours() -> bool:
    """Whether this is a thread of an executor, where the callbacks of futures run."""
    return threading.current_thread().name == NAME


class Threads:
    """Runs functions on at most `limit` threads, which start when they are needed."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._work: SimpleQueue[Callable[[], object] | None] = SimpleQueue()
        self._lock = threading.Lock()
        self._threads = self._unfinished = 0

    def run(self, function: Callable[[], object]) -> None:
        """function must not raise."""
        with self._lock:
            self._unfinished += 1
            is_needed = self._threads < min(self._unfinished, self._limit)
            self._threads += is_needed
            self._work.put(function)
        if is_needed:
            try:
                start(self._serve)
            except RuntimeError:  # from 3.12 on, Python starts no thread while it exits
                self._serve(seconds=0)

    def stop(self) -> None:
        """Makes the idle threads exit now."""
        with self._lock:
            for _ in range(self._threads):
                self._work.put(None)

    def _serve(self, seconds: float = IDLE_SECONDS) -> None:
        while True:
            if self._run_next(seconds):
                continue
            with self._lock:
                if self._unfinished < self._threads:
                    self._threads -= 1
                    return

    def _run_next(self, seconds: float) -> bool:
        try:
            function = self._work.get(timeout=seconds)
        except Empty:
            return False
        if function:
            function()
            with self._lock:
                self._unfinished -= 1
        return function is not None
