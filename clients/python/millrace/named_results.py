# SPDX-License-Identifier: Apache-2.0
"""Reads the outcomes of a named map's calls and the arguments of failed ones. named_calling.py has the formats."""
from __future__ import annotations

import functools
import io
import json
import pickle
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar

from . import unpacking
from ._executor.ahead import Ahead, Transfer
from ._executor.delivery import failure_of
from ._executor.ends import End
from ._executor.named_sending import Layout, Sender
from ._executor.results import download, head_of_success, show_output
from ._pickles import hazards
from ._pickles.portable import CopyUnpickler, Found, Table, read_initializer
from ._pickles.records import Outcome, Setup, State
from ._warn import warn
from ._worker.named_calling import find_pack
from .errors import DiffersFromLocal, GatewayAway, JobFailed, MillraceError, Refused
from .named_ends import Chain

if TYPE_CHECKING:
    from ._executor.collecting import Collected, Collector

T = TypeVar("T")
GONE = 404, 410
BLOBS_CACHED = 16
AHEAD_BYTES = 4 * 1024 ** 2  # a larger result is downloaded in its turn


class ArgumentsGone(MillraceError):
    """The fleet no longer has the arguments of a call."""


class Submitted(NamedTuple):
    """What the rerun of a call needs."""

    arguments: tuple[Any, ...]
    setup: Setup
    initializer: Callable[[], functools.partial[Any] | None]  # loads it


class CallResult(Generic[T]):
    """The outcome of one call of a named map.

    index     its place among the map's arguments, from 0
    job       the id of its job
    seconds   its run time; None if that is unknown
    """

    def __init__(self, index: int, job: str, outcome: Outcome, load: Callable[[], Submitted] | None) -> None:
        self.index, self.job, self.seconds = index, job, outcome.seconds
        self._outcome, self._load = outcome, load

    def __repr__(self) -> str:
        error = self._outcome.error
        return f"<CallResult {self.index} {'returned' if error is None else f'raised {error!r}'}>"

    def result(self) -> T:
        """Returns what the call has returned, or raises its exception."""
        if self._outcome.error is not None:
            raise self._outcome.error
        value: T = self._outcome.value
        return value

    def exception(self) -> BaseException | None:
        """The call's own, JobFailed, JobCancelled, DiffersFromLocal, or why its value cannot be unpickled here."""
        return self._outcome.error

    @property
    def arguments(self) -> tuple[Any, ...] | None:
        """Those of a failed call, as they were at the submit. None if the call has returned."""
        return self.submitted.arguments if self._load else None

    @functools.cached_property
    def submitted(self) -> Submitted:
        """For rerun(). Raises ArgumentsGone."""
        if not self._load:
            raise ArgumentsGone(f"call {self.index} has returned, so its arguments were not kept")
        return self._load()


