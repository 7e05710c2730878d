# SPDX-License-Identifier: Apache-2.0
"""Each part dies in a stream of small jobs: some travel in bundles, some wait in a worker's hands."""

import hashlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import eventually

JOBS = 400


def kill_gateway(fleet):
    fleet.gateways[0].kill9()
    fleet.gateways[0].start()
    fleet.gateways[0].wait_ready()


def kill_worker(fleet):
    fleet.workers[0].kill9()
    fleet.start_worker(MILLRACE_SLOTS=2)


def kill_broker(fleet):
    fleet.servers.rabbitmq.restart()


def kill_store(fleet):
    fleet.servers.redis.restart()


@pytest.mark.parametrize("kill", [kill_gateway, kill_worker, kill_broker, kill_store])
def test_each_job_completes_once(private_servers, make_fleet, kill):
    fleet = make_fleet(private_servers)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    first = []

    def is_bundling():
        first.append(fleet.wait_end(fleet.submit_hash(b"first")))
        return any("bundle" in line for line in fleet.events("job-completed"))
    eventually(is_bundling)

    def send(number):
        """Until it is accepted. A job with a deadline travels alone."""
        def accepted():
            answer = fleet.call("POST", "/jobs/hash?iterations=1" + "&deadline=3600" * (number % 2),
                                data=b"%d" % number,
                                headers={"Idempotency-Key": f"job {number}"})
            return answer.ok and answer.json()["id"]
        return eventually(accepted, deadline=90)

    with ThreadPoolExecutor(16) as clients:
        sent = [clients.submit(send, number) for number in range(JOBS)]
        sent[JOBS // 3].result()
        kill(fleet)
    for number, job in enumerate(future.result() for future in sent):
        assert fleet.wait_end(job, 90)["state"] == "completed"
        assert fleet.result(job).json()["value"] == hashlib.sha512(b"%d" % number).hexdigest()
    assert fleet.stats()["jobs"]["completed"] == JOBS + len(first)
    fleet.assert_adds_up()
