# SPDX-License-Identifier: Apache-2.0
"""Which pool a job gets, and how it gets there (docs/operate/pools.md)."""

import json
import time
import uuid

import pool_fleet
import pytest
from pool_fleet import NEEDS_512M, accepted, completed_in, indexed_in, limit_key
from queue_tools import publish
from run_jobs import KEY, submit

from cli import REFUSED, Client
from harness import eventually, refused


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("pools")
    return pool_fleet.start(standing_servers, make_standing_fleet, folder, pool_fleet.SLOT_MIB)


def test_a_job_takes_the_first_pool_that_fits_or_the_one_that_it_names(fleet):
    cases = [({}, "default"), ({"memory": "256M"}, "default"), ({"memory": "257M"}, "large"),
             ({"pool": "arm"}, "arm"), ({"pool": "default"}, "default"), ({"memory_max": "2G"}, "default"),
             ({"pool": "large"}, "large"), ({"memory": "1G", "delay": 1}, "large")]
    for params, pool in cases:
        job = accepted(fleet, "true", **params)
        assert completed_in(fleet, job) == pool, params
        assert indexed_in(fleet, job) == [] and not fleet.events("job-rerouted", job_id=job)
        assert "job.pool" not in fleet.job(job)["params"]


@pytest.mark.not_core
@pytest.mark.parametrize(("params", "words"), [
    ({"pool": "gpu"}, ["no pool gpu", "default (cores=2, memory=256M), large (cores=2, memory=2G), arm"]),
    ({"pool": "Large"}, ["no pool 'Large'"]),
    ({"memory": "3G"}, ["every pool is too small", "memory=3G", "large (cores=2"]),
    ({"cores": 3}, ["every pool is too small", "cores=3"]),
    ({"memory_max": "3G"}, ["every pool is too small", "memory_max=3G"]),
    ({"pool": "default", "memory_max": "1G"}, ["the pool default is too small"]),
    ({"memory": "1G", "memory_max": "512M"}, ["memory_max=512M is less than memory=1G"]),
    ({"pool": "arm", "delay": 3000, "memory_max": "1G"}, ["largest live worker of the pool arm"])])
def test_a_job_without_a_pool_is_refused(fleet, params, words):
    eventually(lambda: refused(submit(fleet, "true", **params), 400, "bad-parameter", *words))


@pytest.mark.not_core
def test_a_users_text_is_not_taken_for_the_mark(fleet):
    texts = ['"job.pool":"arm",', '{"job.pool":"",', '"job.pool', ":", '\\"job.pool":"",']
    job = accepted(fleet, "echo", *texts, set=f"A={texts[0]}", label='"placed":"arm"', delay=1)
    assert completed_in(fleet, job) == "default"
    assert fleet.result(job).text.split() == texts == fleet.job(job)["params"]["arg"][1:]


@pytest.mark.not_core
def test_other_kinds_have_no_pools(fleet):
    refused(fleet.call("POST", "/jobs/spin?seconds=0&pool=large"), 400, "bad-parameter", "pool is for the kind run")


def spec(**params):
    return {"kind": "run", "params": {"arg": ["true"], **params}}


@pytest.mark.not_core
def test_batches_and_dependencies_are_placed(fleet):
    first = accepted(fleet, "echo", "a", delay=1)
    lines = [spec(pool="arm"), spec(), spec(memory="1G"), spec(pool="arm", after=first),
             spec(memory="1G", result_of=first), spec(pool="gpu")]
    text = fleet.call("POST", "/jobs", data="\n".join(map(json.dumps, lines)), headers=KEY).text
    *jobs, bad = sorted(map(json.loads, text.splitlines()), key=lambda line: line["number"])
    assert [completed_in(fleet, job["id"]) for job in jobs] == ["arm", "default", "large", "arm", "large"]
    assert bad["error"]["status"] == 400
    assert not any(indexed_in(fleet, job["id"]) or fleet.events("job-rerouted", job_id=job["id"]) for job in jobs)


