# SPDX-License-Identifier: Apache-2.0
"""Runs some lines of test_like_a_shell.py on a worker that is not root, as in a pod. They are the lines for which the
worker must inspect its job's processes."""

import os
import shutil
import tempfile

import pytest
from local_shell import SANDBOXES, compare_with_local_shell, no_workers  # noqa: F401 (a fixture)

from lacking import LANDLOCK

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can switch to another user")
NOBODY = 65534


@pytest.fixture(scope="module", params=SANDBOXES)
def fleet(no_workers, request):  # noqa: F811 (the fixture)
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    with tempfile.TemporaryDirectory() as place:
        os.chown(place, NOBODY, NOBODY)
        worker = no_workers.start_worker(
            within=[*SANDBOXES[request.param], "/usr/bin/setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}",
                    "--clear-groups"],
            MILLRACE_KINDS="run", MILLRACE_SLOTS=1, MILLRACE_ENVIRONMENTS_FILE=shutil.copy(no_workers.listed, place),
            TMPDIR=place, MILLRACE_BLOB_DIR=f"{place}/cache", MILLRACE_BLOB_URL=no_workers.gateways[0].url,
            MILLRACE_READY_FILE="", wait=False)
        yield no_workers
        worker.stop()


@pytest.mark.parametrize("name", ["changes to sent files", "modes", "shutil", "signals", "pools", "late output",
                                  "a fork of Python"])
def test_the_result_is_that_of_a_local_shell(fleet, tmp_path, name):
    compare_with_local_shell(fleet, {}, tmp_path, name)
