# SPDX-License-Identifier: Apache-2.0
"""Faults of gateways, workers and executors. Each is a context: it begins, lasts, and leaves all as it was."""

import contextlib
import os
import re
import signal
import sys
import time

from harness import REPOSITORY, Program

sys.path.insert(0, os.path.join(REPOSITORY, "tests", "compat"))

import versions  # noqa: E402

POINT = re.compile(r'FAULT_POINT\("([a-z-]+)", 0\)')
STEP = re.compile(r"^    STEP_([A-Z]+),", re.MULTILINE)
FAKETIME = "/usr/$LIB/faketime/libfaketime.so.1"  # the linker knows the folder of this architecture
ARRIVAL_SECONDS = 5  # a program that has not come to a step by then is left in peace


class Busy(Exception):
    """All that this fault could hit is hit by others now."""


@contextlib.contextmanager
def alone(dice, things):
    """One of them that no other fault has, for as long as this one lasts."""
    for thing in dice.sample(things, len(things)):
        if thing.busy.acquire(blocking=False):
            try:
                yield thing
            finally:
                thing.busy.release()
            return
    raise Busy


def members(stage, role):
    return stage.gateways if role == "gateway" else stage.workers


def killed(role):
    @contextlib.contextmanager
    def fault(stage, dice):
        with alone(dice, members(stage, role)) as member:
            member.kill()
            yield
            member.start()
    return fault


def frozen(role):
    @contextlib.contextmanager
    def fault(stage, dice):
        with alone(dice, members(stage, role)) as member:
            member.running.process.signal(signal.SIGSTOP)
            yield
            member.running.process.signal(signal.SIGCONT)
    return fault


def ended(role):
    """SIGTERM: a worker has 0, 5 or 30 s for its jobs, which is a setting of each."""
    @contextlib.contextmanager
    def fault(stage, dice):
        with alone(dice, members(stage, role)) as member:
            member.running.sigterm()
            yield
            member.running.process.wait(45)
            member.kill()
            member.start()
    return fault


def steps(role):
    """The named steps of a program, from its source."""
    if role == "worker":
        with open(os.path.join(REPOSITORY, "worker", "worker.h"), encoding="utf-8") as file:
            return [f"step {number}" for number in range(len(STEP.findall(file.read())))]
    names = []
    for source in ("submit/commit.c", "queue/relay.c"):
        with open(os.path.join(REPOSITORY, "api", source), encoding="utf-8") as file:
            names += [f"{name} 0" for name in POINT.findall(file.read())]
    return names


def hit_at_step(role, number):
    """The program gets the signal when it comes to a step, or up to 3 ms later."""
    @contextlib.contextmanager
    def fault(stage, dice):
        with alone(dice, members(stage, role)) as member:
            step, delay = dice.choice(steps(role)), dice.choice((0, dice.randrange(3000)))
            write(member.point, f"{step} {int(number)} {delay}\n")
            end = time.monotonic() + ARRIVAL_SECONDS
            while os.path.exists(member.point) and time.monotonic() < end:
                time.sleep(0.01)
            yield
            with contextlib.suppress(FileNotFoundError):
                os.unlink(member.point)
            member.running.process.signal(signal.SIGCONT)
            if number == signal.SIGKILL:
                member.kill()
                member.start()
    return fault


def executor(number):
    """One that may have a job."""
    @contextlib.contextmanager
    def fault(stage, dice):
        with alone(dice, stage.workers) as member:
            victims = member.running.executors()
            victim = dice.choice(victims) if victims else None
            tell(victim, number)
            yield
            tell(victim, signal.SIGCONT)
    return fault


def tell(pid, number):
    """It may have ended by itself."""
    with contextlib.suppress(ProcessLookupError):
        if pid:
            os.kill(pid, number)


def replaced(stage, dice, role, program):
    """program(usual): another one, which takes the place of one of these for a while."""
    return _replaced(stage, dice, members(stage, role), program)


@contextlib.contextmanager
def _replaced(stage, dice, candidates, program):
    with alone(dice, candidates) as member:
        member.kill()
        member.start(program(member.usual))
        yield
        member.kill()
        member.start()


def release_before():
    """The folder with its programs. The first call builds them, which may take minutes."""
    return versions.programs(versions.versions()[-1])


def of_the_release_before(role):
    """As in a rolling upgrade."""
    def older(usual):
        folder = release_before()
        env = {name: text for name, text in usual.env.items() if not name.startswith("MILLRACE_EXEC")}
        return Program(usual.name, [os.path.join(folder, os.path.basename(usual.argv[0]))], env, usual.log)

    return lambda stage, dice: replaced(stage, dice, role, older)


def clock_jumps(role):
    """Its clock, by up to an hour; those of others, and of the machine, stay right."""
    @contextlib.contextmanager
    def fault(stage, dice):
        path = os.path.join(stage.folder, f"clock-{dice.getrandbits(32)}")
        write(path, "+0")

        def elsewhen(usual):
            env = {**usual.env, "LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": path, "FAKETIME_CACHE_DURATION": "1",
                   "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
            return Program(usual.name, usual.argv, env, usual.log)

        with replaced(stage, dice, role, elsewhen):
            write(path, f"{dice.choice((-3600, -5, 5, 3600)):+d}")
            yield
        os.unlink(path)
    return fault


def write(path, text):
    with open(path + ".new", "w", encoding="ascii") as file:
        file.write(text)
    os.replace(path + ".new", path)
