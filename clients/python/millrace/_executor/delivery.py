# SPDX-License-Identifier: Apache-2.0
"""The requests of an Executor: turns batches of calls into jobs, and their ends into outcomes."""
from __future__ import annotations

import base64
import copy
import functools
import os
import sys
import threading
import uuid
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from pathlib import Path
from typing import Any, NamedTuple

from .._http.gateways import OVER_LIMIT
from .._pickles.records import LARGE_BYTES, Call, Limits, Outcome, Pickled, Series, Setup, Snapshot, Span
from .._program.environment import Environment
from .._program.requirements import Requirements
from .._program.sources import Sources, Version, files_for_rerun
from .._program.variables import Variables
from ..client import Client
from ..errors import GatewayAway, JobCancelled, JobFailed, MillraceError, Refused
from ..futures import Future
from ..job import ENDS
from .ahead import Ahead, Transfer
from .arrays import Arrays
from .backlog import Batch
from .ends import Cursor, End, Ends, end_of_record
from .pace import BUDGET_SECONDS, Cost
from .packing import Packer
from .repeats import Repeats
from .results import Results, show_output

JOB_BYTES = 32 * 1024 ** 2  # limit for the calls of a job, and for their results; a single call may exceed it
LINE_BYTES = 128 * 1024  # a larger input is uploaded as a blob

Line = dict[str, Any]
Submitted = Iterator[tuple[Batch, BaseException | None]]

_is_ahead = ContextVar("is_ahead", default=False)  # later jobs may have uploads already


class Options(NamedTuple):
    """The arguments of Executor that concern its jobs."""

    env: str | None
    files: Sequence[str | os.PathLike[str]]
    initializer: functools.partial[Any] | None  # bound to its arguments
    is_fresh: bool
    calls_per_process: int | None
    parameters: dict[str, Any]
    packages: Path | Requirements | None
    variables: Variables
    has_progress: bool
    collect: Path | None  # absolute, without links
    discards_files: bool  # collect=False
    is_strict: bool  # unless accept_differences=True

    def of_job(self, name: str) -> Any:
        """Returns a parameter that every kind of job has, or None."""
        return self.parameters.get(name, self.parameters.get(f"job.{name}"))


class JobLost(Exception):
    """The fleet has lost a job, its result or something that it needs. Sending its calls again helps."""

    def __init__(self, cause: MillraceError) -> None:
        self.cause = cause


class QuotaFull(BaseException):
    """Replaces the wait for the key's `bytes`, which could last for ever while jobs that are not sent hold them."""


