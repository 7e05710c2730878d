# SPDX-License-Identifier: Apache-2.0
"""Group: jobs that are awaited and cancelled together (docs/guide/groups.md)."""
from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from ._http.body import Data
from ._http.patience import Wait, cleanup
from .durations import Duration
from .errors import MillraceError
from .job import Job

if TYPE_CHECKING:
    from .client import Client

ENDS_AT_ONCE = 1000
REMEMBERED_ENDS = 200_000  # a failover repeats the ends of a few seconds; a group may stay open for months


class Group:
    """A group of jobs. Leaving a `with` block closes it.

    record   the last record fetched; `record["jobs"]` counts the jobs in each state
    """

    def __init__(self, client: Client, record: dict[str, Any]) -> None:
        self._client = client
        self.id: str = record["id"]
        self.name: str = record.get("name", "")
        self.record = record

    def __repr__(self) -> str:
        return f"<Group {self.id} {self.record['state']}>"

    def __enter__(self) -> Group:
        return self

    def __exit__(self, kind: object = None, *_: object) -> None:
        with cleanup(kind is KeyboardInterrupt, f"`millrace group close {self.id}` closes the group"):
            self.close()

    def submit(self, kind: str, data: Data = b"", /, **parameters: Any) -> Job:
        """As Client.submit()."""
        return self._client.submit(kind, data, group=self.id, **parameters)

    def submit_many(self, jobs: Iterable[Mapping[str, Any]], *, idempotency_key: str | None = None) -> list[Job]:
        """As Client.submit_many()."""
        return self._client.submit_many(jobs, group=self, idempotency_key=idempotency_key)

    def close(self) -> Group:
        """Accepts no more jobs. The group ends when all its jobs have ended."""
        return self._request("POST", "/close")

    def cancel(self) -> Group:
        """Closes the group and cancels all of its jobs that have not ended."""
        return self._request("DELETE", "")

    def refresh(self) -> Group:
        return self._request("GET", "")

    def wait(self, timeout: Duration | None = None) -> Group:
        """Waits until the group is closed and all its jobs have ended, or raises TimeoutError."""
        with wait_for_jobs(self, timeout) as wait:
            for seconds in wait.polls():
                if self._request("GET", "", wait=seconds).record["state"] == "ended":
                    return self
        raise TimeoutError(f"group {self.id} is {self.record['state']}: {self.record['jobs']}")

    def as_completed(self, timeout: Duration | None = None) -> Iterator[Job]:
        """Yields each job as it ends, in any state, until the group has ended.

        A job whose record is gone has the state "expired". Raises MillraceError at the end if it may have missed
        jobs.
        """
        after = count = 0
        completed: OrderedDict[str, None] = OrderedDict()
        wait = wait_for_jobs(self, timeout)
        for seconds in wait.polls():
            with wait:
                page = self.ends(after, seconds)
            records = list(_without_repeats(page["ends"], completed))
            yield from (Job(self._client, record) for record in records)
            after, count = page["next"], count + len(records)
            if page["state"] == "ended" and not page["ends"]:
                with wait:
                    self.refresh()
                if self.record.get("incomplete") or count < self.record["jobs"]["accepted"]:
                    raise MillraceError(f"group {self.id} may have had more than these {count} jobs: Redis lost its "
                                        "data, or the group has forgotten its first ends. Ask for the other jobs by "
                                        "their ids")
                return
        raise TimeoutError(f"group {self.id} has unfinished jobs, or is not closed")

    def ends(self, after: int, wait: float = 0) -> dict[str, Any]:
        """Returns the jobs that ended after a position: {"ends": [record..], "next": position, "state": ..}."""
        page: dict[str, Any] = self._client.call(
            "GET", f"/groups/{self.id}/ends", after=after, limit=ENDS_AT_ONCE, wait=wait).json()
        return page

    def _request(self, method: str, path: str, **parameters: Any) -> Group:
        self.record = self._client.call(method, f"/groups/{self.id}{path}", is_repeatable=True, **parameters).json()
        return self


def _without_repeats(records: list[dict[str, Any]], completed: OrderedDict[str, None]) -> Iterator[dict[str, Any]]:
    """Skips the jobs in `completed`, and adds to it. A job in another state may be retried, and then ends again."""
    for record in records:
        if record["id"] in completed:
            continue
        if record["state"] == "completed":
            completed[record["id"]] = None
            if len(completed) > REMEMBERED_ENDS:
                completed.popitem(last=False)
        yield record


def wait_for_jobs(group: Group, timeout: Duration | None = None) -> Wait:
    return Wait(f"the jobs of {group.name or group.id}", timeout)
