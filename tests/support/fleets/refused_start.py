# SPDX-License-Identifier: Apache-2.0
"""Daemons that must not start."""

import os
import subprocess

from harness import BUILD


def start_refused(program, **env):
    """What the program says as it refuses these settings."""
    clean = {key: value for key, value in os.environ.items() if not key.startswith("MILLRACE_")}
    ended = subprocess.run([os.path.join(BUILD, program)], env={**clean, **env}, capture_output=True, text=True,
                           timeout=20, check=False)
    assert ended.returncode == 2, ended
    return ended.stderr