class Delivery:
    def __init__(self, client: Client, options: Options) -> None:
        self._client, self.options = client, options
        self.can_grow = options.of_job("memory_max") is not None
        needs = {name: value for name in ("pool", "memory", "cores") if (value := options.of_job(name)) is not None}
        self.environment = Environment(client, options.env, options.packages, options.variables, options.has_progress,
                                       needs)
        self.environment.check_parameters(options.parameters)
        self.environment.check_variables()
        self.sources = Sources(options.files, self.environment.editable, self.environment.data, bool(options.collect),
                               options.is_strict)
        from .._pickles.snapshots import Snapshots  # needs cloudpickle; Sources reports if it is missing
        self.snapshots = Snapshots(options.initializer, options.variables.names(), options.is_strict)
        self.collector, self.is_collecting = None, options.collect is not None
        if options.collect:
            from .collecting import Collector  # most programs do not need tempfile
            self.collector = Collector(client, options.collect)
        self.environment.send_packages()  # after the checks, which are quick
        self._arrays, self._results = Arrays(client), Results(client, self.collector)
        self._repeats, self._packing_lock = Repeats(), threading.Lock()
        client.when_full(self._make_room)
        self._process = None if options.is_fresh else uuid.uuid4().hex  # jobs with this token may share a process
        self._is_cancelled = self._was_quota_full = False
        self._new_group()

    def end_calls(self, feeder: object) -> None:
        """Call when a Series has all its calls, or a reader of a named map stops."""
        if self.collector and feeder:
            self.collector.end_calls(feeder)

    def _new_group(self) -> None:
        name = os.path.basename(sys.argv[0]) or "python"  # shown to users
        self.cursor = Cursor(self._client.group(name, retain=0))  # it may stay open for months
        self._results.group = self.cursor.group.id

    def for_rerun(self, earlier: Setup, initializer: Callable[[], functools.partial[Any] | None]) -> Delivery:
        """Returns a copy that takes from an earlier job what the user has not chosen anew."""
        same, own = copy.copy(self), self.options
        same.environment = self.environment.for_rerun(earlier, own.is_strict)
        same.environment.send_packages()
        same.options = own._replace(initializer=own.initializer or initializer(),
                                    files=own.files or files_for_rerun(earlier, self.sources.current(), own.is_strict),
                                    is_fresh=own.is_fresh or earlier.is_fresh,
                                    calls_per_process=own.calls_per_process or earlier.calls_per_process,
                                    discards_files=own.discards_files or earlier.discards_files,
                                    is_strict=own.is_strict and not earlier.accepts_differences)
        if earlier.pool and not own.of_job("pool"):
            same.options = same.options._replace(parameters=own.parameters | {"pool": earlier.pool})
        same.is_collecting |= earlier.is_collecting
        same.snapshots = type(self.snapshots)(same.options.initializer, own.variables.names(), same.options.is_strict)
        if same.options.files != own.files or same.is_collecting != self.is_collecting:
            same.sources = Sources(same.options.files, self.environment.editable, self.environment.data,
                                   same.is_collecting, same.options.is_strict)
        return same

    def prepare(self, call: Call, series: Series | None) -> tuple[Snapshot, Version]:
        """Snapshots the call and the program's files. Raises whatever pickling the call raises."""
        has_new_files = not (series and series.runs)  # else each collected file could make the map a new program
        snapshot = self.snapshots.take(call, self.sources.current(has_new_files=False).modules, series)
        return snapshot, self.sources.current(snapshot.definitions.imports, has_new_files)

    # -- submitting

    def submit(self, batches: Sequence[Batch]) -> Submitted:
        """Submits a job per batch, in order. Yields each batch with its job set, or with the reason why it has none."""
        sizes = {batch: self._upload_bytes(batch) for batch in batches} if len(batches) > 1 else {}
        if self._was_quota_full or sum(size > LINE_BYTES for size in sizes.values()) < 2:
            yield from self._submit_in_turn(batches)
            return
        try:
            for batch, error in self._submit_ahead(sizes):
                del sizes[batch]
                yield batch, error
        except GatewayAway as error:
            yield from ((batch, error) for batch in sizes)
        except QuotaFull:
            self._was_quota_full = True
            for batch in sizes:
                self.release(batch)
                batch.input_blob = None
            yield from self._submit_in_turn(list(sizes))

    def _submit_ahead(self, sizes: dict[Batch, int]) -> Submitted:
        """Submits the jobs whose uploads have ended, while those of later ones run. Raises GatewayAway or QuotaFull."""
        unstarted, unsent = deque(sizes.items()), deque(sizes)
        ahead: Ahead[Line] = Ahead()
        try:
            with ahead:
                while unsent:
                    while unstarted and ahead.has_room(unstarted[0][1]):
                        batch, size = unstarted.popleft()
                        ahead.add(self._plan_line(batch), size)
                    yield from self._submit_uploaded(ahead, unsent)
        finally:
            for transfer in ahead.transfers:  # else a blob could appear after its batch is released
                transfer.wait()

    def _plan_line(self, batch: Batch) -> Callable[[], Line]:
        """Sends the program. Returns the rest of _line(), which any thread may run."""
        parameters = Transfer(functools.partial(self._parameters, batch))
        with _going_ahead():
            parameters.run()
        if isinstance(error := parameters.wait(), (GatewayAway, QuotaFull)):
            raise error
        return _going_ahead()(lambda: self._line(batch, parameters.result()))

    def _submit_uploaded(self, ahead: Ahead[Line], batches: deque[Batch]) -> Submitted:
        """Takes the first batch, and those after it that need no wait."""
        lines: dict[Batch, Line] = {}
        ahead.transfers[0].wait()
        while ahead.transfers and ahead.transfers[0].has_ended():
            transfer, batch = ahead.transfers.popleft(), batches.popleft()
            if isinstance(error := transfer.wait(), (GatewayAway, QuotaFull)):
                raise error
            if error:
                yield batch, error
            else:
                lines[batch] = transfer.result()
        yield from self._submit_lines(lines, waits_for_bytes=False)
        if lines:  # only now: a repeated request may have jobs behind a refused line, which must not be sent again
            raise QuotaFull

    def _upload_bytes(self, batch: Batch) -> int:
        """Estimates the size of the job's input and new blobs."""
        calls = [task.snapshot for task in batch.tasks]
        pickles = {id(one): one for call in calls for one in (call.definitions.pickled, call.call)}.values()
        values = {id(one.pickled): one.pickled for call in calls for one in call.futures if one.pickled}.values()
        shared = {piece for one in pickles for piece in one.buffers}
        shared.update(piece for one in values for pieces in one for piece in pieces)
        return (sum(len(piece.data) for piece in {piece for one in pickles for piece in one.parts})
                + sum(len(one.data) for one in shared if len(one.data) < LARGE_BYTES or not self._arrays.has(one)))

    def _submit_in_turn(self, batches: Sequence[Batch]) -> Submitted:
        lines: dict[Batch, Line] = {}
        for number, batch in enumerate(batches):
            # Their jobs need not wait for its upload, and may free the quota for it.
            if lines and not _is_small(batch, next(reversed(lines))):
                yield from self._submit_lines(lines)
            try:
                lines[batch] = self._line(batch, self._parameters(batch))
            except GatewayAway as error:
                yield from ((one, error) for one in [*lines, *batches[number:]])
                return
            except BaseException as error:
                yield batch, error
        yield from self._submit_lines(lines)

    def _submit_lines(self, lines: dict[Batch, Line], waits_for_bytes: bool = True) -> Submitted:
        """Empties lines. Without waits_for_bytes, those that the key's `bytes` has no room for remain."""
        try:
            answers = self._client.submit_lines(list(lines.values()), self.cursor.group,
                                                waits_for_bytes=waits_for_bytes)
            for batch, answer in zip(list(lines), answers):
                if isinstance(answer, Refused) and answer.status == OVER_LIMIT:
                    continue
                del lines[batch]
                if isinstance(answer, Refused):
                    yield batch, self._diagnose(answer)
                else:
                    batch.job = answer["id"]
                    yield batch, None
        except Exception as error:
            cause = self._diagnose(error) if isinstance(error, Refused) else error
            yield from ((batch, cause) for batch in lines)
            lines.clear()

    def _diagnose(self, refused: Refused) -> Exception:
        """Removes the cause of a refusal if that is possible, and then returns JobLost."""
        if refused.code == "no-blob":  # the fleet deletes unused blobs after a day
            self._arrays.forget()
            self.environment.forget()
        elif refused.subject == "group" and not self._is_cancelled:
            with suppress(MillraceError):
                self._new_group()
        else:
            return refused
        return JobLost(refused)

    def _parameters(self, batch: Batch) -> dict[str, Any]:
        """Sends the program if necessary. Only for the sender's thread."""
        if self.collector and any(future.job for task in batch.tasks for future in task.snapshot.futures):
            batch.tasks[0].version.may_be_stale = True  # they may read the files of the calls that they waited for
        return self.environment.parameters(batch.tasks[0].version) | self.options.parameters

    def _line(self, batch: Batch, parameters: dict[str, Any]) -> Line:
        """Uploads the job's input and arrays, and returns its line for a batch request."""
        runs = [task.run for task in batch.tasks] if self.collector else ()
        packer = Packer(functools.partial(self._arrays.blob_of, user=batch), self._value_once, parameters["data"])
        limits = Limits(batch.budget, JOB_BYTES, self.options.calls_per_process)
        body = packer.pack([task.snapshot for task in batch.tasks], limits, runs=runs,
                           discards=self.options.discards_files)
        batch.load = max(body.length / JOB_BYTES, (len(packer.blobs) + len(packer.results)) / max(packer.files_max, 1))
        parameters["process"] = self._process
        if not self._process:
            parameters["collect"] = 0  # calls return their files themselves, so nobody would read the blob
        if self.collector and parameters["process"]:
            parameters["process"] += f"-{self.collector.kept.generation}"
        parameters.pop("name", None)  # the worker looks for the body under its default name
        blobs = [f"{blob}/{blob}" for blob in packer.blobs]
        if blobs or packer.results or body.length > LINE_BYTES:  # other jobs keep the user's own blob= and result=
            parameters["blob"], parameters["result"] = blobs or None, [f"{job}/{job}" for job in packer.results] or None
        if body.length <= LINE_BYTES:
            return {"kind": "run", "params": parameters, "base64": base64.b64encode(b"".join(body.blocks())).decode()}
        batch.input_blob = self._client.upload(body)
        parameters["blob"] = [f"{batch.input_blob}/input", *blobs]
        with self._packing_lock:
            self._repeats.add(batch)
        return {"kind": "run", "params": parameters}

    def _value_once(self, future: Future[Any], has_room: bool) -> Pickled | list[Span]:
        """A value that two threads pickled would be uploaded twice."""
        with self._packing_lock:
            return self.value_of(future, has_room)

    def value_of(self, future: Future[Any], has_room: bool) -> Pickled | list[Span]:
        """Returns the value of a finished future: its place in the result of a job if the worker can read it there."""
        if future.remote and future.remote.result.owner is self._results and has_room:
            return future.remote.spans
        future.pickled = future.pickled or self.snapshots.take_result(future.result(), future.definitions)
        return future.pickled

    # -- ends

    def ends(self, on_end: Callable[[End], None]) -> Ends:
        return Ends(self._client, self.cursor, on_end)

    def look_up(self, batch: Batch) -> End | None:
        """Returns None while the job is live. Updates batch.pool."""
        try:
            record = self._client.job(batch.job).record
        except Refused as refused:
            return End(batch.job, "expired", {}) if refused.status in (404, 410) else None
        batch.pool = record.get("pool")
        return end_of_record(record)._replace(has_output=True) if record["state"] in ENDS else None

    def collect(self, batch: Batch, end: End) -> tuple[list[Outcome], Cost]:
        """Returns the outcomes of the calls that the job has run. An exception may be the fault of a single call."""
        if end.has_output and (end.state == "completed" or len(batch.tasks) == 1):
            show_output(self._client, end.job)
        _raise_unless_completed(end)
        calls = [task.snapshot for task in batch.tasks]
        try:
            report = self._results.read(end, calls, is_wanted=not all(task.future.is_argument for task in batch.tasks))
        except Refused as refused:
            raise JobLost(refused) if refused.status in (404, 410) else refused
        states = [call.state for call in calls[:len(report.outcomes)]]
        if self.environment.explain(report, batch.tasks[0].version, states, is_strict=self.options.is_strict,
                                    discards_files=self.options.discards_files):
            self._process = self._process and uuid.uuid4().hex  # its process would repeat what it has missed
        times = [one.seconds or 0 for one in report.outcomes] or [BUDGET_SECONDS]  # none: out of memory
        seconds = max(times) if report.is_over_budget else sum(times) / len(times)  # more slow calls may follow
        load = max(batch.load / len(calls), report.size / JOB_BYTES / len(times))
        return report.outcomes, Cost(seconds, load, report.cost)

    # -- cancelling and cleaning up

    def cancel_job(self, job: str) -> None:
        with suppress(MillraceError):  # it has ended already
            self._client.call("DELETE", f"/jobs/{job}", is_repeatable=True)

    def cancel_all(self) -> None:
        """Running jobs end with JobCancelled, and no more can be sent."""
        self._is_cancelled = True
        self.cursor.group.cancel()

    def release(self, batch: Batch) -> None:
        self._arrays.release(batch)
        if batch.input_blob:
            self._arrays.discard(batch.input_blob)

    def tidy(self) -> None:
        """Call after each job."""
        self._arrays.delete_discarded()
        self._arrays.trim()
        if self._results.is_deletion_due():
            self._results.delete_unneeded()

    def delete_unneeded(self) -> None:
        self._arrays.delete_discarded()
        self._results.delete_unneeded()

    def _make_room(self) -> None:
        if _is_ahead.get():
            raise QuotaFull
        self.delete_unneeded()
        self._arrays.trim(0)

    def forget_arrays(self) -> None:
        self._arrays.trim(0)

    def disconnect(self) -> None:
        """Closes the connections; the next job reconnects."""
        self.delete_unneeded()
        self._client.close()

    def close(self) -> None:
        with suppress(MillraceError):  # the fleet cleans up by itself after a day
            self.cursor.group.close()
            self._make_room()
        self._results.close()
        self._client.close()


@contextmanager
def _going_ahead() -> Iterator[None]:
    token = _is_ahead.set(True)
    try:
        yield
    finally:
        _is_ahead.reset(token)


def _is_small(batch: Batch, previous: Batch) -> bool:
    """Whether it probably needs no upload after those of the previous batch."""
    uploaded = set() if previous.input_blob else {one for task in previous.tasks for one in task.snapshot.futures}
    calls = [task.snapshot for task in batch.tasks]
    return (all(uploaded.issuperset(call.futures) and not call.call.buffers for call in calls)
            and sum(call.new_bytes for call in calls) <= LINE_BYTES)


def failure_of(end: End) -> MillraceError | None:
    """Returns the exception for a job that failed or was cancelled."""
    if end.state == "failed":
        return JobFailed.from_error(end.job, end.error)
    return JobCancelled(end.job) if end.state == "cancelled" else None


def _raise_unless_completed(end: End) -> None:
    if failure := failure_of(end):
        raise failure
    if end.state != "completed":
        raise JobLost(JobFailed(end.job, "lost", "the fleet has lost this call's job several times; check its Redis"))
