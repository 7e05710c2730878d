# SPDX-License-Identifier: Apache-2.0
"""Moves the calls of an Executor through the fleet, with the same few threads for any number of slots.

    add() -> backlog -> the sender submits jobs -> the follower reads their ends -> a finisher completes the futures

A call with unfinished futures as arguments enters the backlog when they are done. The calls that a job did not start,
and those of a job that failed or was lost, return to it. Futures are completed without the lock, because their
callbacks may submit. The threads exit when there is no work.
"""
from __future__ import annotations

import atexit
import functools
import math
import os
import sys
import threading
import time
from collections.abc import Iterable, Sequence
from concurrent.futures import CancelledError
from contextlib import AbstractContextManager, suppress
from queue import Empty, SimpleQueue
from typing import Any

from .. import futures
from .._http.patience import cleanup
from ..errors import GatewayAway, JobCancelled, Refused
from ..futures import Future
from ..group import wait_for_jobs
from ..progress import Progress
from ..unpacking import RemoteTraceback
from . import threads
from .backlog import Backlog, Batch, Task
from .delivery import Delivery, JobLost
from .ends import End, Ends
from .slots import Slots

AHEAD = 2  # jobs per slot: one running, one queued
JOBS_MIN = 4  # gives an autoscaled fleet a backlog
FINISHERS = 8  # threads that download results and run callbacks
WAITING_BYTES = 512 * 1024 ** 2  # of pickled, unsent calls; above it, submit() blocks
WAITING_SECONDS = 60  # limit for that: the threads may be in callbacks that need a lock of the submitting thread
ABORT_SECONDS = 3  # how long the cleanup after Ctrl-C may take
CHECK_SECONDS = 10  # a job without an end is looked up this often: the fleet may have lost it, or its end
CHECKS_MAX = 20  # jobs per round of look-ups
CHECK_GROWTH_SECONDS = 1  # instead of CHECK_SECONDS, while calls may be waiting for jobs that have left the pool
CHECK_NO_SLOTS_SECONDS = 0.1  # until a worker is listed, a submit or an end leads to a new count after this time
MOVED_MAX = 100  # so many jobs in other pools do not hold up further calls
LOSSES_MAX = 3  # how often a call is sent again after a loss


