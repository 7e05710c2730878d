# SPDX-License-Identifier: Apache-2.0
"""A key's limits (rate, waiting jobs, bytes), which two gateways enforce together."""

import contextlib
import hashlib
import http.client
import json
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

import cli
from browser import CHROMIUM, Browser
from harness import eventually, refused
from callers import Caller, KeyFile, sign_in, start_fleet
from python_client import PACKAGE, millrace

LIMITS = {  # each test has its own sender
    "rate": "rate=3/min", "race": "waiting=5", "again": "waiting=1", "many": "waiting=300", "deep": "waiting=1201",
    "timed": "waiting=1", "uploads": "bytes=1M", "results": "bytes=100", "stuck": "waiting=1", "page": "rate=2/s",
    "bulk": "rate=5/s:waiting=120", "map": "rate=15/s:waiting=4:bytes=600", "pipe": "rate=1/s",
    "away": "rate=9/s:waiting=9", "arrays": "bytes=12M", "lost": "waiting=20"}
DELAYED_PATH = "/jobs/spin?seconds=0&delay=3000"
DELAYED_JOB = {"kind": "spin", "params": {"seconds": 0, "delay": 3000}}
SMALL = {"kind": "hash", "params": {"iterations": 1}, "input": "{index}"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("limits") / "keys")
    keys.write(keys.line("adam"), keys.line("late", "submit", "expires=2020-01-01"),
               *(keys.line(name, "submit", limits) for name, limits in LIMITS.items()))
    return start_fleet(keys, standing_servers, make_standing_fleet)


def is_over(answer, limit):
    refused(answer, 429, "over-limit")
    return int(answer.headers["Retry-After"]) >= 1 and answer.headers["RateLimit"].startswith(f'"{limit}";r=')


def at_once(caller, count, *call):
    """Sends `count` concurrent requests, spread over both gateways. Returns the responses, successful ones first."""
    with ThreadPoolExecutor(count) as pool:
        answers = pool.map(lambda n: caller(*call, gateway=caller.fleet.gateways[n % 2]), range(count))
        return sorted(answers, key=lambda answer: answer.status_code)


def submit_batch(caller, job, **more):
    return [json.loads(line) for line in caller("POST", "/jobs", data=json.dumps(job), **more).text.splitlines()]


def client(fleet, name):
    return cli.Client(",".join(gateway.url for gateway in fleet.gateways), MILLRACE_API_KEY=f"key-of-{name}")


def accepted(fleet):
    return Caller(fleet, "adam")("GET", "/stats").json()["jobs"]["accepted"]


def test_the_rate_limit_holds_across_gateways(fleet):
    ann = Caller(fleet, "rate")
    answers = at_once(ann, 12, "GET", "/jobs")
    assert sorted(answer.headers["RateLimit"].split(";")[1] for answer in answers if answer.ok) == ["r=0", "r=1", "r=2"]
    assert all(is_over(answer, "rate") and int(answer.headers["Retry-After"]) <= 20 for answer in answers[3:])
    assert {answer.headers["RateLimit-Policy"] for answer in answers} == {'"rate";q=3;w=60'}
    assert len(fleet.events("refused", by="rate", error="over-limit")) == 9
    assert is_over(ann("PUT", "/blobs", data=bytes(3_000_000)), "rate")
    assert ann("GET", "/healthz").ok and "RateLimit" not in Caller(fleet, "adam")("GET", "/jobs").headers


def test_the_waiting_limit_holds_for_concurrent_submits(fleet):
    ann = Caller(fleet, "race")
    answers = at_once(ann, 20, "POST", DELAYED_PATH)
    assert all(answer.ok for answer in answers[:5]) and all(is_over(answer, "waiting") for answer in answers[5:])
    assert is_over(ann("PUT", "/enqueue?iterations=1", data=b"small"), "waiting")
    ann("DELETE", answers[0].headers["Location"])
    running = ann.made("POST", "/jobs/spin?seconds=60")
    eventually(lambda: ann("POST", DELAYED_PATH).ok, what="a running job no longer counts as waiting")
    assert ann("DELETE", f"/jobs/{running}").status_code == 202


