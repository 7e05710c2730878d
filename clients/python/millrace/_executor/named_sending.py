# SPDX-License-Identifier: Apache-2.0
"""Submits all calls of a named map, or those that a rerun repeats. named_calling.py describes the input of the jobs.

Each job has a fixed range of calls, given by its `index` and the group's description, so a reader needs no other state.
Inputs are blobs, because a client cannot read back the body of a failed job.
"""
from __future__ import annotations

import functools
import math
import pickle
import re
import reprlib
import uuid
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from .. import rebuild
from .._http.body import Body
from .._http.patience import cleanup
from .._pickles import hazards
from .._pickles.portable import Copies, Found, Table
from .._pickles.records import Call, Limits, Pickled, Piece, Report, Series, Setup, Snapshot, Span
from .._program.environment import Environment
from .._program.sources import Version
from .._worker.raised import one_line
from ..client import Client
from ..durations import Duration
from ..errors import GatewayAway, MillraceError, Refused
from ..futures import Future
from ..group import Group
from .delivery import Delivery, Options
from .packing import FILES_MAX, input_head

JOBS_MAX = 10_000  # without chunksize; a larger map has several calls per job
PACK_BYTES = 128 * 1024  # what further jobs may add to a pack; each of its jobs reads all of it
CALL_BYTES = 64  # of a call in a pack, besides its pickles
LINES_AT_ONCE = 1000  # the first jobs start while the packs of later ones are uploaded
LABEL_BYTES = 128
DESCRIPTION = re.compile(r"Python map of .*: (\d+) calls?, (\d+) per job")

_short = reprlib.Repr()
_short.maxother, _short.maxdict = LABEL_BYTES, 10


class Layout(NamedTuple):
    """How the calls of a map, numbered from 0, are divided into jobs, whose indexes start at 1."""

    calls: int
    per_job: int

    @staticmethod
    def of(group: Group) -> Layout:
        if not (match := DESCRIPTION.fullmatch(group.record.get("description") or "")):
            raise MillraceError(f"the group {group.name or group.id!r} is no named map of Python. Read it with "
                                "`millrace results`, or with Client().find_group()")
        return Layout(int(match[1]), int(match[2]))

    def describe(self, function: Any) -> str:
        return f"Python map of {_name_of(function)}: {self.calls} call{'s' * (self.calls != 1)}, {self.per_job} per job"

    def jobs(self) -> int:
        return math.ceil(self.calls / self.per_job)

    def index_of(self, number: int) -> int:
        return number // self.per_job + 1

    def numbers(self, index: int) -> range:
        return range(self.calls)[(index - 1) * self.per_job:index * self.per_job]


class PickledCall(NamedTuple):
    number: int
    label: str
    function: Function
    arguments: Pickled


class Function(NamedTuple):
    """What the calls share whose arguments have the same definitions."""

    snapshot: Snapshot
    key: str  # of the snapshot's definitions
    table: Table  # of the arguments


class PlannedJob(NamedTuple):
    index_in_map: int
    calls: Sequence[PickledCall]
    replaces: str | None = None

    def pieces(self) -> set[Piece]:
        """Without the arrays of the function."""
        snapshots = {id(call.function): call.function.snapshot for call in self.calls}.values()
        return {*(piece for one in snapshots for piece in (*one.call.parts, *one.definitions.pickled.parts)),
                *(piece for call in self.calls for pieces in call.arguments for piece in pieces)}


