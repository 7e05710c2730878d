# SPDX-License-Identifier: Apache-2.0
"""Runs a job of a named map on a worker. No client waits to send calls again, so the job runs all of them, and its
result has all that another program needs. named_sending.py and named_results.py are the client's side.

The input is a *pack*, a blob that several jobs share. A job gets it as the file `calls-START-STOP`, which names its
slice. The first pickle is as in calling.py, with
        setup    the first three fields of records.Setup; origin: the others, by name
        states   [(variables, environment), ..] of the calls' records.State; the mark of a secret value is None
The second is a list of
        (the call's number in the map, the key of its definitions, a call as in calling.py, the table of its arguments)
Before the call's values come its arguments (arguments.py): (parts, buffers, values). portable.py has keys and tables.

The result is as in calling.py, with "setup" in the JSON, and "is_doubtful" if a reader may find that a call differs
from a local one. Two pickles follow. One has for each call
        (its number, the table of its outcome, None if it returned, else (its arguments as in the pack, their table))
The other has "origin" and "states", as far as a reader needs them. The result repeats all this because the fleet keeps
the input only of a job that has not completed. Collected files come last.

Later releases read both formats. 0.3.0 wrote no origin, no states, and no values in the arguments.
"""
from __future__ import annotations

import functools
import pickle
import re
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

from .._pickles.portable import Copies
from .._pickles.state import shortened
from .calling import Answer, Mappings, Outcome, Runner

PACK_FILE = re.compile(r"(?:calls|spawned)-(\d+)-(\d+)")


def find_pack(files: Iterable[str]) -> tuple[str, slice]:
    """Returns the name of the pack among a job's files, and the job's calls in it."""
    match = next(filter(None, map(PACK_FILE.search, files)))
    return match.string, slice(int(match[1]), int(match[2]))


class NamedRunner(Runner):
    def run_job(self, files: Mapping[str, int], start: float) -> Answer:
        name, own = find_pack(files)
        head, entries = self._begin_job(files, name)
        self._runs = self._runs[own]
        outcomes: list[Outcome] = []
        notes, copies, has_run_out = [], Copies(of_arguments=False), False
        read = functools.cache(lambda span: bytes(Mappings(files).view(span)))
        for number, key, (definitions, call, (arguments, *values), argv), table in entries[own]:
            self._main.places.used.clear()
            self._run_next((definitions, call, [*values, arguments], argv), outcomes)
            if self._is_out_of_memory:
                self._exit_if_reused()
            has_run_out |= self._is_out_of_memory
            used = copies.table(key, self._main.definitions, self._main.places.used)
            notes.append((number, used, None if outcomes[-1].has_returned else (_kept(read, *arguments), table)))
        self._calls += len(outcomes)
        _, _, calls_max = head["limits"]
        is_last = has_run_out or calls_max is not None and self._calls + len(outcomes) > calls_max
        observed = self._observe(outcomes, is_late=False)
        observed["variables"] = shortened(observed["variables"])
        about = _about_sender(head, observed, outcomes, self._environ.initial)
        return self._answer(head, outcomes, start, is_last, observed, (notes, about))

    def _answer(self, head: dict[str, Any], outcomes: list[Outcome], start: float, is_last: bool,
                observed: dict[str, Any], trailer: tuple[list[Any], dict[str, Any]]) -> Answer:
        notes, about = trailer
        answer = self._end_job(outcomes, start, is_last,
                               observed | {"setup": head["setup"], "is_doubtful": any(about.values())})
        answer.parts.extend(pickle.dumps(one, protocol=5) for one in (notes, about))
        return answer


def _kept(read: Callable[[Any], bytes], parts: list[Any], buffers: list[Any], values: Iterable[Any] = ()) -> Any:
    """Blobs may expire before the result, so only large arrays stay in them."""
    return ([read(part) if isinstance(part, tuple) else part for part in parts], buffers,
            [_kept(read, *value) for value in values])


def _about_sender(head: dict[str, Any], observed: dict[str, Any], outcomes: list[Outcome],
                  given: Collection[str]) -> dict[str, Any]:
    """given: the job's environment variables. If the sender's value is secret, the given one counts."""
    use, read = observed["files"], observed["missing"]
    here = dict(observed["variables"])
    states = [({place: number for place, number in variables.items() if here.get(place, number) != number},
               frozenset(name for name in read.keys() & environment.keys()
                         if (name not in given if environment[name] is None else environment[name] != read[name])))
              for variables, environment in head["states"]]
    states = list(filter(any, states))
    is_needed = (states or use.created or use.changed or use.missing or use.patterns or observed["missed_before"]
                 or observed["outside"] or not all(one.has_returned for one in outcomes))
    accepted = {"accepts_differences": True} if head["origin"].get("accepts_differences") else {}
    return {"origin": head["origin"] if is_needed else accepted, "states": states}
