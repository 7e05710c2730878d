# SPDX-License-Identifier: Apache-2.0
"""The fleet that the guest works for: `millrace up --share` without workers, on a host of a lab.

It runs outside the guest, where RabbitMQ would take minutes to start.
"""

import json
from types import SimpleNamespace

import run_jobs
from fleet.access import token_file
from harness import TERMINAL, Fleet
from lab import CHECKOUT, HOME
from network import inside
from virtual_machine import SECONDS

PORT = 26000
LISTS = {"environments": json.dumps({"python3": {"interpreter": "/usr/bin/python3", "modules": ["cloudpickle"]}}),
         "commands": json.dumps({"upper": {"argv": ["/usr/bin/tr", "a-z", "A-Z"]}})}
# The servers measure the first two in real time, but the clock of a busy guest is slow.
SETTINGS = {"MILLRACE_HEARTBEAT_SECONDS": 60, "MILLRACE_LEASE_SECONDS": 600, "MILLRACE_BACKOFF_BASE_SECONDS": 1}
SHORT_LEASE = 30  # for tests that wait for its end. They must not count attempts


class HeadFleet(Fleet):
    """Has the calls of a Fleet, with the owner's key. `host` is its LabHost, with which it ends."""

    def __init__(self, host):
        super().__init__(None, host.folder)
        for name, text in LISTS.items():
            host.write(f"{name}.json", text)
        host.sh(f"millrace up --share={host.address} --port {PORT} --workers 0 --detach", **SETTINGS,
                **{f"MILLRACE_{name.upper()}_FILE": f"{HOME}/{name}.json" for name in LISTS})
        self.host, self.url, self.data = host, f"https://{host.address}:{PORT}", host.home / ".millrace/fleet"
        self.token = token_file.decode((self.data / "token").read_bytes(), "the token")
        self.key = (self.data / "owner-key").read_text().strip()
        self.use_gateway(self.url)
        host.env.update(MILLRACE_URL=self.url, MILLRACE_API_KEY=self.key, PYTHONPATH=f"{CHECKOUT}/clients/python",
                        MILLRACE_TLS_GATEWAY_CA_FILE=f"{HOME}/.millrace/fleet/tls/authority.pem")

    def use_gateway(self, url):
        self.gateways = [SimpleNamespace(url=url)]

    def call(self, method, path, gateway=None, **more):
        more.update(headers={"Authorization": f"Bearer {self.key}"}, verify=str(self.data / "tls/authority.pem"),
                    proxies={"no_proxy": f"{self.host.address}/24"}, timeout=SECONDS)
        with inside(self.host):
            return super().call(method, path, gateway, **more)

    def start(self, line, **params):
        """Submits a line of bash, and returns the job's id."""
        answer = run_jobs.submit(self, "bash", "-c", line, **params)
        assert answer.status_code == 202, answer.text
        return answer.json()["id"]

    def ended(self, job, state="completed"):
        record = self.wait_end(job, SECONDS)
        assert record["state"] == state, json.dumps(record)
        return record

    def output(self, job):
        self.ended(job)
        return self.result(job).text

    def reset(self):
        """Cancels the jobs that a test has left."""
        self.use_gateway(self.url)
        for job in self.call("GET", "/jobs").json()["jobs"]:
            if job["state"] not in TERMINAL:
                self.call("DELETE", f"/jobs/{job['id']}")
