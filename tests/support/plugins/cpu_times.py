# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that adds the property `cpu_seconds` to each test in the JUnit file.

It counts the pytest process and all its descendants from setup to teardown, so the servers that a test uses are
included. A process that left this tree, such as a detached fleet, is not counted.
"""

import contextlib
import os

import pytest

from fleet.process import children_of

SO_FAR = pytest.StashKey[float]()  # at the end of the previous test


def tree_seconds(pid):
    """User and system time of a process, of the children that it has reaped, and of those that still exist."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        with open(f"/proc/{pid}/stat", encoding="ascii", errors="replace") as file:
            ticks = sum(map(int, file.read().rpartition(")")[2].split()[11:15]))
        return ticks / os.sysconf("SC_CLK_TCK") + sum(map(tree_seconds, children_of(pid)))
    return 0.0


def pytest_collection_finish(session):
    session.stash[SO_FAR] = tree_seconds(os.getpid())


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown(item):
    yield
    before, now = item.session.stash[SO_FAR], tree_seconds(os.getpid())
    item.session.stash[SO_FAR] = now
    # A killed server takes the time of its unreaped children with it, so the difference can be negative.
    item.user_properties.append(("cpu_seconds", round(max(0.0, now - before), 2)))
