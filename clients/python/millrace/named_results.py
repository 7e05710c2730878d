# SPDX-License-Identifier: Apache-2.0
"""Reads the outcomes of a named map's calls and the arguments of failed ones. named_calling.py has the formats."""
from __future__ import annotations

import functools
import io
import json
import pickle
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar

from . import rebuild, unpacking
from ._executor.delivery import failure_of
from ._executor.ends import End
from ._executor.named_sending import Layout, Sender
from ._executor.results import download, head_of_success, show_output
from ._pickles.portable import Table
from ._pickles.records import Outcome, Setup
from ._worker.named_calling import find_pack
from .errors import JobFailed, MillraceError, Refused
from .named_ends import Chain

if TYPE_CHECKING:
    from ._worker.calling import Packed

T = TypeVar("T")
GONE = 404, 410
BLOBS_CACHED = 16


class ArgumentsGone(MillraceError):
    """The fleet no longer has the arguments of a call."""


class Submitted(NamedTuple):
    """What the rerun of a call needs."""

    arguments: tuple[Any, ...]
    setup: Setup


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
        """The call's own, or JobFailed or JobCancelled, or the reason why its value cannot be unpickled here."""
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
        self._blob = functools.lru_cache(BLOBS_CACHED)(self._download_blob)
        self._pack = functools.lru_cache(1)(self._load_pack)
        self._parameters = functools.lru_cache(1)(self._load_parameters)

    def calls(self, chain: Chain) -> list[CallResult[Any]]:
        """Returns the calls of an index in their order."""
        found: dict[int, CallResult[Any] | None] = {}
        last, numbers = chain.last, self._layout.numbers(chain.index_in_map)
        if self._only_failed and last.state == "completed" and self._has_only_returned(last):
            return []
        for end in *chain.replaced, last:
            if end.has_output and not self._only_failed:
                show_output(self._client, end.job)
            if data := self._result(end):
                found.update(self._unpack(data, end.job, has_failed_ones=end is last))
        for number in (number for number in numbers if number not in found):
            error = failure_of(last) or JobFailed(last.job, "result-gone", "this call's result was deleted or lost")
            found[number] = CallResult(number, last.job, Outcome(None, error, None),
                                       functools.partial(self._submitted_in_pack, last.job, number))
        return [call for number in numbers if (call := found[number])]

    def _has_only_returned(self, end: End) -> bool:
        try:
            return end.is_large and bool(head_of_success(self._client, end.job))
        except Refused as refused:
            if refused.status not in GONE:
                raise
            return False

    def _result(self, end: End) -> memoryview | None:
        try:
            if end.is_large:
                return download(self._client, f"/jobs/{end.job}/result")
        except Refused as refused:
            if refused.status not in GONE:
                raise
        return memoryview(bytearray(end.data)) if end.data else None

    def _unpack(self, data: memoryview, job: str,
                has_failed_ones: bool) -> Iterator[tuple[int, CallResult[Any] | None]]:
        """has_failed_ones: False if a later job has run the failed calls again."""
        line = next(unpacking.FIRST_LINE.finditer(data))[0]
        head, outcomes = json.loads(line), []
        notes = pickle.loads(data[len(line) + head["size"]:])
        for entry, (number, table, arguments) in zip(unpacking.entries(head, len(line), job), notes):
            if not arguments and self._only_failed:
                yield number, None
            elif not arguments or has_failed_ones:
                outcomes.append(unpacking.outcome(data, entry, self._sender.definitions(table)))
                load = functools.partial(self._submitted, job, head.get("setup"), *arguments) if arguments else None
                yield number, CallResult(number, job, outcomes[-1], load)
        self._sender.explain(unpacking.report(head, outcomes), notes[0][1])

    # -- arguments

    def _submitted_in_pack(self, job: str, number: int) -> Submitted:
        head, pack = self._pack(job)
        if number not in pack:
            raise ArgumentsGone(f"the fleet has neither the result nor the arguments of call {number}")
        return self._submitted(job, head.get("setup"), *pack[number])

    def _submitted(self, job: str, setup: Sequence[Any] | None, packed: Packed, table: Table) -> Submitted:
        """setup: None if an earlier client has sent the job. Its record has all but the variables."""
        env, packages, variables = setup or (*map(self._parameters(job).get, ("env", "packages")), ())
        return Submitted(self._load_arguments(packed, table), Setup(env, packages, tuple(variables)))

    def _load_parameters(self, job: str) -> Any:
        return self._client.job(job).record["params"]

    def _load_pack(self, job: str) -> tuple[dict[str, Any], dict[int, tuple[Packed, Table]]]:
        name, own = find_pack(self._parameters(job)["blob"])
        file = io.BytesIO(self._blob(name.partition("/")[0]))
        head = pickle.load(file)
        return head, {number: (call[2][0], table) for number, _, call, table in pickle.load(file)[own]}

    def _load_arguments(self, packed: Packed, table: Table) -> tuple[Any, ...]:
        parts: Sequence[Any] = packed[0]
        buffers = [self._blob(one[0]) if isinstance(one, tuple) else bytearray(one) for one in packed[1]]
        return tuple(rebuild.Unpickler(io.BytesIO(b"".join(parts)), self._sender.definitions(table), buffers).load())

    def _download_blob(self, blob: str) -> memoryview:
        try:
            return download(self._client, f"/blobs/{blob}")
        except Refused as refused:
            if refused.status not in GONE:
                raise
            raise ArgumentsGone(f"the upload {blob} with arguments of this call has expired or was deleted; pass the "
                                "arguments to a new map") from None
