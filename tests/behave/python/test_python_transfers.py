# SPDX-License-Identifier: Apache-2.0
"""The Python package runs several uploads and downloads at a time, and keeps their order."""
import _thread
import json
import logging
import os
import threading

import numpy
import pytest

from callers import KeyFile, start_fleet
from harness import eventually, patience
from python_client import millrace
from millrace import named_results
from millrace._executor import ahead, dispatcher, repeats
from millrace._http.body import Body
from millrace._http.gateways import Gateways

SIZE = 400_000


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("keys") / "keys")
    keys.write(keys.line("ann", "admin"), *(keys.line(name, "submit", "bytes=3M") for name in ("tight", "filled")))
    return start_fleet(keys, standing_servers, make_standing_fleet)


@pytest.fixture
def executor_of(fleet, monkeypatch):
    monkeypatch.setattr(dispatcher, "JOBS_MIN", 32)  # as on a larger fleet
    return lambda name: millrace.Executor(url=fleet.gateways[0].url, key=f"key-of-{name}")


@pytest.fixture
def executor(executor_of):
    with executor_of("ann") as made:
        yield made


def submit_at_once(executor, function, arguments):
    """The sender takes them together, a job for each."""
    with executor._session.dispatcher._lock:
        return [executor.submit(function, *one) for one in arguments]


def meeting(function, count):
    """The first `count` calls of the result fail unless they run at the same time."""
    barrier, numbers = threading.Barrier(count, timeout=60 * patience()), iter(range(count))

    def meet(*arguments):
        if next(numbers, None) is not None:
            barrier.wait()
        return function(*arguments)
    meet.barrier = barrier
    return meet


@pytest.fixture
def uploads(monkeypatch):
    """The sizes of all uploads."""
    sizes, upload = [], millrace.Client.upload
    monkeypatch.setattr(millrace.Client, "upload", lambda client, file: sizes.append(
        getattr(file, "length", None) or len(file)) or upload(client, file))
    return sizes


@pytest.mark.parametrize("make", [bytes, lambda size: numpy.ones(size, "u1")], ids=["bytes", "arrays"])
def test_large_arguments_are_uploaded_at_the_same_time_and_submitted_in_order(executor, monkeypatch, make):
    monkeypatch.setattr(millrace.Client, "upload", meeting(millrace.Client.upload, 8))
    futures = submit_at_once(executor, len, [[make(SIZE + n)] for n in range(10)])
    assert [future.result() for future in futures] == [SIZE + n for n in range(10)]
    created = [executor._session.client.job(future.job).record["created"] for future in futures]
    assert created == sorted(created)


def test_an_array_that_several_threads_need_is_uploaded_once(executor, uploads):
    table = numpy.ones(SIZE, "u1")
    futures = submit_at_once(executor, numpy.dot, [[table, numpy.full(SIZE, n, "u4")] for n in range(6)])
    assert [future.result() for future in futures] == [SIZE * n for n in range(6)]
    assert uploads.count(SIZE) == 1


def test_a_refused_upload_fails_only_its_call(executor_of):
    with executor_of("tight") as executor:
        futures = submit_at_once(executor, len, [[bytes(size)] for size in (SIZE, 4_000_000, SIZE)])
        assert futures[0].result() == futures[2].result() == SIZE and futures[1].exception().status == 413


def test_uploads_of_later_calls_do_not_keep_the_quota_from_earlier_ones(executor_of):
    pairs = [[numpy.full(SIZE, n, "u1"), numpy.full(SIZE, n + 1, "u1")] for n in range(0, 20, 2)]
    with executor_of("tight") as executor:
        futures = submit_at_once(executor, numpy.array_equal, pairs)
        assert [future.result(120 * patience()) for future in futures] == [False] * len(pairs)


def test_an_outage_during_the_uploads_fails_all_their_calls_and_no_later_one(executor, monkeypatch):
    def fail(*_):
        raise millrace.GatewayAway("away")
    with monkeypatch.context() as patch:
        patch.setattr(millrace.Client, "upload", fail)
        futures = submit_at_once(executor, len, [[numpy.ones(SIZE, "u1")]] * 12)
        assert all(isinstance(future.exception(), millrace.GatewayAway) for future in futures)
    assert executor.submit(len, numpy.ones(SIZE, "u1")).result() == SIZE