@pytest.mark.not_core
def test_a_repeat_is_answered_at_the_limit_and_a_refused_job_uses_no_quota(fleet):
    ann, key = Caller(fleet, "again"), {"Idempotency-Key": "monday"}
    reused, group = ann.job(query="reuse=1"), ann.made("POST", "/groups")
    ann("POST", f"/groups/{group}/close")
    refused(ann("POST", f"{DELAYED_PATH}&group={group}"), 409, "wrong-state")
    job = ann.made("POST", DELAYED_PATH, headers=key)
    assert is_over(ann("POST", DELAYED_PATH, headers={"Idempotency-Key": "tuesday"}), "waiting")
    assert is_over(ann("PUT", "/enqueue?iterations=2&reuse=1", data=b"x"), "waiting")
    assert ann.made("POST", DELAYED_PATH, headers=key, gateway=fleet.gateways[1]) == job and \
        ann.job(query="reuse=1") == reused


@pytest.mark.not_core
def test_an_array_is_accepted_up_to_the_limit(fleet):
    ann, array, key = Caller(fleet, "many"), {**SMALL, "array": "1-2000"}, {"Idempotency-Key": "array"}
    fleet.workers[0].sigstop()  # gateways keep publishing bundles
    try:
        first = submit_batch(ann, array, headers=key)
        assert submit_batch(ann, array, headers=key, gateway=fleet.gateways[1]) == first
    finally:
        fleet.workers[0].sigcont()
    assert ["id" in line for line in first] == [True] * 300 + [False] * 1700
    assert {(line["error"]["status"], line["error"]["retry_after"]) for line in first[300:]} == {(429, 1)}
    assert len(fleet.events("refused", by="many")) == 2
    eventually(lambda: not fleet.servers.store().keys("quota:*:many"), what="the quota keys are gone")


@pytest.mark.not_core
def test_a_finished_job_frees_its_quota_among_many_waiting_jobs(fleet):
    ann = Caller(fleet, "deep")
    assert all("id" in line for line in submit_batch(ann, {**DELAYED_JOB, "array": "1-1200"}))
    ann.job()
    eventually(lambda: ann("POST", DELAYED_PATH).ok)
    assert is_over(ann("POST", DELAYED_PATH), "waiting")


def test_a_schedule_submits_no_job_over_the_limit_or_without_a_valid_key(fleet):
    ann, store = Caller(fleet, "timed"), fleet.servers.store()
    schedule = ann.made("POST", "/schedules", json={"cron": "0 0 1 1 *", "job": DELAYED_JOB})
    ann.made("POST", f"/schedules/{schedule}/run")
    assert is_over(ann("POST", f"/schedules/{schedule}/run"), "waiting")
    for sender, note in ("timed", "jobs of this key wait"), ("late", "no key"), ("removed", "no key"):
        now = store.time()[0] * 1000
        store.hset(f"schedule:{schedule}", mapping={"due": now, "sender": sender, "note": ""})
        store.zadd("schedules", {schedule: now})
        assert note in eventually(lambda: ann("GET", f"/schedules/{schedule}").json().get("note"))


