# SPDX-License-Identifier: Apache-2.0
"""Runs the calls of a client on a worker: python3 millrace_call.py IN OUT

program.py sends this file there, with a copy of the client's cloudpickle.

IN    a file, or a folder with this file as `input` and large arrays beside it. It has two pickles:
        {"python": [3, 11], "cloudpickle": "2.2.0", "calls": N, "buffers": [name of a file, ..]}
        [(function, args, kwargs), ..]
OUT   a line of JSON, {"cost": S, "calls": [[whether it returned, seconds or null, bytes], ..]}, then for each call so
      many bytes of pickle: what it returned, or (its exception as a pickle, the traceback as text).
      cost: seconds for all but the functions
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
import types
from typing import Any, NamedTuple

START = time.perf_counter()
SHARED: dict[int, Any] = {}  # functions and classes, by their addresses: a copy of a call has the same ones


class Mapped(mmap.mmap):
    """The bytes of a large array: shared until the function changes them, and then its own."""

    path: str


class Outcome(NamedTuple):
    has_returned: bool
    seconds: float | None  # None: the function was not called
    data: bytes
    cpu: float = 0


def main(source: str, target: str) -> None:
    folder = source if os.path.isdir(source) else None
    with open(os.path.join(source, "input") if folder else source, "rb") as file:
        head = pickle.load(file)
        check_version(head["python"])
        take_own_cloudpickle(head["cloudpickle"])
        try:
            calls = pickle.load(file, buffers=[mapped(os.path.join(source, name)) for name in head["buffers"]])
        except Exception as error:  # such as a module that is missing here
            outcomes = [failure(error, None)] * head["calls"]
        else:
            outcomes = [outcome_of(call, len(calls) > 1) for call in calls]
    head = {"cost": cost(outcomes), "calls": [[one.has_returned, one.seconds, len(one.data)] for one in outcomes]}
    with open(target, "wb") as file:
        file.write(json.dumps(head).encode() + b"\n")
        for one in outcomes:
            file.write(one.data)


def cost(outcomes: list[Outcome]) -> float:
    """By the clock, as the calls are measured, or by the CPU: only that knows what the start of Python took."""
    clock = time.perf_counter() - START - sum(one.seconds or 0 for one in outcomes)
    return max(clock, time.process_time() - sum(one.cpu for one in outcomes))


def check_version(version: list[int]) -> None:
    """Functions travel as bytecode, which another version does not understand."""
    if version != [*sys.version_info[:2]]:
        sys.exit("this worker has Python {}.{}, the calls come from {}.{}".format(*sys.version_info[:2], *version))


def take_own_cloudpickle(version: str) -> None:
    """The one that was sent with the calls, if the environment has loaded another version before."""
    if getattr(sys.modules.get("cloudpickle"), "__version__", version) != version:
        for name in [name for name in sys.modules if name.partition(".")[0] == "cloudpickle"]:
            del sys.modules[name]


def mapped(path: str) -> Mapped:
    with open(path, "rb") as file:
        memory = Mapped(file.fileno(), 0, access=mmap.ACCESS_COPY)
    memory.path = path
    return memory


def shared(address: int) -> Any:
    return SHARED[address]


@functools.cache
def copier() -> Any:
    """A class of picklers that leave functions and classes where they are."""
    import cloudpickle  # after take_own_cloudpickle()

    class Copier(cloudpickle.CloudPickler):  # type: ignore[misc]  # cloudpickle has no types
        def reducer_override(self, thing: Any) -> Any:
            if thing is shared or not isinstance(thing, (type, types.FunctionType)):
                return NotImplemented
            SHARED[id(thing)] = thing
            return shared, (id(thing),)
    return Copier


def copy_of(call: Any) -> Any:
    """As if it had come alone. Large arrays are mapped again, which copies nothing."""
    buffers: list[Mapped] = []

    def is_copied(buffer: pickle.PickleBuffer) -> bool:
        owner: Any = buffer.raw()
        while owner is not None and not isinstance(owner, Mapped):
            owner = owner.obj if isinstance(owner, memoryview) else getattr(owner, "base", None)
        if owner is None or len(owner) != buffer.raw().nbytes:
            return True
        buffers.append(mapped(owner.path))
        return False
    data = io.BytesIO()
    copier()(data, protocol=5, buffer_callback=is_copied).dump(call)
    return pickle.loads(data.getbuffer(), buffers=buffers)


def outcome_of(call: Any, has_company: bool) -> Outcome:
    """Calls of one job may have the same object as an argument, and change it."""
    start, start_cpu = time.perf_counter(), time.process_time()
    try:
        function, args, kwargs = copy_of(call) if has_company else call
    except Exception as error:  # the client sends it again, alone
        return failure(error, None)
    try:
        data = dumps(function(*args, **kwargs))
    except BaseException as error:  # of any kind: one call does not end the others
        return failure(error, time.perf_counter() - start)
    return Outcome(True, time.perf_counter() - start, data, time.process_time() - start_cpu)


def failure(error: BaseException, seconds: float | None) -> Outcome:
    """The exception if the client will be able to read it, else one with the same words."""
    own = error.__traceback__.tb_next if error.__traceback__ else None  # not the frame of this file
    text = "".join(traceback.format_exception(type(error), error, own))
    try:
        data = dumps(error)
        pickle.loads(data)
    except Exception:
        data = pickle.dumps(RuntimeError(f"{type(error).__qualname__}: {error}"))
    return Outcome(False, seconds, pickle.dumps((data, text)))


def dumps(value: Any) -> bytes:
    import cloudpickle  # after take_own_cloudpickle()
    data: bytes = cloudpickle.dumps(value, protocol=5)
    return data


if __name__ == "__main__":
    main(*sys.argv[1:])
