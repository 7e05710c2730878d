# SPDX-License-Identifier: Apache-2.0
"""Uploads tars of data, and submits jobs that name them."""

import io
import tarfile
import urllib.parse

from run_jobs import KEY

MTIME = 1_600_000_000


def tar_of(files):
    """files: by path, the contents, or (type, target) of a link."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for name, contents in files.items():
            info = tarfile.TarInfo(name)
            info.mtime, info.mode = MTIME, 0o755 if name.endswith(".sh") else 0o644
            if isinstance(contents, tuple):
                info.type, info.linkname = contents
                tar.addfile(info)
            else:
                info.size = len(contents)
                tar.addfile(info, io.BytesIO(contents))
    return packed.getvalue()


def upload(fleet, files, route="/data", key=KEY):
    answer = fleet.call("PUT", route, data=tar_of(files), headers=key)
    assert answer.status_code in (200, 201), answer.text
    return answer.json()["id"]


def post(fleet, script, data, key=KEY, body=b"", **params):
    """script: a line for sh, or a list of arguments."""
    arguments = ["sh", "-c", script] if isinstance(script, str) else script
    query = urllib.parse.urlencode({"arg": arguments, "data": data, **params}, doseq=True)
    return fleet.call("POST", f"/jobs/run?{query}", data=body, headers=key)


def submit(fleet, script, data, **more):
    answer = post(fleet, script, data, **more)
    assert answer.status_code == 202, answer.text
    return answer.json()["id"]


def text_of(fleet, job):
    record = fleet.wait_end(job, 120)
    assert record["state"] == "completed", record
    return fleet.result(job).text


def printed(fleet, script, data, **more):
    return text_of(fleet, submit(fleet, script, data, **more))


def error_of(fleet, script, data, **more):
    return fleet.wait_end(submit(fleet, script, data, attempts=1, **more), 120)["error"]


def cached(folder, data=""):
    return sorted(folder.glob(f"millrace-data-*/{data or '[!.]'}*"))
