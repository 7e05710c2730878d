# SPDX-License-Identifier: Apache-2.0
"""What becomes of the jobs when the manual's commands restore Redis and a bucket, but not RabbitMQ."""

import contextlib
import hashlib
import os
import random
import shutil
import subprocess

import pytest

import backup_page
from blob_bucket_fleet import PREFIX, BlobBucketFleet
from harness import Servers, empty_broker, eventually

SMALL, LARGE = b"in its message", random.Random(1).randbytes(2_000_000)


@pytest.fixture
def stored(make_fleet, garage):
    if not shutil.which("rclone"):
        pytest.skip("rclone is not installed")
    with contextlib.closing(Servers(password="secret")) as servers:
        yield BlobBucketFleet(make_fleet(servers), garage)


def run_on_host(script, fleet, folder):
    """Runs it with this fleet's paths in place of a host's."""
    (folder / "common.env").write_text(f"MILLRACE_REDIS_URL={fleet.servers.redis_url}\n")
    ours = {"/etc/millrace": str(folder), "/var/lib/redis": f"{fleet.servers.path}/redis",
            "/var/lib/millrace/blobs": fleet.gateways[0].program.env["MILLRACE_BLOB_DIR"], "-R redis:": "-R $UID"}
    for theirs, own in ours.items():
        script = script.replace(theirs, own)
    assert "/var/lib" not in script
    subprocess.run(["bash", "-ec", script], cwd=folder, check=True)


def run_on_bucket(script, stored, folder):
    s3 = stored.s3
    remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": s3.inner_endpoint, "REGION": s3.region,
              "ACCESS_KEY_ID": s3.key_id, "SECRET_ACCESS_KEY": s3.secret}
    env = {f"RCLONE_CONFIG_S3_{name}": value for name, value in remote.items()}
    script = script.replace("acme-millrace/blobs/", f"{stored.bucket}/{PREFIX}")
    subprocess.run([*s3.machine.within, "bash", "-ec", script], cwd=folder, check=True,
                   env={**env, "PATH": os.environ["PATH"], "HOME": str(folder)})


@pytest.mark.part("long")
def test_restored_jobs_end_as_the_manual_says(stored, tmp_path):
    fleet, servers = stored.fleet, stored.fleet.servers
    save_blobs, restore_blobs = backup_page.scripts("Blobs in a bucket")
    stored.start_gateway()
    worker = stored.start_worker()
    completed = fleet.submit_hash(SMALL)
    fleet.wait_state(completed, "completed")
    worker.stop()
    inline, with_blob = fleet.submit_hash(SMALL), fleet.submit_hash(LARGE)
    delayed = fleet.submit("hash", LARGE, iterations=1, delay=10)
    run_on_host(backup_page.scripts("Back up hosts")[0], fleet, tmp_path)
    run_on_bucket(save_blobs, stored, tmp_path)

    later = fleet.submit_hash(SMALL)
    fleet.gateways.pop().stop()
    empty_broker(servers, is_used=False)
    stored.start_gateway()
    later_with_message = fleet.submit_hash(SMALL)
    fleet.stop()
    servers.redis.stop()
    for name in stored.names():
        stored.s3.delete(stored.bucket, PREFIX + name)

    run_on_host(backup_page.scripts("Restore hosts")[1], fleet, tmp_path)
    run_on_bucket(restore_blobs, stored, tmp_path)
    servers.redis.restart()
    fleet.gateways.clear()
    stored.start_gateway()
    assert any("was restored" in line for line in fleet.call("GET", "/audit").json()["unchecked"])
    stored.start_worker()

    for job, data in {completed: SMALL, inline: SMALL, with_blob: LARGE, delayed: LARGE,
                      later_with_message: SMALL}.items():
        fleet.wait_state(job, "completed", deadline=180)
        assert fleet.result(job).json()["value"] == hashlib.sha512(data).hexdigest()
    assert fleet.call("GET", f"/jobs/{later}").status_code == 404
    eventually(lambda: fleet.call("GET", "/audit").json()["ok"])