class Reader:
    """only_failed: skips the calls that have returned, without downloading large results."""

    def __init__(self, sender: Sender, layout: Layout, only_failed: bool) -> None:
        self._sender, self._client, self._layout, self._only_failed = sender, sender.client, layout, only_failed
        self._collector = sender.delivery.collector
        self._blob = functools.lru_cache(BLOBS_CACHED)(self._download_blob)
        self._pack = functools.lru_cache(1)(self._load_pack)
        self._parameters = functools.lru_cache(1)(self._load_parameters)

    def with_results(self, chains: Sequence[Chain]) -> Iterator[Chain]:
        """Yields the chains, with the large results in them that it could download ahead."""
        unstarted = deque(chain for chain in chains if self._bytes_ahead(chain))
        ahead: Ahead[Chain] = Ahead()
        with ahead:
            for chain in chains:
                while unstarted and ahead.has_room(size := self._bytes_ahead(unstarted[0])):
                    ahead.add(functools.partial(self._download_ahead, unstarted.popleft()), size)
                yield _taken(ahead.transfers.popleft(), chain) if self._bytes_ahead(chain) else chain

    def _bytes_ahead(self, chain: Chain) -> int:
        """0: there is nothing to do ahead."""
        size = sum(end.size for end in (*chain.replaced, chain.last))
        if self._may_skip(chain) and chain.last.is_large:
            return min(size, AHEAD_BYTES)
        return size if size <= AHEAD_BYTES else 0

    def _download_ahead(self, chain: Chain) -> Chain:
        if self._may_skip(chain) and self._has_only_returned(chain.last):
            return chain._replace(is_skipped=True)
        if sum(end.size for end in (*chain.replaced, chain.last)) > AHEAD_BYTES:
            return chain
        *replaced, last = (end._replace(data=bytes(download(self._client, f"/jobs/{end.job}/result")), is_large=False)
                           if end.is_large else end for end in (*chain.replaced, chain.last))
        return Chain(chain.index_in_map, replaced, last)

    def _may_skip(self, chain: Chain) -> bool:
        return self._only_failed and not self._collector and chain.last.state == "completed"

    def calls(self, chain: Chain) -> list[CallResult[Any]]:
        """Returns the calls of an index in their order."""
        found: dict[int, CallResult[Any] | None] = {}
        last, numbers = chain.last, self._layout.numbers(chain.index_in_map)
        if chain.is_skipped or (self._may_skip(chain) and self._has_only_returned(last)):
            return []
        for end in *chain.replaced, last:
            if end.has_output and not self._only_failed:
                show_output(self._client, end.job)
            data, collected = self._result(end, chain)
            if data:
                found.update(self._unpack(data, end.job, collected, has_failed_ones=end is last))
        for number in (number for number in numbers if number not in found):
            error = failure_of(last) or JobFailed(last.job, "result-gone", "this call's result was deleted or lost")
            found[number] = CallResult(number, last.job, Outcome(None, error, None),
                                       functools.partial(self._submitted_in_pack, last.job, number))
        return [call for number in numbers if (call := found[number])]

    def _has_only_returned(self, end: End) -> bool:
        try:
            line = end.is_large and head_of_success(self._client, end.job)
            return bool(line and not json.loads(line).get("is_doubtful"))
        except Refused as refused:
            if refused.status not in GONE:
                raise
            return False

    def _result(self, end: End, chain: Chain) -> tuple[memoryview | None, Collected | None]:
        try:
            if self._collector and (end.is_large or end.data):
                return _collect(self._collector, end, chain)
            if end.is_large:
                return download(self._client, f"/jobs/{end.job}/result"), None
        except Refused as refused:
            if refused.status not in GONE:
                raise
        return memoryview(bytearray(end.data)) if end.data else None, None

    def _unpack(self, data: memoryview, job: str, collected: Collected | None,
                has_failed_ones: bool) -> Iterator[tuple[int, CallResult[Any] | None]]:
        """has_failed_ones: False if a later job has run the failed calls again."""
        head, start, notes = split_result(data)
        if not has_failed_ones and all(arguments for _, _, arguments in notes):
            return
        setup, outcomes = self._setup(job, head), []
        for entry, (_, (key, copies), arguments) in zip(unpacking.entries(head, start, job), notes):
            outcomes.append(Outcome(None, None, entry[1]) if not arguments and self._only_failed else
                            unpacking.outcome(data, entry, self._sender.definitions.get(key) or Found(copies)))
        report = unpacking.report(head, outcomes)
        is_wanted = not self._only_failed and not self._sender.delivery.options.discards_files
        if not collected and is_wanted and head.get("collected", {}).get("files"):
            warn("the fleet has files that these calls wrote. To get them, read the map through "
                 "Executor(collect=FOLDER).attach().")
        self._sender.explain(collected.without_own_files(report) if collected else report, setup, state_in(head))
        for outcome, (number, _, arguments) in zip(outcomes, notes):
            if arguments and has_failed_ones:
                load = functools.partial(self._submitted, job, setup, *arguments)
                yield number, CallResult(number, job, outcome, load)
            elif isinstance(outcome.error, DiffersFromLocal) and not arguments:
                yield number, CallResult(number, job, outcome, functools.partial(self._submitted_in_pack, job, number))
            elif not arguments:
                yield number, None if self._only_failed else CallResult(number, job, outcome, None)

    def _setup(self, job: str, head: dict[str, Any]) -> Setup:
        """Without "setup", an earlier client has sent the job. Its record has all but the variables."""
        return setup_in(head, *head.get("setup") or (*map(self._parameters(job).get, ("env", "packages")), ()))

    # -- for a rerun

    def _submitted_in_pack(self, job: str, number: int) -> Submitted:
        head, calls = self._pack(job)
        if number not in calls:
            raise ArgumentsGone(f"the fleet has neither the result nor the arguments of call {number}")
        (_, _, values, _), table = calls[number]
        return self._submitted(job, self._setup(job, head), values[0], table)

    def _submitted(self, job: str, setup: Setup, arguments: Sequence[Any], table: Table) -> Submitted:
        file = self._open(Found(table[1], self._sender.definitions.get(table[0], ())), *arguments)
        return Submitted(tuple(file.load()), setup, functools.partial(self._initializer, job, setup))

    def _initializer(self, job: str, setup: Setup) -> functools.partial[Any] | None:
        """Only the pack has it: initargs may be large, or secret."""
        if setup.has_initializer is False:
            return None
        remedy, is_strict = "Attach the map with Executor(initializer=).", self._sender.delivery.options.is_strict
        try:
            call, _ = next(iter(self._pack(job)[1].values()))
            initializer, is_fragile = read_initializer(self._open((), *call[0]))
        except GatewayAway:
            raise
        except Exception as error:
            is_gone = isinstance(error, ArgumentsGone)
            if is_strict and (setup.has_initializer or not is_gone):
                cause = "has expired with their upload" if is_gone else f"cannot be read here ({error!r})"
                raise hazards.difference(f"these calls would run again without their initializer, which {cause}. "
                                         f"{remedy}") from None
            return None
        if is_fragile and is_strict:
            raise hazards.difference("these calls would run again with a copy of their initializer, and miss its "
                                     "changes to enclosing variables and to objects from `from module import NAME`. "
                                     f"{remedy}")
        return initializer

    def _load_parameters(self, job: str) -> Any:
        return self._client.job(job).record["params"]

    def _load_pack(self, job: str) -> tuple[dict[str, Any], dict[int, tuple[Any, Table]]]:
        name, own = find_pack(self._parameters(job)["blob"])
        file = io.BytesIO(self._blob(name.partition("/")[0]))
        return pickle.load(file), {number: (call, table) for number, _, call, table in pickle.load(file)[own]}

    def _open(self, definitions: Sequence[Any], parts: list[Any], buffers: list[Any],
              values: Sequence[Any] = ()) -> CopyUnpickler:
        def read(piece: Any) -> memoryview | bytearray:
            return self._blob(piece[0]) if isinstance(piece, tuple) else bytearray(piece)
        return CopyUnpickler(b"".join(map(read, parts)), map(read, buffers), definitions,
                             lambda place, its_definitions: self._open(its_definitions, *values[place]).load())

    def _download_blob(self, blob: str) -> memoryview:
        try:
            return download(self._client, f"/blobs/{blob}")
        except Refused as refused:
            if refused.status not in GONE:
                raise
            raise ArgumentsGone(f"the upload {blob} with arguments of this call has expired or was deleted; pass the "
                                "arguments to a new map") from None


