# SPDX-License-Identifier: Apache-2.0
"""Runs jobs of the kind command, and finds the processes that they leave."""

from harness import eventually

PYTHON = "/usr/bin/python3"
ENDURES = "import time\nwhile True: time.sleep(60)\n"


def script(text, **fields):
    """An entry that runs lines of Python."""
    return {"argv": [PYTHON, "-c", text.replace("{", "{{").replace("}", "}}"), *fields.pop("more", [])], **fields}


def run(fleet, command, data=b"x", deadline=30, **params):
    """The record of a job that ended."""
    return fleet.wait_end(fleet.submit("command", data, command=command, **params), deadline)


def output(fleet, command, data=b"x", **params):
    """The result of a job that completed."""
    record = run(fleet, command, data, **params)
    assert record["state"] == "completed", record
    return fleet.result(record["id"])


def failed(fleet, command, code, *words, data=b"x", **params):
    record = run(fleet, command, data, **params)
    assert record["state"] == "failed" and record["error"]["code"] == code, record
    for word in words:
        assert word in record["error"]["detail"], record
    return record


def is_alive(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii") as file:
            return file.read().rsplit(")", 1)[1].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


# A parent, a child in its session, and one in a session of its own whose parent has gone; it writes their pids.
FAMILY = """
import os, signal, sys, time
for s in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT): signal.signal(s, signal.SIG_IGN)
def note(what):
    with open(sys.argv[1] + "/" + what, "w") as file: file.write(str(os.getpid()))
def endure():
    while True: time.sleep(60)
if os.fork() == 0:
    os.close(1); note("child"); endure()
if os.fork() == 0:
    os.setsid()
    if os.fork() == 0:
        os.setsid()
        if os.fork() == 0:
            os.close(1); note("stray"); endure()
        os._exit(0)
    os._exit(0)
os.wait()
note("parent")
while not all(os.path.exists(sys.argv[1] + "/" + who) and os.path.getsize(sys.argv[1] + "/" + who)
              for who in ("child", "stray")): time.sleep(0.01)
"""


def family(tmp_path, end=ENDURES, **fields):
    return script(FAMILY + end, more=[str(tmp_path)], **fields)


def pids_of(tmp_path):
    def read():
        pids = [int((tmp_path / name).read_text() or 0) for name in ("parent", "child", "stray")
                if (tmp_path / name).exists()]
        return pids if len(pids) == 3 and all(pids) else None
    return eventually(read)


def expect_nothing_left(fleet, pids):
    eventually(lambda: not any(is_alive(pid) for pid in pids), what="the whole tree ended")
    eventually(lambda: fleet.runs() == [], what="its folder is gone")
