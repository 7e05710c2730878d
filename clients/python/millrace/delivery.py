# SPDX-License-Identifier: Apache-2.0
"""Sends calls to the fleet as a job and returns their outcomes. Each thread runs one job at a time."""
from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any

from . import hazards
from .arrays import Arrays
from .client import Client
from .environment import Environment
from .errors import MillraceError, Refused
from .job import Job
from .pace import Cost
from .packing import FILES_MAX, Call, Outcome, Series, Snapshot, pack, unpack
from .sources import Sources, Version

JOB_BYTES = 32 * 1024 ** 2  # limit for the calls of a job; a single call may exceed it


class Delivery:
    def __init__(self, client: Client, env: str | None, files: Iterable[str | os.PathLike[str]],
                 initializer: Callable[[], Any] | None, parameters: dict[str, Any]) -> None:
        """env, files, parameters: as for Executor. initializer: already bound to its arguments."""
        self._client = client
        self._environment = Environment(client, env)
        self._sources = Sources(files)
        from .snapshots import Snapshots  # needs cloudpickle; Sources reports if it is missing
        self._snapshots = Snapshots(initializer)
        self._arrays = Arrays(client)
        client.when_full(self._arrays.make_room)
        self._group = client.group(os.path.basename(sys.argv[0]) or "python")  # the name shown to users
        self._parameters = parameters

    def prepare(self, call: Call, series: Series | None) -> tuple[Snapshot, Version]:
        """Snapshots the call and the program's files. Raises whatever pickling the call raises."""
        snapshot = self._snapshots.take(call, self._sources.current().modules, series)
        return snapshot, self._sources.current(snapshot.definitions.imports)

    def forget_variables(self) -> None:
        """Call before completing a future: the user may then change large global variables."""
        self._snapshots.forget_variables()

    def run(self, calls: Sequence[Snapshot], version: Version) -> tuple[list[Outcome], Cost]:
        """Returns each call's outcome, and the job's cost. An exception may be the fault of a single call."""
        try:
            job, load = self._send(calls, version)
        except Refused as refused:
            if refused.code != "no-blob":
                raise
            self._arrays.forget()  # the fleet deletes unused blobs after a day
            self._environment.forget()
            job, load = self._send(calls, version)
        try:
            report = unpack(job.result(), calls)
        finally:
            self._arrays.release()
        with suppress(MillraceError):
            job.delete_result()
        self._arrays.trim()
        self._environment.explain(report, version)
        hazards.check_state(report, calls)
        seconds = sum(one.seconds or 0 for one in report.outcomes) / len(calls)
        return report.outcomes, Cost(seconds, load, report.cost)

    def _send(self, calls: Sequence[Snapshot], version: Version) -> tuple[Job, float]:
        body, blobs = pack(calls, self._arrays.blob_of)
        job = self._environment.run(body, blobs, version, group=self._group, **self._parameters)
        return job, max(body.length / JOB_BYTES, len(blobs) / FILES_MAX) / len(calls)

    def forget_arrays(self) -> None:
        """Deletes the uploaded arrays."""
        self._arrays.trim(0)

    def cancel(self) -> None:
        """Running jobs end with JobCancelled, and no more can be sent."""
        self._group.cancel()

    def disconnect(self) -> None:
        """Closes the connections; the next job reconnects."""
        self._client.close()

    def close(self) -> None:
        with suppress(MillraceError):  # the fleet cleans up by itself after a day
            self._arrays.trim(0)
            self._group.close()
        self._client.close()
