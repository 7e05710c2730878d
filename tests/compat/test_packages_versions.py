# SPDX-License-Identifier: Apache-2.0
"""Release 0.3.0 runs the archives of today's packer."""

import pytest
import versions
from run_jobs import PYTHON, output, start_gateway

from package_uploads import SITE, upload
from wheels import make_venv, pack


def test_its_worker_takes_links_and_scripts(standing_servers, make_standing_fleet, tmp_path):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path)
    try:
        fleet.build = versions.programs(next(one for one in versions.versions() if one.name == "3"))
    except versions.NoHistory as error:
        pytest.skip(str(error))
    worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    venv, long = make_venv(tmp_path / "venv", python=PYTHON), "x" * 120
    (venv / SITE / long).write_text("print(7)")
    (venv / SITE / "pear.py").symlink_to(long)
    (venv / "bin/data").symlink_to(venv / SITE / long)
    (venv / "bin/show").write_text(f"#!{venv}/bin/python\nimport pear")
    assert output(fleet, "show", packages=upload(fleet, pack(venv, tmp_path / "packed"))).text == "7\n"
    worker.stop()
