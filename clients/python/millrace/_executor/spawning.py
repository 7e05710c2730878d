# SPDX-License-Identifier: Apache-2.0
"""Submits spawned calls: each is one job without a group, made by one request in the caller's thread.

The body is a pack with one call (spawned_calling.py). Its arguments are in the call's own pickle, because no rerun
needs them apart.

A worker keeps a process for the jobs with the same `process` token, program, packages and variables, but it cannot see
the initializer, which is in the body. So the token is a digest of all that a process is set up with, taken from the
bytes that this job has. Two web processes then share warm processes exactly if they would set up the same.
"""
from __future__ import annotations

import functools
import hashlib
import os
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, NamedTuple, TypeVar
from urllib.parse import quote

from .. import rebuild
from .._http.body import Body
from .._pickles.records import Call, Snapshot
from .._program.sources import Version
from .._program.unsent import Unsent, targets_of
from ..errors import GatewayAway, MillraceError, Refused, add_note
from ..job import Job
from ..parameters import plain
from .named_sending import Sender, name_of, pack_head, setup_of
from .packing import Packer, input_body

T = TypeVar("T")

PACK_NAME = "spawned-0-1"
UPSTREAM_MAX = 32  # ids in result_of
TOKEN_PREFIX = "spawn-"  # marks the job as a spawned call, also in a record that has lost its `params`
TOKEN_DIGITS = 48
PROCESS_NEEDS = "cores", "memory", "memory_max", "pool"
RESERVED = {"arg", "blob", "build", "collect", "data", "env", "group", "index", "name", "output", "packages", "process",
            "program", "replaces", "result", "result_of", "reuse", "set"}
NO_ARGUMENTS: Any = [], [], []

# While a call is pickled: the spawned calls in it, in order.
upstream_ids: ContextVar[dict[str, None] | None] = ContextVar("upstream_ids", default=None)


class CallOptions(NamedTuple):
    parameters: Mapping[str, Any]  # of the job
    key: str | None = None
    retry_on: tuple[type[BaseException], ...] = ()
    traceparent: str | None = None


class Plan(NamedTuple):
    """A call that is ready to be sent."""

    call: Call
    snapshot: Snapshot
    version: Version
    given: dict[str, Any]  # the user's parameters
    options: CallOptions
    upstream: list[str]


