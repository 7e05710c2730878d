#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A program written for version 4: what it added to the package `millrace` and to the HTTP calls. Never change it,
later versions must keep it working.

It needs a new fleet that runs all kinds and has no buckets, with commands.json, environments.json and client.keys of
this folder. MILLRACE_URL is a gateway, MILLRACE_API_KEY an admin's key. Files are written to the current folder.
"""
import io
import os
import tarfile
from pathlib import Path

import millrace


def write_square(number):
    Path(f"{number}.txt").write_text(str(number * number))
    return number


def needs(mib):
    if int(os.environ["MILLRACE_MEMORY_MIB"]) < mib:
        raise MemoryError
    return int(os.environ["MILLRACE_MEMORY_MIB"])


def functions(_):
    with millrace.Executor(collect="squares", pool="default", memory="256M", memory_max="1G") as fleet:
        assert list(fleet.map(write_square, [2, 3])) == [2, 3]
        assert {path.name: path.read_text() for path in Path("squares").iterdir()} == {"2.txt": "4", "3.txt": "9"}
        assert fleet.submit(needs, 300).result() == 512


def data_and_files(client):
    Path("table.txt").write_text("rows\n")
    with tarfile.open("data.tar", "w", format=tarfile.USTAR_FORMAT) as archive:
        archive.add("table.txt")
    data = client.call("PUT", "/data", Path("data.tar").read_bytes()).json()["id"]
    assert client.call("GET", f"/data/{data}").json()["size"] > 0
    job = client.submit("run", env="sh", arg=["sh", "-c", "tr a-z A-Z < table.txt > upper.txt"], data=data, collect=1)
    with tarfile.open(fileobj=io.BytesIO(job.result())) as archive:
        assert archive.extractfile("upper.txt").read() == b"ROWS\n"


def subjects(client):
    try:
        client.call("POST", "/jobs/spin", seconds=0, after="019b0000-0000-7000-8000-000000000000")
    except millrace.Refused as error:
        assert (error.code, error.subject) == ("not-found", "after")
    else:
        raise AssertionError("not refused")


if __name__ == "__main__":
    for part in functions, data_and_files, subjects:
        part(millrace.Client())
        print("ok", part.__name__, flush=True)
