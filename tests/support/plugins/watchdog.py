# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that fails a test when one of its programs has crashed (crashes.py).

A thread looks for crashes and sends the main thread a signal, whose handler raises the failure. That ends every kind of
wait: a poll, a request, a client process, a future. The signal is repeated, because the test may wait again while it
unwinds, and because the next test may share the program.
"""

import signal
import threading
import time

import pytest

import crashes

SIGNAL = signal.SIGUSR2  # pytest-timeout has SIGALRM
POLL_SECONDS = 2

_is_testing = threading.Event()  # not during teardown, which must run to its end


def _watch():
    earlier = set()
    while True:
        time.sleep(POLL_SECONDS)
        crashed = crashes.find()
        if crashed & earlier:  # a test that expects the exit has had one interval to begin its wait
            signal.pthread_kill(threading.main_thread().ident, SIGNAL)
        earlier = crashed


def _fail(*_):
    if _is_testing.is_set() and (crashed := crashes.find()):
        pytest.fail("\n".join(map(crashes.describe, crashed)))


def pytest_configure():
    signal.signal(SIGNAL, _fail)
    threading.Thread(target=_watch, name="watchdog", daemon=True).start()


@pytest.hookimpl(hookwrapper=True, trylast=True)
def pytest_runtest_call():
    _is_testing.set()
    yield
    _is_testing.clear()


pytest_runtest_setup = pytest_runtest_call
