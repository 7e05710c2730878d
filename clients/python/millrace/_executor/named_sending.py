# SPDX-License-Identifier: Apache-2.0
"""Submits all calls of a named map, or those that a rerun repeats. named_calling.py describes the input of the jobs.

The calls are pickled, packed and explained by the same code as others, but bypass the dispatcher.
Each job has a fixed range of calls, given by its `index` and the group's description, so a reader needs no other state.
Inputs are blobs, because a client cannot read back the body of a failed job.
"""
from __future__ import annotations

import functools
import math
import os
import re
import reprlib
import uuid
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, NamedTuple

from .._http.body import Body
from .._http.patience import cleanup
from .._pickles.portable import Copies
from .._pickles.records import LARGE_BYTES, Arguments, Limits, Pickled, Piece, Report, Series, Setup, Snapshot, State
from .._pickles.state import mark_of, shortened
from .._program.sources import Archive, Sent, StoredVersion, Version, account
from .._worker.raised import one_line
from ..client import Client
from ..durations import Duration
from ..errors import GatewayAway, MillraceError, Refused, add_note
from ..futures import Future
from ..group import Group
from .ahead import Ahead
from .delivery import Delivery
from .packing import Packer, input_body, input_head

JOBS_MAX = 10_000  # without chunksize; a larger map has several calls per job
PACK_BYTES = 128 * 1024  # what further jobs may add to a pack; each of its jobs reads all of it
CALL_BYTES = 64  # of a call in a pack, besides its pickles
LINES_AT_ONCE = 1000  # the first jobs start while the packs of later ones are uploaded
LABEL_BYTES = 128
ALIASES_MAX = 20  # in a Setup, which results repeat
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
        return f"Python map of {name_of(function)}: {self.calls} call{'s' * (self.calls != 1)}, {self.per_job} per job"

    def jobs(self) -> int:
        return math.ceil(self.calls / self.per_job)

    def index_of(self, number: int) -> int:
        return number // self.per_job + 1

    def numbers(self, index: int) -> range:
        return range(self.calls)[(index - 1) * self.per_job:index * self.per_job]


class PickledCall(NamedTuple):
    number: int
    label: str
    snapshot: Snapshot
    arguments: Arguments


class PlannedJob(NamedTuple):
    index_in_map: int
    calls: Sequence[PickledCall]
    replaces: str | None = None

    def pieces(self) -> set[Piece]:
        pickles = {id(one): one for _, _, snapshot, arguments in self.calls
                   for one in (snapshot.definitions.pickled, snapshot.call, arguments.pickled)}
        futures = {one for call in self.calls for one in (*call.snapshot.futures, *call.arguments.futures)}
        return _pieces(pickles.values(), futures)


