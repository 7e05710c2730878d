# SPDX-License-Identifier: Apache-2.0
"""Faults of gateways, workers and their processes. Each is a context manager that injects it and undoes it on exit."""

import contextlib
import functools
import glob
import os
import re
import signal
import time
from pathlib import Path

import psutil

from harness import REPOSITORY, Program
from fleet.process import children_of

POINT = re.compile(r'FAULT_POINT\("([a-z-]+)", 0\)')
STEP = re.compile(r"^    STEP_([A-Z_]+),", re.MULTILINE)
FAKETIME = "/usr/$LIB/faketime/libfaketime.so.1"  # the dynamic linker expands $LIB for this architecture
ARRIVAL_SECONDS = 5  # how long to wait for a program to reach the chosen step, or for a kept process
KEPT_NAME = "chaos-calls"  # the initializer of python_user.py gives its process this name


class Busy(Exception):
    """Every possible target of this fault is in use by another fault."""


class Unexpected(Exception):
    """The target did not react to the fault as it should."""


@contextlib.contextmanager
def exclusive(rng, targets):
    """Locks and yields a random target that no other fault is using."""
    for target in rng.sample(targets, len(targets)):
        if target.busy.acquire(blocking=False):
            try:
                yield target
            finally:
                target.busy.release()
            return
    raise Busy


def members(testbed, role):
    return testbed.gateways if role == "gateway" else testbed.workers


def killed(role):
    @contextlib.contextmanager
    def fault(testbed, rng):
        with exclusive(rng, members(testbed, role)) as member:
            member.kill()
            yield
            member.start()
    return fault


def frozen(role):
    @contextlib.contextmanager
    def fault(testbed, rng):
        with exclusive(rng, members(testbed, role)) as member:
            member.running.process.signal(signal.SIGSTOP)
            yield
            member.running.process.signal(signal.SIGCONT)
    return fault


def ended(role):
    """Sends SIGTERM. Depending on its setting, a worker has 0, 5 or 30 s to finish its jobs."""
    @contextlib.contextmanager
    def fault(testbed, rng):
        with exclusive(rng, members(testbed, role)) as member:
            member.running.sigterm()
            yield
            member.running.process.wait(45)
            member.kill()
            member.start()
    return fault


@functools.cache
def steps(role):
    """The program's fault points, read from its source: the named ones, and each step of a worker's slot."""
    folder = Path(REPOSITORY, "api" if role == "gateway" else "worker")
    source = "".join(path.read_text(encoding="utf-8") for path in sorted(folder.rglob("*.[ch]")))
    points = [f"{name} 0" for name in POINT.findall(source)]
    if role == "worker":
        slot_steps = STEP.findall(source)
        assert slot_steps, "the enum of a slot's steps has changed; update STEP"
        points += [f"step {number}" for number in range(len(slot_steps))]
    return points


def signalled_at_step(role, number):
    """Signals the program when it reaches a random step, or up to 3 ms later."""
    @contextlib.contextmanager
    def fault(testbed, rng):
        with exclusive(rng, members(testbed, role)) as member:
            step, delay = rng.choice(steps(role)), rng.choice((0, rng.randrange(3000)))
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
    """Signals a random executor, which may be running a job."""
    @contextlib.contextmanager
    def fault(testbed, rng):
        with exclusive(rng, testbed.workers) as member:
            victims = member.running.executors()
            victim = rng.choice(victims) if victims else None
            send_signal(victim, number)
            yield
            send_signal(victim, signal.SIGCONT)
    return fault


@contextlib.contextmanager
def kept_process_killed(testbed, rng):
    victim = wait_for_kept_process(testbed, rng)
    with testbed.losing("kept-process-killed"), contextlib.suppress(psutil.NoSuchProcess):
        victim.kill()
    yield


@contextlib.contextmanager
def kept_process_frozen(testbed, rng):
    victim = wait_for_kept_process(testbed, rng)
    with contextlib.suppress(psutil.NoSuchProcess):
        victim.suspend()
    yield
    with contextlib.suppress(psutil.NoSuchProcess):
        victim.resume()


def wait_for_kept_process(testbed, rng):
    """Returns a random one. Raises Busy if none appears."""
    end = time.monotonic() + ARRIVAL_SECONDS
    while not (kept := kept_processes(testbed)):
        if time.monotonic() > end:
            raise Busy
        time.sleep(0.1)
    return rng.choice(kept)


def kept_processes(testbed):
    """The descendants of this run's workers that run Python calls or wait for more."""
    kept, waiting = [], [member.running.pid for member in testbed.workers]
    while waiting:  # psutil's children() would read every process of the machine
        with contextlib.suppress(psutil.NoSuchProcess, FileNotFoundError, ProcessLookupError):
            process = psutil.Process(waiting.pop())
            if process.name() == KEPT_NAME:
                kept.append(process)
            else:
                waiting += children_of(process.pid)
    return kept


@contextlib.contextmanager
def cache_cleaned(testbed, rng):
    """Removes a third of the files that this run's workers have cached. It excuses nothing."""
    for entry in glob.glob(f"{testbed.scratch}/millrace-*-{os.geteuid()}/?*.*"):
        for folder, _, names in os.walk(entry):
            for name in names:
                if rng.random() < 1 / 3:
                    with contextlib.suppress(OSError):  # it is gone, or the power is cut
                        Path(folder, name).unlink()
    yield


def send_signal(pid, number):
    """Ignores a process that has already exited."""
    with contextlib.suppress(ProcessLookupError):
        if pid:
            os.kill(pid, number)


@contextlib.contextmanager
def replaced(member, program):
    """Replaces a gateway or worker by `program(usual)` for the duration of the fault."""
    member.kill()
    member.start(program(member.usual))
    yield
    member.kill()
    member.start()


def clock_jumps(role):
    """Shifts one program's clock by up to an hour. The machine's clock is unchanged."""
    @contextlib.contextmanager
    def fault(testbed, rng):
        path = os.path.join(testbed.folder, f"clock-{rng.getrandbits(32)}")
        write(path, "+0")

        def with_faketime(usual):
            env = {**usual.env, "LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": path, "FAKETIME_CACHE_DURATION": "1",
                   "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
            return Program(usual.name, usual.argv, env, usual.log)

        with exclusive(rng, members(testbed, role)) as member, replaced(member, with_faketime):
            write(path, f"{rng.choice((-3600, -5, 5, 3600)):+d}")
            yield
        os.unlink(path)
    return fault


def write(path, text):
    with open(path + ".new", "w", encoding="ascii") as file:
        file.write(text)
    os.replace(path + ".new", path)