def test_uploads_programs_and_inputs_count_as_bytes(fleet):
    ann, half = Caller(fleet, "uploads"), bytes(600_000)
    calls = ("PUT", "/blobs"), ("PUT", "/programs?name=a"), ("POST", "/jobs/hash?iterations=1&delay=3000")

    def files():
        found = set()
        for folder, _, names in os.walk(fleet.blob_dir):
            for name in names:
                with contextlib.suppress(FileNotFoundError):  # a refused upload is removed in the background
                    if os.path.getsize(os.path.join(folder, name)) >= len(half):
                        found.add(name)
        return found
    refused(ann("PUT", f"/blobs?sha256={'0' * 64}", data=half), 400, "bad-digest")
    blob, before = ann.made("PUT", "/blobs", data=half), files()
    for call in *calls, ("PUT", "/data?name=a"):
        assert is_over(ann(*call, data=half, gateway=fleet.gateways[1]), "bytes")
        refused(ann(*call, data=half * 2), 413, "too-large", "1048576")
    eventually(lambda: {blob} <= files() <= before, what="the refused uploads are removed")
    assert Caller(fleet, "adam")("DELETE", f"/blobs/{blob}").ok
    job = ann.made(*calls[2], data=half)
    assert ann(*calls[0], data=half).headers["RateLimit"] == '"bytes";r=448576;t=1'
    ann("DELETE", f"/jobs/{job}")
    ann.made(*calls[1], data=half)
    assert is_over(ann(*calls[0], data=half), "bytes")


def test_results_count_until_they_are_deleted(fleet):
    ann, store = Caller(fleet, "results"), fleet.servers.store()
    ann.job()
    for free_quota in (lambda job: ann("DELETE", f"/jobs/{job}/result"),
                       lambda _: ann("POST", "/jobs/forget?label=last"),
                       lambda job: (store.delete(f"job:{job}"), store.zadd("quota:kept:results", {job: 1}))):  # expired
        job = ann.job(query="label=last")
        refused(ann("POST", DELAYED_PATH), 429, "over-limit", "128 of 100")
        free_quota(job)
    ann.job()


# ---- clients wait for a limit, even with patience 0 -------------------------------------------------


@pytest.mark.not_core
@pytest.mark.parametrize("way", ["array", "file", "python"])
def test_every_job_of_a_batch_is_accepted_once_and_in_order(fleet, way):
    before, refusals = accepted(fleet), len(fleet.events("refused", by="bulk"))
    jobs = [{**SMALL, "input": str(n)} for n in range(1, 301)]
    if way == "python":
        with millrace.Client(fleet.gateways[0].url, "key-of-bulk", patience=0) as python:
            ids = [job.id for job in python.submit_many([*jobs[:150], {**SMALL, "array": "151-300"}])]
    else:
        words, text = (("hash", "iterations=1", "--array", "1-300", "-f"), "{index}") if way == "array" else \
            (("--jobs",), "\n".join(map(json.dumps, jobs)))
        ids = client(fleet, "bulk").out("submit", "--patience", 0, *words, "-", input=text).split()
    assert len(set(ids)) == len(ids) == accepted(fleet) - before == 300
    assert len(fleet.events("refused", by="bulk")) > refusals
    for n in 1, 120, 121, 151, 300:
        result = Caller(fleet, "adam")("GET", f"/jobs/{ids[n - 1]}/result?wait=30")
        assert result.json()["value"] == hashlib.sha512(str(n).encode()).hexdigest()


@pytest.mark.not_core
def test_map_completes_under_all_three_limits(fleet, tmp_path):
    (tmp_path / "in").mkdir()
    for n in range(12):
        (tmp_path / "in" / str(n)).write_text(f"{n:0100}")
    client(fleet, "map").run("map", "--patience", 0, "-k", "hash", "-p", "iterations=1",
                             tmp_path / "in", tmp_path / "out")
    assert len(list((tmp_path / "out").glob("[0-9]*"))) == 12 and fleet.events("refused", by="map")
    eventually(lambda: not fleet.servers.store().keys("quota:*:map"), what="map has deleted its results")


@pytest.mark.not_core
def test_input_from_a_pipe_is_sent_again_after_a_429(fleet):
    data = os.urandom(200_000)

    def submit(_):
        return client(fleet, "pipe").run("submit", "--patience", 0, "hash", "iterations=1", "-f", "-",
                                         input=data, text=False)
    with ThreadPoolExecutor(3) as pool, millrace.Client(fleet.gateways[0].url, "key-of-pipe", patience=0) as python:
        runs = list(pool.map(submit, range(3)))
        waited = next(run for run in runs if b"429 over-limit" in run.stderr)
        assert hashlib.sha512(data).hexdigest() in str(python.job(waited.stdout.decode().strip()).result())


