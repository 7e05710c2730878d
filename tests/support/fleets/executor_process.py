# SPDX-License-Identifier: Apache-2.0
"""Starts an executor and exchanges frames with it, as a worker does (worker/frame.h)."""

import ctypes
import hashlib
import io
import json
import math
import mmap
import os
import resource
import socket
import subprocess

import numpy
import pytest

from harness import BUILD, patience

EXECUTOR = os.path.join(BUILD, "millrace-exec")
PAGE = 4096
INLINE_MAX = 262144
MEMORY_MAX = 1 << 30
HELLO, READY, JOB, DONE, OUTPUT = 22, 2, 3, 4, 8
HASH, MATRIX, SPIN = 0, 1, 2
PARAMS_MAX = 16
BLOBS_MAX = 16
DEADLINE = 20.0
IS_SANITIZED = b"__asan_init" in open(EXECUTOR, "rb").read() or b"__tsan_init" in open(EXECUTOR, "rb").read()


class Hello(ctypes.Structure):
    _fields_ = [("type", ctypes.c_uint32), ("threads", ctypes.c_uint32), ("inline_max", ctypes.c_uint64),
                ("memory_max", ctypes.c_uint64), ("ringbuf_bytes", ctypes.c_uint64), ("lists", ctypes.c_uint64),
                ("positions", ctypes.c_uint64), ("packages", ctypes.c_uint64 * 4), ("sweeps", ctypes.c_uint64)]


class Ready(ctypes.Structure):
    _fields_ = [("type", ctypes.c_uint32), ("pid", ctypes.c_uint32), ("kernel", ctypes.c_char * 32)]


class Job(ctypes.Structure):
    _fields_ = [("type", ctypes.c_uint32), ("kind", ctypes.c_uint32), ("input_len", ctypes.c_uint64),
                ("blob_count", ctypes.c_uint32), ("has_state", ctypes.c_uint32),
                ("has_output", ctypes.c_uint32), ("cores", ctypes.c_uint32), ("batch", ctypes.c_uint32),
                ("position", ctypes.c_uint32),
                ("blob_bytes", ctypes.c_uint64 * BLOBS_MAX), ("output_max", ctypes.c_uint64),
                ("memory", ctypes.c_uint64), ("state_bytes", ctypes.c_uint64), ("state_sum", ctypes.c_char * 33),
                ("real", ctypes.c_double * PARAMS_MAX), ("integer", ctypes.c_int64 * PARAMS_MAX),
                ("text_len", ctypes.c_uint32), ("rest_len", ctypes.c_uint32),
                ("text", ctypes.c_char * 1024), ("rest", ctypes.c_char * (4096 + 192)),
                ("refs", ctypes.c_char * 2048), ("attempt", ctypes.c_int64), ("process", ctypes.c_char * 231),
                ("memory_ceiling", ctypes.c_uint64)]


class Done(ctypes.Structure):
    _fields_ = [("type", ctypes.c_uint32), ("err", ctypes.c_uint32), ("output_len", ctypes.c_uint64),
                ("status", ctypes.c_int32), ("is_continued", ctypes.c_uint32), ("is_file", ctypes.c_uint32),
                ("position", ctypes.c_uint32),
                ("media", ctypes.c_char * 128), ("sum", ctypes.c_char * 33), ("verified", ctypes.c_char * 128),
                ("why_err", ctypes.c_uint32), ("detail", ctypes.c_char * 1280),
                ("is_kept", ctypes.c_uint32), ("start_ms", ctypes.c_uint32), ("is_damaged", ctypes.c_uint32),
                ("raised", ctypes.c_int64), ("cause", ctypes.c_char * 400), ("last_lines", ctypes.c_char * 4096),
                ("need", ctypes.c_uint32), ("need_value", ctypes.c_char * 512),
                ("blames_environment", ctypes.c_uint32), ("is_unstarted", ctypes.c_uint32),
                ("is_final", ctypes.c_uint32), ("exception_bytes", ctypes.c_uint32), ("disk", ctypes.c_int64 * 2),
                ("stderr_bytes", ctypes.c_int64), ("files", ctypes.c_int64), ("files_names", ctypes.c_char * 128 * 3),
                ("lost", ctypes.c_int64), ("skipped", ctypes.c_int64),
                ("lost_names", ctypes.c_char * 128 * 3), ("temporary", ctypes.c_int64),
                ("temporary_names", ctypes.c_char * 128 * 3), ("closed", ctypes.c_uint32),
                ("peak_bytes", ctypes.c_int64), ("reached_bytes", ctypes.c_int64)]


