# SPDX-License-Identifier: Apache-2.0
"""Starts calling.py on a worker: python3 millrace_call.py IN OUT

program.py sends this file there, with this package and the client's cloudpickle. It is short because Python compiles a
main file at every start.
"""
import importlib
import os
import sys
import time
import types

if __name__ == "__main__":
    start = time.perf_counter()
    # Under another name, so that __init__.py does not run: importing the HTTP client costs more than many a job.
    package = sys.modules["millrace_worker"] = types.ModuleType("millrace_worker")
    package.__path__ = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "millrace")]
    importlib.import_module("millrace_worker.calling").main(*sys.argv[1:], start)
