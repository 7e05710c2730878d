# SPDX-License-Identifier: Apache-2.0
"""Importing this module makes the fleet a backend of joblib, and so of scikit-learn:

    import joblib
    import millrace.joblib

    with joblib.parallel_backend("millrace"):
        GridSearchCV(model, grid, n_jobs=-1).fit(x, y)
"""
from __future__ import annotations

import functools
import sys
from collections.abc import Callable
from typing import Any
from weakref import WeakSet

import joblib
from joblib._parallel_backends import AutoBatchingMixin, FallbackToBackend, ParallelBackendBase, SequentialBackend

from .executor import Executor, Future, is_ctrl_c
from .packing import Call, Series

AHEAD = 20  # calls per slot that joblib dispatches before the first has finished


class FleetBackend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]  # joblib has no types
    """options: as for Executor."""

    default_n_jobs = -1  # with joblib's 1, parallel_config("millrace") would compute in this process
    supports_retrieve_callback = True  # for Parallel(return_as="generator")
    supports_timeout = True
    MIN_IDEAL_BATCH_DURATION = 0.5  # seconds; a round trip costs some hundredths

    def __init__(self, nesting_level: int | None = None, inner_max_num_threads: int | None = None,
                 **options: Any) -> None:
        super().__init__(nesting_level=nesting_level, inner_max_num_threads=inner_max_num_threads)
        self._options = options
        self._series = Series(is_steady=False)
        self._futures: WeakSet[Future[Any]] = WeakSet()

    @functools.cached_property
    def _executor(self) -> Executor:
        """Shared by all calls of Parallel in a `with` block."""
        return Executor(**self._options)

    def configure(self, n_jobs: int = 1, parallel: Any = None, **_: Any) -> int:
        if n_jobs == 1:
            raise FallbackToBackend(SequentialBackend(nesting_level=self.nesting_level))
        self.parallel = parallel
        if parallel and str(parallel.pre_dispatch).replace(" ", "") == "2*n_jobs":  # too few to put several into a job
            parallel.pre_dispatch = f"{AHEAD}*n_jobs"
        return self.effective_n_jobs(n_jobs)

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """-1 means all slots of the fleet. Returns at least 2 unless n_jobs is 1, which joblib runs locally."""
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 has no meaning")
        if n_jobs is None or n_jobs == 1:
            return 1
        return max(2, n_jobs if n_jobs > 0 else self._executor.slots() + 1 + n_jobs)

    def start_call(self) -> None:
        self._series = Series(is_steady=False)

    def stop_call(self) -> None:
        self._series = Series(is_steady=False)  # frees the snapshots
        if "_executor" in vars(self):
            self._executor.forget_arrays()

    def submit(self, func: Any, callback: Callable[[Any], Any] | None = None) -> Any:
        """func: a batch of calls."""
        future: Any = self._executor.add(Call(func, (), {}), self._series)
        future.get = future.result  # used by joblib before 1.3
        future.add_done_callback(functools.partial(self._measure, len(func)))
        self._futures.add(future)
        if callback:
            future.add_done_callback(callback)
        return future

    apply_async = submit  # its name before joblib 1.5

    def retrieve_result_callback(self, future: Future[Any]) -> Any:
        return future.result()

    def _measure(self, batch_size: int, future: Future[Any]) -> None:
        """Reports a batch's run time on the worker. joblib's own timing includes queueing, and makes batches too
        small."""
        if future.seconds is not None:
            super().batch_completed(batch_size, future.seconds)

    def batch_completed(self, batch_size: int, duration: float) -> None:
        """Ignores joblib's timing; _measure reports the run time instead."""

    def abort_everything(self, ensure_ready: bool = True) -> None:
        """Cancels the remaining calls, after one has failed or the user has pressed Ctrl-C."""
        for future in list(self._futures):
            future.cancel()
        if is_ctrl_c(sys.exception()) and "_executor" in vars(self):
            self._executor.abort()  # or the program would wait for running jobs at exit
            del self._executor

    def get_nested_backend(self) -> tuple[Any, int | None]:
        """Nested Parallel calls run sequentially, because a call has one slot on its worker."""
        return SequentialBackend(nesting_level=(self.nesting_level or 0) + 1), None


joblib.register_parallel_backend("millrace", FleetBackend)
