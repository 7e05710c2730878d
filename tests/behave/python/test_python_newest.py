# SPDX-License-Identifier: Apache-2.0
"""Repeats the main tests of the package with conda-forge's newest Python as the client and on the workers."""
import subprocess

import pytest

from harness import REPOSITORY
from suite import conda

pytestmark = [pytest.mark.part("systems"), pytest.mark.skipif(not conda.is_available(), reason="no micromamba"),
              pytest.mark.xdist_group("newest-python")]  # one process installs the environment

PACKAGES = "pytest", "python", "cloudpickle", "numpy", "joblib"
# The harness's libraries are Debian's. Their compiled dependencies in conda-forge would select an older Python.
PYTEST = "import sys, pytest; sys.path.append('/usr/lib/python3/dist-packages'); sys.exit(pytest.main())"
SELECTIONS = {  # for pytest -k
    "unit/clients/test_python_calls.py": "",
    "unit/clients/test_python_state.py": "are_compared or may_lack_a_name or all_pairs or came_as_a_file",
    "behave/python/test_python_as_a_pool.py": "submit-namespaces or TestScripts",
    "behave/python/test_python_collect.py": "not rules_of_both",
    "behave/python/test_python_named_maps.py": "another_program or mended",
    "behave/python/test_python_pool_process.py": "initializer or ctrl_c or large_result",
}


@pytest.mark.parametrize("file", SELECTIONS)
def test_on_the_newest_python(file, tmp_path):
    ended = subprocess.run([conda.install(*PACKAGES) / "bin/python3", "-c", PYTEST, "-q", "-p", "no:cacheprovider",
                            "--disable-plugin-autoload", "--tb=short", f"--basetemp={tmp_path}", f"tests/{file}",
                            "-k", SELECTIONS[file]],
                           cwd=REPOSITORY, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr
