# SPDX-License-Identifier: Apache-2.0
"""Runs the calls of a job on a worker. packing.py and unpacking.py are the client's side.

The job's files are `input`, and large arrays and results of other jobs, named by their ids. `input` has two pickles:
        {"python": [3, 11], "cloudpickle": "2.2.0", "modules": [..], "variables": [..], "limits": records.Limits,
         "regional": regional.Regional, "discards": whether written files may be lost}
        [(definitions, call, [the value of each future in its arguments], sys.argv or None), ..]
      Definitions, call and values are each (parts of a pickle, its buffers). A part or buffer is bytes, or
      (file, offset, length). snapshots.py describes what the pickles hold. Equal parts are stored once.
The result is a line of JSON, then for each call that was started a pickle and its buffers: the return value, or (the
pickled exception, the traceback as text). The JSON has
        calls      [[whether it returned, seconds or null, [[offset after the line, length], ..]], ..]
        size       the bytes after the line
        late       whether the budget ran out
        cost       seconds spent outside the calls
        numpy      NumPy's version, if it is loaded
        files      the files that the calls wrote or did not find (watching.FileUse)
        variables  [[place, fingerprint], ..] of the variables that no call or initializer changed (state.py)
        missing    what the program's code got from os.environ (environ.py)
        packages   the versions of the installed packages that the pickles refer to
        outside    files that the calls wrote outside the working directory
        writers, missed_before   as in records.Report
With collect=, the first pickle has "runs", a records.Run for each call. The result then ends with the contents of the
files that the calls wrote, and the JSON has
        collected  the listing of gathering.Gathered
"""
from __future__ import annotations

import functools
import io
import json
import mmap
import os
import pickle
import sys
import time
import traceback
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, NamedTuple

from .. import rebuild
from .._pickles import regional, state, versions
from . import environ, raised, watching

if TYPE_CHECKING:
    from .._pickles.records import Run
    from .gathering import Gatherer

Part = bytes | tuple[str, int, int]
Packed = tuple[list[Part], list[Part]]
Call = tuple[Packed, Packed, list[Packed], tuple[str, ...] | None]

ALIGNMENT = 64  # of buffers in a result, for the vector instructions that read arrays


class Outcome(NamedTuple):
    has_returned: bool
    seconds: float | None  # None: the function was not called
    parts: Sequence[bytes | memoryview]  # the pickle, then its buffers
    cpu: float = 0
    cause: str = ""  # of a call that raised: the exception in one line
    text: str = ""  # and its traceback


class Answer(NamedTuple):
    parts: list[bytes | memoryview]  # of the result
    is_last: bool  # this process should get no more jobs
    files: Iterable[bytes] = ()  # the rest of the result
    file_bytes: int = 0
    failure: str = ""  # "failed" or "again", if the parts are no result (docs/reference/kept-process.md)


