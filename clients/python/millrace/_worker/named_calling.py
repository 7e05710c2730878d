# SPDX-License-Identifier: Apache-2.0
"""Runs a job of a named map on a worker. No client waits to send calls again, so the job runs all of them, and its
result has all that another program needs. named_sending.py and named_results.py are the client's side.

The input is a *pack*, a blob that several jobs share. A job gets it as the file `calls-START-STOP`, which names its
slice. The first pickle is as in calling.py, with "setup": the fields of packing.Setup. The second is a list of
        (the call's number in the map, the key of its definitions, a call as in calling.py, the table of its arguments)
The call has one value of a future: the tuple of its arguments. portable.py describes keys and tables.

The result is as in calling.py, followed by a pickle: for each call
        (its number, the table of its outcome, None if it returned, else (its arguments as in the pack, their table))
The arguments are there, and "setup" is in the JSON, because the fleet keeps the input only of a job that has not
completed.
"""
from __future__ import annotations

import os
import pickle
import re
from collections.abc import Iterable, Mapping

from .._pickles.portable import Copies
from .calling import Answer, Call, Outcome, Runner

PACK_FILE = re.compile(r"calls-(\d+)-(\d+)")


def find_pack(files: Iterable[str]) -> tuple[str, slice]:
    """Returns the name of the pack among a job's files, and the job's calls in it."""
    match = next(filter(None, map(PACK_FILE.search, files)))
    return match.string, slice(int(match[1]), int(match[2]))


class NamedRunner(Runner):
    def run_job(self, files: Mapping[str, int], start: float) -> Answer:
        name, own = find_pack(files)
        head, entries = self._begin_job(files, name)
        outcomes: list[Outcome] = []
        notes, copies, has_run_out = [], Copies(), False
        for number, key, call, table in entries[own]:
            outcomes.append(self._run_one(call, is_last=len(outcomes) + 1 == own.stop - own.start))
            has_run_out |= self._is_out_of_memory
            used = copies.table(key, self._main.definitions, self._main.places.used)
            notes.append((number, used, None if outcomes[-1].has_returned else (call[2][0], table)))
        self._calls += len(outcomes)
        _, _, calls_max = head["limits"]
        is_last = has_run_out or calls_max is not None and self._calls + len(outcomes) > calls_max
        return self._end_job(outcomes, start, is_last, pickle.dumps(notes, protocol=5), late=False,
                             setup=head["setup"])

    def _run_one(self, call: Call, is_last: bool) -> Outcome:
        self._main.places.used.clear()
        outcome = self._run(*call)
        if os.getpid() != self._process:  # the call has forked, and both processes have returned
            os._exit(0)
        if self._is_out_of_memory and self._calls:  # earlier jobs may have leaked; the worker tries a new process
            os._exit(1)
        if is_last:
            return outcome
        return outcome._replace(parts=[bytes(part) for part in outcome.parts])  # the next call may change its arrays
