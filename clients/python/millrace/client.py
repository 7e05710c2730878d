# SPDX-License-Identifier: Apache-2.0
"""A client of a fleet: docs/guide/python.md shows it, docs/guide/http.md describes the calls behind it."""
from __future__ import annotations

import os
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlencode

from .body import Body, Data, File, body_of
from .connections import Request
from .download import Download
from .durations import Duration, seconds_of
from .gateways import Answer, Gateways
from .group import Group
from .job import Job
from .many import submit_many
from .parameters import plain
from .settings import addresses, bearer_key, trust

if TYPE_CHECKING:
    from numpy.typing import NDArray

PAGE_JOBS = 100


class Client:
    """Any number of threads may use it at the same time.

    url        the gateway, or several with commas between them; else MILLRACE_URL, else http://127.0.0.1:8080
    key        the bearer key, or @FILE that holds it; else MILLRACE_API_KEY
    ca_file    PEM file with the authority of an https gateway that the system does not trust; else
               MILLRACE_TLS_GATEWAY_CA_FILE, else MILLRACE_TLS_CA_FILE
    patience   seconds for which a request is repeated while no gateway can take it
    """

    def __init__(self, url: str | None = None, key: str | None = None, *, patience: Duration = 10,
                 ca_file: str | None = None) -> None:
        urls = addresses(url)
        self._gateways = Gateways(urls, bearer_key(key, urls), seconds_of(patience), trust(ca_file, urls))

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections. The jobs go on, and a later call connects again."""
        self._gateways.close()

    # -- jobs

    def submit(self, kind: str, data: Data = b"", /, *, idempotency_key: str | None = None, **parameters: Any) -> Job:
        """A new job. However often the request has to be sent, there will be one.

        data         bytes, a path, an open file; or a dict: of files (sent as a form), or of anything that JSON has
        parameters   of the kind, and `timeout`, `deadline`, `delay` (seconds, "5m" or a timedelta), `not_before` (a
                     datetime), `attempts`, `group`, `priority`, `after` (jobs and groups); a list of anything else
                     stands for several of a name
        """
        headers = {"Idempotency-Key": idempotency_key or str(uuid.uuid4())}
        answer = self.call("POST", f"/jobs/{quote(kind, safe='')}", data, headers=headers, **parameters)
        return Job(self, answer.json())

    def submit_many(self, jobs: Iterable[Mapping[str, Any]], *, group: Group | None = None,
                    idempotency_key: str | None = None) -> list[Job]:
        """New jobs, some thousand in each call.

        jobs   dicts with the members that docs/guide/http.md lists: kind, params, input, array ..
        group  all of them join it

        Refused names the first job that the gateway does not take. Those before it, and some after it, are accepted:
        call again with the same idempotency_key and the rest put right, and none becomes two.
        """
        path = f"/groups/{group.id}/jobs" if group else "/jobs"
        answers = submit_many(self._gateways, path, jobs, idempotency_key or str(uuid.uuid4()))
        return [Job(self, {"state": "pending", **answer}) for answer in answers]

    def job(self, id: str) -> Job:
        """A job that exists, with its record."""
        return Job(self, self.call("GET", f"/jobs/{quote(id, safe='')}").json())

    def jobs(self, **conditions: Any) -> Iterator[Job]:
        """All jobs that meet the conditions (`state`, `kind`, `group`), the newest first, read page by page."""
        after = None
        while True:
            page = self.call("GET", "/jobs", limit=PAGE_JOBS, after=after, **conditions).json()
            yield from (Job(self, record) for record in page["jobs"])
            after = page["next"]
            if after is None:
                return

    def group(self, name: str = "") -> Group:
        """A new group: many jobs, followed and cancelled together."""
        return Group(self, self.call("POST", "/groups", name=name or None, is_repeatable=True).json())

    def matmul(self, a: NDArray[Any], b: NDArray[Any], timeout: Duration | None = None) -> NDArray[Any]:
        """a @ b, computed by the fleet."""
        from .matmul import matmul  # the only call that needs NumPy
        return matmul(self, a, b, None if timeout is None else seconds_of(timeout))

    # -- blobs

    def upload(self, file: File | Body) -> str:
        """The id of a new blob, which any number of jobs may use."""
        blob: str = self.call("PUT", "/blobs", file).json()["id"]
        return blob

    def download(self, blob: str, path: str | os.PathLike[str]) -> None:
        self.fetch(f"/blobs/{quote(blob, safe='')}", path)

    def when_full(self, make_room: Callable[[], None]) -> None:
        """Has make_room called each time a request waits because the key may keep no more bytes."""
        self._gateways.make_room = make_room

    def delete_blob(self, blob: str) -> None:
        """Refused while a job needs the blob."""
        self.call("DELETE", f"/blobs/{quote(blob, safe='')}")

    # -- any call

    def call(self, method: str, path: str, data: Data | None = None, /, *, headers: Mapping[str, str] | None = None,
             is_repeatable: bool | None = None, **parameters: Any) -> Answer:
        """Any call of docs/guide/http.md. An answer above 399 is raised.

        is_repeatable   whether it may arrive twice if a connection breaks. Without it: unless it is a POST without an
                        Idempotency-Key, or a DELETE
        """
        headers = headers or {}
        if is_repeatable is None:
            is_repeatable = method in ("GET", "HEAD", "PUT") or "Idempotency-Key" in headers
        body = None if data is None else body_of(data)
        return self._gateways.send(Request(method, path + _query(parameters), headers, body, is_repeatable))

    def fetch(self, path: str, file: str | os.PathLike[str], /, *, headers: Mapping[str, str] | None = None,
              **parameters: Any) -> None:
        """Writes an answer to a file, which gets its name when it is complete."""
        target = Path(file)
        half = target.with_name(f".{target.name}.{uuid.uuid4().hex}")
        try:
            with open(half, "xb") as opened:
                request = Request("GET", path + _query(parameters), headers or {})
                self._gateways.send(request, into=Download(opened))
            half.replace(target)
        finally:
            half.unlink(missing_ok=True)


def _query(parameters: Mapping[str, Any]) -> str:
    given = plain(parameters)
    return "?" + urlencode(given, doseq=True, quote_via=quote) if given else ""
