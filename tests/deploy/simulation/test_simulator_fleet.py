# SPDX-License-Identifier: Apache-2.0
"""`./run bench simulation` replays a real burst in the simulator. How closely they agree depends on the machine, so
only the benchmark's bounds check that."""
import json
import os
import subprocess
import sys

import pytest

from harness import REPOSITORY
from local import environment


@pytest.mark.part("long")
def test_a_real_burst_is_compared_with_its_simulation():
    done = subprocess.run([sys.executable, os.path.join(REPOSITORY, "loadtest", "bench.py"), "simulation"],
                          env=environment(), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    lines = {line.get("measure") or line["summary"]: line for line in map(json.loads, done.stdout.splitlines())}
    real, simulated = lines["real"], lines["simulated_most_workers"]
    assert real["jobs"] == 200
    assert 1 <= real["most_workers"] <= 4 and 1 <= simulated["low"] <= simulated["high"] <= 4
    assert [name for name in lines if name.endswith("_outside")] == [
        "most_workers_outside", "worker_seconds_outside", "first_worker_at_outside", "last_worker_at_outside"]
