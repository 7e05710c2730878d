# SPDX-License-Identifier: Apache-2.0
"""Sent programs on the newest Python, whose multiprocessing starts a fork server by default (since 3.14)."""

import hashlib
import json

import pytest
from run_jobs import failed, output, python, run, send

from shell_lines import POOLS
from suite import conda

pytestmark = [pytest.mark.part("systems"), pytest.mark.skipif(not conda.is_available(), reason="no micromamba")]


@pytest.fixture(autouse=True)
def newest(fleet, tmp_path):
    environments, keys = tmp_path / "environments.json", tmp_path / "keys"
    environments.write_text(json.dumps({"newest": {"interpreter": conda.python()}}))
    keys.write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    fleet.start_gateway(MILLRACE_ENVIRONMENTS_FILE=environments, MILLRACE_PROGRAM_KEY_FILE=keys)
    fleet.start_worker(MILLRACE_ENVIRONMENTS_FILE=environments, MILLRACE_KINDS="run")


def test_tracebacks_are_those_of_a_new_interpreter(fleet):
    """-E forces a new interpreter."""
    program = send(fleet, job_py="eval('1/0')")
    for call in ["job.py"], ["-c", "1/0"], ["-c", "1 +"]:
        forked, started = (run(fleet, "python3", *options, *call, program=program)["error"]["detail"]
                           for options in ([], ["-E"]))
        assert forked == started, call


def test_pools_work_or_the_error_names_the_start_method(fleet):
    program = send(fleet, job_py=POOLS)
    assert output(fleet, "python3", "job.py", program=program).text.startswith("[0, 1, 4, 9, 16]\n")
    assert python(fleet, "import multiprocessing; multiprocessing.set_start_method('spawn'); print(1)") == "1\n"
    failed(fleet, "command-failed", 'get_context("fork")', arguments=["python3", "-E", "job.py"], program=program)