class Dispatcher:
    def __init__(self, delivery: Delivery, slots: Slots, progress: Progress) -> None:
        self._delivery, self._slots, self._progress = delivery, slots, progress
        self._process = os.getpid()
        self._finishers = threads.Threads(FINISHERS)
        self._wakeups: SimpleQueue[None] = SimpleQueue()  # of the sender; unlike a Condition, it survives Ctrl-C
        self._has_ended = threading.Event()
        self._has_memory = threading.Event()
        self.is_closed = self.was_interrupted = self._has_had_calls = False
        self._lock = threading.RLock()  # guards the fields below
        self._backlog = Backlog()
        self._unfinished: set[Task] = set()
        self._jobs = 0  # from the backlog to their outcomes
        self._sent: dict[str, Batch] = {}  # by job id, until their ends are known
        self._moved: set[Batch] = set()  # those among the jobs that have grown into another pool
        self._early: dict[str, End] | None = None  # while a submit runs: the ends that arrive before its answer
        self._ends: Ends | None = None  # of the current follower
        self._has_sender = False
        self._next_check = 0.0
        atexit.register(self._close_at_exit)

    def is_in_this_process(self) -> bool:
        """After a fork, the calls, the group and the threads are the parent's."""
        return os.getpid() == self._process

    # -- adding and cancelling calls

    def check_open(self) -> None:
        if self.is_closed:
            raise RuntimeError("cannot schedule new futures after shutdown: make a new executor")

    def wait_for_memory(self) -> None:
        if self._backlog.bytes > WAITING_BYTES and self.is_in_this_process() and not threads.is_ours():
            self._has_memory.clear()
            if self._backlog.bytes > WAITING_BYTES:
                self._has_memory.wait(WAITING_SECONDS)

    def add(self, task: Task) -> None:
        with self._lock:
            self.check_open()
            self._unfinished.add(task)
            self._has_had_calls = True
            self._progress.add()
            if not task.snapshot.futures:
                self._enqueue(task)
            self._start_threads()
        if task.snapshot.futures:
            waiting = [task]  # emptied at the end of the wait, because a future keeps its callbacks
            task.future.add_done_callback(lambda _: self._end_wait(waiting, CancelledError()))
            self._await_arguments(waiting, list(task.snapshot.futures))

    def _await_arguments(self, waiting: list[Task], left: list[Future[Any]], _: object = None) -> None:
        """Queues the call when its arguments are done. If one has failed, the call fails with the same exception."""
        error = None
        while left and error is None:
            try:
                error = left[-1].exception(0)
                left.pop()
            except TimeoutError:
                left[-1].add_done_callback(functools.partial(self._await_arguments, waiting, left))
                return
            except (CancelledError, RuntimeError) as cancelled_or_forked:
                error = cancelled_or_forked
        left.clear()
        self._end_wait(waiting, error)

    def _end_wait(self, waiting: list[Task], error: BaseException | None) -> None:
        with self._lock:
            if waiting and error is None:
                self._enqueue(waiting.pop())
            elif waiting and error is not None:  # in another thread, or a long chain would overflow the stack
                self._finishers.run(functools.partial(self._fail, [waiting.pop()], error))

    def _enqueue(self, task: Task) -> None:
        """Call with the lock."""
        self._backlog.add(task)
        if self._wakeups.empty() and self._jobs < self._window():
            self._wake_sender()

    def cancel(self, unwanted: Iterable[Future[Any]]) -> None:
        """A job that also has other calls keeps running."""
        running = [future for future in list(unwanted) if not future.cancel()]
        for future in running:
            future.finish(None, CancelledError())
        batches = list(self._sent.values()) if running else []  # without the lock, as in abort()
        with self._cleanup():
            for batch in reversed(batches):  # else a queued job would start in the slot of a cancelled one
                self._cancel_if_unwanted(batch)

    def cancel_if_ctrl_c(self, error: BaseException, awaited: Iterable[Future[Any]]) -> None:
        """Call when error has ended the only wait for these calls. A call's own KeyboardInterrupt does not count."""
        if is_ctrl_c(error) and not isinstance(error.__cause__, RemoteTraceback) and self.is_in_this_process():
            self.was_interrupted = True
            self.cancel(awaited)

    def _cleanup(self, is_interrupted: bool = False) -> AbstractContextManager[None]:
        """Pool and joblib cancel their calls while they handle a KeyboardInterrupt."""
        return cleanup(is_interrupted or is_ctrl_c(sys.exc_info()[1]),
                       f"`millrace cancel {self._delivery.cursor.group.id}` ends the calls")

    def _cancel_if_unwanted(self, batch: Batch) -> None:
        if all(task.future.done() for task in batch.tasks):
            self._delivery.cancel_job(batch.job)

    # -- the sender

    def _start_threads(self) -> None:
        if not self._has_sender:
            self._has_sender = True
            threads.start(self._send_all)
            self._start_follower()

    def _wake_sender(self) -> None:
        if self._wakeups.empty():
            self._wakeups.put(None)

    def _window(self) -> int:
        """Returns how many jobs may be in the fleet. With max_workers each must be able to run at once."""
        wanted = max(AHEAD * self._slots.count + 1, JOBS_MIN)
        if self._delivery.can_grow:
            wanted += AHEAD * self._slots.larger + min(len(self._moved), MOVED_MAX)
        return min(wanted, self._slots.limit or wanted)

    def _send_all(self) -> None:
        while self._send_next() or self._wait_for_work():
            if self._unfinished and time.monotonic() > self._next_check:
                self._next_check = math.inf  # one round at a time: it may wait for a gateway
                self._finishers.run(self._check_jobs)
        if self.is_closed:
            self._end()
        else:
            self._delivery.disconnect()

    def _wait_for_work(self) -> bool:
        """Returns False if the sender should exit."""
        try:
            self._wakeups.get(timeout=0 if self.is_closed and not self._unfinished else threads.IDLE_SECONDS)
        except Empty:
            with self._lock:
                if not self._unfinished and (self.is_closed or self._next_check < math.inf):
                    self._has_sender = False
                    self._stop_follower()
                    self._finishers.stop()
                    return False
        return True

    def _send_next(self) -> bool:
        """Returns False if there was nothing to send."""
        batches, cancelled = self._take_batches()
        if cancelled:
            self._forget(cancelled)
        if batches:
            self._submit(batches)
        return bool(batches)

    def _take_batches(self) -> tuple[list[Batch], list[Task]]:
        """Also returns the calls that were cancelled in the backlog."""
        batches: list[Batch] = []
        cancelled: list[Task] = []
        with self._lock:
            slots = max(self._slots.count, 1)
            while self._jobs < self._window():
                if not (batch := self._backlog.take(slots, self._jobs - len(self._moved) < slots, len(batches))):
                    break
                taken, batch.tasks = batch.tasks, []
                for task in taken:
                    (batch.tasks if task.start() else cancelled).append(task)
                if batch.tasks:
                    batches.append(batch)
                    self._jobs += 1
            if self._backlog.bytes <= WAITING_BYTES and not self._has_memory.is_set():
                self._has_memory.set()
            self._early = {} if batches else None
        return batches, cancelled

    def _submit(self, batches: list[Batch]) -> None:
        start = time.monotonic()
        for batch, error in self._delivery.submit(batches):
            if error is not None:
                self._finishers.run(functools.partial(self._settle, batch, error))
                continue
            for task in batch.tasks:
                task.future.job = batch.job
            with self._lock:
                self._sent[batch.job] = batch
                if self._early and (end := self._early.pop(batch.job, None)):
                    self._on_end(end)
            self._cancel_if_unwanted(batch)
        with self._lock:
            self._backlog.pace.learn_round_trip(time.monotonic() - start)
            if self._sent and not (self._ends and self._ends.cursor is self._delivery.cursor):
                self._start_follower()

    # -- the follower

    def _start_follower(self) -> None:
        self._stop_follower()
        self._ends = self._delivery.ends(self._on_end)
        with suppress(RuntimeError):  # Python is exiting; _check_jobs() still finds the ends
            threads.start(functools.partial(self._follow, self._ends))

    def _stop_follower(self) -> None:
        if self._ends:
            self._ends.stop()
        self._ends = None

    def _follow(self, ends: Ends) -> None:
        try:
            with wait_for_jobs(ends.cursor.group):
                ends.follow()
        except Exception as error:
            with self._lock:
                if ends is self._ends:
                    self._ends = None
                    while self._sent:
                        self._finishers.run(functools.partial(self._settle, self._sent.popitem()[1], error))

    def _on_end(self, end: End) -> None:
        with self._lock:
            batch = self._sent.pop(end.job, None)
            if not batch and self._early is not None:
                self._early[end.job] = end
        if batch:
            self._finishers.run(functools.partial(self._settle, batch, end))

    def _check_jobs(self) -> None:
        with self._lock:
            now = time.monotonic()
            is_held_up = self._delivery.can_grow and self._slots.pool and len(self._backlog) > 0
            seconds = CHECK_GROWTH_SECONDS if is_held_up else CHECK_SECONDS
            due = [batch for batch in self._sent.values()
                   if now - batch.checked > (CHECK_SECONDS if batch in self._moved else seconds)]
            due = sorted(due, key=lambda batch: batch.checked)[:CHECKS_MAX]
            for batch in due:
                batch.checked = now
            pools = {batch.pool for batch in self._sent.values()}
        with suppress(Exception):  # the sender and the follower report a fleet that does not answer
            self._slots.check_while_waiting(pools)
            self._delivery.delete_unneeded()
            for batch in due:
                if end := self._delivery.look_up(batch):
                    self._on_end(end)
        with self._lock:
            self._moved = {batch for batch in self._sent.values() if batch.pool not in (None, self._slots.pool)}
        self._next_check = time.monotonic() + (threads.IDLE_SECONDS if self._slots.count else CHECK_NO_SLOTS_SECONDS)
        self._wake_sender_if(len(self._backlog) > 0)  # the fleet may have more slots by now

    def _wake_sender_if(self, is_needed: bool) -> None:
        if is_needed:
            self._wake_sender()

    # -- the finishers

    def _settle(self, batch: Batch, end: End | BaseException) -> None:
        """Completes the futures of a job that has ended or was not accepted, or queues its calls again."""
        try:
            if isinstance(end, BaseException):
                raise end
            outcomes, cost = self._delivery.collect(batch, end)
        except BaseException as error:  # an unfinished future would block its caller forever
            self._settle_failure(batch, error)
            return
        ended = batch.tasks[:len(outcomes)]
        with self._lock:
            self._backlog.pace.learn(batch.tasks[0].function, cost)
            self._release(batch, batch.tasks[len(ended):])
        self._delivery.snapshots.forget_variables()
        for task, outcome in zip(ended, outcomes):
            task.future.seconds, task.future.remote = outcome.seconds, outcome.remote
            task.future.finish(outcome.value, outcome.error)
        self._forget(ended)
        self._delivery.tidy()

    def _settle_failure(self, batch: Batch, error: BaseException) -> None:
        tasks = batch.tasks
        if isinstance(error, JobLost) and all(task.losses < LOSSES_MAX for task in tasks):
            for task in tasks:
                task.losses += 1
            self._release(batch, tasks)
        elif len(tasks) > 1 and not _is_common(error):  # one call was too large, or killed the process
            for task in tasks:
                task.is_alone = True
            self._release(batch, tasks)
        else:
            with self._lock:
                if isinstance(error, GatewayAway):  # each queued call would wait as long
                    tasks = tasks + self._backlog.take_all()
                self._release(batch, [])
            self._fail(tasks, error.cause if isinstance(error, JobLost) else error)

    def _release(self, batch: Batch, again: Sequence[Task]) -> None:
        """Makes room for another job. again: the calls that return to the backlog."""
        self._delivery.release(batch)
        with self._lock:
            self._jobs -= 1
            self._moved.discard(batch)
            for task in again:
                self._backlog.add(task)
            self._wake_sender_if(len(self._backlog) > 0)

    def _fail(self, tasks: Sequence[Task], error: BaseException) -> None:
        self._delivery.snapshots.forget_variables()
        for task in tasks:
            if task.start():
                task.future.finish(None, error)
        self._forget(tasks)

    def _forget(self, tasks: Sequence[Task]) -> None:
        with self._lock:
            self._unfinished.difference_update(tasks)
            self._progress.done(len(tasks))
            self._wake_sender_if(self.is_closed and not self._unfinished)

    # -- shutdown

    def close(self, *, wait: bool = True, cancel_futures: bool = False) -> None:
        if not self.is_in_this_process():
            self.is_closed = True
            return
        with self._lock:
            is_idle = not self._has_sender and not self.is_closed
            self.is_closed = True
            self._wake_sender()
        if cancel_futures:
            self._cancel_unsent()
        if is_idle:
            self._end()
        while wait and not threads.is_ours() and not self._has_ended.wait(futures.SIGNAL_SECONDS):
            pass

    def abort(self, is_interrupted: bool = False) -> None:
        """Takes no lock: a thread that Ctrl-C has interrupted may hold one."""
        was_idle = not self._has_sender and not self.is_closed
        self.is_closed = True
        if self.is_in_this_process():
            atexit.unregister(self._close_at_exit)
            self._cancel_unsent()
            with self._cleanup(is_interrupted):
                try:
                    self._delivery.cancel_all()
                finally:
                    self._wake_sender()
                    if was_idle:
                        self._end()

    def close_or_abort(self, is_interrupted: bool) -> None:
        """Waits for the calls, or cancels them after Ctrl-C."""
        try:
            if not is_interrupted:
                self.close()
                return
        except KeyboardInterrupt:
            self._abort_and_wait()
            raise
        self._abort_and_wait()

    def _abort_and_wait(self) -> None:
        """The wait is limited: Ctrl-C can leave a lock of `threading` held, which blocks our threads for ever."""
        self.abort(is_interrupted=True)
        end = time.monotonic() + ABORT_SECONDS
        while self.is_in_this_process() and not self._has_ended.is_set() and time.monotonic() < end:
            time.sleep(0.01)

    def _close_at_exit(self) -> None:
        is_script = not hasattr(sys, "ps1")  # at a prompt, last_value may be long past
        self.close_or_abort(is_script and is_ctrl_c(getattr(sys, "last_value", None)))

    def _cancel_unsent(self) -> None:
        for task in list(self._unfinished):
            task.future.cancel()

    def _end(self) -> None:
        try:
            self._progress.close()
            with cleanup(not self._has_had_calls):  # a web process, which only spawns, must not wait for the fleet
                self._delivery.close()
        finally:
            atexit.unregister(self._close_at_exit)
            self._has_ended.set()


def is_ctrl_c(error: BaseException | None) -> bool:
    """Whether error is a KeyboardInterrupt. Inside Condition.wait() that can surface as a RuntimeError."""
    return isinstance(error.__context__ if type(error) is RuntimeError else error, KeyboardInterrupt)


def _is_common(error: BaseException) -> bool:
    """Whether each call of the job would fail in the same way."""
    is_size = isinstance(error, Refused) and error.status == 413
    return isinstance(error, (GatewayAway, Refused, JobCancelled, JobLost)) and not is_size
