# SPDX-License-Identifier: Apache-2.0
"""Imports the package `millrace` of this checkout, not an installed one: `from python_client import millrace`.

An Executor in the pytest process would compile and send all collected test files and their helpers as the program's own
modules, which takes many seconds each time. They are left out here, so define a function for the fleet inside its test.
"""
import os
import sys

from harness import REPOSITORY

PACKAGE = os.path.join(REPOSITORY, "clients", "python")
sys.path.insert(0, PACKAGE)

import millrace._program.program  # noqa: E402

SUITE = [os.path.join(REPOSITORY, name) for name in ("tests", "tools", "launcher", "loadtest", "hpa")]
_own_modules = millrace._program.program.own_modules


def _own_modules_outside_the_suite():
    return {path for path in _own_modules() if not any(map(path.is_relative_to, SUITE))}


millrace._program.program.own_modules = _own_modules_outside_the_suite
