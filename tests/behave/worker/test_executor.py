# SPDX-License-Identifier: Apache-2.0
"""The executor as its worker sees it: frames over a socket pair, data in a memfd (worker/frame.h)."""

import json
import math
import os
import signal
import socket
import subprocess
import sys
import time

import numpy
import pytest

from harness import BUILD, eventually
from executor_process import (BLOBS_MAX, EXECUTOR, HASH, HELLO, INLINE_MAX, IS_SANITIZED, JOB,  # noqa: F401 (fixtures)
                              MATRIX, SPIN, Job, chain, cpu_seconds, start)
from users import inspects_processes

JAIL_PROBE = os.path.join(BUILD, "jail-probe")


@pytest.fixture
def executor(start):
    return start()


@pytest.mark.parametrize("length", [1, 63, 64, 111, 112, 127, 128, 129, 16384, INLINE_MAX])
def test_hash_is_hashlibs(executor, length):
    body = os.urandom(length)
    for iterations in (1, 2, 3, 1000):
        done, output = executor.run(HASH, (iterations,), body)
        assert (done.err, output) == (0, chain(body, iterations))


def test_matrix_is_numpys(start):
    random = numpy.random.default_rng(7)
    for threads in (1, 2):
        executor = start(threads=threads)
        for m, k, n in [(1, 1, 1), (1, 5, 1), (5, 1, 5), (4, 4, 4), (3, 7, 2), (100, 90, 110), (1, 16000, 1),
                        (181, 90, 181), (8000, 1, 4)]:
            a, b = random.standard_normal((m, k)), random.standard_normal((k, n))
            c = executor.multiply(a, b)
            assert c.dtype == numpy.dtype("<f8") and c.shape == (m, n)
            numpy.testing.assert_allclose(c, a @ b, rtol=1e-12, atol=1e-12 * k)


