# SPDX-License-Identifier: Apache-2.0
"""A job: its state, its result, and what can be done with it."""
from __future__ import annotations

import io
import os
from typing import TYPE_CHECKING, Any

from .durations import Duration
from .errors import JobCancelled, JobFailed, Refused
from .polls import polls

if TYPE_CHECKING:
    from numpy.typing import NDArray
    from .client import Client

ENDS = ("completed", "failed", "cancelled")
NPY = {"Accept": "application/x-npy"}


class Job:
    """Two of them are equal if they stand for the same job, so a dict may have jobs as keys.

    record   as the gateway gave it last (docs/guide/http.md); wait() and refresh() renew it
    """

    def __init__(self, client: Client, record: dict[str, Any]) -> None:
        self._client = client
        self.id: str = record["id"]
        self.record = record

    def __repr__(self) -> str:
        return f"<Job {self.id} {self.state}>"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Job) and other.id == self.id

    def __hash__(self) -> int:
        return hash(self.id)

    @property
    def state(self) -> str:
        state: str = self.record["state"]
        return state

    def refresh(self) -> Job:
        return self._ask()

    def wait(self, timeout: Duration | None = None) -> Job:
        """Returns when the job has completed, failed or was cancelled. TimeoutError: it goes on."""
        for seconds in polls(timeout):
            if self._ask(wait=seconds).state in ENDS:
                return self
        raise TimeoutError(f"job {self.id} is {self.state}; wait() again, or cancel()")

    def _ask(self, **parameters: Any) -> Job:
        self.record = self._client.call("GET", f"/jobs/{self.id}", **parameters).json()
        return self

    # -- the result: each of these waits for it; JobFailed, JobCancelled: there is none

    def result(self, timeout: Duration | None = None, *, headers: dict[str, str] | None = None) -> bytes:
        """All bytes of it."""
        for seconds in polls(timeout):
            try:
                return self._client.call("GET", f"/jobs/{self.id}/result", headers=headers, wait=seconds).body
            except Refused as refused:
                self._go_on_after(refused)
        raise TimeoutError(f"job {self.id} has no result yet; ask again, or cancel()")

    def json(self, timeout: Duration | None = None) -> Any:
        """Of a hash, a product, or a program that prints JSON."""
        import json
        return json.loads(self.result(timeout))

    def array(self, timeout: Duration | None = None) -> NDArray[Any]:
        """Of a product."""
        import numpy
        array: NDArray[Any] = numpy.load(io.BytesIO(self.result(timeout, headers=NPY)), allow_pickle=False)
        return array

    def save(self, path: str | os.PathLike[str], timeout: Duration | None = None) -> None:
        """As a file of any size. A product called *.npy, *.csv or *.tsv is written as that, else as JSON."""
        self.wait(timeout)
        kinds = {".npy": NPY["Accept"], ".csv": "text/csv", ".tsv": "text/tab-separated-values"}
        accept = kinds.get(os.path.splitext(path)[1]) if self.record["kind"] == "matrix" else None
        try:
            self._client.fetch(f"/jobs/{self.id}/result", path, headers={"Accept": accept or "*/*"})
        except Refused as refused:
            self._go_on_after(refused)
            raise

    def _go_on_after(self, refused: Refused) -> None:
        """Returns if the result may still come."""
        if refused.code == "no-result":
            if self.refresh().state == "cancelled":
                raise JobCancelled(self.id) from None
            error = self.record.get("error", {})
            raise JobFailed(self.id, error.get("code", "unknown"), error.get("detail", "")) from None
        if refused.code != "wrong-state":
            raise refused

    def delete_result(self) -> None:
        """You have the result, and the fleet need not keep it."""
        self._client.call("DELETE", f"/jobs/{self.id}/result", is_repeatable=True)

    # -- its life

    def cancel(self) -> bool:
        """Whether the job is cancelled; False if it had ended before."""
        try:
            self._client.call("DELETE", f"/jobs/{self.id}", is_repeatable=True)
        except Refused as refused:
            if refused.code != "wrong-state":
                raise
        return self.refresh().state == "cancelled"

    def retry(self) -> None:
        """Runs a failed job again with its input."""
        self._client.call("POST", f"/jobs/{self.id}/retry")
