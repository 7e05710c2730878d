# SPDX-License-Identifier: Apache-2.0
"""Runs the calls of a job on a worker. packing.py is the client's side.

IN    a file, or a folder with this file as `input` and large arrays beside it. It has two pickles:
        {"python": [3, 11], "cloudpickle": "2.2.0", "modules": [..], "variables": [..]}, for state.Observer
        [(definitions, call, sys.argv or None), ..]
      Each of the first two is (parts of a pickle, its buffers); a buffer is bytes or the name of a file. snapshots.py
      describes what the pickles hold. Equal parts are stored once.
OUT   a line of JSON, then one pickle per call: its return value, or (its pickled exception, the traceback as text).
      The JSON has
        calls      [[whether it returned, seconds or null, length of its pickle], ..]
        cost       seconds spent outside the calls
        numpy      NumPy's version, if it is loaded
        files      the files that the calls wrote or did not find (watching.FileUse)
        variables  [[place, fingerprint], ..] of the variables that no call or initializer changed (state.py)
        missing    environment variables that the calls did not find
"""
from __future__ import annotations

import importlib.machinery
import io
import json
import mmap
import os
import pickle
import sys
import threading
import time
import traceback
import types
from typing import Any, NamedTuple

from . import rebuild, state, watching

Packed = tuple[list[bytes], list[bytes | str]]


class Outcome(NamedTuple):
    has_returned: bool
    seconds: float | None  # None: the function was not called
    data: bytes
    cpu: float = 0


def main(source: str, target: str, start: float) -> None:
    """start: time.perf_counter() at the start of the job."""
    source, target = os.path.abspath(source), os.path.abspath(target)
    with open(os.path.join(source, "input") if os.path.isdir(source) else source, "rb") as file:
        head = pickle.load(file)
        check_version(head["python"])
        take_own_cloudpickle(head["cloudpickle"])
        calls = pickle.load(file)
    observer = state.Observer(head["modules"], head["variables"])
    runner, watcher = Runner(source, observer), watching.Watcher()
    outcomes = [runner.run(*call) for call in calls]
    head = {"calls": [[one.has_returned, one.seconds, len(one.data)] for one in outcomes],
            "files": watcher.finish(), "cost": cost(outcomes, start), "numpy": rebuild.numpy_version(),
            "variables": observer.unchanged_variables(), "missing": observer.missing_environment()}
    with open(target, "wb") as file:
        file.write(json.dumps(head).encode() + b"\n")
        for one in outcomes:
            file.write(one.data)
    leave_threads()


def cost(outcomes: list[Outcome], start: float) -> float:
    """The job's overhead: the larger of wall time and CPU time. Only CPU time includes Python's start-up."""
    clock = time.perf_counter() - start - sum(one.seconds or 0 for one in outcomes)
    return max(clock, time.process_time() - sum(one.cpu for one in outcomes))


def check_version(version: list[int]) -> None:
    """Functions are sent as bytecode, which is specific to the Python version."""
    if version != [*sys.version_info[:2]]:
        sys.exit("this worker has Python {}.{}, the calls come from {}.{}".format(*sys.version_info[:2], *version))


def take_own_cloudpickle(version: str) -> None:
    """Unloads a preloaded cloudpickle of another version, so that the client's copy is imported."""
    if getattr(sys.modules.get("cloudpickle"), "__version__", version) != version:
        for name in [name for name in sys.modules if name.partition(".")[0] == "cloudpickle"]:
            del sys.modules[name]


def leave_threads() -> None:
    """Exits at once if a call left threads running. Python would wait for them, and delay the results."""
    if any(not thread.daemon for thread in threading.enumerate() if thread is not threading.current_thread()):
        try:
            sys.stdout.flush()
            sys.stderr.flush()
        finally:
            os._exit(0)


class Runner:
    """Runs calls in sequence. Each is unpickled separately, so it has its own copy of its arguments."""

    def __init__(self, folder: str, observer: state.Observer) -> None:
        from . import pickling  # imports cloudpickle, so after take_own_cloudpickle()
        self._pickling = pickling
        self._folder = folder
        self._observer = observer
        self._argv: tuple[str, ...] | None = None
        self._loaded: Packed | None = None
        self._definitions: list[Any] = []
        self._places: dict[int, int] = {}  # id() -> index in self._definitions

    def run(self, definitions: Packed, call: Packed, argv: tuple[str, ...] | None) -> Outcome:
        if argv is not None and argv != self._argv:  # set only once, to keep an initializer's changes
            sys.argv[:] = self._argv = argv
        try:
            is_first = definitions != self._loaded
            if is_first:
                self._define(definitions)
            start, start_cpu = time.perf_counter(), time.process_time()
            function, args, kwargs = self._load(call)
        except BaseException as error:  # a module may be missing here, or exit on import
            return self._failure(error, None)
        if is_first:  # the first call's imports count as overhead
            start, start_cpu = time.perf_counter(), time.process_time()
        try:
            data = self._pickling.dumps(function(*args, **kwargs), self._places)
        except BaseException as error:  # even SystemExit must not stop the other calls
            return self._failure(error, time.perf_counter() - start)
        return Outcome(True, time.perf_counter() - start, data, time.process_time() - start_cpu)

    def _define(self, definitions: Packed) -> None:
        """Makes __main__ a copy of the client's, as far as the call needs it."""
        self._loaded, self._definitions, self._places = None, [], {}
        main = sys.modules["__main__"] = types.ModuleType("__main__")
        main.__spec__ = importlib.machinery.ModuleSpec("__main__", None)  # multiprocessing must not run its file
        file = self._open(definitions)
        *_, settings = file.load()
        self._definitions, names, aliases = file.load()
        self._places = {id(thing): place for place, thing in enumerate(self._definitions)}
        vars(main).update(names)
        for module, name in aliases:
            setattr(importlib.import_module(module), name, getattr(main, name))
        initializer = file.load()
        self._observer.import_modules(has_initializer=initializer is not None)
        state.apply(state.Settings(*settings))
        state.seed_generators()
        if initializer:
            initializer()
        self._loaded = definitions

    def _load(self, packed: Packed) -> Any:
        return self._open(packed).load()

    def _open(self, packed: Packed) -> rebuild.Unpickler:
        parts, buffers = packed
        copies = [self._mapped(one) if isinstance(one, str) else bytearray(one) for one in buffers]
        return rebuild.Unpickler(io.BytesIO(b"".join(parts)), self._definitions, copies)

    def _mapped(self, name: str) -> mmap.mmap:
        """Maps a large array copy-on-write."""
        with open(os.path.join(self._folder, name), "rb") as file:
            return mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_COPY)

    def _failure(self, error: BaseException, seconds: float | None) -> Outcome:
        frames = error.__traceback__
        while frames and frames.tb_frame.f_globals is globals():
            frames = frames.tb_next
        text = "".join(traceback.format_exception(type(error), error, frames))
        data = self._pickling.dump_exception(error, self._places, self._definitions)
        return Outcome(False, seconds, pickle.dumps((data, text)))
