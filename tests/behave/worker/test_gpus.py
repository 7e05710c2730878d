# SPDX-License-Identifier: Apache-2.0
"""Each program gets its worker's CUDA_VISIBLE_DEVICES. Runs in place are in test_in_place_workers.py. Needs no GPU."""

import json

import pytest

import command_jobs
from run_jobs import PYTHON, output, python, start_gateway

NAME = "CUDA_VISIBLE_DEVICES"
SHOW = ["/bin/sh", "-c", f"printenv {NAME} || echo all"]


@pytest.mark.not_core(but=["2,3"])
@pytest.mark.parametrize("given", ["2,3", "", None])
def test_program__gets_the_workers_gpus_or_some_of_them(servers, make_fleet, tmp_path, monkeypatch, given):
    monkeypatch.delenv(NAME, raising=False)
    (tmp_path / "commands.json").write_text(json.dumps({
        "plain": {"argv": SHOW}, "pinned": {"argv": SHOW, "environment": {NAME: "0"}}}))
    fleet = start_gateway(servers, make_fleet, tmp_path, MILLRACE_COMMANDS_FILE=tmp_path / "commands.json")
    fleet.start_worker(MILLRACE_KINDS="command,run", **({} if given is None else {NAME: given}))
    own = "all" if given is None else given
    assert command_jobs.output(fleet, "plain").text == output(fleet, *SHOW).text == f"{own}\n"
    assert python(fleet, f"import os; print(os.environ.get('{NAME}', 'all'))") == f"{own}\n"
    assert command_jobs.output(fleet, "pinned").text == ("0\n" if given is None else f"{own}\n")
    for asked in "3", "3,2", "", "-1", "2,0", "23":
        is_allowed = given is None or set(asked.split(",")) <= {*given.split(","), "", "-1"}
        assert output(fleet, *SHOW, set=f"{NAME}={asked}").text == f"{asked if is_allowed else own}\n"


@pytest.mark.not_core
def test_preloaded_module__sees_the_workers_gpus_on_import(servers, make_fleet, tmp_path):
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib/early.py").write_text(f"import os\nGPUS = os.environ.get('{NAME}')\n")
    (tmp_path / "own.json").write_text(json.dumps({"python3": {
        "interpreter": PYTHON, "modules": ["early"], "environment": {"PYTHONPATH": str(tmp_path / "lib")}}}))
    fleet = start_gateway(servers, make_fleet, tmp_path)
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_ENVIRONMENTS_FILE=tmp_path / "own.json", **{NAME: "2"})
    assert python(fleet, "import sys; print(sys.modules['early'].GPUS)") == "2\n"
