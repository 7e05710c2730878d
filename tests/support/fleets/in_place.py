# SPDX-License-Identifier: Apache-2.0
"""A fleet whose owner, with the key `one`, runs jobs in place from a shell. The key `two` is another user's."""

import hashlib
import json
import os
import subprocess

from cli import environment
from harness import BUILD, eventually, patience

OWNER, OTHER = ({"Authorization": f"Bearer {key}"} for key in ("one", "two"))


def start_gateway(servers, make_fleet, folder, **settings):
    (folder / "keys").write_text("".join(f"{name}:{hashlib.sha256(key).hexdigest()}\n"
                                         for name, key in (("local", b"one"), ("bob", b"two"))))
    (folder / "environments").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    fleet = make_fleet(servers, MILLRACE_PROGRAM_KEY_FILE=folder / "keys", TMPDIR=folder, MILLRACE_UNFIT_SECONDS=0,
                       MILLRACE_ENVIRONMENTS_FILE=folder / "environments", MILLRACE_BACKOFF_BASE_SECONDS=1,
                       MILLRACE_KINDS="run", XDG_STATE_HOME=folder / "state", **settings)
    fleet.state = folder / "state"
    fleet.start_gateway()
    return fleet


def start_willing(fleet, **settings):
    worker = fleet.start_worker(MILLRACE_IN_PLACE=1, **settings)
    eventually(lambda: fleet.call("GET", "/environments").json().get("in_place"), 60)
    return worker


class Shell:
    """The owner's bash, in a new folder."""

    def __init__(self, fleet, folder):
        folder.mkdir()
        self.fleet, self.folder = fleet, folder
        self.env = environment(MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY="one", XDG_STATE_HOME=fleet.state,
                               PATH=f"{BUILD}:{os.environ['PATH']}")
        self._older = set()
        self._older = self.vouchers()

    def __call__(self, line, status=0):
        done = subprocess.run(["bash", "-ec", line], cwd=self.folder, env=self.env, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, timeout=180 * patience(), check=False)
        assert done.returncode == status, (line, done.stdout, done.stderr)
        return done

    def detach(self, script, options=""):
        """Starts a sweep with one run of this script, and returns the job's record."""
        (self.folder / "job.sh").write_text(script)
        group = self(f"millrace sweep --in-place --detach {options} -- bash job.sh ::: only").stdout.strip()
        return self.fleet.call("GET", f"/jobs?group={group}").json()["jobs"][0]

    def words(self, name):
        path = self.folder / name
        return path.read_text().split() if path.exists() else []

    def vouchers(self):
        return set(self.fleet.state.glob("millrace/in-place/*/voucher")) - self._older

    def await_why(self, job, text):
        def says():
            assert text in self.fleet.call("GET", f"/jobs/{job['id']}/why").json()["says"]
            return True
        eventually(says, 60, every=0.1)
