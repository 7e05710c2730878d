# SPDX-License-Identifier: Apache-2.0
"""Points CPython's tests of ProcessPoolExecutor and multiprocessing.Pool at a fleet.

    pytest cpython.py
"""
import concurrent.futures
import multiprocessing
import os
import unittest

from test import support
from test.support import script_helper

import millrace

PRELUDE = "import concurrent.futures, millrace; concurrent.futures.Executor = millrace.Executor\n"
support.SHORT_TIMEOUT = support.LONG_TIMEOUT  # how long the tests wait for something that must happen
concurrent.futures.ProcessPoolExecutor = millrace.Executor
multiprocessing.Pool = millrace.Pool

from test import _test_multiprocessing as pools, test_concurrent_futures as executors  # noqa: E402 (after patching)


def run_script(option, text):
    """The scripts import the executor's class by its name. Without a variable, they would not get PYTHONPATH."""
    return script_helper.assert_python_ok(option, PRELUDE + text, PYTHONPATH=os.environ["PYTHONPATH"])


executors.assert_python_ok = run_script
# The start method makes no difference to the fleet. With "spawn", CPython skips the fewest tests.
globals().update({name.removeprefix("ProcessPoolSpawn"): case for name, case in vars(executors).items()
                  if name.startswith("ProcessPoolSpawn") and name.endswith("Test")})


class PoolTest(pools._TestPool, pools._TestPoolWorkerErrors, pools._TestPoolWorkerLifetime, unittest.TestCase):
    TYPE = "processes"
    Pool = millrace.Pool
    _test_traceback = pools._TestPool._test_traceback  # bound to a class that a worker can import
    _test_wrapped_exception = pools._TestPool._test_wrapped_exception
