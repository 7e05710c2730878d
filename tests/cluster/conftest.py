# SPDX-License-Identifier: Apache-2.0
"""Makes the modules of tests/deploy importable, and shows the pods and their logs when a test fails."""
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).parents[1] / "deploy"))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.failed and "fleet" in item.funcargs:
        report.sections.append(("pods", item.funcargs["fleet"].describe()))
    if report.when == "call" and report.capstdout:  # the figures of under_load, for the JUnit file
        item.user_properties.append(("output", report.capstdout.strip()))
