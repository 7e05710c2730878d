# SPDX-License-Identifier: Apache-2.0
"""Submits spawned calls: each is one job without a group, made by one request in the caller's thread.

The body is a named map's pack with one call (named_calling.py). Its arguments are in the call's own pickle, because no
rerun needs them apart, so the result of a call that raised does not repeat them.

A worker keeps a process for the jobs with the same `process` token, program, packages and variables, but it cannot see
the initializer, which is in the body. So the token is a digest of all that a process is set up with, taken from the
bytes that this job has. Two web processes then share warm processes exactly if they would set up the same.
"""
from __future__ import annotations

import functools
import hashlib
import os
import sys
import uuid
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import quote

from .._http.body import Body
from .._pickles.records import Call, Snapshot
from .._program.sources import Version
from ..errors import GatewayAway, MillraceError, Refused, add_note
from ..job import Job
from .named_sending import Sender, name_of, pack_head, setup_of
from .packing import Packer, input_body

PACK_NAME = "calls-0-1"
TOKEN_PREFIX = "spawn-"  # marks the job as a spawned call, also in a record that has lost its `params`
TOKEN_DIGITS = 48
PROCESS_NEEDS = "cores", "memory", "memory_max", "pool"
RESERVED = {"arg", "blob", "build", "collect", "data", "env", "group", "index", "name", "output", "packages", "process",
            "program", "replaces", "result", "result_of", "reuse", "set"}
NO_ARGUMENTS: Any = [], [], []


class Spawner:
    """The spawned calls of one executor in one process. Thread-safe. limit: the executor's max_workers."""

    def __init__(self, sender: Sender, limit: int | None) -> None:
        self.sender, self._delivery, self._limit = sender, sender.delivery, limit
        self._name = self._delivery.cursor.group.record.get("sender")  # no other answer tells a key its name

    def is_own(self, record: Mapping[str, Any]) -> bool:
        """Whether the job is a call that this sender has spawned. An admin's key can read the jobs of all."""
        return (record["kind"] == "run" and record.get("sender") == self._name
                and record.get("process", "").startswith(TOKEN_PREFIX))

    def spawn(self, call: Call, key: str | None, options: Mapping[str, Any]) -> tuple[Job, Sequence[Any]]:
        """Returns the accepted job, and the definitions that its result refers to."""
        given = self._job_parameters(options)
        snapshot, version = self._delivery.prepare(call, None)
        self._delivery.snapshots.forget_variables()
        headers = {"Idempotency-Key": os.urandom(16).hex()}
        if key is not None:
            from .._pickles.digests import call_digest  # imports cloudpickle
            for future in snapshot.futures:
                self._delivery.value_of(future, has_room=False)
            headers = {"Idempotency-Key": hashlib.sha256(key.encode(errors="surrogatepass")).hexdigest(),
                       "Millrace-Digest": call_digest(call, given.get("label"), snapshot)}
        given.setdefault("label", name_of(call.function))
        try:
            job = self._submit(snapshot, version, given, headers)
        except Refused as refused:
            if refused.code == "key-reused":
                add_note(refused, "A repeat must have the function, the arguments, the label and the after= of the "
                                  "first call, and start later only if that does.")
            if refused.code != "no-blob":
                raise
            self._delivery.environment.forget()  # the fleet deletes code and packages that were not used for a day
            job = self._submit(snapshot, version, given, headers)
        return job, snapshot.definitions.objects

    def _job_parameters(self, options: Mapping[str, Any]) -> dict[str, Any]:
        if self._limit is not None or self._delivery.is_collecting:
            raise ValueError("a spawned call does not depend on this process, so max_workers= cannot limit it and "
                             "collect= cannot fetch its files. Use an Executor without them")
        given = {name.removeprefix("job."): value for one in (self._delivery.options.parameters, options)
                 for name, value in one.items() if value is not None}
        if reserved := RESERVED.intersection(given):
            raise ValueError(f"a spawned call takes no job parameter {min(reserved)}=. It takes those for its limits, "
                             "its start, its label and its callback; Executor() takes env= and packages=")
        return given

    def _submit(self, snapshot: Snapshot, version: Version, given: dict[str, Any], headers: dict[str, str]) -> Job:
        try:
            parameters = self._delivery.environment.parameters(version)
        except MillraceError as error:
            if not isinstance(error, GatewayAway):
                self._delivery.environment.forget()  # a server lives long, so its next call tries again
            raise
        parameters["process"] = self._token(snapshot, version, parameters, given)
        body = self._pack(snapshot, version, parameters)
        if variables := parameters["set"]:  # proxies log URLs
            parameters["set"] = "-"
            headers = headers | {"Millrace-Set": "&".join(quote(pair, safe="") for pair in variables)}
        client = self.sender.client
        answer = client.call("POST", "/jobs/run", body, headers=headers, name=PACK_NAME, **parameters, **given)
        return Job(client, {"label": given["label"], **answer.json()})

    def _calls_per_process(self) -> int | None:
        return 1 if self._delivery.options.is_fresh else self._delivery.options.calls_per_process

    def _token(self, snapshot: Snapshot, version: Version, parameters: dict[str, Any], given: dict[str, Any]) -> str:
        """A process notices other globals of the main file by itself (main_module.py), but not another sys.argv, which
        the initializer may have read."""
        pickles = [[piece.key() for piece in pieces] for pieces in snapshot.definitions.initializer]
        setup = (parameters, [given.get(name) for name in PROCESS_NEEDS], self._calls_per_process(),
                 _file_digest(version.main_file), pickles, snapshot.state.argv)
        return TOKEN_PREFIX + self.sender.client._gateways.keyed_digest(ascii(setup).encode())[:TOKEN_DIGITS]

    def _pack(self, snapshot: Snapshot, version: Version, parameters: dict[str, Any]) -> Body:
        packer = Packer(lambda _: None, lambda future, _: self._delivery.value_of(future, has_room=False))
        ((definitions, call, values, argv),) = packer.calls([snapshot])
        setup = setup_of(self._delivery, version, parameters, parameters["process"])
        head = pack_head([snapshot], setup._replace(calls_per_process=self._calls_per_process()), version.packed(),
                         is_spawned=True)
        return input_body(head, [(0, "", (definitions, call, [NO_ARGUMENTS, *values], argv), ("", {}))])


@functools.cache
def _file_digest(main_file: str) -> str:
    """The main file is code too, but no part of the program. A notebook has none, and shares no process."""
    try:
        with open(main_file, "rb") as file:
            return hashlib.sha256(file.read()).hexdigest()
    except OSError:
        # A child of `python -m uvicorn --workers N` has none either, but its __main__ is only multiprocessing's start.
        return "" if "spawn_main" in vars(sys.modules["__main__"]) else uuid.uuid4().hex


def refuse_import_on_worker() -> None:
    """A Celery application is made in the module of its tasks. An Executor there would wait for a gateway for minutes
    in the sandbox of each call."""
    if not getattr(sys.modules.get("millrace_worker.rebuild"), "is_spawned", False):
        return
    frame = sys._getframe()
    while frame.f_back:
        if frame.f_code.co_name == "<module>" and (module := frame.f_globals.get("__name__")) != "__main__":
            raise MillraceError(f"a worker has imported the module {module} for this call, and that module creates an "
                                "Executor. Move the function, and the classes of its arguments, into a module that "
                                f"does not import {module}")
        frame = frame.f_back
