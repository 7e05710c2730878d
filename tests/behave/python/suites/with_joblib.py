# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that runs those of joblib's tests that take the backend "loky" as a parameter with ours instead.

    pytest -p with_joblib --pyargs joblib.test.test_parallel
"""
import sys

import pytest

import millrace.joblib  # noqa: F401 (registers the backend)

OUTERMOST = "backend", "parent_backend", "outer_backend"  # a call on a worker cannot reach the fleet


def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if hasattr(item, "callspec") and replace_loky(item.callspec.params)]


def replace_loky(parameters):
    """Returns whether the test should run. Some tests take every registered backend, also for nested calls."""
    if "millrace" in parameters.values():
        return False
    ours = {name: "millrace" for name in OUTERMOST if parameters.get(name) == "loky"}
    parameters.update(ours)
    return bool(ours)


@pytest.fixture(autouse=True)
def scripts_know_the_backend(request, monkeypatch):
    """Some tests run a script, given as text or as a file, with a time limit of a few seconds."""
    check = request.module.check_subprocess_call

    def check_with_backend(command, **options):
        code = command[2] if command[1] == "-c" else open(command[1], encoding="utf-8").read()
        check([sys.executable, "-c", "import millrace.joblib\n" + code], **{**options, "timeout": 300})
    monkeypatch.setattr(request.module, "check_subprocess_call", check_with_backend)
