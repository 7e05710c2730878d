# SPDX-License-Identifier: Apache-2.0
"""The patience, the timeouts and the notices of the Python client in an outage."""
import contextlib
import os
import socket
import warnings
from concurrent.futures import ThreadPoolExecutor

import pytest

from client_clock import Clock
from harness import eventually
from python_client import millrace
from millrace._executor.results import Results
from millrace._executor.slots import Slots
from millrace._http.patience import cleanup
from scripted_gateway import OUTAGES, breaks_off, gateway, held, problem, proxy_error, says  # noqa: F401 (a fixture)

RECORD = {"id": "a", "kind": "hash", "state": "pending"}
COMPLETED = says(200, {**RECORD, "state": "completed"})
STORE_DOWN = problem(503, "store-down", Retry_After="50")
WAITS = {"wait": lambda client, timeout: millrace.Job(client, RECORD).wait(timeout),
         "result": lambda client, timeout: millrace.Job(client, RECORD).result(timeout),
         "group": lambda client, timeout: millrace.Group(client, RECORD).wait(timeout),
         "as_completed": lambda client, timeout: list(millrace.Group(client, RECORD).as_completed(timeout))}


@pytest.fixture
def clock(monkeypatch):
    return Clock(monkeypatch)


@pytest.fixture
def url(gateway):  # noqa: F811
    return f"http://127.0.0.1:{gateway.server_address[1]}"


@pytest.fixture
def client(url):
    with millrace.Client(url, "one") as client:
        yield client


@pytest.fixture
def thread(gateway):  # noqa: F811
    with ThreadPoolExecutor(1) as thread:
        yield thread
        gateway.released.set()


@pytest.mark.parametrize("wait", WAITS)
@pytest.mark.parametrize("patience, timeout, seconds", [(None, None, 300), (100, None, 100), (None, 70, 71)])
def test_a_wait_lasts_until_its_patience_or_timeout(gateway, url, clock, caplog, wait,  # noqa: F811
                                                    patience, timeout, seconds):
    gateway.answers = [STORE_DOWN] * 7
    with millrace.Client(url, patience=patience) as client, pytest.raises(millrace.GatewayAway) as raised:
        WAITS[wait](client, timeout)
    assert clock.now == seconds and isinstance(raised.value, TimeoutError) == bool(timeout)
    assert len(caplog.messages) == 1 and " a: 503 store-down" in caplog.text


def test_a_submit_and_a_client_that_never_reached_the_fleet_give_up_soon(gateway, client, clock):  # noqa: F811
    gateway.answers = [proxy_error(Retry_After="11"), STORE_DOWN]
    for call in millrace.Job(client, RECORD).wait, lambda: client.submit("spin"):
        with pytest.raises(millrace.GatewayAway):
            call()
    assert clock.now == 0


def test_a_loop_around_a_timeout_ends_with_the_patience(gateway, client, clock):  # noqa: F811
    gateway.answers = [STORE_DOWN] * 9
    for is_timeout in [True] * 8 + [False]:
        with pytest.raises(millrace.GatewayAway) as raised:
            millrace.Job(client, RECORD).wait(40)
        assert isinstance(raised.value, TimeoutError) == is_timeout


def test_a_long_poll_does_not_use_up_the_patience(gateway, url, clock):  # noqa: F811
    gateway.answers = [says(200, RECORD), lambda call: (clock.sleep(40), breaks_off(call)), COMPLETED]
    with millrace.Client(url, patience=10) as client:
        assert client.job("a").wait().state == "completed"


def test_an_executor_without_a_fleet_says_so(clock, caplog):
    with socket.socket() as bound, pytest.raises(millrace.GatewayAway):
        bound.bind(("127.0.0.1", 0))
        millrace.Executor(f"http://127.0.0.1:{bound.getsockname()[1]}").__enter__()
    assert 297 <= clock.now <= 300 and len(caplog.messages) == 1 and "Connection refused" in caplog.text


def test_a_connection_that_is_not_accepted_is_reported(caplog):
    with socket.create_server(("127.0.0.1", 0), backlog=0) as full, socket.create_connection(full.getsockname()):
        with pytest.raises(TimeoutError):
            millrace.Job(millrace.Client(f"http://127.0.0.1:{full.getsockname()[1]}", patience=600), RECORD).wait(0)
    assert "does not answer" in caplog.text


