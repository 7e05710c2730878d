# SPDX-License-Identifier: Apache-2.0
"""launcher/fleet/access/program_access.py: the Pythons that `./run up` lists as environments."""
import os
import subprocess

from harness import REPOSITORY

PYTHON = "/usr/bin/python3"


def test_a_virtual_environment_does_not_hide_the_python_of_the_system(tmp_path):
    def listed(folder):
        script = ("from fleet.access.program_access import *; "
                  "print(*(one['interpreter'] for one in environments().values()))")
        return subprocess.check_output([PYTHON, "-B", "-c", script], cwd=os.path.join(REPOSITORY, "launcher"),
                                       env={"PATH": str(folder)}, text=True).split()
    subprocess.run([PYTHON, "-m", "venv", "--without-pip", tmp_path], check=True)
    assert listed(tmp_path / "bin") == [str(tmp_path / "bin" / "python3"), PYTHON]
    assert listed("/usr/bin") == [PYTHON]