def split_result(data: memoryview) -> tuple[dict[str, Any], int, list[Any]]:
    """Returns a result's JSON joined with its last pickle, the length of that line, and the notes on its calls."""
    line = next(unpacking.FIRST_LINE.finditer(data))[0]
    head = json.loads(line)
    trailer = io.BytesIO(rest := data[len(line) + head["size"]:])
    notes = pickle.load(trailer)
    return head | (pickle.load(trailer) if trailer.tell() < len(rest) else {}), len(line), notes


def setup_in(head: dict[str, Any], env: str, packages: str | None, variables: Sequence[str]) -> Setup:
    origin = {name: value for name, value in head.get("origin", {}).items() if name in Setup._fields}
    return Setup(env, packages, tuple(variables), **origin)


def state_in(head: dict[str, Any]) -> State:
    """Returns what the worker has found to differ from the sender's states. No mark is negative."""
    states = head.get("states", ())
    return State(frozenset(), {place: number for variables, _ in states for place, number in variables.items()},
                 {name: -1 for _, names in states for name in names}, None)


def _taken(download_ahead: Transfer[Chain], chain: Chain) -> Chain:
    """After an error, calls() tries again. An outage that the reader has waited through is not waited for twice."""
    is_awaited = not download_ahead.has_ended()
    error = download_ahead.wait()
    return chain if error and not (is_awaited and isinstance(error, GatewayAway)) else download_ahead.result()


def _collect(collector: Collector, end: End, chain: Chain) -> tuple[memoryview, Collected]:
    """Raises OSError if a file cannot be written. The call has not failed: the fleet keeps it for the next reading."""
    with collector.open(end) as result:
        repeated = {place for place, (has_returned, _, _) in enumerate(result.head["calls"])
                    if not has_returned and end is not chain.last}
        collected = collector.place(result, repeated, is_rerun=bool(chain.replaced) and end is not chain.replaced[0])
    if collected.errors:
        raise collected.errors[min(collected.errors)]
    return result.data, collected