@pytest.mark.parametrize("finding", OUTAGES)
def test_a_timeout_ends_a_silent_request(gateway, client, url, caplog, finding):  # noqa: F811
    gateway.answers, gateway.readyz = [says(200, RECORD), held(COMPLETED)], OUTAGES[finding]
    with pytest.raises(TimeoutError, match=finding):
        client.job("a").result(0)
    assert caplog.messages == [f"millrace waits for job a: {url} {finding}"]


def test_a_held_upload_is_reported_and_arrives_whole(gateway, client, thread, caplog):  # noqa: F811
    data = bytes(range(251)) * 100_000
    gateway.answers = [held(lambda call: call.send(200, str(call.body() == data)))]
    gateway.readyz = OUTAGES["cannot reach its Redis"]
    answer = thread.submit(client.call, "PUT", "/blobs", data)
    eventually(lambda: "cannot reach its Redis" in caplog.text)
    gateway.released.set()
    assert answer.result().body == b"True"


def test_a_slow_healthy_gateway_is_neither_reported_nor_interrupted(gateway, client, thread, caplog):  # noqa: F811
    gateway.answers = [held(COMPLETED)]
    job = thread.submit(millrace.Job(client, RECORD).wait, 0)
    eventually(lambda: len(gateway.probes) > 1)
    gateway.released.set()
    assert job.result().state == "completed" and not caplog.text and "Authorization" not in gateway.probes[0]


def test_the_cleanup_after_ctrl_c_is_short_and_names_the_remedy(gateway, client, clock, caplog):  # noqa: F811
    gateway.answers = [STORE_DOWN]
    with pytest.raises(KeyboardInterrupt), millrace.Group(client, RECORD):
        raise KeyboardInterrupt
    assert clock.now < 5 and "millrace group close a" in caplog.text


def test_a_cleanup_that_ignores_errors_waits_only_once(gateway, client, clock, caplog):  # noqa: F811
    gateway.answers = [STORE_DOWN] * 20
    with cleanup(is_urgent=True, remedy="the remedy"):
        for _ in range(20):  # as Executor.cancel() does for its jobs
            with contextlib.suppress(millrace.MillraceError):
                millrace.Job(client, RECORD).cancel()
    assert clock.now < 5 and "the remedy" in caplog.text


def test_deleting_results_does_not_delay_the_exit(gateway, url, clock):  # noqa: F811
    gateway.answers = [STORE_DOWN] * 7
    with millrace.Client(url, patience=300) as client:
        results = Results(client)
        results._unneeded.append("a")
        results._delete_all(os.getpid())
    assert 0 < clock.now < 5


def test_a_result_that_arrives_during_an_unanswered_probe_is_returned(gateway, client):  # noqa: F811
    gateway.answers = [lambda call: (eventually(lambda: gateway.probes), says(200, 7)(call))]
    gateway.readyz = OUTAGES["does not answer"]
    assert millrace.Job(client, RECORD).json(0) == 7


def test_a_completed_job_is_yielded_once_although_a_failover_repeats_its_end(gateway, client):  # noqa: F811
    pages = [("a", "completed"), ("b", "failed")], [("a", "completed"), ("b", "completed")], []
    gateway.answers = [says(200, {"ends": [{"id": job, "state": state} for job, state in page], "next": number,
                                  "state": "ended"}) for number, page in enumerate(pages, 1)]
    gateway.answers.append(says(200, {**RECORD, "jobs": {"accepted": 2}}))
    assert [job.id for job in millrace.Group(client, RECORD).as_completed()] == ["a", "b", "b"]


def test_a_count_of_slots_is_cached_only_once_there_is_a_worker(gateway, client, clock):  # noqa: F811
    gateway.answers = [says(200, {"workers": [{"kinds": ["run"], "slots": 4}] * workers}) for workers in (0, 1, 2)]
    slots, counts = Slots(client, None), []
    for seconds in 0, 4, 1:
        clock.sleep(seconds)
        slots.refresh()
        counts.append(slots.count)
    assert counts == [4, 4, 8]


def test_missing_workers_are_reported_once_after_calls_have_waited_for_30_seconds(gateway, client, clock):  # noqa: F811
    gateway.answers = [says(200, {"workers": []})] * 9
    counts = []
    with warnings.catch_warnings(record=True, action="always", category=UserWarning) as caught:
        slots = Slots(client, None)
        for seconds in 0, 600, 10, 10, 10, 10:  # the executor is idle for the 600
            clock.sleep(seconds)
            slots.check_while_waiting()
            counts.append(sum("no worker" in str(one.message) for one in caught))
    assert counts == [0, 0, 0, 0, 1, 1]
