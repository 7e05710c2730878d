# SPDX-License-Identifier: Apache-2.0
"""Measures how well GET /jobs/ID/why predicts a job's start, by querying a backlog of mixed kinds while it runs."""

import datetime
import json
import random
import time

from bench import Options
from report import Report
from rig import QUEUE_TYPES, Rig

SLOTS, NEAR, FAR_SHARE = 4, 0.3, 0.5
WARM_UP_JOBS = 40  # runs of each kind before the first query, so that the fleet knows typical durations
JOBS, AT_ONCE, LEFT = 300, 8, 30


def submit(rig: Rig, rng: random.Random, kind: str) -> str:
    seconds = rng.uniform(0.05, 0.35)
    if kind == "spin":
        return rig.submit("POST", f"/jobs/spin?seconds={seconds:.3f}", b"")
    return rig.submit("PUT", f"/enqueue?iterations={int(seconds * 1_000_000)}", b"x")


def forecast(rig: Rig, job: str) -> tuple[float, float] | None:
    """Returns the current time and the middle of the forecast range in seconds, or None if no job is ahead."""
    why = json.loads(rig.call("GET", f"/jobs/{job}/why")[1])
    if why["reason"] != "queued" or not why["ahead"]:
        return None
    starts_in = why.get("starts_in", {"from": 0, "to": 0})  # no forecast counts as a wrong one
    return time.time(), (starts_in["from"] + starts_in["to"]) / 2


def share_near(rig: Rig, rng: random.Random) -> float:
    """The share of forecasts that are within 30 % of the actual wait."""
    for job in [submit(rig, rng, kind) for kind in ("spin", "hash") * WARM_UP_JOBS]:
        rig.wait_completed(job, 300)
    jobs = [submit(rig, rng, rng.choice(["spin", "hash", "hash"])) for _ in range(JOBS)]
    answers = []
    while len(waiting := [job for job in jobs if rig.record(job)["state"] == "pending"]) > LEFT:
        answers += [(job, answer) for job in rng.sample(waiting, AT_ONCE) if (answer := forecast(rig, job))]
        time.sleep(1)
    near = 0
    for job, (asked, predicted) in answers:
        started = datetime.datetime.fromisoformat(rig.wait_completed(job, 300)["started"].replace("Z", "+00:00"))
        actual = started.timestamp() - asked
        near += abs(predicted - actual) <= NEAR * actual
    return near / len(answers)


def run(report: Report, options: Options) -> None:
    rng = random.Random(1)
    with Rig(QUEUE_TYPES[0]) as rig:
        rig.start_gateway()
        rig.start_worker(slots=SLOTS)
        for _ in range(options.rounds):
            report.measured("forecast", far=1 - share_near(rig, rng))
        report.bounded("far", report.median("forecast", "far"), at_most=FAR_SHARE)
