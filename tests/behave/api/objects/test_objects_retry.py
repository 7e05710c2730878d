# SPDX-License-Identifier: Apache-2.0
"""Which versions of its objects a job reads after a client's retry."""

import io

import numpy
import pytest

from buckets import ANN, BucketFleet
from cli import Client
from harness import eventually

CHECK = 'grep good "$1"'


@pytest.fixture
def g(fleet, garage, tmp_path):
    return BucketFleet(fleet, garage, tmp_path)


def retry(b, job, **change):
    """Returns the id of the job that runs now."""
    answer = b.fleet.call("POST", "/jobs/retry", params={"job": job, **change}, headers=ANN)
    assert answer.json().get("jobs") == 1, answer.text
    return b.fleet.job(job).get("replaced_by", job)


def result(b, job):
    return b.fleet.result(b.completed(job)["id"]).text


def test_each_form_of_retry__reads_the_repaired_object_unless_it_is_the_output(g):
    key = 'out/a":{"size":1"}'
    g.put(key, b"bad")
    single, bulk, replaced = (g.shell(CHECK, input=key) for _ in range(3))
    reused, in_place = g.shell(CHECK, input=key, reuse=1), g.shell(CHECK, input=key, output=key)
    etag = g.put(key, b"good now")
    g.start_worker()
    for job in single, bulk, replaced, reused, in_place:
        g.failed(job, "object-changed", "a retry reads")
    assert g.fleet.call("POST", f"/jobs/{single}/retry").ok
    for job in single, retry(g, bulk), retry(g, replaced, timeout=600), retry(g, reused):
        assert result(g, job) == "good now\n"
        assert g.fleet.job(job)["input_versions"][g.address(key)]["etag"] == etag
    g.failed(retry(g, in_place), "object-changed")
    g.failed(retry(g, in_place, timeout=600), "object-changed", "submit the job again")
    g.completed(g.shell(CHECK, input=key, output=key))
    g.put(key, b"bad")
    assert g.shell(CHECK, input=key, reuse=1) != reused


@pytest.mark.not_core
def test_job_in_place_that_pinned_at_its_start__keeps_that_version(g):
    g.start_worker()
    g.put("out/a", b"bad")
    job = g.shell("echo downloaded >&2; sleep 600", input="out/a", output="out/a", not_before="2000-01-01T00:00:00Z")
    eventually(lambda: "downloaded" in g.fleet.call("GET", f"/jobs/{job}/output").text, deadline=60)
    assert g.fleet.job(job)["input_versions"][g.address("out/a")]
    g.put("out/a", b"as if the job had written it")
    g.failed(retry(g, job, state="in-progress", timeout=900), "object-changed")


@pytest.mark.not_core
def test_waiting_job__is_replaced_once_if_its_data_has_changed_at_the_same_address(g):
    g.put("in/ref", b"bad")
    job = g.fleet.call("POST", f"/jobs/run?arg=cat&arg=ref&data={g.address('in/ref')}", headers=ANN).json()["id"]
    g.put("in/ref", b"good")
    job = retry(g, job, data=g.address("in/ref"))
    assert g.fleet.call("POST", f"/jobs/retry?job={job}&data={g.address('in/ref')}", headers=ANN).json()["jobs"] == 0
    g.start_worker()
    assert result(g, job) == "good"


@pytest.mark.not_core
def test_product__takes_a_new_timeout_and_keeps_its_versions(g):
    def put(key, rows):
        file = io.BytesIO()
        numpy.save(file, numpy.array(rows))
        g.put(key, file.getvalue())
        return {"object": g.address(key)}

    same, changed = (g.fleet.call("POST", "/jobs/matrix", json={"A": put(key, [[2]]), "B": [[3]]},
                                  headers=ANN).json()["id"] for key in ("in/a", "in/b"))
    put("in/b", [[5]])
    g.start_worker()
    g.completed(same)
    g.failed(changed, "object-changed")
    g.failed(retry(g, changed), "object-changed")
    put("in/b", [[2]])
    assert result(g, retry(g, changed, timeout=600)) == result(g, same)


@pytest.mark.not_core
def test_checkpoint__is_never_used_with_another_version(g):
    g.start_worker()
    g.put("in/a", b"bad")
    job = g.shell('s=$MILLRACE_STATE/s; test -e $s && exec grep good $s; cp "$1" $s; exit 85', input="in/a")
    g.failed(job, "command-failed")
    g.put("in/a", b"good")
    g.failed(retry(g, job), "object-changed")
    assert result(g, retry(g, job)) == "good\n"


@pytest.mark.not_core
def test_objects_of_data__are_repaired_or_replaced(g):
    g.start_worker()
    for key, data in ("in/z", b"input "), ("in/ref", b"bad"), ("in/other", b"good other"):
        g.put(key, data)
    repaired, replaced = (g.submit("run", arg=["sh", "-c", "cat - ref | grep good"], input="in/z") for _ in range(2))
    for job in repaired, replaced:
        g.failed(job, "command-failed")
    repaired = retry(g, repaired, data=g.address("in/ref"))
    g.failed(repaired, "command-failed")
    g.put("in/ref", b"good")
    assert result(g, retry(g, repaired)) == "input good\n"
    for key, code in ("in/missing", "no-object"), ("secret", "not-allowed"):
        answer = g.fleet.call("POST", f"/jobs/retry?job={replaced}&data={g.address(key)}", headers=ANN)
        assert answer.json()["code"] == code
    replaced = retry(g, replaced, data=[g.address("in/z"), "ref=" + g.address("in/other")])
    assert result(g, replaced) == "input good other\n"


@pytest.mark.not_core
@pytest.mark.parametrize("s3", ["seaweedfs"], indirect=True)  # Garage keeps no versions
def test_pinned_version__is_read_as_long_as_the_bucket_keeps_it(fleet, s3, tmp_path):
    b = BucketFleet(fleet, s3, tmp_path)
    s3.call("put_bucket_versioning", Bucket=b.bucket, VersioningConfiguration={"Status": "Enabled"})
    b.start_worker()
    b.put("in/a", b"bad")
    job = b.shell(CHECK, input="in/a")
    version = b.failed(job, "command-failed")["input_versions"][b.address("in/a")]["version"]
    b.put("in/a", b"good")
    client = Client(b.gateway.url, MILLRACE_API_KEY="ann")
    assert f"{version} of {b.address('in/a')}" in client.run("retry", "--kind", "run").stderr
    b.failed(job, "command-failed")
    s3.call("delete_object", Bucket=b.bucket, Key="in/a", VersionId=version)
    assert result(b, retry(b, job)) == "good\n"