def round_up(size):
    return (size + PAGE - 1) // PAGE * PAGE


def cpu_seconds(pid):
    """What its threads have used so far, to the nanosecond."""
    total = 0
    for task in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{task}/schedstat", encoding="ascii") as file:
            total += int(file.read().split()[0])
    return total / 1e9


class Executor:
    """One process, and what a worker holds of it."""

    def __init__(self, threads=1, inline_max=INLINE_MAX, memory_max=MEMORY_MAX):
        self.input_at = PAGE
        self.output_at = PAGE + round_up(inline_max)
        size = self.output_at + round_up(inline_max) + PAGE
        memfd = os.memfd_create("job")
        os.ftruncate(memfd, size)
        self.map = mmap.mmap(memfd, size)
        self.socket, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.socket.settimeout(DEADLINE * patience())
        socket.send_fds(self.socket, [bytes(Hello(HELLO, threads, inline_max, memory_max, positions=1))], [memfd])
        os.close(memfd)
        names = ("PATH", "ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS", "LSAN_OPTIONS")
        environment = {name: os.environ[name] for name in names if name in os.environ}
        environment["OPENBLAS_NUM_THREADS"] = str(threads)
        self.process = subprocess.Popen(
            ["/bin/bash", "-c", f'exec "$0" 3<&{theirs.fileno()}', EXECUTOR],
            pass_fds=[theirs.fileno()], env=environment, stderr=subprocess.PIPE)
        theirs.close()
        frame = self.socket.recv(8192)
        self.start_cpu = cpu_seconds(self.process.pid)
        assert len(frame) == ctypes.sizeof(Ready), self.process.stderr.read()
        self.ready = ready = Ready.from_buffer_copy(frame)
        assert (ready.type, ready.pid) == (READY, self.process.pid)
        self.space = resource.prlimit(self.process.pid, resource.RLIMIT_AS)[0]

    def send_job(self, kind, values, body=b"", blobs=(), refs=None, output=None, output_max=0):
        """blobs: open files of the input; output: one of output_max bytes for the result."""
        self.map[self.input_at:self.input_at + len(body)] = body
        job = Job(JOB, kind, len(body), len(blobs), 0, output is not None)
        for i in range(PARAMS_MAX):
            value = values[i] if i < len(values) else math.nan  # NAN: absent
            job.real[i] = value
            job.integer[i] = 0 if math.isnan(value) else int(value)
        for i, blob in enumerate(blobs):
            job.blob_bytes[i] = os.fstat(blob).st_size
        job.refs = json.dumps(refs).encode() if refs else b""
        job.output_max = output_max
        descriptors = [*blobs, output] if output is not None else list(blobs)
        self.lend_limits(output_max, 2 * sum(round_up(size) for size in job.blob_bytes))
        socket.send_fds(self.socket, [bytes(job)], descriptors)

    def lend_limits(self, file_bytes, addresses):
        """As the supervisor does it, from outside."""
        resource.prlimit(self.process.pid, resource.RLIMIT_FSIZE, (file_bytes, resource.RLIM_INFINITY))
        if not IS_SANITIZED:
            resource.prlimit(self.process.pid, resource.RLIMIT_AS, (self.space + addresses, resource.RLIM_INFINITY))

    def receive_done(self):
        frame = self.socket.recv(8192)
        assert len(frame) == ctypes.sizeof(Done)
        done = Done.from_buffer_copy(frame)
        assert done.type == DONE
        return done, self.map[self.output_at:self.output_at + done.output_len]

    def run(self, kind, values, body=b""):
        self.send_job(kind, values, body)
        return self.receive_done()

    def multiply(self, a, b):
        done, output = self.run(MATRIX, (a.shape[0], a.shape[1], b.shape[1]), a.tobytes() + b.tobytes())
        assert done.err == 0, done.detail
        return numpy.load(io.BytesIO(output))

    def progress(self):
        return ctypes.c_double.from_buffer_copy(self.map[:8]).value

    def status(self):
        with open(f"/proc/{self.process.pid}/status") as f:
            return dict(line.rstrip("\n").split(":\t", 1) for line in f if ":\t" in line)

    def wait(self):
        return self.process.wait(DEADLINE * patience())

    def close(self):
        self.socket.close()
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait(DEADLINE * patience())
        self.process.stderr.close()


@pytest.fixture
def start():
    started = []

    def make(**options):
        started.append(Executor(**options))
        return started[-1]

    yield make
    for executor in started:
        executor.close()


def chain(body, iterations):
    for _ in range(iterations):
        body = hashlib.sha512(body).digest()
    return body
