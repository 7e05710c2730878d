# SPDX-License-Identifier: Apache-2.0
"""Job: the state and the result of one job."""
from __future__ import annotations

import io
import os
from typing import TYPE_CHECKING, Any

from ._http.patience import Wait
from .durations import Duration
from .errors import JobCancelled, JobFailed, Refused, ResultInBucket

if TYPE_CHECKING:
    from numpy.typing import NDArray
    from .client import Client

ENDS = ("completed", "failed", "cancelled")
NPY = {"Accept": "application/x-npy"}
WRITTEN_BYTES = 16384  # the JSON that describes an output object is shorter


class Job:
    """A job of the fleet. Objects with the same id are equal and hash alike.

    record   the last record fetched (docs/reference/api.md); wait() and refresh() update it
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

    @property
    def written(self) -> dict[str, Any] | None:
        """The output object of a job that was last seen completed: `object`, `size`, `etag`, and `version` if any."""
        return self.record.get("written")

    def refresh(self) -> Job:
        return self._fetch_record()

    def wait(self, timeout: Duration | None = None) -> Job:
        """Waits until the job has completed, failed or been cancelled, or raises TimeoutError."""
        with Wait(f"job {self.id}", timeout) as wait:
            for seconds in wait.polls():
                if self._fetch_record(wait=seconds).state in ENDS:
                    return self
        raise TimeoutError(f"job {self.id} is {self.state}; wait() again, or cancel()")

    def why(self) -> str:
        """Returns what the job waits for, or how it ended, in sentences for people."""
        answer = self._client.call("GET", f"/jobs/{self.id}/why").json()
        until = [f"It waits until {answer['until']}."] if "until" in answer and "broker" not in answer else []
        remarks = [answer[name]["says"] for name in ("scaling", "handed_back") if name in answer]
        return " ".join([answer["says"], *until, *remarks])

    def output(self) -> str:
        """Returns what the job's program has printed so far, in all attempts. It does not wait for the job."""
        answer = self._client.call("GET", f"/jobs/{self.id}/output", headers={"Accept": "text/plain"})
        return answer.body.decode(errors="replace")

    def _fetch_record(self, **parameters: Any) -> Job:
        self.record = self._client.call("GET", f"/jobs/{self.id}", **parameters).json()
        return self

    # -- the result: each method waits for it, and raises JobFailed, JobCancelled or ResultInBucket if there is none

    def result(self, timeout: Duration | None = None, *, headers: dict[str, str] | None = None) -> bytes:
        """Returns the result as bytes."""
        with Wait(f"job {self.id}", timeout) as wait:
            for seconds in wait.polls():
                try:
                    body = self._client.call("GET", f"/jobs/{self.id}/result", headers=headers, wait=seconds).body
                except Refused as refused:
                    self._raise_unless_pending(refused)
                    continue
                if len(body) < WRITTEN_BYTES and b'"etag"' in body:  # may also be a program's own JSON
                    self.refresh()._raise_if_written()
                return body
        raise TimeoutError(f"job {self.id} has no result yet; ask again, or cancel()")

    def json(self, timeout: Duration | None = None) -> Any:
        """Parses the result as JSON: for a hash, a matrix product, or a program that prints JSON."""
        import json
        return json.loads(self.result(timeout))

    def array(self, timeout: Duration | None = None) -> NDArray[Any]:
        """Returns a matrix product as a NumPy array."""
        import numpy
        array: NDArray[Any] = numpy.load(io.BytesIO(self.result(timeout, headers=NPY)), allow_pickle=False)
        return array

    def save(self, path: str | os.PathLike[str], timeout: Duration | None = None) -> None:
        """Streams the result to a file. A matrix product is saved as .npy, .csv or .tsv by extension, else as JSON."""
        self.wait(timeout)._raise_if_written()
        kinds = {".npy": NPY["Accept"], ".csv": "text/csv", ".tsv": "text/tab-separated-values"}
        accept = kinds.get(os.path.splitext(path)[1]) if self.record["kind"] == "matrix" else None
        with Wait(f"the result of job {self.id}"):
            try:
                self._client.fetch(f"/jobs/{self.id}/result", path, headers={"Accept": accept or "*/*"})
            except Refused as refused:
                self._raise_unless_pending(refused)
                raise

    def _raise_if_written(self) -> None:
        if self.written:
            raise ResultInBucket(self.id, self.written)

    def _raise_unless_pending(self, refused: Refused) -> None:
        """Returns only if the refusal means that the result is not ready yet."""
        if refused.code == "no-result":
            if self.refresh().state == "cancelled":
                raise JobCancelled(self.id) from None
            raise JobFailed.from_error(self.id, self.record.get("error", {})) from None
        if refused.code != "wrong-state":
            raise refused

    def delete_result(self) -> None:
        """Lets the fleet delete the result."""
        self._client.call("DELETE", f"/jobs/{self.id}/result", is_repeatable=True)

    # -- control

    def cancel(self) -> bool:
        """Cancels the job. Returns False if it had already completed or failed."""
        try:
            self._client.call("DELETE", f"/jobs/{self.id}", is_repeatable=True)
        except Refused as refused:
            if refused.code != "wrong-state":
                raise
        return self.refresh().state == "cancelled"

    def retry(self) -> None:
        """Runs a failed job again with its input."""
        self._client.call("POST", f"/jobs/{self.id}/retry")