@pytest.mark.not_core
def test_a_waiting_client_prints_the_reason_and_can_be_interrupted(fleet):
    with client(fleet, "stuck").start("submit", "spin", "seconds=0", "delay=3000", "--array", "1-3") as process:
        eventually(lambda: len(fleet.events("refused", by="stuck")) > 1)
        process.send_signal(signal.SIGINT)
        ids, stderr = process.communicate()
    assert "jobs of this key wait" in stderr and len(ids.split()) == 1 and process.returncode == cli.INTERRUPTED


@pytest.mark.not_core
def test_the_python_executor_deletes_old_arrays_to_free_quota(fleet, tmp_path):
    """The script has its own process. From this one, the executor would also upload all test modules, and they would
    count against the quota."""
    script = f"""if True:
        import millrace, numpy
        with millrace.Executor(url="{fleet.gateways[0].url}", key="key-of-arrays") as executor:
            for n in range(3):
                assert executor.submit(numpy.max, numpy.full(900_000, n)).result() == n"""
    subprocess.run([sys.executable, "-c", script], env={"PYTHONPATH": PACKAGE}, cwd=tmp_path, timeout=120,
                   check=True)
    assert fleet.events("refused", by="arrays")


@pytest.mark.not_core
@pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")
def test_the_page_recovers_from_the_rate_limit(fleet, tmp_path):
    ann = Caller(fleet, "page")
    job_page = f"{fleet.gateways[0].url}/#/jobs/{ann.job()}"
    with Browser(tmp_path) as browser:
        browser.open(fleet.gateways[0].url)
        sign_in(browser, "page")
        browser.sees("RabbitMQ and Redis are healthy.")
        for _ in range(30):  # not `eventually`, which would also retry a page that fails to recover from a 429
            at_once(ann, 4, "GET", "/jobs")  # uses up the rate, which a slow browser would not reach by itself
            browser.open(job_page)
            browser.sees("Sent by")
            if browser.console:
                break
        assert browser.console and all("429" in line for line in browser.console)


@pytest.mark.not_core
def test_after_redis_is_emptied_bundled_jobs_keep_their_sender_and_limits_hold(fleet):
    ann = Caller(fleet, "lost")
    fleet.workers[0].sigstop()
    try:
        jobs = [line["id"] for line in submit_batch(ann, {**SMALL, "array": "1-20"})]
        for gateway in fleet.gateways:  # running gateways would restore the records of their jobs
            gateway.kill9()
        fleet.servers.store().flushall()
    finally:
        fleet.workers[0].sigcont()
    fleet.gateways[0].start()
    fleet.gateways[0].wait_ready()
    eventually(lambda: all(ann("GET", f"/jobs/{job}/result").status_code == 200 for job in jobs))
    assert sum("id" in line for line in submit_batch(ann, {**DELAYED_JOB, "array": "1-30"})) == 20


def test_a_stopping_gateway_answers_requests_that_wait_for_redis(fleet):
    gateway = fleet.start_gateway(MILLRACE_HOLD_SECONDS=0)
    clients = [http.client.HTTPConnection(gateway.url.removeprefix("http://"), timeout=70) for _ in range(3)]
    fleet.servers.redis.sigstop()
    try:
        for each in clients:
            each.request("POST", DELAYED_PATH, headers={"Authorization": "Bearer key-of-away"})
        assert fleet.call("GET", "/healthz", gateway).ok  # so the three earlier connections were accepted
        gateway.sigterm()
        assert [each.getresponse().status for each in clients] == [503] * 3 and gateway.wait(20) == 0
    finally:
        for each in clients:
            each.close()
        fleet.servers.redis.sigcont()
        fleet.gateways.remove(gateway)
