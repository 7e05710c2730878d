# SPDX-License-Identifier: Apache-2.0
"""Models how a gateway finds a lost message in a queue that is never empty (lost.lua, shortfall.lua).

One job is followed. Other jobs keep arriving, each in a bundle of its own. The queue is a string of messages:

  j  the job's own message                     o  of a job that was enqueued before it
  b  a bundle of the job and one more          n  of a job that was enqueued after it

  N  a job whose client has its 202 has a message or a copy
  S  no job gets a second message while it has one
  T  as in explore.py
"""

from typing import NamedTuple

from budget import can, pay

BUNDLE_JOBS_MAX = 3
OTHERS_MAX = 2


class Suspects(NamedTuple):
    """A scenario. Its faults are 'lose message'; 'crash gateway' during the submit; 'hold': a worker collects slots for
    the job; and 'pass on': it sends the message through a delay queue."""
    faults: dict[str, int]
    limit: int = 2
    is_bundled: bool = False
    is_busy: bool = True          # other jobs keep arriving


class State(NamedTuple):
    queue: str
    away: str = ""                # where else its message is: delivered, held, delayed, outbox
    submit: str = "accepted"      # then told or broken
    has_copy: bool = False
    has_ended: bool = False
    is_overtaken: bool = False    # a job that was enqueued later has started
    is_suspect: bool = False
    spent: tuple[str, ...] = ()
    foul: str = ""


def start(scenario):
    return State("o" * scenario.is_busy + ("b" if scenario.is_bundled else "j"))


def others(state):
    return state.queue.replace("j", "").replace("b", "")


def has_message(state):
    return bool(state.away) or state.queue != others(state)


def enqueue(state, is_noted):
    """The job's message goes to the end of the queue."""
    if is_noted:
        state = state._replace(queue=state.queue.replace("n", "o"), is_overtaken=False, is_suspect=False)
    return state._replace(queue=state.queue + "j", away="")


def is_missing(state, rules):
    """Whether the job is among the oldest jobs for which messages are missing."""
    if state.away == "delayed" and "passed_is_newest" in rules:
        return False
    elsewhere = state.away == "outbox" or (state.away == "held" and "held_are_counted" in rules)
    if state.is_overtaken and not elsewhere and "overtaken_are_suspects" in rules:
        return True
    bundles = len(state.queue.replace("j", ""))
    room = state.queue.count("j") + bundles * (BUNDLE_JOBS_MAX if "bundle_counts_full" in rules else 1) + elsewhere
    return 1 + len(others(state)) + state.queue.count("b") - room > state.queue.count("o")


def look(state, rules):
    if not is_missing(state, rules):
        return state._replace(is_suspect=False)
    if not state.has_copy or (not state.is_suspect and "suspected_twice" in rules):
        return state._replace(is_suspect=True)
    return state._replace(away="outbox", is_suspect=False, foul="S: a second message" if has_message(state) else "")


def fleet_steps(state, scenario, rules):
    if state.submit == "accepted":
        yield "gateway: saves the copy", state._replace(has_copy=True)
        if state.has_copy or "copy_before_told" not in rules:
            yield "gateway: answers 202", state._replace(submit="told")
    if state.submit == "broken":
        yield "client: repeats", state._replace(submit="accepted" if "repeat_saves_copy" in rules else "told")
    if scenario.is_busy and len(others(state)) < OTHERS_MAX:
        yield "another job arrives", state._replace(queue=state.queue + "n")
    first, rest = state.queue[:1], state.queue[1:]
    if first in ("j", "b"):
        yield "worker: gets the message", state._replace(queue=rest, away="delivered")
    elif len(others(state)) > 1:
        yield "worker: runs another job", state._replace(queue=rest, is_overtaken=state.is_overtaken or first == "n")
    if state.away in ("delivered", "held"):
        yield "worker: runs the job", state._replace(away="", has_ended=True)
    elif state.away:
        rule = "resent_is_newest" if state.away == "outbox" else "passed_is_newest"
        yield "the message enters the queue", enqueue(state, rule in rules)
    if not (state.is_suspect and state.away == "delivered"):  # no delivery takes as long as the second look
        yield "gateway: looks", look(state, rules)


def faults(state):
    if state.queue != others(state):
        yield "lose message", state._replace(queue=others(state))
    if state.submit == "accepted":
        yield "crash gateway", state._replace(submit="broken")
    if state.away == "delivered":
        yield "hold", state._replace(away="held")
        yield "pass on", state._replace(away="delayed")


def steps(state, scenario, rules):
    if state.has_ended:
        return
    for label, after in fleet_steps(state, scenario, rules):
        yield label, False, after
    for fault, after in faults(state):
        if can(state, scenario, fault):
            yield fault, True, pay(after, fault)


def judge(state, _scenario, _rules):
    if state.submit == "told" and not (state.has_ended or state.has_copy or has_message(state)):
        return "N: the job was accepted, has not ended, and has neither a message nor a copy"
    return state.foul


def is_done(state):
    return state.has_ended


def describe(state):
    return f"queue {state.queue or '-'} {state.away}"