class Sender:
    """Sends one map and its reruns with the settings of an executor. limit: its max_workers."""

    def __init__(self, client: Client, delivery: Delivery, options: Options, limit: int | None) -> None:
        self.client, self._delivery, self._options, self._limit = client, delivery, options, limit
        self._definitions: dict[str, Sequence[Any]] = {}  # the lists that were sent, by key
        self._functions: dict[tuple[int, ...], Function] = {}  # of the last submit, by the id() of those definitions
        self._version: Version | None = None  # of the last submit
        self._environment = delivery.environment  # of the last submit

    def send_map(self, function: Callable[..., Any], arguments: Iterable[Sequence[Any]], series: Series, name: str,
                 chunksize: int | None, retain: Duration | None) -> Group:
        """Returns the closed group. Sends nothing if a call cannot be pickled."""
        calls = self.pickle_calls(function, enumerate(arguments), series)
        per_job = chunksize or max(1, math.ceil(len(calls) / JOBS_MAX))
        layout = Layout(len(calls), min(per_job, self._options.calls_per_process or per_job))
        jobs = [PlannedJob(index, [calls[number] for number in layout.numbers(index)])
                for index in range(1, layout.jobs() + 1)]
        group = self.client.group(name, description=layout.describe(function), size=len(jobs) or None, retain=retain)
        try:
            if not group.record.get("description"):
                raise MillraceError("named maps need gateways of version 0.3.0 or later; upgrade the fleet")
            self._submit(group, jobs, self._delivery.environment)
        except BaseException as error:
            if not isinstance(error, GatewayAway):
                with suppress(MillraceError), cleanup(isinstance(error, KeyboardInterrupt)):
                    group.close()
            error.add_note(f"The submit of the map {name!r} broke off. Calls that were sent keep running: stop them "
                           f"with `millrace cancel {group.id}`, and start the map again.")
            raise
        return group.close()

    def pickle_calls(self, function: Callable[..., Any], numbered: Iterable[tuple[int, Sequence[Any]]],
                     series: Series) -> list[PickledCall]:
        if self._limit is not None:
            raise ValueError("all calls of a named map are in the fleet's queue, so max_workers cannot limit them. Use "
                             "an Executor without it; an operator can limit the slots of a key")
        self._functions, calls, copies, name = {}, [], Copies(), _name_of(function)
        for number, arguments in numbered:
            pickled, roots = self._delivery.snapshots.take_arguments(arguments, series)
            if (key := tuple(map(id, roots))) not in self._functions:
                self._functions[key] = self._pickle_function(function, roots, copies, series)
            calls.append(PickledCall(number, _label(name, arguments), self._functions[key], pickled))
        self._version = self._delivery.sources.current()
        return calls

    def _pickle_function(self, function: Callable[..., Any], roots: list[Any], copies: Copies,
                         series: Series) -> Function:
        arguments: Future[Any] = Future()
        arguments.definitions = roots
        snapshot, _ = self._delivery.prepare(Call(rebuild.call, (function, arguments), {}), series)
        key, key_of_roots = uuid.uuid4().hex, uuid.uuid4().hex
        self._definitions |= {key: snapshot.definitions.objects, key_of_roots: roots}
        return Function(snapshot, key, copies.table(key_of_roots, roots, range(len(roots))))

    def send_rerun(self, group: Group, jobs: Mapping[Setup, Sequence[PlannedJob]]) -> None:
        """jobs: by the setup of those that they replace. Submits none if one of the setups cannot be repeated."""
        environments = [self._delivery.environment.for_rerun(earlier) for earlier in jobs]
        for environment in environments:
            environment.send_packages()
        for environment, own in zip(environments, jobs.values()):
            self._submit(group, own, environment)

    def _submit(self, group: Group, jobs: Sequence[PlannedJob], environment: Environment) -> None:
        """Submits jobs with calls of the last pickle_calls()."""
        if not jobs or not self._version:
            return
        self._environment = environment
        environment.forget()  # the fleet deletes a program that was not used for a day
        parameters = environment.parameters(self._version) | self._options.parameters
        parameters["process"] = None if self._options.is_fresh else uuid.uuid4().hex
        packs = Packs(self.client, jobs, self._options.calls_per_process, environment.setup())
        lines: list[dict[str, Any]] = []
        for count, (job, files) in enumerate(packs.upload(), 1):
            label = job.calls[0].label if len(job.calls) == 1 else f"{len(job.calls)} calls: {job.calls[0].label}, ..."
            lines.append({"kind": "run", "params": {"label": one_line(label, LABEL_BYTES), **parameters, "blob": files,
                                                    "index": job.index_in_map, "replaces": job.replaces}})
            if len(lines) == LINES_AT_ONCE or count == len(jobs):
                for reply in self.client.submit_lines(lines, group):
                    if isinstance(reply, Refused) and not (job.replaces and reply.code == "wrong-state"):
                        raise reply  # wrong-state: another client has replaced or retried the job
                lines = []

    def definitions(self, table: Table) -> Sequence[Any]:
        return self._definitions.get(table[0]) or Found(table[1])

    def explain(self, report: Report, table: Table) -> None:
        """Warns of differences between this process and a job that it has sent. table: of one of the job's calls."""
        if self._version and table[0] in self._definitions:
            self._environment.explain(report, self._version)
            hazards.check_state(report, [one.snapshot for one in self._functions.values() if one.key == table[0]])


