# SPDX-License-Identifier: Apache-2.0
"""Executor(collect=) loses no file on a worker of release 0.3.0: the client sends the code that collects."""

import hashlib
import json
import os
import sys

import pytest
from old_daemons import released

from collecting import tree
from lacking import LANDLOCK, lacking
from python_client import millrace


@pytest.mark.skipif(LANDLOCK < 1, reason="this kernel has no Landlock")
def test_its_worker_returns_the_files_of_calls(fleet, tmp_path, monkeypatch):
    """Without namespaces, because the other tests of collect= have them."""
    environments, keys = tmp_path / "environments.json", tmp_path / "keys"
    environments.write_text(json.dumps({"python3": {"interpreter": sys.executable}}))
    keys.write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    gateway = fleet.start_gateway(MILLRACE_ENVIRONMENTS_FILE=environments, MILLRACE_PROGRAM_KEY_FILE=keys)
    with released(fleet):
        fleet.start_worker(MILLRACE_ENVIRONMENTS_FILE=environments, MILLRACE_KINDS="run", within=lacking("namespaces"))
    with millrace.Executor(gateway.url, "one", collect=tmp_path / "out") as executor:
        assert executor.submit(os.system, "echo 1 > x").result() == 0
    assert tree(tmp_path / "out") == {"x": "1"}
