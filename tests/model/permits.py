# SPDX-License-Identifier: Apache-2.0
"""Two attempts of a job in place never run at once (docs/internals/in-place.md).

One worker runs the job, and another claims it whenever the store allows. Calls and answers take any time, so the
owner may also be stopped or cut off. Killing takes any time too, except that the guard of an expired permit is done
within a tick. Redis loses nothing, and all clocks advance alike.
"""

from typing import NamedTuple

RULES = "guard_kills", "permit_from_sending", "claim_waits", "mark_after_kill", "hand_back_after_kill"
LEASE, GUARD, HORIZON = 1, 3, 10


class State(NamedTuple):
    now: int = 0
    lease: int = LEASE  # its end, in the store
    permit: int = GUARD  # its end, in the guard
    call: tuple = ()  # a renewal: when it was sent, and whether the store has it
    owner: str = "working"  # or stopping, handed back, dead
    is_running: bool = True
    is_marked: bool = False


def owner_steps(s, rules):
    if s.owner == "working":
        yield "the owner dies", s._replace(owner="dead")
        yield "the owner stops the job", s._replace(owner="stopping")
        if not s.call:
            yield "a renewal is sent", s._replace(call=(s.now, False))
        elif s.call[1]:
            since = s.call[0] if "permit_from_sending" in rules else s.now
            yield "its answer arrives", s._replace(call=(), permit=since + GUARD)
    if s.owner == "stopping" and not (s.is_running and "hand_back_after_kill" in rules):
        yield "the owner hands the job back", s._replace(owner="handed back")


def steps(s, rules):
    yield from owner_steps(s, rules)
    if s.call:
        yield "the call is lost", s._replace(call=())
    if s.call and not s.call[1]:
        yield "the store renews", s._replace(call=(s.call[0], True), lease=s.now + LEASE)
    has_expired = s.now >= s.permit and "guard_kills" in rules
    if has_expired or s.owner != "working":
        yield "the guard kills the run", s._replace(is_running=False)
        if not (s.is_running and "mark_after_kill" in rules):
            yield "the guard leaves its mark", s._replace(is_marked=True)
    if s.now < HORIZON and not (has_expired and s.is_running):
        yield "a tick passes", s._replace(now=s.now + 1)


def may_claim(s, rules):
    return s.owner == "handed back" or s.is_marked or s.now >= s.lease + GUARD * ("claim_waits" in rules)


def find_violation(without=None):
    """The shortest history after which a second attempt can start beside the first, or None."""
    rules = set(RULES) - {without}
    histories, queue = {State(): []}, [State()]
    while queue:
        state = queue.pop(0)
        if state.is_running and may_claim(state, rules):
            return histories[state]
        for step, after in steps(state, rules):
            if after not in histories:
                histories[after] = [*histories[state], step]
                queue.append(after)
    return None
