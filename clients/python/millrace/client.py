# SPDX-License-Identifier: Apache-2.0
"""Client: submits jobs and manages blobs. See docs/guide/python.md, and docs/reference/routes.md for the routes."""
from __future__ import annotations

import functools
import math
import os
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlencode

from . import _durable
from ._http.body import Body, Data, File, body_of
from ._http.connections import Request
from ._http.download import Download, Receiver
from ._http.gateways import Answer, Gateways
from ._http.settings import find_access
from .durations import Duration, seconds_of
from .errors import Refused
from .group import Group
from .job import Job
from .many import Reply, submit_many
from .parameters import plain

if TYPE_CHECKING:
    from numpy.typing import NDArray

PAGE_RECORDS = 100
PAGE_OBJECTS = 1000

_quote: Callable[..., str] = functools.lru_cache(256)(quote)  # a spawned call repeats its long query


class Client:
    """A connection to a fleet. Thread-safe.

    url        one or more comma-separated gateways. Default: MILLRACE_URL, else http://127.0.0.1:8080
    key        the bearer key, or @FILE to read it from a file. Default: MILLRACE_API_KEY. The file of
               `millrace invite` also gives the url and the CA
    ca_file    PEM file with the CA of an https gateway that the system does not trust. Default:
               MILLRACE_TLS_GATEWAY_CA_FILE, else MILLRACE_TLS_CA_FILE
    patience   seconds to keep retrying a request while no gateway accepts it. Default: 10, and 300 while a job or
               a group is awaited
    """

    def __init__(self, url: str | None = None, key: str | None = None, *, patience: Duration | None = None,
                 ca_file: str | None = None) -> None:
        seconds = None if patience is None else seconds_of(patience)
        self._gateways = Gateways(find_access(url, key, ca_file), seconds)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. Jobs keep running, and a later call reconnects."""
        self._gateways.close()

    # -- jobs

    def submit(self, kind: str, data: Data = b"", /, *, idempotency_key: str | None = None, **parameters: Any) -> Job:
        """Submits a job. Retries of the request never create a second one.

        data         bytes, a path, an open file, a dict of files (sent as a form), or any other dict (sent as JSON)
        parameters   those of the kind, and `timeout`, `deadline`, `delay` (seconds, "5m" or a timedelta), `not_before`
                     (a datetime), `attempts`, `group`, `priority`, `after` (jobs and groups), `input_object` (in place
                     of data) and `output_object` (both "s3://BUCKET/KEY"). Any other list repeats the parameter
        """
        headers = {"Idempotency-Key": idempotency_key or str(uuid.uuid4())}
        answer = self.call("POST", f"/jobs/{quote(kind, safe='')}", data, headers=headers, **parameters)
        return Job(self, answer.json())

    def submit_many(self, jobs: Iterable[Mapping[str, Any]], *, group: Group | None = None,
                    idempotency_key: str | None = None) -> list[Job]:
        """Submits jobs in batches of thousands per request.

        jobs   dicts with the fields that docs/reference/api.md lists: kind, params, input, array ..
        group  the group that all jobs join

        Refused names the first rejected job. The jobs before it, and some after it, were accepted. Correct the rest
        and call again with the same idempotency_key: no job is created twice.
        """
        accepted = []
        for number, reply in enumerate(self.submit_lines(jobs, group, idempotency_key), 1):
            if isinstance(reply, Refused):
                raise Refused(reply.status, reply.code, f"job {number}: {reply.detail}", reply.subject)
            accepted.append(Job(self, {"state": "pending", **reply}))
        return accepted

    def submit_lines(self, jobs: Iterable[Mapping[str, Any]], group: Group | None,
                     idempotency_key: str | None = None, *, waits_for_bytes: bool = True) -> Iterator[Reply]:
        """As submit_many(), but yields the gateway's answer or refusal for each job.

        waits_for_bytes   False: a 429 for the key's `bytes` is such a refusal
        """
        path = f"/groups/{group.id}/jobs" if group else "/jobs"
        return submit_many(self._gateways, path, jobs, idempotency_key or os.urandom(16).hex(), waits_for_bytes)

    def job(self, id: str) -> Job:
        """Fetches an existing job."""
        return Job(self, self.call("GET", f"/jobs/{quote(id, safe='')}").json())

    def jobs(self, **conditions: Any) -> Iterator[Job]:
        """Yields the jobs that match the conditions (`state`, `kind`, `group`), newest first."""
        return (Job(self, record) for record in self._list("jobs", conditions))

    def group(self, name: str = "", *, description: str | None = None, size: int | None = None,
              retain: Duration | None = None, idempotency_key: str | None = None) -> Group:
        """Creates a group, whose jobs can be awaited and cancelled together. Retries never create a second one.

        size     how many jobs will join it
        retain   how long its jobs are kept after the group has ended
        """
        seconds = None if retain is None else math.ceil(seconds_of(retain))
        settings = plain({"description": description, "size": size, "retain": seconds})
        headers = {"Idempotency-Key": idempotency_key or str(uuid.uuid4())}
        return Group(self, self.call("POST", "/groups", settings, headers=headers, name=name or None).json())

    def find_group(self, name: str) -> Group:
        """Fetches the key's newest group with this name, or the group with this id."""
        return Group(self, self.call("GET", f"/groups/{quote(name, safe='')}").json())

    def groups(self, name: str | None = None) -> Iterator[Group]:
        """Yields all groups, or those with this name, newest first."""
        return (Group(self, record) for record in self._list("groups", {"name": name}))

    def objects(self, prefix: str) -> Iterator[dict[str, Any]]:
        """Yields the objects whose address begins with a prefix such as "s3://photos/2026/", in S3's order.

        Each has `object` (its address), `key`, `size`, `etag` and `modified`. The client needs no credentials for S3.
        """
        bucket = prefix.removeprefix("s3://").partition("/")[0]
        return ({"object": f"s3://{bucket}/{entry['key']}", **entry}
                for entry in self._list("objects", {"prefix": prefix}, PAGE_OBJECTS))

    def _list(self, things: str, conditions: Mapping[str, Any], limit: int = PAGE_RECORDS) -> Iterator[dict[str, Any]]:
        after = None
        while True:
            page = self.call("GET", f"/{things}", limit=limit, after=after, **conditions).json()
            yield from page[things]
            after = page["next"]
            if after is None:
                return

    def matmul(self, a: NDArray[Any] | str, b: NDArray[Any] | str, timeout: Duration | None = None) -> NDArray[Any]:
        """a @ b, computed by the fleet. With "s3://BUCKET/KEY", a .npy object, as an operand, the result is 2-D."""
        from .matmul import matmul  # the only call that needs NumPy
        return matmul(self, a, b, None if timeout is None else seconds_of(timeout))

    # -- blobs

    def upload(self, file: File | Body) -> str:
        """Uploads a blob, which any number of jobs may use, and returns its id."""
        blob: str = self.call("PUT", "/blobs", file).json()["id"]
        return blob

    def download(self, blob: str, path: str | os.PathLike[str]) -> None:
        self.fetch(f"/blobs/{quote(blob, safe='')}", path)

    def when_full(self, make_room: Callable[[], None]) -> None:
        """Registers a callback that runs whenever a request waits because the key's byte quota is full."""
        self._gateways.make_room = make_room

    def delete_blob(self, blob: str) -> None:
        """Raises Refused while a job needs the blob."""
        self.call("DELETE", f"/blobs/{quote(blob, safe='')}")

    # -- raw requests

    def call(self, method: str, path: str, data: Data | None = None, /, *, headers: Mapping[str, str] | None = None,
             is_repeatable: bool | None = None, **parameters: Any) -> Answer:
        """Sends any request of docs/reference/routes.md. Raises for a status of 400 or above.

        is_repeatable   whether the request may be resent after a broken connection. Default: True for GET, HEAD, PUT
                        and requests with an Idempotency-Key
        """
        headers = headers or {}
        if is_repeatable is None:
            is_repeatable = method in ("GET", "HEAD", "PUT") or "Idempotency-Key" in headers
        body = None if data is None else body_of(data)
        return self._gateways.send(Request(method, path + _query(parameters), headers, body, is_repeatable))

    def has(self, path: str) -> bool:
        """Returns False if a GET of the path is answered with 404."""
        try:
            self.call("GET", path)
        except Refused as refused:
            if refused.status != 404:
                raise
            return False
        return True

    def fetch(self, path: str, file: str | os.PathLike[str], /, *, headers: Mapping[str, str] | None = None,
              **parameters: Any) -> None:
        """Downloads a response to a file, which appears only when it is complete and synced."""
        if os.fspath(file).startswith("s3://"):
            raise ValueError(f"{file}: the client writes only local files; a job writes an object if it is submitted "
                             "with output_object=")
        target = Path(file)
        partial = target.with_name(f".{target.name}.{uuid.uuid4().hex}")
        old = target.stat().st_mode & 0o777 if target.is_file() else 0o666  # a private file stays private
        try:
            with open(partial, "xb", opener=lambda name, flags: os.open(name, flags, (old | 0o600) & 0o666)) as opened:
                self.receive(path, Download(opened), headers=headers, **parameters)
            _durable.sync([partial])
            partial.replace(target)
            _durable.sync([target.parent.resolve()])
        finally:
            partial.unlink(missing_ok=True)

    def receive(self, path: str, into: Receiver, /, *, headers: Mapping[str, str] | None = None,
                **parameters: Any) -> None:
        """Hands a response to `into` while it arrives."""
        self._gateways.send(Request("GET", path + _query(parameters), headers or {}), into=into)


def _query(parameters: Mapping[str, Any]) -> str:
    given = plain(parameters)
    return "?" + urlencode(given, doseq=True, quote_via=_quote) if given else ""