class Packs:
    """Uploads the inputs of jobs. A large array that several calls use is a blob of its own."""

    def __init__(self, client: Client, jobs: Sequence[PlannedJob], calls_per_process: int | None, setup: Setup) -> None:
        self._client, self._jobs, self._setup = client, jobs, setup
        self._limits = Limits(math.inf, 0, calls_per_process)
        functions = {id(call.function): call.function.snapshot for job in jobs for call in job.calls}.values()
        uses = Counter(array for job in jobs for call in job.calls for array in call.arguments.buffers)
        self._shared = {array for array, count in uses.items() if count > 1} | {
            array for one in functions for array in (*one.call.buffers, *one.definitions.pickled.buffers)}
        self._blobs: dict[Piece, str] = {}

    def upload(self) -> Iterator[tuple[PlannedJob, list[str]]]:
        """Yields each job with the values of its parameter `blob`."""
        for jobs in self._divide():
            arrays: set[Piece] = set()
            pack, start = self._client.upload(self._pack([call for job in jobs for call in job.calls], arrays)), 0
            files = [f"{blob}/{blob}" for blob in sorted(self._blobs[array] for array in arrays)]
            for job in jobs:
                yield job, [f"{pack}/calls-{start}-{start + len(job.calls)}", *files]
                start += len(job.calls)

    def _divide(self) -> Iterator[list[PlannedJob]]:
        jobs: list[PlannedJob] = []
        pieces: set[Piece] = set()
        added = 0
        for job in self._jobs:
            own = job.pieces()
            added += sum(len(piece.data) for piece in own - pieces) + CALL_BYTES * len(job.calls) if jobs else 0
            if added > PACK_BYTES:
                yield jobs
                jobs, pieces, added = [], set(), 0
            jobs.append(job)
            pieces |= own
        yield jobs

    def _pack(self, calls: Sequence[PickledCall], arrays: set[Piece]) -> Body:
        """arrays: gets those that the pack refers to."""
        functions = {id(call.function): call.function.snapshot for call in calls}
        packed = {key: (self._plain(one.definitions.pickled, arrays), self._plain(one.call, arrays))
                  for key, one in functions.items()}
        entries = [(number, function.key, (*packed[id(function)], [self._plain(arguments, arrays)],
                                           function.snapshot.state.argv), function.table)
                   for number, _, function, arguments in calls]
        head = input_head(list(functions.values()), self._limits, setup=tuple(self._setup))
        return Body("application/octet-stream", head, pickle.dumps(entries, protocol=5))

    def _plain(self, pickled: Pickled, arrays: set[Piece]) -> tuple[list[bytes], list[Span | bytes]]:
        return [part.data for part in pickled.parts], [self._span_or_bytes(one, arrays) for one in pickled.buffers]

    def _span_or_bytes(self, array: Piece, arrays: set[Piece]) -> Span | bytes:
        if array not in self._shared or array not in arrays and len(arrays) + 1 == FILES_MAX:
            return array.data
        if array not in self._blobs:
            self._blobs[array] = self._client.upload(array.data)
        arrays.add(array)
        return self._blobs[array], 0, len(array.data)


def _name_of(function: Any) -> str:
    while isinstance(function, functools.partial):
        function = function.func
    return one_line(str(getattr(function, "__name__", type(function).__name__)), LABEL_BYTES)


def _label(name: str, arguments: Sequence[Any]) -> str:
    return f"{name}({', '.join(map(_short_text, arguments))})"[:LABEL_BYTES + 1]


def _short_text(value: Any) -> str:
    """The repr of an array or a table takes milliseconds, and that of a huge int raises."""
    with suppress(Exception):
        if not isinstance(value, Future) and not getattr(value, "shape", ()):
            return _short.repr(value)
    return f"<{type(value).__name__}>"
