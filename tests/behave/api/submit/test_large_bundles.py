# SPDX-License-Identifier: Apache-2.0
"""Jobs with inputs of 16 to 255 KiB share bundles while all workers take large ones, and keep their guarantees."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from large_bundles import (KIB, QUEUE, assert_hashed, await_large_bundles, bundles_of, pose_as_worker,
                           queue_large_bundles, submit_batch, submit_together)
from lost_jobs import hurry
from queue_tools import audit, purge, queue_length

from harness import eventually
from proxy import Proxy


def test_large_inputs_share_bundles_and_keep_their_parameters(fleet):
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    await_large_bundles(fleet)
    jobs = submit_batch(fleet, *[16 * KIB, 10, 64 * KIB, 255 * KIB] * 10)
    alone = submit_together(fleet, 256 * KIB)
    assert_hashed(fleet, jobs | alone)
    bundles = bundles_of(fleet, jobs)
    assert None not in bundles and len(set(bundles)) < len(jobs) and bundles_of(fleet, alone) == [None]
    single, bundled = fleet.job(*alone), [fleet.job(job) for job, data in jobs.items() if len(data) > KIB]
    assert all(record["params"] == single["params"] and record.keys() == single.keys() for record in bundled)
    fleet.assert_adds_up()


@pytest.mark.not_core
def test_a_job_that_no_executor_could_hold_gets_its_own_message(servers, make_fleet):
    fleet = make_fleet(servers, MILLRACE_INLINE_MAX=64 * KIB)
    fleet.start_gateway()
    fleet.start_worker()
    await_large_bundles(fleet)
    jobs = submit_together(fleet, 63 * KIB, 64 * KIB, 100 * KIB)
    assert_hashed(fleet, jobs)
    assert [bundle is not None for bundle in bundles_of(fleet, jobs)] == [True, False, False]


@pytest.mark.not_core
def test_no_bundle_exceeds_the_stated_size(fleet):
    queue_large_bundles(fleet)
    submit_batch(fleet, *[255 * KIB, 16 * KIB] * 20)
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        sizes = [len(channel.basic_get(QUEUE)[2]) for _ in range(queue_length(fleet.servers, QUEUE))]
    assert 255 * KIB < max(sizes) <= 1024 * KIB


@pytest.mark.not_core
@pytest.mark.parametrize("settings", [{}, {"MILLRACE_BLOB_DIR": ""}], ids=["blobs", "redis"])
def test_the_jobs_of_purged_large_bundles_run_from_their_copies(servers, make_fleet, settings):
    fleet = make_fleet(servers, **settings)
    jobs = queue_large_bundles(fleet)
    assert audit(fleet)["without_copy"] == 0
    purge(servers, "hash.bundles")
    purge(servers, "hash")
    hurry(fleet, lambda: {line["job_id"] for line in fleet.events("message-lost")} == set(jobs))
    fleet.start_worker()
    assert_hashed(fleet, jobs)


@pytest.mark.not_core
def test_a_silent_broker_makes_the_gateway_copy_at_most_16_mib_into_bundles(servers, fleet):
    store = servers.store()
    pose_as_worker(servers)
    with contextlib.closing(Proxy(servers.amqp_port)) as broker, ThreadPoolExecutor(100) as threads:
        fleet.start_gateway(MILLRACE_AMQP_URL=broker.url(servers.amqp_url), MILLRACE_CONFIRM_DEADLINE_MS=30_000)
        eventually(lambda: submit_together(fleet, 20 * KIB) and queue_length(servers, QUEUE), 30, every=0.2)
        before, broker.frozen = len(store.keys("job:*")), True
        submits = [threads.submit(submit_together, fleet, 255 * KIB) for _ in range(100)]
        eventually(lambda: len(store.keys("job:*")) - before >= 100 - 17 * 4, 30, what="records of single messages")
        broker.frozen = False
        jobs = {job: data for submit in submits for job, data in submit.result().items()}
        fleet.start_worker()
        assert_hashed(fleet, jobs)
        assert any(bundles_of(fleet, jobs))
        fleet.stop()


@pytest.mark.not_core
def test_a_repeated_request_finds_its_parameters_although_the_first_gateway_died_before_the_accept(servers, fleet):
    store, data, key = servers.store(), bytes(20 * KIB), {"Idempotency-Key": "once"}
    fleet.start_gateway()
    fleet.start_worker()
    with contextlib.closing(Proxy(servers.amqp_port)) as broker, ThreadPoolExecutor() as threads:
        first = fleet.start_gateway(MILLRACE_AMQP_URL=broker.url(servers.amqp_url), MILLRACE_CONFIRM_DEADLINE_MS=30_000)
        eventually(lambda: all(bundles_of(fleet, submit_together(fleet, 20 * KIB, gateway=first))), 30, every=0.2)
        before, broker.frozen = set(store.keys("job:*")), True
        threads.submit(fleet.submit_hash, data, gateway=first, headers=key)
        created, = eventually(lambda: set(store.keys("job:*")) - before, what="the record")
        first.kill9()
        assert store.hget(created, "params0") == '{"iterations":1}' and int(store.hget(created, "estimate")) > 0
    job = fleet.submit_hash(data, headers=key)
    assert_hashed(fleet, {job: data})
    assert f"job:{job}" == created and fleet.job(job)["params"] == {"iterations": 1}


@pytest.mark.not_core
def test_a_job_without_a_key_has_its_parameters_although_it_was_never_accepted(servers, fleet):
    fleet.start_gateway()
    fleet.start_worker()
    with contextlib.closing(Proxy(servers.amqp_port)) as broker, ThreadPoolExecutor() as threads:
        first = fleet.start_gateway(MILLRACE_AMQP_URL=broker.url(servers.amqp_url), MILLRACE_CONFIRM_DEADLINE_MS=30_000)
        eventually(lambda: all(bundles_of(fleet, submit_together(fleet, 20 * KIB, gateway=first))), 30, every=0.2)
        before, broker.edit = len(fleet.events("job-completed")), lambda confirm: b""
        threads.submit(submit_together, fleet, 20 * KIB, gateway=first)
        completed, = eventually(lambda: fleet.events("job-completed")[before:], what="the job's end")
        first.kill9()
    assert completed["bundle"] and fleet.job(completed["job_id"])["params"] == {"iterations": 1}
