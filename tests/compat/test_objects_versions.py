# SPDX-License-Identifier: Apache-2.0
"""An older worker never completes a job whose objects it does not know."""

import pytest
import versions

from buckets import BucketFleet
from harness import BUILD


@pytest.mark.parametrize("version", [one for one in versions.versions() if not one.is_since(3)],
                         ids=lambda version: f"v{version.name}")
def test_an_older_worker_fails_jobs_with_objects(fleet, garage, tmp_path, version):
    b = BucketFleet(fleet, garage, tmp_path)
    b.put("in/a", b"one")
    try:
        fleet.build = versions.programs(version, ("millrace-worker", "millrace-exec"))
    except versions.NoHistory as error:
        pytest.skip(str(error))
    fleet.start_worker(MILLRACE_KINDS="hash")
    fleet.build = BUILD
    for job in b.submit("hash", iterations=1, input="in/a"), b.submit("hash", b"x", iterations=1, output="out/a"):
        assert fleet.wait_end(job)["state"] == "failed"
