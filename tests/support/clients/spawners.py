# SPDX-License-Identifier: Apache-2.0
"""A fleet for spawned calls, and the executors and scripts that use it."""
import contextlib
import hashlib
import json
import subprocess
import sys
import threading

import pytest

from cli import environment
from python_client import PACKAGE, millrace
from millrace._http.gateways import Gateways

PYTHON = sys.executable
SLOTS = 2
KEYS = {"ann-1": "ann:{}:submit", "ann-2": "ann:{}:submit", "bob": "bob:{}:submit", "root": "root:{}",
        "eve": "eve:{}", "tight": "tight:{}:submit:waiting=1"}
START = "import sys, millrace, tasks\n"
TASKS = """
import time, uuid

model = process = None

def load(settings):
    global model, process
    model, process = settings, uuid.uuid4().hex

def predict(number=0, seconds=0):
    time.sleep(seconds)
    return number, model, process
"""


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments.json").write_text(json.dumps({"python3": {"interpreter": PYTHON, "memory_mib": 1024}}))
    (folder / "keys").write_text("".join(line.format(hashlib.sha256(key.encode()).hexdigest()) + "\n"
                                         for key, line in KEYS.items()))
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_API_KEY_FILE=folder / "keys", MILLRACE_CALLBACK_HOSTS="127.0.0.1")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=SLOTS)
    return fleet


@pytest.fixture
def connect(fleet):
    with contextlib.ExitStack() as stack:
        yield lambda key="ann-1", **options: stack.enter_context(
            millrace.Executor(fleet.gateways[0].url, key, **options))


@pytest.fixture
def executor(connect):
    return connect()


@pytest.fixture
def requests(monkeypatch):
    """The method, the URL and the thread of each request of this process."""
    sent, send = [], Gateways.send

    def recording(self, request, *more, **options):
        sent.append((request.method, request.path, threading.current_thread()))
        return send(self, request, *more, **options)
    monkeypatch.setattr(Gateways, "send", recording)
    return sent


@pytest.fixture
def start(fleet, tmp_path_factory):
    """Returns a function that starts a script in a new folder, beside the module `tasks`."""
    env = environment(MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY="ann-1", PYTHONPATH=PACKAGE)
    started = []

    def start(text, *words, tasks=TASKS, **variables):
        folder = tmp_path_factory.mktemp("script")
        (folder / "script.py").write_text(START + text)
        (folder / "tasks.py").write_text(tasks)
        started.append(subprocess.Popen([PYTHON, "-u", "script.py", *map(str, words)], cwd=folder, text=True,
                                        env=env | variables, stdout=subprocess.PIPE))
        return started[-1]
    yield start
    for process in started:
        process.kill()
        process.wait()
        process.stdout.close()


@pytest.fixture
def run(start):
    """Runs a script to its end, and returns the words that it has printed."""
    def run(*words, **more):
        process = start(*words, **more)
        printed, _ = process.communicate(timeout=300)
        assert process.returncode == 0
        return printed.split()
    return run
