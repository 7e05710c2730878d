# SPDX-License-Identifier: Apache-2.0
"""Jobs with objects in buckets, as the Python client and the web page show them."""

import hashlib
import io
import json

import numpy
import pytest

from browser import CHROMIUM, Browser
from python_client import millrace


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, _shared_garage, tmp_path_factory):
    """A fleet that may write to `.bucket`."""
    folder, bucket = tmp_path_factory.mktemp("settings"), _shared_garage.reset().bucket()
    (folder / "buckets.json").write_text(json.dumps([_shared_garage.entry(f"s3://{bucket}/", "write")]))
    (folder / "commands.json").write_text(json.dumps({"cat": {"argv": ["/bin/cat"]}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_COMMANDS_FILE=folder / "commands.json")
    fleet.bucket = bucket
    gateway = fleet.start_gateway(MILLRACE_BUCKETS_FILE=folder / "buckets.json", **_shared_garage.environment)
    fleet.start_worker(MILLRACE_GATEWAY_URL=gateway.url)
    return fleet


@pytest.fixture
def client(fleet):
    with millrace.Client(fleet.gateways[0].url) as client:
        yield client


def test_listed_objects_are_inputs_whatever_their_keys(fleet, client, garage, monkeypatch):
    keys = sorted(f"list/{name}" for name in ("a b", "a+b", "100%", "\u00e9", "x&y=z"))
    for key in keys:
        garage.put(fleet.bucket, key, key.encode())
    monkeypatch.setattr(millrace.client, "PAGE_OBJECTS", 2)
    listed = list(client.objects(f"s3://{fleet.bucket}/list/"))
    assert [(one["key"], one["size"]) for one in listed] == [(key, len(key.encode())) for key in keys]
    jobs = [client.submit("command", command="cat", input_object=one["object"]) for one in listed]
    assert [job.result().decode() for job in jobs] == keys
    assert jobs[0].wait().written is None
    copy, = client.submit_many([{"kind": "command", "params": {"command": "cat", "input_object": listed[0]["object"],
                                                               "output_object": f"s3://{fleet.bucket}/copy"}}])
    assert copy.wait().written["size"] == len(garage.get(fleet.bucket, "copy")) == listed[0]["size"]


def test_a_prefix_that_is_not_listed_is_refused(client):
    with pytest.raises(millrace.Refused, match="not-allowed.*MILLRACE_BUCKETS_FILE"):
        next(client.objects("s3://another/"))


@pytest.mark.parametrize("method", ["result", "json", "array", "save"])
def test_the_description_of_an_output_object_is_not_returned_as_the_result(fleet, client, garage, tmp_path, method):
    address = f"s3://{fleet.bucket}/{method}.npy"
    submitted = client.submit("matrix", {"A": [[2]], "B": [[3]]}, output_object=address)
    job = millrace.Job(client, {"id": submitted.id, "state": "pending"})  # as little as submit_many knows
    with pytest.raises(millrace.ResultInBucket, match=address) as raised:
        getattr(job, method)(*[tmp_path / "C.npy"] * (method == "save"))
    data = garage.get(fleet.bucket, f"{method}.npy")
    assert numpy.load(io.BytesIO(data)).tolist() == [[6]]
    assert raised.value.written == job.written and job.written["size"] == len(data)
    assert not list(tmp_path.iterdir())


def test_a_result_that_resembles_such_a_description_is_returned(client):
    text = b'{"object":"s3://a/b","size":1,"etag":"c"}'
    assert client.submit("command", text, command="cat").result() == text


def test_matmul_takes_objects_and_arrays(fleet, client, garage):
    file = io.BytesIO()
    numpy.save(file, numpy.array([[1.0, 2], [3, 4]]))
    garage.put(fleet.bucket, "a.npy", file.getvalue())
    address = f"s3://{fleet.bucket}/a.npy"
    assert client.matmul(address, address).tolist() == [[7, 10], [15, 22]]
    assert client.matmul(address, numpy.array([5.0, 6])).tolist() == [[17], [39]]


def test_an_address_in_the_wrong_place_is_refused_with_advice(fleet, client):
    with pytest.raises(ValueError, match="only local files.*output_object="):
        client.submit("hash", b"a", iterations=1).save("s3://out/z")
    with pytest.raises(TypeError, match="input_object='s3://in/a'"):
        client.submit("hash", "s3://in/a")
    for name in "output_object", "input_object", "output":
        with pytest.raises(ValueError, match=f"takes no {name}:"):
            millrace.Executor(fleet.gateways[0].url, **{name: "s3://out/z"})


@pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")
def test_the_page_shows_the_objects_and_does_not_fetch_the_result(fleet, client, garage, tmp_path):
    garage.put(fleet.bucket, "<in>", b"data")
    source, target = f"s3://{fleet.bucket}/<in>", f"s3://{fleet.bucket}/digest"
    job = client.submit("hash", iterations=1, input_object=source, output_object=target).wait()
    assert garage.get(fleet.bucket, "digest") == hashlib.sha512(b"data").digest()
    with Browser(tmp_path) as browser:
        browser.open(f"{fleet.gateways[0].url}/#/jobs/{job.id}")
        for text in f"Input\n{source}", f"Output\n{target}", job.written["etag"], "the fleet keeps no copy":
            browser.sees(text)
        assert not browser.run("document.querySelector('a[download]') !== null")
        assert "Remove result" not in browser.run("document.body.innerText")
        browser.open(f"{fleet.gateways[0].url}/#/jobs")
        browser.sees(f", {target}")
        assert browser.console == [] and not [url for url in browser.requests if f"{job.id}/result" in url]
