#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A program written for version 5: what it added to the package `millrace` and to the HTTP calls. Never change it,
later versions must keep it working.

It needs a new fleet that runs all kinds and has no buckets, with commands.json, environments.json and client.keys of
this folder. MILLRACE_URL is a gateway, MILLRACE_API_KEY an admin's key. Files are written to the current folder.
"""
import hashlib
import io
import os
import tarfile
from pathlib import Path

import millrace


def tar_of(text):
    file = io.BytesIO()
    with tarfile.open(fileobj=file, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        member = tarfile.TarInfo("say.sh")
        member.size = len(text)
        archive.addfile(member, io.BytesIO(text))
    return file.getvalue()


def write_store():
    Path("a.zarr").mkdir()
    Path("a.zarr/.zgroup").write_text('{"zarr_format": 2}')
    Path("last.txt").write_text("linked")
    Path("link.txt").symlink_to("last.txt")


def refusal(client, path, **parameters):
    try:
        client.call("POST", path, b"x", **parameters)
    except millrace.Refused as error:
        return error.status
    raise AssertionError("not refused")


def patches(client):
    base, edited = tar_of(b"echo one\n"), tar_of(b"echo two\n")
    known = client.call("PUT", "/programs", base).json()["id"]
    patch = b"0 0 517\n" + b"3 520 %d\ntwo" % (len(base) - 520)
    program = client.call("PUT", "/programs", patch, base=known).json()["id"]
    assert program == hashlib.sha256(edited).hexdigest()
    assert client.submit("run", env="sh", program=program, arg=["sh", "say.sh"]).result() == b"two\n"


def jobs(client):
    job = client.submit("run", env="sh", arg=["sh", "-c", "echo printed >&2; echo lost > /tmp/left.csv"])
    job.result()
    assert "printed" in job.output() and job.why()
    assert client.call("GET", f"/jobs/{job.id}").json()["temporary"] == {"count": 1, "names": ["/tmp/left.csv"]}
    found = client.call("GET", "/jobs", short_id=job.id[-8:], replaced=0).json()["jobs"]
    assert [one["id"] for one in found] == [job.id]


def collected_files(_):
    with millrace.Executor(env="python3", collect="out") as fleet:
        fleet.submit(write_store).result()
    assert Path("out/a.zarr/.zgroup").read_text() == '{"zarr_format": 2}'
    assert os.readlink("out/link.txt") == "last.txt"


def rights(client):
    ann = millrace.Client(key="key-of-ann")
    assert ann.submit("run", env="private", arg=["echo", "granted"]).result() == b"granted\n"
    assert refusal(ann, "/jobs/command", command="upper") == 403
    assert refusal(client, "/jobs/run", env="private", arg="true") == 403


def fleet_state(client):
    answer = client.call("GET", "/environments").json()
    shell = next(one for one in answer["environments"] if one["name"] == "sh")
    assert "/usr/bin" in shell["path"].split(":") and not answer.get("in_place")
    assert not shell["folders"] and not shell["variables"]
    assert client.call("GET", "/audit").json()["without_copy"] == 0
    worker = client.call("GET", "/workers").json()["workers"][0]["id"]
    assert client.call("GET", f"/workers/{worker}/drain").json() == {"exited": False, "has_lease": False}


if __name__ == "__main__":
    for part in patches, jobs, collected_files, rights, fleet_state:
        part(millrace.Client())
        print("ok", part.__name__, flush=True)
