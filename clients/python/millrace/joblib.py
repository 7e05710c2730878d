# SPDX-License-Identifier: Apache-2.0
"""Importing this module makes the fleet a backend of joblib, and so of scikit-learn:

    import joblib
    import millrace.joblib

    with joblib.parallel_backend("millrace"):
        GridSearchCV(model, grid, n_jobs=-1).fit(x, y)

joblib gives one backend to all Parallel objects of a `with` block, and does not tell it which of them aborts. So each
Parallel gets a copy of the backend. The copies share the Executors, and thereby the processes on the workers.
"""
from __future__ import annotations

import copy
import functools
import sys
from collections.abc import Callable
from typing import Any

import joblib
from joblib._parallel_backends import AutoBatchingMixin, FallbackToBackend, ParallelBackendBase, SequentialBackend

from ._executor.dispatcher import is_ctrl_c
from ._pickles.records import Call, Series
from .executor import Executor
from .futures import Future
from .pool import timeout_error
from .rebuild import call_in_chunk

AHEAD = 20  # calls per slot that joblib dispatches before the first has finished
# What Parallel passes to every backend. Since joblib 1.5 it also passes its unknown arguments.
JOBLIB_OPTIONS = {"context", "max_nbytes", "mmap_mode", "prefer", "require", "temp_folder", "verbose"}


class Batches:
    """The batches of one call of a Parallel."""

    def __init__(self, executor: Executor) -> None:
        self.executor = executor
        self._series: Series | None = Series(is_steady=False)  # None once the call is over
        self._unfinished: set[Future[Any]] = set()

    def add(self, batch: Any, on_done: Callable[[Future[Any]], None]) -> Future[Any]:
        if self.executor._session.delivery.collector:
            batch.items = [(call_in_chunk, (function, *args), kwargs) for function, args, kwargs in batch.items]
        future = self.executor.add(Call(batch, (), {}), self._series)
        self._unfinished.add(future)
        future.add_done_callback(functools.partial(self._finish, on_done))
        if not self._series:  # another thread has ended the call meanwhile
            self.executor.cancel([future])
        return future

    def _finish(self, on_done: Callable[[Future[Any]], None], future: Future[Any]) -> None:
        self._unfinished.discard(future)
        if self._series:  # else joblib 1.2 would dispatch another batch for each cancelled one
            on_done(future)

    def check_files(self) -> None:
        """Raises for a mixed Zarr array, unless the call was aborted."""
        if self._series and not self._unfinished and (collector := self.executor._session.delivery.collector):
            collector.end_reading(self._series)

    def end(self) -> list[Future[Any]]:
        """Stops the callbacks and frees the snapshots. Returns the unfinished batches."""
        series, self._series = self._series, None
        self.executor._session.delivery.end_calls(series)
        return list(self._unfinished)


class FleetBackend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]  # joblib has no types
    """options: as for Executor."""

    default_n_jobs = -1  # with joblib's 1, parallel_config("millrace") would compute in this process
    supports_retrieve_callback = True  # for Parallel(return_as="generator")
    supports_timeout = True
    MIN_IDEAL_BATCH_DURATION = 0.5  # seconds; a round trip costs some hundredths

    def __init__(self, nesting_level: int | None = None, inner_max_num_threads: int | None = None,
                 **options: Any) -> None:
        super().__init__(nesting_level=nesting_level, inner_max_num_threads=inner_max_num_threads)
        self.parallel: Any = None
        self._options = options
        self._executors: dict[int | None, Executor] = {}  # by max_workers
        self._max_workers: int | None = None
        self._batches: Batches | None = None

    def _executor(self, max_workers: int | None) -> Executor:
        if max_workers not in self._executors:
            options: dict[str, Any] = {"max_workers": max_workers, **self._options}
            self._executors[max_workers] = Executor(**options)
        return self._executors[max_workers]

    def configure(self, n_jobs: int = 1, parallel: Any = None, **options: Any) -> int:
        if n_jobs in (1, None):
            raise FallbackToBackend(SequentialBackend(nesting_level=self.nesting_level))
        if parallel is not self.parallel:
            raise FallbackToBackend(self._copy_for(parallel, options))
        count = self.effective_n_jobs(n_jobs)
        self._max_workers = None if n_jobs == -1 else count  # without a limit, the calls follow a fleet that grows
        if parallel and str(parallel.pre_dispatch).replace(" ", "") == "2*n_jobs":  # too few to put several into a job
            parallel.pre_dispatch = f"{AHEAD}*n_jobs"
        return count

    def _copy_for(self, parallel: Any, options: dict[str, Any]) -> FleetBackend:
        backend = copy.copy(self)
        backend.parallel, backend._batches = parallel, None
        if more := {name: value for name, value in options.items() if name not in JOBLIB_OPTIONS}:
            backend._options, backend._executors = {**self._options, **more}, {}
        return backend

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """-1 means all slots of the fleet. Returns at least 2 unless n_jobs is 1, which joblib runs locally."""
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        if n_jobs is None or n_jobs == 1:
            return 1
        return max(2, n_jobs if n_jobs > 0 else self._executor(None).slots() + 1 + n_jobs)

    def start_call(self) -> None:
        self._batches = Batches(self._executor(self._max_workers))

    def stop_call(self) -> None:
        try:
            if self._batches:
                self._batches.check_files()
        finally:
            self.abort_everything()  # joblib 1.2 does not abort if it is interrupted while it dispatches
            if self._batches and self._batches.executor in self._executors.values():
                self._batches.executor.forget_arrays()

    def terminate(self) -> None:
        self.reset_batch_stats()

    def submit(self, func: Any, callback: Callable[[Any], Any] | None = None) -> Any:
        """func: a batch of calls."""
        assert self._batches, "joblib calls start_call() first"
        return Result(self._batches.add(func, functools.partial(self._finish, len(func), callback)))

    apply_async = submit  # its name before joblib 1.5

    def _finish(self, batch_size: int, callback: Callable[[Any], Any] | None, future: Future[Any]) -> None:
        """Reports a batch's run time on the worker. joblib's own timing includes queueing, and makes batches too
        small."""
        if future.seconds is not None:
            super().batch_completed(batch_size, future.seconds)
        if callback:
            callback(future)

    def batch_completed(self, batch_size: int, duration: float) -> None:
        """Ignores joblib's timing; _finish reports the run time instead."""

    def retrieve_result_callback(self, future: Future[Any]) -> Any:
        return future.result()

    def abort_everything(self, ensure_ready: bool = True) -> None:
        """Cancels the remaining calls, also running ones: after an error, a timeout, Ctrl-C or a closed generator."""
        if not self._batches or not (unfinished := self._batches.end()):
            return
        if is_ctrl_c(sys.exception()):  # it may have left a lock of the Executor held
            self._executors.pop(self._max_workers, None)
            self._batches.executor.abort()
        else:
            self._batches.executor.cancel(unfinished)

    def get_nested_backend(self) -> tuple[Any, int | None]:
        """Nested Parallel calls run sequentially, because a call has one slot on its worker."""
        return SequentialBackend(nesting_level=(self.nesting_level or 0) + 1), None


class Result:
    """What joblib 1.2 waits for. Later versions take the result in the callback."""

    def __init__(self, future: Future[Any]) -> None:
        self._future = future

    def get(self, timeout: float | None = None) -> Any:
        try:
            self._future.exception(timeout)
        except TimeoutError:
            raise timeout_error() from None
        return self._future.result()


joblib.register_parallel_backend("millrace", FleetBackend)
