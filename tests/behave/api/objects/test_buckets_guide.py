# SPDX-License-Identifier: Apache-2.0
"""The example of docs/guide/buckets.md, with its two buckets as prefixes of a real one."""

import io
import os
import subprocess
from pathlib import Path

from PIL import Image

import pages
from buckets import BucketFleet
from cli import environment
from harness import BUILD, REPOSITORY


def test_the_example_writes_smaller_pictures(fleet, garage, tmp_path):
    site, photo = BucketFleet(fleet, garage, tmp_path), io.BytesIO()
    site.allow(("photos/", "read"), ("thumbs/2026/", "write"))
    site.gateway = site.start_gateway()  # has read the new list
    site.start_worker()
    Image.new("RGB", (1600, 1200), "teal").save(photo, "JPEG")
    for key in "photos/a.jpg", "photos/2026/b.jpg":
        site.put(key, photo.getvalue())
    commands = pages.commands(pages.blocks(Path(REPOSITORY, "docs/guide/buckets.md").read_text("utf-8"))[0])
    script = "\n".join(command.text for command in commands).replace("s3://", site.address(""))
    script = script.replace("http://127.0.0.1:8080", site.gateway.url)
    env = environment(MILLRACE_URL=site.gateway.url, HOME=str(tmp_path), PATH=f"{BUILD}:{os.defpath}")
    done = subprocess.run(["bash", "-ec", script], env=env, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert commands[-1].is_as_shown(done.stdout.splitlines()[-1].replace(site.address(""), "s3://"))
    for key in "thumbs/2026/a.jpg", "thumbs/2026/b.jpg":
        assert Image.open(io.BytesIO(site.get(key))).size == (800, 600)
