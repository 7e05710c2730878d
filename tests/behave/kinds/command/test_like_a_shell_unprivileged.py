# SPDX-License-Identifier: Apache-2.0
"""Runs some lines of test_like_a_shell.py on a worker that is not root, as in a pod. They are the lines for which the
worker must inspect its job's processes."""

import pytest
from local_shell import SANDBOXES, compare_with_local_shell, no_workers  # noqa: F401 (a fixture)

from lacking import LANDLOCK
from users import as_nobody


@pytest.fixture(scope="module", params=SANDBOXES)
def fleet(no_workers, request):  # noqa: F811 (the fixture)
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    with as_nobody() as user:
        user.start_run_worker(no_workers, no_workers.listed, SANDBOXES[request.param])
        yield no_workers


@pytest.mark.parametrize("name", ["changes to sent files", "modes", "shutil", "signals", "pools", "late output",
                                  "a fork of Python"])
def test_the_result_is_that_of_a_local_shell(fleet, tmp_path, name):
    compare_with_local_shell(fleet, {}, tmp_path, name)