@pytest.mark.parametrize("is_shared", [True, False])
def test_an_argument_that_is_uploaded_for_each_job_gets_one_hint(executor, monkeypatch, caplog, is_shared):
    monkeypatch.setattr(repeats, "REPEATED_BYTES", 2 * SIZE)
    shared = os.urandom(SIZE)
    with caplog.at_level(logging.WARNING, "millrace"):
        for future in submit_at_once(executor, len, [[shared if is_shared else os.urandom(SIZE)] for _ in range(6)]):
            future.result()
    assert caplog.text.count("executor.put(value)") == is_shared


def test_a_named_map_uploads_and_downloads_at_the_same_time(executor, monkeypatch):
    values = [os.urandom(SIZE) for _ in range(10)]
    monkeypatch.setattr(millrace.Client, "upload", meeting(millrace.Client.upload, 8))
    named = executor.map(bytes, values, name="both", detach=True)
    named.group.wait()
    monkeypatch.setattr(named_results, "download", download := meeting(named_results.download, 8))
    assert list(named) == values and not download.barrier.broken
    monkeypatch.setattr(named_results, "download", None)
    monkeypatch.setattr(named_results, "head_of_success", head := meeting(named_results.head_of_success, 8))
    assert not named.failures() and not head.barrier.broken


def test_a_named_map_downloads_within_its_limit_and_repeats_what_failed_ahead(executor, monkeypatch):
    named = executor.map(bytes, [SIZE + n for n in range(8)], name="limit", detach=True)
    named.group.wait()
    paths, download = [], named_results.download

    def fail_ahead(client, path):
        paths.append(path)
        if threading.current_thread() is not threading.main_thread():
            raise millrace.Refused(500, "internal", "not now")
        return download(client, path)
    monkeypatch.setattr(named_results, "download", fail_ahead)
    monkeypatch.setattr(ahead, "BYTES_MAX", 4 * SIZE)
    values = iter(named)
    assert len(next(values)) == SIZE and len(set(paths)) <= 3
    assert [len(value) - SIZE for value in values] == list(range(1, 8))


def test_a_job_that_was_accepted_behind_a_full_quota_is_not_submitted_again(executor, monkeypatch):
    """After a 5xx for the first line, the repeated request gets a 429 for that line, and finds the other jobs."""
    send, accepted = Gateways.send, []
    full = {"number": 1, "error": {"status": 429, "code": "over-limit", "subject": "bytes", "detail": "full"}}

    def refuse_first_line_once(gateways, request, *more, **named):
        if accepted or not request.path.endswith("/jobs?first=1"):
            return send(gateways, request, *more, **named)
        others = b"".join(request.body.blocks()).partition(b"\n")[2]
        answer = send(gateways, request._replace(path=request.path[:-1] + "2",
                                                 body=Body(request.body.content_type, others)))
        accepted.extend(json.loads(line)["id"] for line in answer.body.splitlines())
        return answer._replace(body=json.dumps(full).encode() + b"\n" + answer.body)
    monkeypatch.setattr(Gateways, "send", refuse_first_line_once)
    monkeypatch.setattr(ahead.Transfer, "has_ended", lambda _: True)  # so one request has all lines
    futures = submit_at_once(executor, len, [[numpy.ones(SIZE + n, "u1")] for n in range(4)])
    assert [future.result() for future in futures] == [SIZE + n for n in range(4)]
    assert [future.job for future in futures[1:]] == accepted


def test_ctrl_c_ends_the_uploads_of_a_named_map_that_wait_for_the_quota(executor_of):
    waiting, first = set(), threading.Lock()

    def interrupt_once():
        waiting.add(threading.current_thread())
        if first.acquire(blocking=False):
            _thread.interrupt_main()
    with executor_of("filled") as executor:
        executor._session.client.when_full(interrupt_once)
        with pytest.raises(KeyboardInterrupt):
            executor.map(len, [os.urandom(SIZE) for _ in range(30)], name="full", detach=True)
        eventually(lambda: not any(thread.is_alive() for thread in list(waiting) if thread.daemon))
