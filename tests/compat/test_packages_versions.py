# SPDX-License-Identifier: Apache-2.0
"""Release 0.3.0 runs the archives of today's packer, and its outdated builds are not reused."""

import subprocess

import builds
from old_daemons import released
from run_jobs import PYTHON, output, start_gateway

from harness import BUILD, eventually
from package_uploads import SITE, upload
from python_client import millrace
from scripted_gateway import gateway  # noqa: F401 (a fixture)
from wheels import make_venv, pack


@builds.needs_uv
def test_only_its_builds_of_requirements_are_reused(standing_servers, make_standing_fleet, tmp_path):
    fleet = builds.start_gateway(standing_servers, make_standing_fleet, tmp_path)
    with released(fleet):
        gateways = fleet.start_gateway(), fleet.gateways[0]
    with fleet.public, fleet.private:
        for form, count in ("requirements", 1), ("script", 2), ("lock", 2):
            path, key = f"/jobs/run?build={form}&reuse=1", builds.key("ann")
            jobs = {fleet.call("POST", path, one, data=b"#", headers=key).json()["id"] for one in gateways * 2}
            assert len(jobs) == count, form


@builds.needs_uv
def test_clients_build_on_its_gateway_after_a_new_one_has_listed_variants(
        private_servers, make_fleet, tmp_path, gateway):  # noqa: F811
    def balance(call):
        headers = {name: value for name, value in call.headers.items() if name not in ("Host", "Transfer-Encoding")}
        answer = fleet.call(call.command, call.path, old if "build=" in call.path else new, data=call.body(),
                            headers=headers)
        call.send(answer.status_code, answer.content, answer.headers.get("Content-Type", "text/plain"))
    fleet = builds.start_gateway(private_servers, make_fleet, tmp_path)
    fleet.start_worker(MILLRACE_KINDS="run")
    eventually(lambda: fleet.call("GET", "/environments").json()["environments"][0]["variants"], 60)
    with released(fleet):
        new, old = fleet.gateways[0], fleet.start_gateway()
    gateway.answers, url = [balance] * 1000, f"http://127.0.0.1:{gateway.server_address[1]}"
    (tmp_path / "requirements.txt").write_text("greet")
    with fleet.public, fleet.private:
        subprocess.run([f"{BUILD}/millrace", "run", "--packages", "requirements.txt", "--", "hi"], cwd=tmp_path,
                       env={"MILLRACE_URL": url, "MILLRACE_API_KEY": "ann", "HOME": str(tmp_path)},
                       input=b"", check=True, timeout=120)
        with millrace.Executor(url, "ann", packages=["greet"]) as executor:
            assert executor.submit(abs, -1).result(120) == 1
    assert ["abi=" in call.path for call in gateway.calls if "build=" in call.path] == [True, False] * 2


def test_its_worker_takes_links_and_scripts(standing_servers, make_standing_fleet, tmp_path):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path)
    with released(fleet):
        worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    venv, long = make_venv(tmp_path / "venv", python=PYTHON), "x" * 120
    (venv / SITE / long).write_text("print(7)")
    (venv / SITE / "pear.py").symlink_to(long)
    (venv / "bin/data").symlink_to(venv / SITE / long)
    (venv / "bin/show").write_text(f"#!{venv}/bin/python\nimport pear")
    assert output(fleet, "show", packages=upload(fleet, pack(venv, tmp_path / "packed"))).text == "7\n"
    worker.stop()
