# SPDX-License-Identifier: Apache-2.0
"""Several owners on two slots: a small job behind many, the shares of ten, and what a thousand cost."""

import datetime
import hashlib
import json
import pathlib
import random
import time

import measure
from bench import Options
from report import Report
from rig import QUEUE_TYPES, Failed, Rig

SLOTS = 2
SHORTEST, TURNS = 0.01, 30  # seconds; the longest job takes this part of the time
SPARE = 1.6  # jobs for so many times what is an owner's due
START_SECONDS, OFF_SHARE, IDLE_SHARE, CROWD_SHARE = 1.5, 0.1, 0.03, 0.1
LANES_SECONDS = 6  # until new lanes may be used
WEIGHTS = (1, 2, 1, 3, 1, 2, 4, 2, 3, 4)  # of the first owners, whose jobs are ever longer
OWNERS = [f"owner-{number}" for number in range(1000)]
# kind, parameters, jobs of each call
CROWDS: list[tuple[str, dict[str, float], int]] = [("spin", {"seconds": SHORTEST}, 2), ("hash", {"iterations": 1}, 50)]


def start(rig: Rig, weights: tuple[int, ...] = (), log: str = "warn") -> None:
    keys, weight_of = pathlib.Path(rig.path) / "keys", dict(zip(OWNERS, weights, strict=False))
    keys.write_text("".join(
        f"{owner}:{hashlib.sha256(owner.encode()).hexdigest()}:admin:weight={weight_of.get(owner, 1)}\n"
        for owner in OWNERS))
    rig.start_gateway(api_key_file=keys)
    rig.start_worker(SLOTS, kinds="spin,hash", log=log)
    time.sleep(LANES_SECONDS)


def ask(rig: Rig, method: str, path: str, body: str = "", owner: str = OWNERS[0]) -> bytes:
    status, answer = rig.call(method, path, body, {"Authorization": f"Bearer {owner}"})
    if status >= 300:
        raise Failed(f"{method} {path} was answered by {status}: {answer[:300]}")
    return bytes(answer)


def submit(rig: Rig, owner: str, count: int, kind: str = "spin", **params: float) -> list[str]:
    line = json.dumps({"kind": kind, "params": params, "array": f"1-{count}"})
    return [json.loads(each)["id"] for each in ask(rig, "POST", "/jobs", line + "\n", owner).splitlines()]


def seconds_of(text: str) -> float:
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


# ---- a small job behind many ------------------------------------------------------------


def behind(report: Report, options: Options) -> None:
    """Each time of an owner whom the worker does not know yet, at another moment of the jobs that run."""
    with Rig(QUEUE_TYPES[0]) as rig:
        start(rig)
        submit(rig, OWNERS[0], 60, seconds=1)
        for number in range(options.repeats):
            time.sleep(1 + number / options.repeats)
            [job] = submit(rig, OWNERS[1 + number], 1, seconds=0.1)
            record = json.loads(ask(rig, "GET", f"/jobs/{job}?wait=50"))
            report.measured("behind", seconds=seconds_of(record["started"]) - seconds_of(record["created"]))
            submit(rig, OWNERS[0], 4, seconds=1)
    report.bounded("behind", report.most("behind", "seconds"), at_most=START_SECONDS)


# ---- ten owners ---------------------------------------------------------------------------


def seconds_by_owner(log: str, jobs: dict[str, int], since: float, until: float) -> list[float]:
    """What they had of the slots in this time, as the worker tells of each job that ended."""
    used = [0.0] * len(WEIGHTS)
    for line in pathlib.Path(log).read_text().splitlines():
        event = json.loads(line)
        if event["event"] == "job-completed":
            ended = seconds_of(event["time"])
            used[jobs[event["job_id"]]] += max(0.0, min(ended, until) - max(ended - event["run_ms"] / 1000, since))
    return used


def serve(lengths: list[float], seconds: float, senders: list[str]) -> list[float]:
    """All jobs are there, in no order, before the first one starts."""
    numbers = [number for number, weight in enumerate(WEIGHTS)
               for _ in range(int(SPARE * SLOTS * seconds * weight / sum(WEIGHTS) / lengths[number]) + 2)]
    random.Random(1).shuffle(numbers)
    with Rig(QUEUE_TYPES[0]) as rig:
        start(rig, WEIGHTS, log="info")
        ask(rig, "POST", "/kinds/spin/pause")
        jobs = {submit(rig, senders[number], 1, seconds=round(lengths[number], 4))[0]: number for number in numbers}
        ask(rig, "POST", "/kinds/spin/resume")
        ask(rig, "GET", f"/jobs/{next(iter(jobs))}?wait=50")  # the worker hears of it with its next beat
        worker, since = rig.workers[0], time.time()
        time.sleep(seconds)
        rig.stop_worker(worker)
        return seconds_by_owner(worker.program.log, jobs, since, since + seconds)


def shares(report: Report, options: Options) -> None:
    seconds = 300 if options.rounds > 1 else 20
    longest = seconds / TURNS
    lengths = [SHORTEST * (longest / SHORTEST) ** (number / (len(WEIGHTS) - 1)) for number in range(len(WEIGHTS))]
    alone = sum(serve(lengths, seconds, OWNERS[:1] * len(WEIGHTS)))
    used = serve(lengths, seconds, OWNERS)
    for weight, length, had in zip(WEIGHTS, lengths, used, strict=True):
        due = sum(used) * weight / sum(WEIGHTS)
        report.measured("owner", weight=weight, job_seconds=length, slot_seconds=had, due=due, off=abs(had / due - 1))
    report.bounded("off", report.most("owner", "off"), at_most=OFF_SHARE)
    report.ratio("busy", sum(used), alone, at_least=1 - IDLE_SHARE)


# ---- a thousand owners ----------------------------------------------------------------------


def cost(rig: Rig, senders: list[str], kind: str, params: dict[str, float], count: int) -> dict[str, float]:
    """Microseconds of CPU for a job, by role."""
    meter = measure.CpuMeter(rig.cpu_roles())
    before = meter.start()
    for owner in senders:
        submit(rig, owner, count, kind, **params)
    while (jobs := json.loads(ask(rig, "GET", "/stats"))["jobs"])["pending"] + jobs["in-progress"]:
        time.sleep(0.5)
    each = {role: seconds / len(senders) / count * 1e6 for role, seconds in meter.since(before).items()}
    return each | {"broker_and_worker": each["broker"] + each["worker"]}


def crowd(report: Report, options: Options) -> None:
    """The same calls, by one owner and by a thousand; each side has its own fleet, and a round to warm it up."""
    for name, senders in ("one", OWNERS[:1] * len(OWNERS)), ("thousand", OWNERS):
        with Rig(QUEUE_TYPES[0]) as rig:
            start(rig)
            for kind, params, count in CROWDS:
                cost(rig, senders[:200], kind, params, count)
                time.sleep(LANES_SECONDS)
                for _ in range(options.rounds):
                    report.measured(f"{kind}-{name}", **cost(rig, senders, kind, params, count))
    for kind, _, _ in CROWDS:
        report.paired_ratio(f"crowd-{kind}", f"{kind}-thousand", f"{kind}-one", "broker_and_worker",
                            at_most=1 + CROWD_SHARE)


def run(report: Report, options: Options) -> None:
    for part in behind, shares, crowd:
        part(report, options)