class Sender:
    """Sends one map and its reruns with the settings of an executor. limit: its max_workers."""

    def __init__(self, client: Client, delivery: Delivery, limit: int | None) -> None:
        self.client, self.delivery, self._limit = client, delivery, limit
        self.definitions: dict[str, Sequence[Any]] = {}  # the lists that were sent, by key
        self._versions: dict[str, Sent] = {}  # by Setup.submit
        self._environment = functools.cache(delivery.environment.variant)

    def send_map(self, function: Callable[..., Any], arguments: Iterable[Sequence[Any]], series: Series, name: str,
                 chunksize: int | None, retain: Duration | None) -> Group:
        """Returns the closed group. Sends nothing if a call cannot be pickled."""
        calls = self.pickle_calls(self.delivery, function, enumerate(arguments), series)
        per_job = chunksize or max(1, math.ceil(len(calls) / JOBS_MAX))
        layout = Layout(len(calls), min(per_job, self.delivery.options.calls_per_process or per_job))
        jobs = [PlannedJob(index, [calls[number] for number in layout.numbers(index)])
                for index in range(1, layout.jobs() + 1)]
        group = self.client.group(name, description=layout.describe(function), size=len(jobs) or None, retain=retain)
        try:
            self.submit(self.delivery, group, jobs)
        except BaseException as error:
            if not isinstance(error, GatewayAway):
                with suppress(MillraceError), cleanup(isinstance(error, KeyboardInterrupt)):
                    group.close()
            add_note(error, f"The submit of the map {name!r} broke off. Calls that were sent keep running: stop them "
                            f"with `millrace cancel {group.id}`, and start the map again.")
            raise
        return group.close()

    def pickle_calls(self, delivery: Delivery, function: Callable[..., Any],
                     numbered: Iterable[tuple[int, Sequence[Any]]], series: Series) -> list[PickledCall]:
        """Waits for the futures in the calls, and raises their exceptions."""
        if self._limit is not None:
            raise ValueError("all calls of a named map are in the fleet's queue, so max_workers cannot limit them. Use "
                             "an Executor without it; an operator can limit the slots of a key")
        from .._pickles.arguments import MapPickler  # imports cloudpickle
        calls, pickler, name = [], MapPickler(delivery.snapshots, series, function), name_of(function)
        for number, values in numbered:
            snapshot, arguments = pickler.take(values, delivery.sources.current().modules)
            for future in snapshot.futures:
                delivery.value_of(future, has_room=False)
            calls.append(PickledCall(number, _label(name, values), snapshot, arguments))
        pickler.check_unchanged()
        delivery.snapshots.forget_variables()
        return calls

    def submit(self, delivery: Delivery, group: Group, jobs: Sequence[PlannedJob]) -> None:
        if not jobs:
            return
        imports = frozenset(name for job in jobs for call in job.calls for name in call.snapshot.definitions.imports)
        options, version = delivery.options, delivery.sources.current(imports)
        delivery.environment.forget()  # the fleet deletes a program that was not used for a day
        parameters = delivery.environment.parameters(version) | options.parameters
        setup = setup_of(delivery, version, parameters, uuid.uuid4().hex)
        self._versions[setup.submit] = version
        parameters["process"] = None if options.is_fresh else setup.submit
        if options.is_fresh:
            parameters["collect"] = 0  # calls return their files themselves, so nobody would read the blob
        packs = Packs(self, jobs, setup, version.packed(), group.id)
        lines: list[dict[str, Any]] = []
        for count, (job, files) in enumerate(packs.upload(parameters["data"]), 1):
            label = job.calls[0].label if len(job.calls) == 1 else f"{len(job.calls)} calls: {job.calls[0].label}, ..."
            lines.append({"kind": "run", "params": {"label": one_line(label, LABEL_BYTES), **parameters, "blob": files,
                                                    "index": job.index_in_map, "replaces": job.replaces}})
            if len(lines) == LINES_AT_ONCE or count == len(jobs):
                for reply in self.client.submit_lines(lines, group):
                    if isinstance(reply, Refused) and not (job.replaces and reply.code == "wrong-state"):
                        raise reply  # wrong-state: another client has replaced or retried the job
                lines = []

    def explain(self, report: Report, setup: Setup, state: State) -> None:
        """As Environment.explain(), whichever program has sent the job. What its sender has accepted stays so."""
        if setup.submit not in self._versions:
            self._versions[setup.submit] = StoredVersion(setup)
        if not setup.submit:  # 0.3.0 did not store which files were sent
            report.files.patterns.clear()
        options = self.delivery.options
        self._environment(setup.env, setup.packages).explain(
            report, self._versions[setup.submit], [state] * len(report.outcomes),
            is_strict=options.is_strict and not setup.accepts_differences,
            discards_files=options.discards_files or setup.discards_files)


