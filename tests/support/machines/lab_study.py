# SPDX-License-Identifier: Apache-2.0
"""Runs and Python calls on the hosts of a lab (lab.py), which a test can hold, so that a fault hits running work.

Each home has a virtual environment, which is the fleet's first. Jobs can read it, so it also has the files that say
which of them must wait. One that waits shows this in the name of its process.
"""

import json
import re

from harness import eventually
from lab import CHECKOUT, HOME

STUDY = """\
import ctypes, json, os, pathlib, sys, time

def must_wait(kind, number):
    return number in json.loads(pathlib.Path(sys.prefix, kind).read_text())

def name_process(name):
    ctypes.CDLL(None).prctl(15, name.encode())

def square(kind, number):
    import numpy
    while must_wait(kind, number):
        name_process(f"held-{kind}-{number}")
        time.sleep(0.1)
    name_process("python3")
    time.sleep(0.01)  # so a job has few calls
    return f"{number} {numpy.square(number)} {os.uname().nodename}"

if sys.argv[1] == "run":
    print(square("run", int(sys.argv[2])))
else:
    from millrace import Executor
    with Executor(attempts=1) as fleet, open(sys.argv[4], "w") as file:
        for line in fleet.map(lambda number: square("call", number), range(int(sys.argv[2]), int(sys.argv[3]))):
            print(line, file=file)
"""


def install(host, python="/usr/bin/python3"):
    host.sh(f"{python} -m venv --without-pip --system-site-packages venv && mkdir study")
    host.env["PATH"] = f"{HOME}/venv/bin:{host.env['PATH']}"
    host.write("study/study.py", STUDY)
    release(host)


def hold(host, kind, numbers):
    """From now on exactly these wait on that host. kind: "run" or "call"."""
    host.write("venv/new", json.dumps(list(numbers)))
    (host.home / "venv/new").rename(host.home / "venv" / kind)


def release(host):
    for kind in "run", "call":
        hold(host, kind, ())


def wait_held(host, kind):
    """Returns the numbers of those that wait there, at least one."""
    found = eventually(lambda: re.findall(rf"held-{kind}-(\d+)", host.try_sh("cat /proc/[0-9]*/comm").stdout),
                       deadline=180, every=0.2, what=f"a {kind} that waits on {host.name}")
    return set(map(int, found))


def start_sweep(host, name, count):
    """The runs have the numbers from 0, and only one attempt."""
    host.sh(f"cd study && millrace sweep --name {name} --detach --with . --param attempts=1 --array 0-{count - 1} "
            "-- python3 study.py run {index}")


def start_calls(host, numbers, file):
    return host.start(f"python3 study/study.py call {numbers.start} {numbers.stop} {file}",
                      PYTHONPATH=f"{CHECKOUT}/clients/python")


def check_results(text, count):
    """Each must be right, in its place, and there once. Returns the host that computed each."""
    rows = [line.split() for line in text.splitlines()]
    assert [(int(number), int(value)) for number, value, _ in rows] == [(n, n * n) for n in range(count)]
    return [host for _, _, host in rows]


def ask(host, words):
    """The client's answers."""
    return [json.loads(line) for line in host.sh(f"millrace {words} --json").splitlines()]


def workers(host):
    """By their hosts."""
    return {worker["host"]: worker for worker in ask(host, "workers")[0]}


def records_of_runs(host, name):
    """With their attempts, in the order of their numbers."""
    return ask(host, "status " + " ".join(line["id"] for line in ask(host, f"results {name}")))


def workers_with_results(host, name):
    """Their ids. A record has the slot's number after the id."""
    return {job["worker"].rpartition("-")[0] for job in ask(host, f"ls --group {name} --state completed --limit 1000")}


def endings(record):
    return [attempt["ended_by"] for attempt in record["attempts"]]
