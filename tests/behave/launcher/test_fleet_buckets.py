# SPDX-License-Identifier: Apache-2.0
"""./run up with buckets: the gateway's settings are enough, and only the gateway has the credentials."""

import hashlib
import json
import os
import random
import subprocess

import psutil
import pytest
import requests

from fleet.access.authority import Authority
from harness import BUILD, eventually
from local import Local, environment
from users import inspects_processes


@pytest.fixture
def start(servers, tmp_path, monkeypatch):
    """Starts a fleet in tmp_path, where relative paths then lead."""
    monkeypatch.chdir(tmp_path)
    made = []

    def start(*arguments, **env):
        made.append(Local(tmp_path / "data", "--workers", "1", *arguments, MILLRACE_AMQP_URL=servers.amqp_url,
                          MILLRACE_REDIS_URL=servers.redis_url, **env))
        if "MILLRACE_TLS_CERT_FILE" in env:
            made[-1].url = made[-1].url.replace("http:", "https:")
        return made[-1].up()

    yield start
    for local in made:
        local.end()


def environment_of(local, name):
    return psutil.Process(local.pid_of(name)).environ()


def millrace(*words, **env):
    done = subprocess.run([os.path.join(BUILD, "millrace"), *words], env={**environment(), **env}, capture_output=True,
                          text=True, check=False, timeout=120)
    assert not done.returncode, done.stderr
    return done.stdout.strip()


@inspects_processes
def test_without_buckets_workers_get_no_further_setting_or_credential(start):
    local = start(AWS_SECRET_ACCESS_KEY="secret")
    worker, gateway = environment_of(local, "worker-1"), environment_of(local, "gateway")
    assert set(worker) - set(gateway) == {"MILLRACE_READY_FILE"}
    assert "AWS_SECRET_ACCESS_KEY" in set(gateway) - set(worker)


@pytest.mark.parametrize("certificate", ["none", "--tls", "the user's"])
def test_a_job_reads_and_writes_objects(start, garage, tmp_path, certificate):
    bucket, data = garage.bucket(), random.randbytes(100_000)
    garage.put(bucket, "in", data)
    (tmp_path / "buckets.json").write_text(json.dumps([garage.entry(f"s3://{bucket}/", "write")]))
    env, trusted = {"MILLRACE_BUCKETS_FILE": "buckets.json", **garage.environment}, True
    if certificate == "the user's":  # without the address that the gateway listens on
        path, key, trusted = Authority(".").issue("own", "DNS:localhost")
        env |= {"MILLRACE_TLS_CERT_FILE": path, "MILLRACE_TLS_KEY_FILE": key}
    elif certificate == "--tls":
        trusted = "data/tls/authority.pem"
    local = start(*["--tls"] * (certificate == "--tls"), **env)

    url = local.url.replace("127.0.0.1", "localhost")
    job = requests.post(f"{url}/jobs/hash?iterations=1&input=s3://{bucket}/in&output=s3://{bucket}/out", verify=trusted,
                        timeout=60).json()["id"]
    eventually(lambda: requests.get(f"{url}/jobs/{job}", verify=trusted, timeout=60).json()["state"] == "completed",
               deadline=60)
    assert garage.get(bucket, "out") == hashlib.sha512(data).digest()
    assert not [name for name in environment_of(local, "worker-1") if name in garage.environment]


def test_blobs_are_in_a_bucket_behind_keys_and_tls(start, garage, tmp_path):
    bucket, data = garage.bucket(), random.randbytes(2_000_000)
    (tmp_path / "input").write_bytes(data)
    (tmp_path / "keys").write_text(f"me:{hashlib.sha256(b'secret').hexdigest()}\n")
    (tmp_path / "buckets.json").write_text("[]")  # as k8s/components/blob-bucket has it
    local = start("--tls", MILLRACE_API_KEY_FILE="keys", MILLRACE_BUCKETS_FILE="buckets.json",
                  MILLRACE_BLOB_BUCKET=f"s3://{bucket}/blobs/",
                  MILLRACE_BLOB_BUCKET_REGION=garage.region, MILLRACE_BLOB_BUCKET_ENDPOINT=garage.endpoint,
                  MILLRACE_BLOB_BUCKET_CREDENTIALS="environment", **garage.environment)

    digest = millrace("hash", "input", "-n", "1", MILLRACE_URL=local.url, MILLRACE_API_KEY="secret",
                      MILLRACE_TLS_CA_FILE="data/tls/authority.pem")
    assert digest == hashlib.sha512(data).hexdigest()
    assert garage.keys(bucket, "blobs/")
    assert len({environment_of(local, name)["MILLRACE_BLOB_DIR"] for name in ("worker-1", "gateway")}) == 2
