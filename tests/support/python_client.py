# SPDX-License-Identifier: Apache-2.0
"""Imports the package `millrace` of this checkout, not an installed one: `from python_client import millrace`."""
import os
import sys

from harness import REPOSITORY

PACKAGE = os.path.join(REPOSITORY, "clients", "python")
sys.path.insert(0, PACKAGE)

import millrace  # noqa: E402,F401