class Runner:
    """Runs jobs in sequence. Each call is unpickled separately, so it has its own copy of its arguments."""

    def __init__(self) -> None:
        self._process = os.getpid()
        self._files: Mapping[str, int] = {}
        self._regional, self._observer, self._watcher = regional.Applier(), state.Observer(), watching.Watcher()
        self._argv: tuple[str, ...] | None = None
        self._loaded: Packed | None = None
        self._calls = 0
        self._is_out_of_memory = False
        self._has_memory_max = "MILLRACE_MEMORY_MIB" in os.environ
        self._progress = raised.open_progress()
        self._gatherer: Gatherer | None = None
        self._runs: Sequence[Run] = ()  # of this job's calls, if their files are collected
        self._environ = environ.EnvironWatcher()  # last, so that it sees none of the above

    @functools.cached_property
    def _main(self) -> Any:
        from .main_module import MainModule  # imports cloudpickle, so after take_own_cloudpickle()
        return MainModule(self._observer)

    def run_job(self, files: Mapping[str, int], start: float) -> Answer:
        """files: descriptors by name. start: time.perf_counter() at the start of the job."""
        head, calls = self._begin_job(files, "input")
        budget, bytes_max, calls_max = head["limits"]
        outcomes, is_late = self._run_calls(calls[:calls_max and calls_max - self._calls], budget, bytes_max)
        self._calls += len(outcomes)
        return self._end_job(outcomes, start, self._calls == calls_max, self._observe(outcomes, is_late))

    def _begin_job(self, files: Mapping[str, int], name: str) -> tuple[dict[str, Any], list[Any]]:
        """Returns the two pickles of the input file with this name."""
        self._files = files
        with open(files[name], "rb", closefd=False) as file:
            file.seek(0)
            head = pickle.load(file)
            check_version(head["python"])
            take_own_cloudpickle(head["cloudpickle"])
            calls = pickle.load(file)
        self._runs = head.get("runs", ())
        if self._runs and not self._gatherer:
            from . import gathering  # few processes need its imports
            self._gatherer = gathering.Gatherer(self._watcher)
        self._watcher.discards = head.get("discards", False)
        self._environ.watch(self._regional.apply(head["regional"]))
        self._observer.begin_job(head["modules"], head["variables"])
        if self._main.has_closures():  # they are arguments rather than globals, so their variables start anew
            self._loaded = None
        return head, calls

    def _observe(self, outcomes: list[Outcome], is_late: bool) -> dict[str, Any]:
        """Returns members of the result's JSON. What a call missed before it raised is in no cache."""
        is_kept, watcher = all(one.has_returned for one in outcomes), self._watcher
        return {"late": is_late, "numpy": rebuild.numpy_version(), "missed_before": watcher.missed_before(),
                "files": watcher.report(bool(self._runs), is_kept), "writers": watcher.writers,
                "variables": self._observer.unchanged_variables(), "missing": self._environ.report(is_kept),
                "packages": versions.installed(list(rebuild.pickled_modules)), "outside": watcher.written_outside()}

    def _end_job(self, outcomes: list[Outcome], start: float, is_last: bool, observed: dict[str, Any]) -> Answer:
        raised.report(self._progress, [one.cause for one in outcomes if not one.has_returned])
        # The next job needs the files as they were sent, and none beside them that it could overwrite unseen.
        has_wrong_files = bool(observed["files"].changed) or any(is_beside for _, is_beside in observed["outside"])
        is_last = is_last or has_wrong_files or self._is_out_of_memory
        head: dict[str, Any] = {"cost": self._cost(outcomes, start), **observed}
        if not self._gatherer:
            return Answer(_result(outcomes, head), is_last)
        head["collected"], blocks, size = self._gatherer.end_job(len(outcomes))
        return Answer(_result(outcomes, head), is_last or self._gatherer.needs_new_process(), blocks, size)

    def _run_calls(self, calls: Sequence[Call], budget: float, bytes_max: int) -> tuple[list[Outcome], bool]:
        """Also returns whether the budget ran out."""
        outcomes: list[Outcome] = []
        seconds, size = 0.0, 0
        for call in calls:
            gathered = self._gatherer.size() if self._gatherer else 0
            if seconds > budget or size + gathered > bytes_max or self._is_out_of_memory:
                break
            self._run_next(call, outcomes)
            if self._is_out_of_memory and self._has_memory_max and len(outcomes) == 1:
                self._exit_if_reused()  # in a new job, the call would begin with the first size again
            if self._is_out_of_memory and self._calls + len(outcomes) > 1:
                return outcomes[:-1], False  # earlier calls may have leaked, so this one is tried in a new process
            seconds, size = seconds + (outcomes[-1].seconds or 0), size + sum(map(len, outcomes[-1].parts))
        return outcomes, seconds > budget and len(outcomes) < len(calls)

    def _exit_if_reused(self) -> None:
        """Earlier jobs may have leaked memory. After this exit, the worker gives the same job to a new process."""
        if self._calls:
            os._exit(1)

    def _run_next(self, call: Call, outcomes: list[Outcome]) -> None:
        if outcomes and len(outcomes[-1].parts) > 1:  # this call may change the arrays that the last returned
            outcomes[-1] = outcomes[-1]._replace(parts=[bytes(part) for part in outcomes[-1].parts])
        if self._gatherer:
            rebuild.after_call = functools.partial(self._gatherer.after_call, len(outcomes), self._runs[len(outcomes)])
        self._watcher.call = len(outcomes)
        outcomes.append(self._run(*call))
        if os.getpid() != self._process:  # the call has forked, and both processes have returned
            os._exit(0)
        if rebuild.after_call:  # counts as run time, because a larger job would not save it
            start, start_cpu, last = time.perf_counter(), time.process_time(), outcomes[-1]
            rebuild.after_call()
            outcomes[-1] = last._replace(seconds=last.seconds and last.seconds + time.perf_counter() - start,
                                         cpu=last.cpu + time.process_time() - start_cpu)

    def _cost(self, outcomes: list[Outcome], start: float) -> float:
        """The job's overhead. Only CPU time includes Python's start-up."""
        clock = time.perf_counter() - start - sum(one.seconds or 0 for one in outcomes)
        is_first = self._calls == len(outcomes)
        return max(clock, time.process_time() - sum(one.cpu for one in outcomes) if is_first else 0)

    def _run(self, definitions: Packed, call: Packed, values: list[Packed], argv: tuple[str, ...] | None) -> Outcome:
        if argv is not None and argv != self._argv:  # set only once, to keep an initializer's changes
            sys.argv[:] = self._argv = argv
        main = self._main
        try:
            is_first = definitions != self._loaded or main.has_changed_closures()
            if is_first:
                self._loaded = None
                main.define(lambda: self._open((), *definitions), [one for one in definitions[1] if type(one) is tuple])
                self._loaded = definitions
            start, start_cpu = time.perf_counter(), time.process_time()
            function, args, kwargs = _load_call(self._open(main.definitions, *call, values))
        except BaseException as error:  # a module may be missing here, or exit on import
            return self._failure(error, None)
        if is_first:  # the first call's imports count as overhead, and later calls depend on them
            self._environ.keep()
            self._watcher.keep()
            start, start_cpu = time.perf_counter(), time.process_time()
        try:
            parts = main.dump(self._call(function, args, kwargs))
        except BaseException as error:  # even SystemExit must not stop the other calls
            return self._failure(error, time.perf_counter() - start)
        return Outcome(True, time.perf_counter() - start, parts, time.process_time() - start_cpu)

    def _call(self, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        if not rebuild.around:
            return rebuild.awaited(function(*args, **kwargs))
        with rebuild.around(rebuild.current or rebuild.CurrentCall("", 1)):
            return rebuild.awaited(function(*args, **kwargs))

    def _open(self, definitions: Sequence[Any], parts: list[Part], buffers: list[Part],
              values: Sequence[Packed] = ()) -> rebuild.Unpickler:
        mapping = Mappings(self._files)
        data = b"".join(mapping.view(one) if isinstance(one, tuple) else one for one in parts)
        copies = [mapping.view(one) if isinstance(one, tuple) else bytearray(one) for one in buffers]
        return rebuild.Unpickler(io.BytesIO(data), definitions, copies,
                                 lambda index, its_definitions: self._open(its_definitions, *values[index]).load())

    def _failure(self, error: BaseException, seconds: float | None) -> Outcome:
        self._is_out_of_memory = (raised.is_lack_of_memory(error) if self._has_memory_max
                                  else isinstance(error, MemoryError))
        frames = error.__traceback__
        while frames and str(frames.tb_frame.f_globals.get("__name__")).startswith("millrace_worker."):
            frames = frames.tb_next
        text = "".join(traceback.format_exception(type(error), error, frames))
        data = pickle.dumps((self._main.dump_exception(error), text))
        return Outcome(False, seconds, [data], cause=raised.cause_of(error, self._is_out_of_memory), text=text)


class Mappings:
    """Maps the files of one pickle copy-on-write, so that a call's changes reach no other. Each mapping holds a
    descriptor, so the arrays in a file share one; equal arrays have the same span, and must not."""

    def __init__(self, files: Mapping[str, int]) -> None:
        self._files = files
        self._views: dict[str, memoryview] = {}
        self._used: set[tuple[str, int, int]] = set()

    def view(self, span: tuple[str, int, int]) -> memoryview:
        name, offset, length = span
        if name not in self._views or span in self._used:
            self._views[name] = memoryview(mmap.mmap(self._files[name], 0, access=mmap.ACCESS_COPY))
        self._used.add(span)
        return self._views[name][offset:offset + length]


def _load_call(file: rebuild.Unpickler) -> Any:
    """A list with the function may come first (arguments.py)."""
    first = file.load()
    return file.load() if type(first) is list else first


def _result(outcomes: Sequence[Outcome], head: dict[str, Any]) -> list[bytes | memoryview]:
    parts: list[bytes | memoryview] = []
    calls, size = [], 0
    for one in outcomes:
        places = []
        for is_buffer, part in enumerate(one.parts):
            if is_buffer:
                parts.append(bytes(-size % ALIGNMENT))
                size += -size % ALIGNMENT
            places.append((size, len(part)))
            parts.append(part)
            size += len(part)
        calls.append((one.has_returned, one.seconds, places))
    line = json.dumps({"calls": calls, "size": size, **head}).encode()
    return [line + b" " * (-(len(line) + 1) % ALIGNMENT) + b"\n", *parts]


def check_version(version: list[int]) -> None:
    """Functions are sent as bytecode, which is specific to the Python version. Workers read the version from the
    message, and pass the job on."""
    if version != [*sys.version_info[:2]]:
        sys.exit("this worker has Python {}.{}, the calls come from {}.{}".format(*sys.version_info[:2], *version))


def take_own_cloudpickle(version: str) -> None:
    """Unloads a preloaded cloudpickle of another version, so that the client's copy is imported."""
    if getattr(sys.modules.get("cloudpickle"), "__version__", version) != version:
        for name in [name for name in sys.modules if name.partition(".")[0] == "cloudpickle"]:
            del sys.modules[name]


def flush_output() -> None:
    for stream in sys.stdout, sys.stderr:
        with suppress(Exception):  # a call may have closed or replaced it
            stream.flush()
