# SPDX-License-Identifier: Apache-2.0
"""`./run bench polls`: a gateway of the manifests holds its half of 10,000 polls within its pod's memory."""
import json
import subprocess
import sys

import pytest

from harness import IS_SANITIZED, REPOSITORY
from local import environment


@pytest.mark.part("long")
@pytest.mark.skipif(IS_SANITIZED, reason="sanitizers take memory of their own")
def test_polls_and_half_sent_uploads_fit_the_pod_with_and_without_tls():
    done = subprocess.run([sys.executable, f"{REPOSITORY}/loadtest/bench.py", "polls"], env=environment(),
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    verdicts = {line.get("summary"): line.get("ok") for line in map(json.loads, done.stdout.splitlines())}
    assert verdicts["peak_rss_mb_http"] and verdicts["peak_rss_mb_https"]
