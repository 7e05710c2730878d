# SPDX-License-Identifier: Apache-2.0
"""NamedMap: a map whose calls and results are all in the fleet, so that any program can follow it."""
from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import groupby
from typing import Generic, TypeVar

from ._executor.delivery import Delivery
from ._executor.named_sending import Layout, PlannedJob, Sender
from ._executor.slots import Slots
from ._pickles.records import Series, Setup
from ._warn import warn
from .durations import Duration
from .group import Group
from .named_ends import Chain, Chains
from .named_results import ArgumentsGone, CallResult, Reader
from .progress import Progress

T = TypeVar("T")


class NamedMap(Generic[T]):
    """What Executor.attach() and map(detach=True) return. Reading deletes nothing, so it can be repeated.

    Methods that wait raise TimeoutError after `timeout`, while the calls keep running, and MapIncomplete if calls are
    missing.
    """

    def __init__(self, group: Group, sender: Sender, slots: Slots, has_progress: bool) -> None:
        self.group, self._sender, self._slots, self._has_progress = group, sender, slots, has_progress
        self._layout = Layout.of(group)
        self._was_read = False  # to its end

    def __repr__(self) -> str:
        return f"<NamedMap {self.group.name!r} of {len(self)} calls, group {self.group.id}>"

    def __len__(self) -> int:
        return self._layout.calls

    def __iter__(self) -> Iterator[T]:
        return self.results()

    def results(self, timeout: Duration | None = None) -> Iterator[T]:
        """Yields the values in the order of the arguments. Raises the exception of the first call that failed."""
        return (call.result() for call in self.calls(timeout))

    def calls(self, timeout: Duration | None = None) -> Iterator[CallResult[T]]:
        """Yields each call in the order of the arguments, whether it returned or failed."""
        return self._read(self._chains(timeout).in_order())

    def as_completed(self, timeout: Duration | None = None) -> Iterator[CallResult[T]]:
        """Yields each call as it ends."""
        return self._read(self._chains(timeout).as_ended())

    def failures(self, timeout: Duration | None = None) -> list[CallResult[T]]:
        """Waits for all calls. Returns those whose result() raises, in order."""
        return sorted(self._read(self._chains(timeout).as_ended(), only_failed=True), key=lambda call: call.index)

    def rerun(self, function: Callable[..., T], timeout: Duration | None = None) -> NamedMap[T]:
        """Submits the calls of failures() again with this function.

        They keep their packages, environment, initializer and files unless the executor has its own. Raises
        MillraceError if the fleet has lost those packages, or if the executor lacks variables that the calls had;
        DiffersFromLocal if they would lack something else.

        Returns this map when the fleet has them. Their outcomes replace the old ones, for all readers.
        """
        by_setup: dict[Setup, list[CallResult[T]]] = {}
        for call in _with_arguments(self.failures(timeout)):
            by_setup.setdefault(call.submitted.setup, []).append(call)
        for delivery, jobs in [self._plan_rerun(function, failed) for failed in by_setup.values()]:  # all, or none
            self._sender.submit(delivery, self.group, jobs)
        return self

    def cancel(self) -> None:
        """Cancels the calls that have not ended. rerun() starts them again."""
        self.group.cancel()

    def _plan_rerun(self, function: Callable[..., T], failed: list[CallResult[T]]) -> tuple[Delivery, list[PlannedJob]]:
        delivery = self._sender.delivery.for_rerun(failed[-1].submitted.setup, failed[-1].submitted.initializer)
        numbered = ((call.index, call.submitted.arguments) for call in failed)
        calls = self._sender.pickle_calls(delivery, function, numbered, Series(is_steady=True))
        replaced = {self._layout.index_of(call.index): call.job for call in failed}
        return delivery, [PlannedJob(index, list(own), replaced[index])
                          for index, own in groupby(calls, lambda call: self._layout.index_of(call.number))]

    def _chains(self, timeout: Duration | None) -> Chains:
        return Chains(self._sender.client, self.group, self._layout.jobs(), self._slots, timeout)

    def _read(self, pages: Iterable[list[Chain]], only_failed: bool = False) -> Iterator[CallResult[T]]:
        reader, progress = Reader(self._sender, self._layout, only_failed), Progress(self._has_progress)
        progress.add(len(self))
        if self._sender.delivery.collector:
            self._sender.delivery.collector.begin_calls(reader)
        try:
            for chains in pages:
                for chain in reader.with_results(chains):
                    progress.done(len(self._layout.numbers(chain.index_in_map)))
                    yield from reader.calls(chain)
            self._was_read = True
            if self._sender.delivery.collector:
                self._sender.delivery.collector.end_reading(reader)
        finally:
            progress.close()
            self._sender.delivery.end_calls(reader)


def _with_arguments(failed: Iterable[CallResult[T]]) -> Iterator[CallResult[T]]:
    """Skips all failed calls of a job if the arguments of one are gone: replacing the job would lose its exception."""
    skipped = []
    for _, same_job in groupby(failed, lambda call: call.job):
        calls = list(same_job)
        try:
            yield from [call for call in calls if call.submitted]
        except ArgumentsGone:
            skipped += [call.index for call in calls]
    if skipped:
        warn(f"{len(skipped)} failed calls, the first with the index {skipped[0]}, are not run again and stay failed, "
             "because the fleet no longer has their arguments. Pass those to a new map.")
