# SPDX-License-Identifier: Apache-2.0
"""Starts serving.py on a worker: python3 millrace_call.py IN OUT

program.py sends this file with this package and the client's cloudpickle. It is short because Python recompiles a main
file at every start.
"""
import importlib
import os
import sys
import time
import types

if __name__ == "__main__":
    start = time.perf_counter()
    # An alias keeps __init__.py from running: importing the HTTP client takes longer than many jobs do.
    package = sys.modules["millrace_worker"] = types.ModuleType("millrace_worker")
    package.__path__ = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "millrace")]
    importlib.import_module("millrace_worker._worker.serving").main(*sys.argv[1:], start)
