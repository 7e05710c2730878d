# SPDX-License-Identifier: Apache-2.0
"""How well GET /jobs/ID/why foretells the start of a job: a backlog of mixed kinds, asked about while it runs."""

import datetime
import json
import random
import time

from bench import Options
from report import Report
from rig import QUEUE_TYPES, Rig

SLOTS, NEAR, FAR_SHARE = 4, 0.3, 0.5
KNOWN = 40  # runs of each kind before the first question: the fleet knows its jobs by then
JOBS, AT_ONCE, LEFT = 300, 8, 30


def submit(rig: Rig, dice: random.Random, kind: str) -> str:
    seconds = dice.uniform(0.05, 0.35)
    if kind == "spin":
        return rig.submit("POST", f"/jobs/spin?seconds={seconds:.3f}", b"")
    return rig.submit("PUT", f"/enqueue?iterations={int(seconds * 1_000_000)}", b"x")


def ask(rig: Rig, job: str) -> tuple[float, float] | None:
    """Now, and in how many seconds it should start, by the middle of what is said."""
    why = json.loads(rig.call("GET", f"/jobs/{job}/why")[1])
    if why["reason"] != "queued" or not why["ahead"]:
        return None
    starts_in = why.get("starts_in", {"from": 0, "to": 0})  # no forecast counts as a wrong one
    return time.time(), (starts_in["from"] + starts_in["to"]) / 2


def share_near(rig: Rig, dice: random.Random) -> float:
    """Of the answers: those within 30 % of the truth."""
    for job in [submit(rig, dice, kind) for kind in ("spin", "hash") * KNOWN]:
        rig.wait_completed(job, 300)
    jobs = [submit(rig, dice, dice.choice(["spin", "hash", "hash"])) for _ in range(JOBS)]
    answers = []
    while len(waiting := [job for job in jobs if rig.record(job)["state"] == "pending"]) > LEFT:
        answers += [(job, said) for job in dice.sample(waiting, AT_ONCE) if (said := ask(rig, job))]
        time.sleep(1)
    near = 0
    for job, (asked, foretold) in answers:
        started = datetime.datetime.fromisoformat(rig.wait_completed(job, 300)["started"].replace("Z", "+00:00"))
        true = started.timestamp() - asked
        near += abs(foretold - true) <= NEAR * true
    return near / len(answers)


def run(report: Report, options: Options) -> None:
    dice = random.Random(1)
    with Rig(QUEUE_TYPES[0]) as rig:
        rig.start_gateway()
        rig.start_worker(slots=SLOTS)
        for _ in range(options.rounds):
            report.measured("forecast", far=1 - share_near(rig, dice))
        report.bounded("far", report.median("forecast", "far"), at_most=FAR_SHARE)
