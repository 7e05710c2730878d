# SPDX-License-Identifier: Apache-2.0
"""Gets jobs on a worker and returns their results: one job through files, or many through the socket of a kept process
(docs/reference/kept-process.md)."""
from __future__ import annotations

import json
import os
import sys
import threading
import time
from collections.abc import Iterable
from itertools import chain

from .. import rebuild
from .calling import Answer, Runner, flush_output
from .upgrades import Upgrades

DESCRIPTORS_MAX = 32
LINE_BYTES = 65536
IDLE_SECONDS = 60  # after which the client of submit() or of a map has probably ended


def main(source: str, target: str, start: float) -> None:
    """start: time.perf_counter() at the start of the process."""
    if descriptor := os.environ.pop("MILLRACE_JOBS_FD", None):
        serve(int(descriptor), start)
    else:
        run_once(os.path.abspath(source), os.path.abspath(target), start)
    if any(not thread.daemon for thread in threading.enumerate() if thread is not threading.current_thread()):
        flush_output()
        os._exit(0)  # Python would wait for the threads that a call has left, and delay the results


def run_once(source: str, target: str, start: float) -> None:
    paths = {name: os.path.join(source, name) for name in os.listdir(source)} if os.path.isdir(source) else {
        "input": source, os.path.basename(source): source}  # the name of a pack selects the job's calls
    answer = _runner(paths).run_job({name: os.open(path, os.O_RDONLY) for name, path in paths.items()}, start)
    with open(target, "wb") as file:
        file.writelines(chain(answer.parts, answer.files))


def serve(descriptor: int, start: float) -> None:
    import select  # a process for one job needs neither
    import socket
    runner, is_first, upgrades = None, True, Upgrades()
    with socket.socket(fileno=descriptor) as jobs:
        jobs.set_inheritable(False)
        jobs.settimeout(None)
        while is_first or rebuild.is_spawned or select.select([jobs], [], [], IDLE_SECONDS)[0]:
            line, descriptors, _, _ = socket.recv_fds(jobs, LINE_BYTES, DESCRIPTORS_MAX)
            if not line or not is_first and upgrades.is_outdated():  # the worker gives the job to a new process
                return
            while not line.endswith(b"\n"):
                line += jobs.recv(LINE_BYTES) or sys.exit("the worker closed its socket within a job")
            for one in descriptors:
                os.set_inheritable(one, False)
            job = json.loads(line)
            files = dict(zip(job["files"], descriptors))
            rebuild.current = rebuild.CurrentCall(job["job"], job["attempt"])
            runner = runner or _runner(files)
            answer = runner.run_job(files, start if is_first else time.perf_counter())
            for one in descriptors:
                os.close(one)
            flush_output()
            for part in chain(_framed(answer), answer.files):
                jobs.sendall(part)
            if answer.is_last:
                return
            is_first = False
            del answer, part  # they may hold much memory


def _runner(files: Iterable[str]) -> Runner:
    """A process gets only spawned calls, only jobs of a named map, or only others."""
    if "spawned-0-1" in files:
        from .spawned_calling import SpawnedRunner
        return SpawnedRunner()
    if not any(name.startswith("calls-") for name in files):
        return Runner()
    from .named_calling import NamedRunner
    return NamedRunner()


def _framed(answer: Answer) -> list[bytes | memoryview]:
    length = sum(map(len, answer.parts))
    word = answer.failure or "last" * answer.is_last
    parts = [f"{length + answer.file_bytes} {word}".rstrip().encode() + b"\n", *answer.parts]
    return parts if length > LINE_BYTES and length / len(parts) > 4096 else [b"".join(parts)]  # few system calls