class Packs:
    """Uploads the inputs of jobs. Unlike the executor's other blobs, they are not deleted at its shutdown."""

    def __init__(self, sender: Sender, jobs: Sequence[PlannedJob], setup: Setup, archive: Archive, group: str) -> None:
        self._sender, self._jobs, self._setup, self._archive, self._group = sender, jobs, setup, archive, group
        arguments = Counter(piece for job in jobs for _, _, _, own in job.calls if own.pickled.buffers or own.futures
                            for piece in _pieces([own.pickled], own.futures))
        uses = Counter(piece for job in jobs if arguments for piece in job.pieces() if piece in arguments)
        self._unshared = {piece for piece, count in arguments.items() if count == uses[piece] == 1}
        self._upload = functools.cache(sender.client.upload)
        self._keys: dict[tuple[int, ...], str] = {}  # by the id() of the definitions
        self._copies = Copies(of_arguments=True)

    def upload(self, data: Sequence[str] | None) -> Iterator[tuple[PlannedJob, list[str]]]:
        """Yields each job with the values of its parameter `blob`. data: as for Packer."""
        ahead: Ahead[str] = Ahead()
        contents: deque[tuple[list[PlannedJob], set[str]]] = deque()  # of each pack in ahead: its jobs and other blobs
        with ahead:
            for jobs in self._divide():
                packer = Packer(self._blob_of, lambda future, _: self._sender.delivery.value_of(future, has_room=False),
                                data)
                pack = self._pack(packer, [call for job in jobs for call in job.calls])
                while not ahead.has_room(pack.length):
                    yield from _with_files(ahead.transfers.popleft().result(), *contents.popleft())
                ahead.add(functools.partial(self._sender.client.upload, pack), pack.length)
                contents.append((jobs, packer.blobs))
            for upload, (jobs, blobs) in zip(ahead.transfers, contents):
                yield from _with_files(upload.result(), jobs, blobs)

    def _blob_of(self, piece: Piece) -> str | None:
        """An argument of a single call stays in the pack, and so gets into the result if the call fails."""
        return None if piece in self._unshared else self._upload(piece.data)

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

    def _pack(self, packer: Packer, calls: Sequence[PickledCall]) -> Body:
        snapshots, entries = [call.snapshot for call in calls], []
        for (number, _, snapshot, own), (definitions, call, values, argv) in zip(calls, packer.calls(snapshots)):
            arguments = *packer.plain(own.pickled), [*map(packer.value, own.futures)]
            table = self._copies.table(self._key(own.roots), own.roots, range(len(own.roots)))
            key = self._key(snapshot.definitions.objects)
            entries.append((number, key, (definitions, call, [arguments, *values], argv), table))
        runs = [(self._group, call.number + 1) for call in calls if self._setup.is_collecting]
        return input_body(pack_head(snapshots, self._setup, self._archive, runs=runs), entries)

    def _key(self, definitions: Sequence[Any]) -> str:
        if not (key := self._keys.get(ids := tuple(map(id, definitions)))):
            key = self._keys[ids] = uuid.uuid4().hex
            self._sender.definitions[key] = definitions
        return key


def setup_of(delivery: Delivery, version: Version, parameters: dict[str, Any], submit: str) -> Setup:
    options = delivery.options
    return Setup(parameters["env"], parameters["packages"], options.variables.names(), submit, os.getcwd(),
                 version.main_file, tuple(os.fspath(path) for path in options.files), tuple(map(str, version.imported)),
                 tuple(islice(version.packed().aliases.items(), ALIASES_MAX)), bool(options.initializer),
                 options.is_fresh, options.calls_per_process, account(), delivery.is_collecting, options.of_job("pool"),
                 options.discards_files, not options.is_strict, version.packed_at)


def pack_head(snapshots: Sequence[Snapshot], setup: Setup, archive: Archive, **fields: Any) -> bytes:
    """Returns the first pickle of a pack. fields: more members of it."""
    states = [(dict(shortened(one.state.variables.items())), _public_marks(one, archive))
              for one in {id(one.state): one for one in snapshots}.values()]
    return input_head(snapshots, Limits(math.inf, 0, setup.calls_per_process), setup=setup[:3],
                      origin=dict(zip(Setup._fields[3:], setup[3:])), states=states,
                      discards=setup.discards_files, **fields)


def _public_marks(snapshot: Snapshot, archive: Archive) -> dict[str, int | None]:
    """A mark lets others test guesses at a password. So the fleet gets one only if it has the variable's name and value
    anyway, as with a default in the code. Of other variables it gets the name."""
    code = b"".join(piece.data for piece in snapshot.definitions.pickled.parts if len(piece.data) < LARGE_BYTES)
    if (last := archive.last_marks) and last[0] is snapshot.state and last[1] == code:  # each spawned call has a pack
        return last[2]
    regional = dict(snapshot.state.regional)

    def is_sent(text: bytes) -> bool:
        return archive.has_text(text) or text in code

    def is_public(name: str, mark: int) -> bool:
        return (is_sent(os.fsencode(name)) and mark_of(value := os.environ.get(name, "")) == mark
                and is_sent(os.fsencode(value)))

    marks = {name: mark if name in regional or is_public(name, mark) else None
             for name, mark in snapshot.state.environment.items()}
    archive.last_marks = snapshot.state, code, marks
    return marks


def _with_files(pack: str, jobs: list[PlannedJob], blobs: set[str]) -> Iterator[tuple[PlannedJob, list[str]]]:
    files, start = [f"{blob}/{blob}" for blob in sorted(blobs)], 0
    for job in jobs:
        yield job, [f"{pack}/calls-{start}-{start + len(job.calls)}", *files]
        start += len(job.calls)


def _pieces(pickles: Iterable[Pickled], futures: Iterable[Future[Any]]) -> set[Piece]:
    values = (future.pickled for future in futures if future.pickled)
    return {piece for one in (*pickles, *values) for pieces in one for piece in pieces}


def name_of(function: Any) -> str:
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
