# SPDX-License-Identifier: Apache-2.0
"""A fleet for the tests of millrace.Pool, joblib and Dask."""

import hashlib
import json

from cli import environment
from python_client import PACKAGE

PYTHON = "/usr/bin/python3"


def start_fleet(fleet_maker, servers, folder, python, slots):
    """Returns a fleet for this interpreter. Its attribute `client` has the variables that a client needs."""
    (folder / "environments.json").write_text(json.dumps({"python3": {"interpreter": python}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    fleet = fleet_maker(servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                        MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.start_gateway()
    for count in slots:
        fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=count)
    fleet.client = environment(MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY="one", PYTHONPATH=PACKAGE,
                               OPENBLAS_NUM_THREADS=1)
    return fleet