@pytest.mark.not_core
def test_a_named_pool_is_part_of_a_jobs_identity(fleet):
    plain, arm, again = (accepted(fleet, "echo", "same", reuse=1, **more)
                         for more in ({}, {"pool": "arm"}, {"pool": "arm"}))
    assert plain != arm == again
    answers = [fleet.call("POST", f"/jobs/run?arg=true&pool={pool}", headers=KEY | {"Idempotency-Key": "k"})
               for pool in ("arm", "arm", "large")]
    assert answers[0].json()["id"] == answers[1].json()["id"] and answers[2].status_code == 422


@pytest.mark.not_core
@pytest.mark.parametrize(("queue", "headers", "pool"), [
    ("run-arm", {}, "arm"), ("run", {"pool": "arm"}, "arm"), ("run-arm", {"pool": "default"}, "default"),
    ("run", {"memory": 1 << 30}, "large"), ("due", {"memory": 1 << 30}, "large"),
    ("run", {"params": '{"job.pool":"arm","env":"python3","arg":["true"]}'}, "arm")])
def test_a_message_without_a_record_reaches_its_pool(fleet, queue, headers, pool):
    assert completed_in(fleet, foreign(fleet, queue, **headers)) == pool


def foreign(fleet, queue, **headers):
    job = str(uuid.uuid4())
    publish(fleet.servers, queue, b"", job, {"params": '{"env":"python3","arg":["true"]}', "sender": "ann"} | headers,
            type="run")
    return job


def retry(fleet, job, *params, **more):
    client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="one")
    return client.run("retry", job, *(f"--param={one}" for one in params), **more).stderr


@pytest.mark.not_core
def test_a_job_of_an_undeclared_pool_waits_in_its_queue(fleet):
    job = foreign(fleet, "run", pool="typo")
    with fleet.servers.amqp() as connection:
        eventually(lambda: fleet.events("job-rerouted", job_id=job))
        assert completed_in(fleet, accepted(fleet, "true", cores=2)) == "default", "no slot still holds the message"
        assert connection.channel().queue_purge("millrace.run-typo").method.message_count == 1
    assert fleet.call("DELETE", f"/jobs/{job}", headers=KEY).ok


@pytest.mark.not_core
@pytest.mark.parametrize(("before", "change", "pool"), [
    ({}, ["memory=1G"], "large"), ({}, ["memory_max=1G"], "large"), ({"memory_max": "128M"}, ["memory=512M"], "large"),
    ({"pool": "arm"}, ["pool=large", "memory=512M"], "large")])
def test_a_retry_with_other_options_is_placed_anew(fleet, before, change, pool):
    job = accepted(fleet, *NEEDS_512M, attempts=1, **before)
    assert fleet.wait_end(job)["state"] == "failed"
    retry(fleet, job, *change)
    new = fleet.job(job)["replaced_by"]
    assert completed_in(fleet, new) == pool
    assert "job.pool" not in fleet.job(new)["params"] and not indexed_in(fleet, new)


@pytest.mark.not_core
def test_a_retry_with_more_memory_than_memory_max_raises_that_too(fleet):
    job = accepted(fleet, "sh", "-c", 'test "$MILLRACE_MEMORY_MIB" = 200', memory="64M", memory_max="128M")
    assert fleet.wait_end(job)["state"] == "failed"
    retry(fleet, job, "memory=200M")
    record = fleet.wait_end(fleet.job(job)["replaced_by"])
    assert (record["state"], record["memory_max"]) == ("completed", 200 << 20)


@pytest.mark.not_core
@pytest.mark.parametrize(("change", "pool", "mib"), [
    ([], "large", 512), (["timeout=900"], "large", 512), (["memory=64M", "memory_max=64M"], "default", 64)])
def test_a_retry_starts_at_the_size_that_the_job_has_reached(fleet, change, pool, mib):
    job = accepted(fleet, "sh", "-c", NEEDS_512M[2] + "; exit 3", memory="256M", memory_max="1G")
    assert fleet.wait_end(job)["state"] == "failed"
    retry(fleet, job, *change)
    record = fleet.wait_end(fleet.job(job)["replaced_by"] if change else job)
    assert (record["pool"], record["memory"]) == (pool, mib << 20)
    assert record.get("grown_from", []) == ([] if change else [256 << 20])


