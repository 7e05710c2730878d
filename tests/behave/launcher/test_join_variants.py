# SPDX-License-Identifier: Apache-2.0
"""A shared fleet with all that is unusual at once. It runs in the S3 server's namespace, which has only loopback."""

import contextlib
import os
import shutil
import subprocess

import pytest

from blob_bucket_fleet import BlobBucketFleet
from fleet.process import Process, Program
from harness import BUILD, eventually
from local import Local
from network import inside
from wheels import Index, make_wheel


def test_a_joined_worker_builds_packages_into_a_bucket_over_ipv6(garage, tmp_path):
    """The data folder's path is not ASCII, and too long for Redis's socket."""
    if not shutil.which("uv"):
        pytest.skip("uv is not installed")
    bucket = BlobBucketFleet(None, garage, MILLRACE_BLOB_BUCKET_ENDPOINT=garage.inner_endpoint)
    (tmp_path / "requirements.txt").write_text("greet\n")
    with inside(garage.machine), Index([make_wheel(tmp_path, "greet", "1", {"greet.py": "print('hello')"})]) as index:
        local = Local(tmp_path / ("données du " + "x" * 100), "--share=::1", "--tls", "--workers", "0",
                      UV_DEFAULT_INDEX=index.url, **bucket.settings)
        env = {"PATH": os.defpath, "HOME": str(tmp_path), "TMPDIR": str(tmp_path), "MILLRACE_URL": local.url,
               "XDG_CONFIG_HOME": f"{local.data}.config"}
        log = tmp_path / "join.log"
        with contextlib.ExitStack() as stack:
            stack.callback(local.end)
            local.up()
            joined = Process(Program("join", [f"{BUILD}/millrace", "join", f"--token=@{local.data}/token"], env, log))
            stack.callback(joined.stop, 60)
            eventually(lambda: "joined http" in log.read_text() or not joined.is_alive(), 120)
            assert "joined https://[::1]:" in log.read_text()
            run = f"{BUILD}/millrace", "run", "--packages", "requirements.txt", "--", "python3", "-m", "greet"
            assert subprocess.check_output(run, env=env, cwd=tmp_path, input=bytes(1 << 20)) == b"hello\n"
    assert bucket.names()
