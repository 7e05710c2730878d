# SPDX-License-Identifier: Apache-2.0
"""Release 0.4.0 neither runs nor fails a job in place."""

import pytest
from old_daemons import released

from cli import REFUSED
from harness import eventually
from in_place import Shell, start_gateway, start_willing


@pytest.fixture
def sh(servers, make_fleet, tmp_path):
    return Shell(start_gateway(servers, make_fleet, tmp_path), tmp_path / "study")


def test_its_worker_passes_the_job_on_with_its_cores(sh):
    with released(sh.fleet, 4):
        old = sh.fleet.start_worker(MILLRACE_SLOTS=2)
    job = sh.detach("echo $MILLRACE_ATTEMPT $SLURM_CPUS_PER_TASK", "--param cores=2 --array 1-1")
    eventually(lambda: len(old.events("job-too-large-here", job_id=job["id"])) > 2, 60)
    start_willing(sh.fleet, MILLRACE_SLOTS=2)
    assert sh(f"millrace results {job['group']} --wait").stdout == "1 2\n"
    sh("millrace sweep --in-place --array 1-30 -- true")
    assert not old.events("job-started")


def test_its_gateway_refuses_the_job(sh):
    with released(sh.fleet, 4):
        sh.env["MILLRACE_URL"] = sh.fleet.start_gateway().url
    for line in "run --in-place -- true", "sweep --in-place -- true ::: 1":
        assert "upgrade it" in sh(f"millrace {line}", REFUSED).stderr
    assert not sh.vouchers()
