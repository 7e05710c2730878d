# SPDX-License-Identifier: Apache-2.0
"""The blob folder hangs, as a hard NFS mount does. All other faults go on meanwhile, and a power cut ends it.

The gateways and workers that were ready before must not wait for it in their event loops.
"""

import contextlib
import os

import requests

from harness import patience
from program_faults import Busy, Unexpected
from server_faults import on, try_lock

ANSWER_SECONDS = 5


@on("folder")
def hangs(testbed, _):
    folder = testbed.machine.slow_folder
    ready = {member: member.running.pid for member in testbed.gateways if if_undisturbed(member, answers)}
    ready |= {member: member.running.pid for member in testbed.workers if if_undisturbed(member, has_started)}

    def check(member):
        if member.running.pid != ready[member]:
            return
        if calls := [call for call in folder.waiting(ready[member]) if call.tid == call.pid]:
            raise Unexpected(f"the event loop of {member.name} waits for the folder: {calls[0]}")
        if member in testbed.gateways and not answers(member):
            raise Unexpected(f"{member.name} does not answer /healthz")

    folder.forget_calls()  # or their file would grow throughout the run
    with folder.hanging():
        yield
        for member in ready:
            if_undisturbed(member, check)


def if_undisturbed(member, function):
    """Returns function(member), or None if another fault uses the member."""
    with contextlib.suppress(Busy), try_lock(member.busy):
        return function(member)
    return None


def answers(gateway):
    """Asks past the clients' link, which has faults of its own."""
    try:
        return requests.get(f"{gateway.running.url}/healthz", timeout=ANSWER_SECONDS * patience()).ok
    except requests.RequestException:
        return False


def has_started(worker):
    """A worker that was killed leaves its ready file behind."""
    try:
        return os.path.getmtime(worker.usual.env["MILLRACE_READY_FILE"]) > max(worker.deaths, default=0)
    except FileNotFoundError:
        return False
