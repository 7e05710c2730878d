# SPDX-License-Identifier: Apache-2.0
"""`up --share` renews its certificate, and reports one that is refused.
tests/unit/launcher/test_authority.py has their form."""

import ssl

import pytest

from harness import eventually
from lab import CHECKOUT, PROGRAMS, open_lab
from network import inside

UP = "up --share --workers 0 --data data"
# The launcher, for which two years have passed once the file `later` exists.
WITH_A_CLOCK = """
import os, sys, time, types
from fleet import cli
from fleet.access import authority
authority.time = types.SimpleNamespace(time=lambda: time.time() + 730 * 86400 * os.path.exists("later"))
sys.exit(cli.main(sys.argv[1:]))
"""


@pytest.fixture
def desk(tmp_path):
    with open_lab(["desk"], tmp_path) as lab:
        yield lab.machines[0]


@pytest.mark.not_core
def test_a_running_gateway_gets_a_new_certificate_that_the_token_accepts(desk):
    def served():
        with inside(desk):
            return ssl.get_server_certificate(("127.0.0.1", 8080))

    desk.write("launcher.py", WITH_A_CLOCK)
    desk.start(f"python3 launcher.py {UP}", PYTHONPATH=f"{CHECKOUT}/launcher",
               MILLRACE_BUILD=PROGRAMS).wait_for("ready: ")
    first = served()
    desk.write("later", "")
    eventually(lambda: served() != first, 60, every=0.5)
    assert "token" not in desk.start("millrace join --token @data/token --slots 1").wait_for("joined").output()


def test_a_refused_certificate_ends_the_start_with_its_cause(desk):
    desk.write("launcher.py", WITH_A_CLOCK.replace("sys.exit", "authority.BACKDATED_DAYS = -2\nsys.exit"))
    done = desk.try_sh(f"python3 launcher.py {UP}", PYTHONPATH=f"{CHECKOUT}/launcher", MILLRACE_BUILD=PROGRAMS)
    assert done.returncode == 1 and "is refused: certificate is not yet valid" in done.stderr, done