def test_matrix_fills_the_inline_limit_to_the_last_byte(executor):
    side = math.isqrt(INLINE_MAX // 16)
    a = numpy.full((side, side), 0.5)
    assert 16 * side * side == INLINE_MAX
    assert (executor.multiply(a, a) == side / 4).all()
    column, row = numpy.ones((181, 1)), numpy.ones((1, 181))  # the product is the larger part
    assert executor.multiply(column, row).sum() == 181 * 181


def test_matrix_header_is_aligned(executor):
    _, output = executor.run(MATRIX, (1, 1, 1), numpy.array([3.0, 4.0]).tobytes())
    assert (len(output), output[:8]) == (136, b"\x93NUMPY\x01\x00")
    assert numpy.frombuffer(output[128:]) == 12


@pytest.mark.parametrize("threads", [1, 2])  # with one, a flag of the processor tells whether to look
@pytest.mark.parametrize("side", [1, 3, 5, 40, 127])
def test_overflow_is_an_error_that_names_the_place(start, side, threads):
    executor = start(threads=threads)
    a = numpy.zeros((side, side))
    a[side - 1, 0] = 1e200
    b = numpy.zeros((side, side))
    b[0, side // 2] = -1e200
    done, _ = executor.run(MATRIX, (side, side, side), a.tobytes() + b.tobytes())
    assert done.err != 0 and done.err == done.why_err
    assert done.detail.decode() == f"the product overflows float64 in row {side - 1}, column {side // 2} of C"
    assert (executor.multiply(numpy.eye(side), numpy.eye(side)) == numpy.eye(side)).all()
    assert executor.run(MATRIX, (side, side, side), a.tobytes() + b.tobytes())[0].err == done.err


def test_a_sum_that_overflows_is_found_too(executor):
    a = numpy.full((64, 64), 1e154)
    done, _ = executor.run(MATRIX, (64, 64, 64), a.tobytes() + a.tobytes())  # no product alone is too large
    assert done.detail.decode() == "the product overflows float64 in row 0, column 0 of C"


def test_infinities_of_the_operands_are_the_products(executor):
    a = numpy.array([[math.inf, 1.0], [0.0, 2.0]])
    c = executor.multiply(a, numpy.array([[1.0, 0.0], [1.0, 1.0]]))
    assert c[0, 0] == math.inf and math.isnan(c[0, 1]) and (c[1] == [2, 2]).all()


def test_a_body_of_the_wrong_size_fails_the_job_alone(executor):
    done, _ = executor.run(MATRIX, (2, 2, 2), b"\0" * 56)
    assert done.err != 0
    assert done.detail.decode() == "operand B of 2 x 2 does not fit into a body of 56 bytes"
    assert executor.multiply(numpy.eye(2), numpy.eye(2)).trace() == 2


def test_spin_takes_its_time_on_one_core(executor):
    before, cpu_before = time.monotonic(), cpu_seconds(executor.process.pid)
    done, output = executor.run(SPIN, (0.2,))
    seconds = time.monotonic() - before
    assert done.err == 0 and seconds >= 0.2 and cpu_seconds(executor.process.pid) - cpu_before < 2
    result = json.loads(output)
    assert result["seconds"] == 0.2 and result["iterations"] > 0
    assert json.loads(executor.run(SPIN, (0,))[1]) == {"seconds": 0, "iterations": 0}


def test_progress_rises_while_a_job_runs(start):
    """The jobs that are watched would outlast the test, so that it cannot look too late."""
    spinning, hashing, executor = start(), start(), start()
    before = time.monotonic()
    spinning.send_job(SPIN, (600,))
    eventually(lambda: 0 < spinning.progress() < 0.5)
    eventually(lambda: spinning.progress() * 600 > 0.5)
    assert spinning.progress() * 600 <= time.monotonic() - before
    spinning.process.kill()
    hashing.send_job(HASH, (5_000_000_000,), b"x")
    seen = set()
    eventually(lambda: seen.add(hashing.progress()) or len(seen) > 5, every=0.001)
    hashing.process.kill()
    assert executor.run(HASH, (50_000,), b"x")[0].err == 0
    assert executor.progress() == 1


def test_many_jobs_need_no_more_memory_than_a_few(executor):
    random = numpy.random.default_rng(1)
    a, b = random.standard_normal((120, 120)), random.standard_normal((120, 120))

    def work(jobs):
        for _ in range(jobs):
            executor.multiply(a, b)
            executor.run(HASH, (2,), b"x" * 1000)
        return int(executor.status()["VmRSS"].split()[0])

    first = work(50)
    assert work(500) - first <= 256 * (64 if IS_SANITIZED else 1)  # kB; a sanitizer keeps what was freed for a while


@pytest.mark.skipif(IS_SANITIZED, reason="sanitizers take memory and time of their own")
def test_it_is_small_and_soon_ready(start):
    assert int(start().status()["VmRSS"].split()[0]) <= 16 * 1024
    eventually(lambda: start().start_cpu < 0.025)  # on a busy machine not the first one, for its caches are cold


def test_it_ends_when_its_worker_closes(start):
    for threads in (1, 2):
        for _ in range(10):
            executor = start(threads=threads)
            executor.socket.close()
            assert executor.wait() == 0, executor.process.stderr.read()


def test_it_outlives_signals_meant_for_the_worker(executor):
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        executor.process.send_signal(number)
    assert executor.run(HASH, (1,), b"a")[1] == chain(b"a", 1)


def test_it_dies_with_its_parent_in_the_middle_of_a_job():
    """A parent of its own starts it, gives it an hour of work, and is killed."""
    program = ("import sys; sys.path[:0] = sys.argv[1].split(':')\n"
               "import executor_process as t\n"
               "e = t.Executor(); e.send_job(t.SPIN, (3600,)); print(e.process.pid, flush=True)\n"
               "import time; time.sleep(600)\n")
    parent = subprocess.Popen([sys.executable, "-c", program, ":".join(sys.path)],
                              stdout=subprocess.PIPE)
    pid = int(parent.stdout.readline())
    assert os.path.exists(f"/proc/{pid}")
    parent.kill()
    parent.wait()
    parent.stdout.close()

    def is_gone():
        try:
            with open(f"/proc/{pid}/stat") as f:
                return f.read().rsplit(") ", 1)[1][0] in "ZX"
        except (FileNotFoundError, ProcessLookupError):
            return True

    eventually(is_gone)


@pytest.mark.parametrize("frame", [b"", b"x", bytes(Job(JOB, 99, 0)), bytes(Job(HELLO, 0, 0)),
                                   bytes(Job(JOB, HASH, INLINE_MAX + 1)), bytes(Job(JOB, HASH, 1)) + b"x"],
                         ids=["nothing", "short", "kind", "type", "length", "long"])
def test_frames_that_make_no_sense_end_it(executor, frame):
    executor.socket.send(frame)
    assert executor.wait() == (0 if frame == b"" else 3)


def job_frame(**fields):
    job = Job(JOB, HASH, 1)
    job.real[0], job.integer[0] = 1, 1
    for name, value in fields.items():
        setattr(job, name, value)
    return bytes(job)


@pytest.mark.parametrize("frame, count", [(job_frame(), 1), (job_frame(blob_count=1), 0), (job_frame(blob_count=1), 2),
                                          (job_frame(has_output=1), 0), (job_frame(blob_count=BLOBS_MAX, has_output=1), BLOBS_MAX + 2),
                                          (job_frame(blob_count=BLOBS_MAX + 1), BLOBS_MAX + 1), (job_frame(has_output=2), 2),
                                          (job_frame(blob_count=2**32 - 1, has_output=1), 0),
                                          (job_frame()[:-2048] + b"x" * 2048, 0)],
                         ids=["one-more", "none", "no-output", "output-missing", "six", "five-inputs", "two-outputs",
                              "wraps", "refs-without-end"])
def test_a_job_with_another_number_of_descriptors_than_it_says_ends_it(executor, tmp_path, frame, count):
    files = [open(tmp_path / str(i), "wb") for i in range(count)]
    socket.send_fds(executor.socket, [frame], [file.fileno() for file in files])
    assert executor.wait() == 3
    assert b"protocol" in executor.process.stderr.read()
    for file in files:
        file.close()


@inspects_processes
def test_descriptors_are_closed_after_each_job(executor, tmp_path):
    before = sorted(os.listdir(f"/proc/{executor.process.pid}/fd"))
    for name in ("a", "b"):
        (tmp_path / name).write_bytes(b"x")
    for _ in range(20):
        with open(tmp_path / "a", "rb") as a, open(tmp_path / "b", "rb") as b:
            executor.send_job(HASH, (1,), b"x", blobs=[a.fileno(), b.fileno()])
            executor.receive_done()
    assert sorted(os.listdir(f"/proc/{executor.process.pid}/fd")) == before
    assert executor.run(HASH, (1,), b"a")[1] == chain(b"a", 1)


def test_it_is_not_for_people():
    done = subprocess.run([EXECUTOR], capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert done.returncode == 2 and "started by millrace-worker" in done.stderr
    done = subprocess.run([EXECUTOR, "--nonsense"], capture_output=True, text=True)
    assert done.returncode == 2 and "--help" in done.stderr
    assert subprocess.run([EXECUTOR, "--version"], capture_output=True, text=True).stdout.startswith("millrace-exec ")


@pytest.mark.skipif(IS_SANITIZED, reason="a sanitizer needs what the jail forbids")
class TestJail:
    def test_of_the_executor_is_closed(self, executor):
        status = executor.status()
        assert (status["Seccomp"], status["NoNewPrivs"]) == ("2", "1")
        executor.run(SPIN, (0.01,))

    @pytest.mark.parametrize("attempt", ["socket", "unix-socket", "open", "create", "unlink", "fork", "kill",
                                         "ptrace", "memfd", "exec", "code", "thread", "limits", "io-uring",
                                         "shmget", "shmat", "shared", "shared-validate", "stack",
                                         "map-file-shared"])
    def test_kills_who_tries(self, attempt):
        done = subprocess.run([JAIL_PROBE, attempt], stderr=subprocess.PIPE)
        assert done.returncode == -signal.SIGSYS, done.stderr

    @pytest.mark.parametrize("attempt, status", [("nothing", 0), ("memory", 0), ("too-much-memory", 1),
                                                 ("read-file", 0), ("hand-over-file", 0), ("write-file", 1), ("too-many-addresses", 1), ("turn-writable", 1), ("grow-shared", 1),
                                                 ("other-descriptor", 1), ("abort", -signal.SIGABRT)])
    def test_lets_live_who_computes(self, attempt, status):
        done = subprocess.run([JAIL_PROBE, attempt], stderr=subprocess.PIPE)
        assert done.returncode == status, done.stderr

    def test_holds_with_all_threads_of_a_product(self, start):
        executor = start(threads=2)
        tasks = os.listdir(f"/proc/{executor.process.pid}/task")
        assert len(tasks) == 3  # one of the matrix library, one of the crew
        for task in tasks:
            with open(f"/proc/{executor.process.pid}/task/{task}/status") as f:
                assert "Seccomp:\t2" in f.read()
        a = numpy.ones((128, 128))
        assert (executor.multiply(a, a) == 128).all()

    def test_memory_beyond_the_limit_costs_the_executor_alone(self, start):
        executor = start(memory_max=1 << 20)
        a = numpy.ones((128, 128))  # what OpenBLAS needs, it has from the start
        assert (executor.multiply(a, a) == 128).all()