class Spawner:
    """The spawned calls of one executor in one process. Thread-safe. limit: the executor's max_workers."""

    def __init__(self, sender: Sender, limit: int | None) -> None:
        self.sender, self._delivery, self._limit = sender, sender.delivery, limit
        self._name = self._delivery.cursor.group.record.get("sender")  # no other answer tells a key its name
        self._own = uuid.uuid4().hex  # in place of the digest of a main file that cannot be read
        self._unsent = functools.lru_cache(1)(Unsent)

    def is_own(self, record: Mapping[str, Any]) -> bool:
        """Whether the job is a call that this sender has spawned. An admin's key can read the jobs of all."""
        return (record["kind"] == "run" and record.get("sender") == self._name
                and record.get("process", "").startswith(TOKEN_PREFIX))

    def spawn(self, call: Call, options: CallOptions) -> tuple[Job, Sequence[Any]]:
        """Returns the accepted job, and the definitions that its result refers to."""
        given = self._job_parameters(options.parameters)
        with _collecting_upstream() as upstream:
            snapshot, version = self._prepare(call)
            headers = {"Idempotency-Key": os.urandom(16).hex()}
            if options.key is not None:
                from .._pickles.digests import call_digest  # imports cloudpickle
                for future in snapshot.futures:
                    self._delivery.value_of(future, has_room=False)
                headers = {"Idempotency-Key": hashlib.sha256(options.key.encode(errors="surrogatepass")).hexdigest(),
                           "Millrace-Digest": call_digest(call, given.get("label"), snapshot)}
        given.setdefault("label", name_of(call.function))
        if options.traceparent:
            headers["traceparent"] = options.traceparent
        plan = Plan(call, snapshot, version, given, options, self._gathered(list(upstream), options))
        try:
            return self._with_files(self._submit, plan, headers), snapshot.definitions.objects
        except Refused as refused:
            if refused.code == "key-reused":
                add_note(refused, "A repeat must have the function, the arguments, the label and the after= of the "
                                  "first call, and start later only if that does.")
            raise

    def schedule(self, call: Call, options: CallOptions, fields: Mapping[str, str]) -> str:
        """Returns the id of the schedule. fields: its members besides `job`."""
        given = {"label": name_of(call.function), **self._job_parameters(options.parameters)}
        plan = Plan(call, *self._prepare(call), given, options._replace(traceparent=None), [])
        return self._with_files(self._post_schedule, plan, fields)

    def _prepare(self, call: Call) -> tuple[Snapshot, Version]:
        prepared = self._delivery.prepare(call, None)
        self._delivery.snapshots.forget_variables()
        return prepared

    def _gathered(self, ids: list[str], options: CallOptions) -> list[str]:
        """Returns at most UPSTREAM_MAX calls that have the values of all these."""
        while len(ids) > UPSTREAM_MAX:
            ids = [self._gather(ids[at:at + UPSTREAM_MAX], options) for at in range(0, len(ids), UPSTREAM_MAX)]
        return ids

    def _gather(self, ids: list[str], options: CallOptions) -> str:
        """A repeat of the call that needs them gets the same job."""
        given = self._job_parameters(options.parameters)
        given = {"label": "gather", **{name: given[name] for name in (*PROCESS_NEEDS, "priority") if name in given}}
        key = os.urandom(16) if options.key is None else ascii((options.key, ids)).encode()
        digest, call = hashlib.sha256(key).hexdigest(), Call(rebuild.gather, (), {})
        plan = Plan(call, *self._delivery.prepare(call, None), given, CallOptions({}), ids)
        return self._with_files(self._submit, plan, {"Idempotency-Key": digest, "Millrace-Digest": digest}).id

    def _with_files(self, send: Callable[[Plan, Mapping[str, str]], T], plan: Plan, more: Mapping[str, str]) -> T:
        try:
            return send(plan, more)
        except Refused as refused:
            if refused.code != "no-blob":
                raise
        self._delivery.environment.forget()  # the fleet deletes code and packages that were not used for a day
        return send(plan, more)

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

    def _submit(self, plan: Plan, headers: Mapping[str, str]) -> Job:
        client, (parameters, pack) = self.sender.client, self._pack(plan)
        if variables := parameters["set"]:  # proxies log URLs
            parameters["set"] = "-"
            headers = {**headers, "Millrace-Set": "&".join(quote(pair, safe="") for pair in variables)}
        if plan.upstream:  # their results take the place of the body
            parameters |= {"blob": f"{client.upload(pack)}/{PACK_NAME}", "result_of": ",".join(plan.upstream)}
        else:
            parameters["name"] = PACK_NAME
        answer = client.call("POST", "/jobs/run", None if plan.upstream else pack, headers=headers, **parameters)
        return Job(client, {"label": plan.given["label"], **answer.json()})

    def _post_schedule(self, plan: Plan, fields: Mapping[str, str]) -> str:
        client, (parameters, pack) = self.sender.client, self._pack(plan)
        job = {"kind": "run", "params": plain(parameters | {"blob": [f"{client.upload(pack)}/{PACK_NAME}"]})}
        headers = {"Idempotency-Key": os.urandom(16).hex()}
        return str(client.call("POST", "/schedules", {**fields, "job": job}, headers=headers).json()["id"])

    def _calls_per_process(self) -> int | None:
        return 1 if self._delivery.options.is_fresh else self._delivery.options.calls_per_process

    def _token(self, snapshot: Snapshot, version: Version, parameters: dict[str, Any], given: dict[str, Any]) -> str:
        """A process notices other globals of the main file by itself (main_module.py), but not another sys.argv, which
        the initializer may have read."""
        pickles = [[piece.key() for piece in pieces] for pieces in snapshot.definitions.initializer]
        has_main = any(getattr(one, "__module__", None) == "__main__" for one in snapshot.definitions.objects)
        setup = (parameters, [given.get(name) for name in PROCESS_NEEDS], self._calls_per_process(),
                 _file_digest(version.main_file) or has_main and self._own, pickles, snapshot.state.argv)
        return TOKEN_PREFIX + self.sender.client._gateways.keyed_digest(ascii(setup).encode())[:TOKEN_DIGITS]

    def _pack(self, plan: Plan) -> tuple[dict[str, Any], Body]:
        """Sends the program if necessary. Returns the job's parameters and its input."""
        snapshot, version = plan.snapshot, plan.version
        try:
            parameters = self._delivery.environment.parameters(version)
        except MillraceError as error:
            if not isinstance(error, GatewayAway):
                self._delivery.environment.forget()  # a server lives long, so its next call tries again
            raise
        parameters["process"] = self._token(snapshot, version, parameters, plan.given)
        packer = Packer(lambda _: None, lambda future, _: self._delivery.value_of(future, has_room=False))
        ((definitions, call, values, argv),) = packer.calls([snapshot])
        setup = setup_of(self._delivery, version, parameters, parameters["process"])
        head = pack_head([snapshot], setup._replace(calls_per_process=self._calls_per_process()), version.packed(),
                         traceparent=plan.options.traceparent, upstream=plan.upstream,
                         retry_on=[(one.__module__, one.__qualname__) for one in plan.options.retry_on],
                         unsent=self._unsent(version).of(plan.call, snapshot), targets=targets_of(plan.call))
        pickles = definitions, call, [NO_ARGUMENTS, *values], argv
        return parameters | plan.given, input_body(head, [(0, "", pickles, ("", {}))])


@contextmanager
def _collecting_upstream() -> Iterator[dict[str, None]]:
    ids: dict[str, None] = {}
    token = upstream_ids.set(ids)
    try:
        yield ids
    finally:
        upstream_ids.reset(token)


@functools.cache
def _file_digest(main_file: str) -> str | None:
    """The main file is code too, but no part of the program. A notebook has none, and neither has uWSGI."""
    try:
        with open(main_file, "rb") as file:
            return hashlib.sha256(file.read()).hexdigest()
    except OSError:
        return None
