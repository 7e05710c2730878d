# SPDX-License-Identifier: Apache-2.0
"""What Millrace's guarantees cost in a row without the Python package and the sandbox. Each floor returns seconds."""

import json
import os
import socket
import statistics
import tempfile
import time
from typing import IO, Any

from rig import PROGRAM_KEY, Failed, Rig

JOBS, ARRAY_BYTES, BLOCK_BYTES = 100, 100_000_000, 1_000_000


def empty_job(rig: Rig) -> float:
    """A built-in job with its own message and no group, from submit to result."""
    times = []
    with socket.create_connection(("127.0.0.1", rig.port), 60) as gateway, gateway.makefile("rb") as answers:
        for _ in range(JOBS):
            start = time.perf_counter()
            job = _call(gateway, answers, "POST /jobs/spin?seconds=0", 202)["id"]
            _call(gateway, answers, f"GET /jobs/{job}/result?wait=50", 200)
            times.append(time.perf_counter() - start)
    return statistics.median(times)


def _call(gateway: socket.socket, answers: IO[bytes], request: str, status: int) -> Any:
    """http.client would add its own time."""
    gateway.sendall(f"{request} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {PROGRAM_KEY}\r\n"
                    "Content-Length: 0\r\n\r\n".encode())
    if not (line := answers.readline()).startswith(b"HTTP/1.1 %d" % status):
        raise Failed(f"{request} was answered by {line!r}")
    headers = dict(one.partition(b": ")[::2] for one in iter(lambda: answers.readline().strip().lower(), b""))
    return json.loads(answers.read(int(headers[b"content-length"])))


def durable_array(rig: Rig) -> float:
    """The array's bytes written and synced beside the blobs, then copied into memory as for one slot."""
    block = os.urandom(BLOCK_BYTES)
    with tempfile.TemporaryFile(dir=rig.path, buffering=0) as file, open(os.memfd_create("copy"), "wb") as copy:
        start = time.perf_counter()
        file.writelines([block] * (ARRAY_BYTES // BLOCK_BYTES))
        os.fsync(file)
        os.sendfile(copy.fileno(), file.fileno(), 0, ARRAY_BYTES)
        return time.perf_counter() - start


FLOORS = {"single": empty_job, "array": durable_array}  # by row