@pytest.mark.not_core
def test_a_retry_is_checked_together_with_the_options_that_the_job_keeps(fleet):
    job = accepted(fleet, "true", pool="large", memory="1G", delay=3000)
    for change, words in (("pool=default", "the pool default is too small"), ("pool=gpu", "no pool gpu"),
                          ("memory=3G", "the pool large is too small"), ("memory_max=512M", "less than memory=1024M")):
        assert words in retry(fleet, job, change, status=REFUSED)
    retry(fleet, job, "pool=default", "memory=64M")
    assert (indexed_in(fleet, job), indexed_in(fleet, fleet.job(job)["replaced_by"])) == ([], ["default"])


# ---- keys ----


@pytest.fixture
def limited(fleet):
    yield fleet
    limit_key(fleet, None)


@pytest.mark.not_core
def test_a_key_cannot_use_other_pools(limited):
    fleet = limited
    failed = accepted(fleet, "false", pool="arm", attempts=1)
    schedule = fleet.call("POST", "/schedules", json={"cron": "0 0 29 2 *", "job": spec(pool="arm")}, headers=KEY)
    run_now = schedule.headers["Location"] + "/run"
    assert completed_in(fleet, fleet.call("POST", run_now, headers=KEY).json()["id"]) == "arm"
    fleet.wait_end(failed)
    limit_key(fleet, "default")
    for params in {"pool": "arm"}, {"memory": "1G"}, {"memory_max": "1G"}:
        refused(submit(fleet, "true", **params), 403, "not-allowed", "pools=default")
    refused(fleet.call("POST", run_now, headers=KEY), 403, "not-allowed")
    assert "pools=default" in retry(fleet, failed, "timeout=5", status=REFUSED)
    retry(fleet, failed)
    assert fleet.wait_end(failed)["error"]["code"] == "not-allowed"


@pytest.mark.not_core
@pytest.mark.parametrize("marked", ['{"job.pool":"","env":"python3","arg":["true"]}',
                                    '{"env":"python3","arg":["true"],"job.pool":""}'])
def test_a_key_without_default_keeps_its_jobs_out_of_it(limited, marked):
    """A marked message without a record is what remains when Redis loses its data."""
    limit_key(limited, "arm")
    assert completed_in(limited, accepted(limited, "true")) == "arm"
    assert completed_in(limited, foreign(limited, "run", params=marked)) == "arm"
    limit_key(limited, None)
    assert completed_in(limited, foreign(limited, "run", params=marked)) == "default"


def grow_after_a_change_of_the_key(fleet, *key):
    gate = accepted(fleet, "true", delay=3000)
    job = accepted(fleet, *NEEDS_512M, memory="256M", memory_max="1G", after=gate, after_any=1)
    limit_key(fleet, *key)
    assert fleet.call("DELETE", f"/jobs/{gate}").ok
    return job


@pytest.mark.not_core
def test_a_job_does_not_grow_into_a_pool_that_its_key_has_lost(limited):
    job = grow_after_a_change_of_the_key(limited, "default")
    error = limited.wait_end(job)["error"]
    assert error["code"] == "not-allowed" and "needs the pool large for cores=1 and memory=512M" in error["detail"]
    limit_key(limited, None)
    retry(limited, job)
    assert completed_in(limited, job) == "large"


@pytest.mark.not_core
def test_a_new_job_whose_key_is_unknown_waits_for_the_key_file(limited):
    job = grow_after_a_change_of_the_key(limited, None, "bob")
    eventually(lambda: len(limited.events("job-too-large-here", job_id=job)) > 1, 60)
    assert indexed_in(limited, job) == ["default"]
    limit_key(limited, None)
    assert completed_in(limited, job) == "large"


@pytest.mark.not_core
def test_a_job_whose_key_is_gone_fails_only_if_it_outgrows_its_pool(limited):
    limit_key(limited, None, "bob")
    old = {"created": int(time.time() - 3600) * 1000, "memory": 256 << 20, "memory_max": 1 << 30}
    assert completed_in(limited, foreign(limited, "due", **old)) == "default"
    job = foreign(limited, "run", params=json.dumps({"env": "python3", "arg": NEEDS_512M}), **old)
    error = eventually(lambda: (limited.job(job) or {}).get("state") == "failed" and limited.job(job)["error"], 60)
    assert error["code"] == "not-allowed" and "'ann' is no longer in the key file" in error["detail"]
    limit_key(limited, None)
    retry(limited, job)
    assert completed_in(limited, job) == "large"
