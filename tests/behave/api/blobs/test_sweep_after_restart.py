# SPDX-License-Identifier: Apache-2.0
"""A fleet that is restarted each day still deletes old blobs, but none that a job lost by Redis may need."""

import json
import os
import time
from pathlib import Path

from harness import eventually

HOUR = 3600


def test_only_blobs_from_long_before_the_gap_go_in_a_young_epoch(servers, make_fleet):
    fleet, now = make_fleet(servers, MILLRACE_RETENTION_SECONDS=24 * HOUR), int(time.time())
    gateway, files = fleet.start_gateway(), []
    for hours in 30, 50:
        [file] = Path(fleet.blob_dir).rglob(fleet.call("PUT", "/blobs", data=b"x").json()["id"])
        files.append((file, now - hours * HOUR))
    gateway.stop()
    for file, used in files:
        os.utime(file, (used, used))
    began = (now - HOUR) * 1000
    servers.store().zadd("work:gaps:blobs", {"0": began - 100 * HOUR * 1000})  # the fleet's first start
    servers.store().mset({"epoch": began * 1000, "work:gaps": json.dumps([[began - 16 * HOUR * 1000, began]])})
    gateway = fleet.start_gateway()
    eventually(lambda: gateway.events("blobs-swept"), 120)
    assert [file.exists() for file, _ in files] == [True, False]
