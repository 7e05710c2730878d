# SPDX-License-Identifier: Apache-2.0
"""Runs spawned calls on a worker. spawning.py and spawned.py are the client's side.

The input is a pack of one call with empty arguments (named_calling.py), in the file `spawned-0-1`. Its first pickle has
        traceparent   for current_call()
        retry_on      module and name of each class of exceptions; the classes may fail to load
        upstream      the ids of the spawned calls whose results are in the file `input`
        unsent        paths that the code names, and that exist in the client but were not sent
        targets       the absolute paths among the arguments

A call that raises, or differs from a local one, fails its job. The answer is then the traceback, a NUL, and the
compressed result. Its JSON has "differs", with the message, if the call has returned.

The process serves the next call only if this one has returned, and has left it as it was (leftovers.py).
"""
from __future__ import annotations

import functools
import io
import os
import pickle
import signal
import sys
import traceback
import zlib
from collections.abc import Mapping, Sequence
from typing import Any, NoReturn

from .. import rebuild
from . import differences, raised, upstream
from .calling import Answer, Outcome, flush_output
from .leftovers import Leftovers
from .named_calling import NamedRunner

EXCEPTION_BYTES = 65536  # what the fleet keeps
TEXT_BYTES = 16384  # of each end of a long traceback
MESSAGE_BYTES = 4096  # of an exception that is too large


class Stopped(BaseException):
    """Raised in a call that is cancelled or out of time, so that its `finally` blocks run."""


class SpawnedRunner(NamedRunner):
    def __init__(self) -> None:
        rebuild.is_spawned = True
        if isinstance(sys.stdout, io.TextIOWrapper):
            sys.stdout.reconfigure(line_buffering=True)  # others read its output while it runs, or after it was killed
        super().__init__()
        self._leftovers = Leftovers(self._watcher)
        self._error: BaseException | None = None
        self._on_sigterm: Any = None  # the initializer's handler, or else _stop()
        self._is_calling = self._is_stopped = False

    def _begin_job(self, files: Mapping[str, int], name: str) -> tuple[dict[str, Any], list[Any]]:
        head, calls = super()._begin_job(files, name)
        if rebuild.current:
            rebuild.current = rebuild.current._replace(traceparent=head["traceparent"])
        rebuild.upstream = functools.cache(lambda: upstream.values(files["input"], head["upstream"]))
        return head, calls

    def _call(self, function: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        handler = signal.getsignal(signal.SIGTERM)
        self._on_sigterm = self._on_sigterm or (self._stop if handler == signal.SIG_DFL else handler)
        if handler != self._on_sigterm:
            signal.signal(signal.SIGTERM, self._on_sigterm)
        self._leftovers.begin_call()
        self._is_calling = True
        try:
            return super()._call(function, args, kwargs)
        finally:
            self._is_calling, rebuild.upstream = False, dict  # the latter frees their values
            if self._is_stopped:
                _terminate()

    def _stop(self, _number: int, frame: Any) -> None:
        if not self._is_calling or os.getpid() != self._process:  # the child of a fork inherits the handler
            _terminate()
        self._is_stopped = True
        os.write(2, ("millrace: the call was stopped here:\n" + "".join(_own_frames(frame))).encode(errors="replace"))
        raise Stopped

    def _failure(self, error: BaseException, seconds: float | None) -> Outcome:
        self._error = error
        if type(error).__name__ == "OperationalError" and "unable to open database file" in str(error):
            error.add_note("The worker lacks your files. Share the database's folder with `millrace up --folder`.")
        return super()._failure(error, seconds)

    def _answer(self, head: dict[str, Any], outcomes: list[Outcome], start: float, is_last: bool,
                observed: dict[str, Any], trailer: tuple[list[Any], dict[str, Any]]) -> Answer:
        (outcome,) = outcomes
        found = "\n".join(differences.find(head, observed, trailer[1]["states"]))
        if outcome.has_returned and not found:
            return super()._answer(head, outcomes, start, is_last or self._leftovers.are_any(), observed, trailer)
        if outcome.has_returned:
            text = f"DiffersFromLocal: {found}\n"
            outcome = Outcome(False, outcome.seconds, [], cause=raised.one_line(text, raised.CAUSE_BYTES), text=text)
            observed, found = observed | {"differs": found}, ""
        text = _shortened(outcome.text)
        data = zlib.compress(b"".join(super()._answer(head, [outcome], start, True, observed, trailer).parts))
        if len(data) > EXCEPTION_BYTES and self._error:
            outcome = outcome._replace(parts=[pickle.dumps((self._small_exception(self._error), text))])
            data = zlib.compress(b"".join(super()._answer(head, [outcome], start, True, observed, trailer).parts))
        shown = (f"millrace: {found}\n" if found else "") + text
        is_retried = any((one.__module__, one.__qualname__) in head["retry_on"] for one in type(self._error).__mro__)
        return Answer([shown.encode(errors="backslashreplace").replace(b"\0", b" "), b"\0",
                       data if len(data) <= EXCEPTION_BYTES else b""], True,
                      failure="again" if is_retried else "failed")

    def _small_exception(self, error: BaseException) -> bytes:
        try:
            small = rebuild.exception(type(error), (str(error)[:MESSAGE_BYTES],))
        except Exception:
            small = RuntimeError(raised.cause_of(error, False))
        data: bytes = self._main.dump_exception(small)
        return data


def _own_frames(frame: Any) -> list[str]:
    return traceback.format_list([one for one in traceback.extract_stack(frame) if "millrace" not in one.filename])


def _shortened(text: str) -> str:
    return text if len(text) <= 2 * TEXT_BYTES else f"{text[:TEXT_BYTES]}\n...\n{text[-TEXT_BYTES:]}"


def _terminate() -> NoReturn:
    """The worker tells by this signal that the call may have been interrupted by its own shutdown."""
    flush_output()
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    os.kill(os.getpid(), signal.SIGTERM)
    os._exit(128 + signal.SIGTERM)
