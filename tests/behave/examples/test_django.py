# SPDX-License-Identifier: Apache-2.0
"""examples/django with the newest Django, PostgreSQL and two processes of Gunicorn, on a fleet of `up`."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
import requests

from harness import REPOSITORY, eventually, free_port
from local import Local, environment
from python_client import PACKAGE
from receiver import Receiver
from suite import conda

pytestmark = [pytest.mark.part("systems"), pytest.mark.skipif(not conda.is_available(), reason="no micromamba"),
              pytest.mark.xdist_group("django")]


class Site:
    def __init__(self, folder, database, service):
        self.bin, self.folder, self.database = conda.install("django", "psycopg", "postgresql", "gunicorn",
                                                             "cloudpickle") / "bin", folder / "site", database
        shutil.copytree(f"{REPOSITORY}/examples/django", self.folder)
        (folder / "media").mkdir()
        path, self.url, self.server = f"{self.bin}:{os.environ['PATH']}", f"http://127.0.0.1:{free_port()}", None
        self.fleet = Local(folder / "data", "--workers", "1", "--slots", "2", "--network", "--folder",
                           str(folder / "media"), PATH=path)
        self.env = environment() | {
            "PATH": path, "PYTHONPATH": str(PACKAGE), "MILLRACE_URL": self.fleet.url, "SITE_SECRET": "made up " * 8,
            "XDG_CONFIG_HOME": self.fleet.data + ".config", "SITE_MEDIA": str(folder / "media"), "PGUSER": "site",
            "PGHOST": "127.0.0.1", "PGPORT": str(free_port()), "SITE_SERVICE": service.url}

    def postgres(self, *words):
        """It refuses to run as root, and the checkout may be closed to other users."""
        as_user = ["unshare", "--map-user=1", "--map-group=1"] * (os.geteuid() == 0)
        subprocess.run([*as_user, self.bin / "pg_ctl", "-D", self.database, "-s", "-l", f"{self.database}.log", *words],
                       env=self.env, check=True)

    def manage(self, verb):
        subprocess.run([self.bin / "python", "manage.py", verb], cwd=self.folder, env=self.env, check=True)

    def deploy(self):
        self.stop()
        self.server = subprocess.Popen([self.bin / "gunicorn", "site_config.wsgi", "--workers=2",
                                        "--bind", self.url.removeprefix("http://")], cwd=self.folder, env=self.env)
        eventually(self._answers, 60)

    def _answers(self):
        try:
            return requests.get(f"{self.url}/reports/0", timeout=60).status_code == 404
        except requests.ConnectionError:
            return False

    def stop(self):
        if self.server:
            self.server.terminate()
            self.server.wait()

    def post(self, path, numbers=b""):
        answer = requests.post(self.url + path, files={"numbers": numbers}, timeout=120)
        assert answer.status_code == 202, answer.text
        return answer.json()

    def end_of(self, made):
        def ended():
            task = requests.get(f"{self.url}/tasks/{made['task']}", timeout=120).json()
            return task["state"] in ("completed", "failed") and task
        return eventually(ended, 180)

    def report(self, made):
        return requests.get(f"{self.url}/reports/{made['report']}", timeout=60).json()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Receiver(503, 503) as service, tempfile.TemporaryDirectory() as database:
        made = Site(tmp_path_factory.mktemp("django"), Path(database, "data"), service)
        made.postgres("init", "-o", "--username=site --no-sync --encoding=UTF8")
        made.postgres("start", "-o", "-k ''")
        try:
            made.manage("test")  # no fleet runs yet
            made.manage("migrate")
            made.deploy()
            made.fleet.up()
            yield made
        finally:
            made.stop()
            made.fleet.end()
            made.postgres("stop", "-m", "immediate")


@pytest.mark.parametrize("path", ["/reports", "/reports/in-parts"])
def test_an_upload_becomes_a_stored_report(site, path):
    made = site.post(path, b"1\n" * 2_000_000)  # Django keeps this much in a file
    assert site.end_of(made) == {"state": "completed", "error": None, "value": 2e6}
    assert site.report(made) == {"total": 2e6, "summary": "total: 2e+06\n"}


def test_a_failing_service_is_reached_at_the_third_attempt(site):
    made = site.post("/reports", b"1")
    assert site.end_of(site.post(f"/reports/{made['report']}/announce"))["value"] == 3


def test_a_pipeline_stops_when_a_part_raises(site):
    made = site.post("/reports/in-parts", b"1 2 12EUR 4")
    assert site.end_of(made)["state"] == "failed" and site.report(made)["total"] is None


def test_warm_processes_outlast_a_restart_of_the_database(site):
    assert site.end_of(site.post("/reports", b"1"))["value"] == 1
    site.postgres("restart", "-m", "fast", "-o", "-k ''")
    for made in [site.post("/reports", b"2") for _ in range(4)]:
        assert site.end_of(made)["value"] == 2 and site.fleet.job(made["task"])["attempt"] == 1


def test_calls_that_wait_during_a_deployment_run_their_own_code(site):
    assert requests.post(f"{site.fleet.url}/kinds/run/pause", timeout=60).ok
    before, tasks = site.post("/reports", b"5"), site.folder / "reports/tasks.py"
    tasks.write_text(tasks.read_text().replace("sum(map(float, lines))", "100 * sum(map(float, lines))"))
    site.deploy()
    after = site.post("/reports", b"5")
    assert requests.post(f"{site.fleet.url}/kinds/run/resume", timeout=60).ok
    assert [site.end_of(made)["value"] for made in (before, after)] == [5, 500]
