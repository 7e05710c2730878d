# SPDX-License-Identifier: Apache-2.0
"""A result that is marked as fetched leaves the quota and the disk, and the files that are kept beside it stay."""

import hashlib
import io
import json
import tarfile
from pathlib import Path

from run_jobs import KEY, run, send, start_gateway

from harness import eventually


def test_a_fetched_result_goes_while_its_files_stay(servers, make_fleet, tmp_path):
    def blobs():
        return {path.name.partition(".")[0] for path in Path(fleet.blob_dir).rglob(jobs[0] + "-*")}

    (keys := tmp_path / "callers").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}:submit:bytes=3M\n")
    fleet = start_gateway(servers, make_fleet, tmp_path, MILLRACE_API_KEY_FILE=keys, MILLRACE_FETCHED_MAX="2M")
    fleet.start_worker(MILLRACE_KINDS="run")
    call = fleet.call
    fleet.call = lambda method, path, gateway=None, **more: call(method, path, gateway, **more | {"headers": KEY})
    program, jobs = send(fleet, main="printf x > log; head -c 1M /dev/zero"), []
    group = fleet.call("POST", "/groups").json()["id"]
    for _ in range(5):  # more than the quota
        jobs.append(run(fleet, "sh", "main", env="sh", program=program, group=group)["id"])
        assert fleet.call("DELETE", f"/jobs/{jobs[-1]}/result?fetched=1").ok
    assert [fleet.call("GET", f"/jobs/{job}/result").status_code for job in jobs] == [410, 410, 410, 200, 200]
    eventually(lambda: len(blobs()) == 1, 60)
    for job in jobs:
        with tarfile.open(fileobj=io.BytesIO(fleet.call("GET", f"/jobs/{job}/files").content)) as tar:
            assert tar.extractfile("log").read() == b"x"
    assert fleet.call("POST", f"/groups/{group}/close").ok
    lines = fleet.call("GET", f"/groups/{group}/results").text.splitlines()
    assert [json.loads(line)["files"]["names"] for line in lines] == [["log"]] * 5
    assert fleet.call("DELETE", f"/jobs/{jobs[0]}/result").ok
    eventually(lambda: not blobs(), 60)
