# SPDX-License-Identifier: Apache-2.0
"""Release 0.3.0 runs the archives of today's packer, and its outdated builds are not reused."""

import builds
import pytest
import versions
from run_jobs import PYTHON, output, start_gateway

from package_uploads import SITE, upload
from wheels import make_venv, pack


@pytest.fixture
def released():
    try:
        return versions.programs(next(one for one in versions.versions() if one.name == "3"))
    except versions.NoHistory as error:
        pytest.skip(str(error))


@builds.needs_uv
def test_only_its_builds_of_requirements_are_reused(standing_servers, make_standing_fleet, tmp_path, released):
    fleet = builds.start_gateway(standing_servers, make_standing_fleet, tmp_path)
    fleet.build = released
    gateways = fleet.start_gateway(), fleet.gateways[0]
    with fleet.public, fleet.private:
        for form, count in ("requirements", 1), ("script", 2), ("lock", 2):
            path, key = f"/jobs/run?build={form}&reuse=1", builds.key("ann")
            jobs = {fleet.call("POST", path, one, data=b"#", headers=key).json()["id"] for one in gateways * 2}
            assert len(jobs) == count, form


def test_its_worker_takes_links_and_scripts(standing_servers, make_standing_fleet, tmp_path, released):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path)
    fleet.build = released
    worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    venv, long = make_venv(tmp_path / "venv", python=PYTHON), "x" * 120
    (venv / SITE / long).write_text("print(7)")
    (venv / SITE / "pear.py").symlink_to(long)
    (venv / "bin/data").symlink_to(venv / SITE / long)
    (venv / "bin/show").write_text(f"#!{venv}/bin/python\nimport pear")
    assert output(fleet, "show", packages=upload(fleet, pack(venv, tmp_path / "packed"))).text == "7\n"
    worker.stop()
