# SPDX-License-Identifier: Apache-2.0
"""`./run bench pools`: a sweep with memory_max on real workers of two sizes. Its bounds are counts, not times."""
import json
import subprocess
import sys

import pytest

from harness import IS_SANITIZED, REPOSITORY
from local import environment


@pytest.mark.skipif(IS_SANITIZED, reason="a sanitized guard takes so much of 64 MiB that small runs grow too")
def test_only_the_runs_that_need_it_reach_the_large_pool_and_no_message_circles():
    done = subprocess.run([sys.executable, f"{REPOSITORY}/loadtest/bench.py", "pools", "--quick"], env=environment(),
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    lines = {line.get("measure") or line["summary"]: line for line in map(json.loads, done.stdout.splitlines())}
    assert [line for line in lines.values() if line.get("ok") is False] == []
    assert [lines["runs"][name] for name in ("completed", "on_large_worker", "attempts")] == [200, 10, 230]
    assert lines["published"]["value"] >= 230, "the counters do not count"
    assert lines["large"]["delivered"] >= 20
