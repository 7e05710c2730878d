# SPDX-License-Identifier: Apache-2.0
"""Programs written for a released version keep working: requests, messages, verbs, settings and names."""

import os
import re
import subprocess
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import intended_changes  # noqa: E402
import interface  # noqa: E402
import recording  # noqa: E402
import stored  # noqa: E402
import versions  # noqa: E402
from harness import BUILD, REPOSITORY, eventually  # noqa: E402

WHAT_TO_DO = """

Other people's programs may rely on this. If users gain by the change, list it in tests/compat/intended_changes.py, and
give its upgrade step in CHANGELOG.md. docs/reference/compatibility.md has the rules."""

KEY = "of-its-time"  # an admin key, listed in each version's client.keys


@pytest.fixture(params=versions.versions(), ids=lambda version: f"v{version.name}")
def version(request):
    return request.param


@pytest.fixture
def fleet(make_fleet, standing_servers, version):
    """A fleet with each setting of the version at that version's default, except addresses. The queues are kept between
    tests."""
    standing_servers.empty()
    old = recording.read_json(os.path.join(version.folder, "interface.json"))["settings"]
    settings = {name: row["default"] for name, row in old.items()
                if row["default"] and row["unit"] not in ("url", "port")}
    fleet = make_fleet(standing_servers, **settings, **stored.settings(version.folder))
    gateway = fleet.start_gateway(wait=False, MILLRACE_CALLBACK_HOSTS="127.0.0.1",
                                  MILLRACE_API_KEY_FILE=os.path.join(version.folder, "client.keys"))
    gateway.wait_ready(60)
    fleet.start_worker(MILLRACE_SLOTS=2)
    eventually(lambda: standing_servers.store().zcard("workers"), what="the worker's first beat")
    return fleet


def with_intended_changes(path, name, folder):
    """Returns the program's path, or that of a copy adapted to the intentional changes."""
    if name not in intended_changes.PROGRAMS:
        return path
    with open(path, encoding="utf-8") as file:
        text = file.read()
    for old, new in intended_changes.PROGRAMS[name].items():
        assert text.count(old) == 1
        text = text.replace(old, new)
    copy = folder / "program"
    copy.write_text(text, encoding="utf-8")
    return str(copy)


def run_program(fleet, version, program, folder, client, sources):
    """`client` is the folder with the program `millrace`; `sources` is the tree with the Python package."""
    path = with_intended_changes(os.path.join(version.folder, program), f"v{version.name}/{program}", folder)
    env = {**os.environ, "MILLRACE_URL": fleet.gateways[0].url, "MILLRACE_AMQP_URL": fleet.servers.amqp_url,
           "MILLRACE_API_KEY": KEY, "PATH": f"{client}:{os.environ['PATH']}",
           "PYTHONPATH": os.path.join(sources, "clients", "python"), "XDG_CACHE_HOME": str(folder / "cache")}
    interpreter = "/usr/bin/python3" if program.endswith(".py") else "/bin/sh"
    ended = subprocess.run([interpreter, path], env=env, cwd=folder, capture_output=True, text=True, timeout=600)
    assert ended.returncode == 0, ended.stdout + ended.stderr + WHAT_TO_DO
    fleet.assert_adds_up(fleet.start_gateway())


@pytest.mark.parametrize("program", ["client.py", "client.sh"])
def test_a_program_written_for_the_version_works(fleet, version, program, tmp_path):
    run_program(fleet, version, program, tmp_path, BUILD, REPOSITORY)


@pytest.mark.part("packages")
@pytest.mark.parametrize("program", ["client.py", "client.sh"])
@pytest.mark.parametrize("version", versions.versions()[1:], indirect=True, ids=lambda version: f"v{version.name}")
def test_the_clients_of_the_last_release_work_with_this_fleet(fleet, version, program, tmp_path):
    """Also those of each earlier release since 0.2.0."""
    run_program(fleet, version, program, tmp_path, versions.programs(version), versions.tree(version))


SEND_MAP = """
import dataclasses, millrace, os
@dataclasses.dataclass
class Seed:
    value: int
def fit(seed):
    return os._exit(9) if seed.value < 0 else Seed(6 // seed.value)
def prepare():
    global UNIT
    UNIT = "kg"
millrace.Executor(env="python3", initializer=prepare).map(fit, map(Seed, [2, 0, -1]), name="fits", detach=True)
"""
RERUN_MAP = """
import millrace
UNIT = ""
print(*millrace.Executor().attach("fits").rerun(lambda seed: f"{seed.value}{UNIT}"))
"""


@pytest.mark.part("packages")
@pytest.mark.parametrize("version", versions.versions()[2:], indirect=True, ids=lambda version: f"v{version.name}")
def test_a_released_client_and_this_one_rerun_each_others_named_maps(fleet, version, tmp_path):
    def run(text, tree):
        return subprocess.check_output(["/usr/bin/python3", "-B", "-c", text], text=True, timeout=300, env={
            "MILLRACE_URL": fleet.gateways[0].url, "MILLRACE_API_KEY": KEY,
            "PYTHONPATH": os.path.join(tree, "clients", "python")})
    versions.extract(version.commit, str(tmp_path))
    run(SEND_MAP, tmp_path)
    assert run(RERUN_MAP, REPOSITORY) == run(RERUN_MAP, tmp_path) == "Seed(value=3) 0kg -1kg\n"
    run(SEND_MAP, REPOSITORY)
    unit = "kg" if version.is_since(4) else "(kg)?"  # 0.3.0 inherits no initializer, but may get a process that ran it
    assert re.fullmatch(rf"Seed\(value=3\) 0{unit} -1{unit}\n", run(RERUN_MAP, tmp_path))


NEW_CLIENT = """
import numpy, millrace, sys
with millrace.Executor(env="python3") as fleet:
    assert list(fleet.map(abs, range(-500, 0))) == list(range(500, 0, -1))
    table = fleet.submit(numpy.multiply, fleet.put(numpy.ones(100_000)), 2)
    assert fleet.submit(numpy.sum, table).result() == 200_000
    assert type(fleet.submit(divmod, 1, 0).exception()) is ZeroDivisionError
    try:
        named = fleet.map(divmod, [1, 1], [0, 1], name="old", detach=True)
    except millrace.MillraceError as error:
        assert sys.argv[1] == "gateway and worker" and "upgrade the fleet" in str(error), error
    else:
        assert sys.argv[1] == "worker" and list(named.rerun(max)) == [1, (1, 0)]
"""


@pytest.mark.part("packages")
@pytest.mark.parametrize("old", ["gateway and worker", "worker"])
def test_the_new_executor_works_with_a_fleet_of_version_2(make_fleet, standing_servers, old):
    version = versions.numbered(2)
    standing_servers.empty()
    fleet = make_fleet(standing_servers, **stored.settings(version.folder))
    fleet.build = versions.programs(version) if "gateway" in old else BUILD
    gateway = fleet.start_gateway(MILLRACE_API_KEY_FILE=os.path.join(version.folder, "client.keys"))
    fleet.build = versions.programs(version)
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    subprocess.run(["/usr/bin/python3", "-c", NEW_CLIENT, old], check=True, timeout=300, env={
        "MILLRACE_URL": gateway.url, "MILLRACE_API_KEY": KEY, "PYTHONDONTWRITEBYTECODE": "1",
        "PYTHONPATH": os.path.join(REPOSITORY, "clients", "python")})


@pytest.mark.part("packages")
def test_a_worker_of_version_2_does_not_run_a_job_without_its_variables(make_fleet, standing_servers):
    version = versions.numbered(2)
    standing_servers.empty()
    fleet = make_fleet(standing_servers, **stored.settings(version.folder))
    fleet.start_gateway(MILLRACE_API_KEY_FILE=os.path.join(version.folder, "client.keys"))
    fleet.build = versions.programs(version)
    fleet.start_worker(MILLRACE_KINDS="run")
    key = {"Authorization": f"Bearer {KEY}"}
    job = fleet.call("POST", "/jobs/run?arg=true&set=TOKEN=s3cret", headers=key).json()["id"]
    record = fleet.call("GET", f"/jobs/{job}?wait=50", headers=key)
    assert (record.json()["state"], record.json()["error"]["code"]) == ("failed", "bad-parameter")
    assert "s3cret" not in record.text + str([*fleet.logs()])


def test_every_name_of_the_version_still_exists_with_the_same_meaning(fleet, version):
    old = recording.read_json(os.path.join(version.folder, "interface.json"))
    gateway = interface.Gateway(fleet.gateways[0].url, KEY)
    breaks = interface.breaks(old, interface.of(REPOSITORY, BUILD, gateway, old))
    breaks = [each for each in breaks if each not in intended_changes.INTERFACE]
    assert not breaks, f"Since version {version.name}:\n" + "\n".join(breaks) + WHAT_TO_DO


def test_interface_comparison_reports_missing_names_and_changed_meanings():
    old = {"calls": {"GET /jobs": ["limit", "state"], "GET /stats": []}, "metrics": {"a": "GAUGE", "b": "COUNTER"},
           "verbs": {"ls": {"limit": {"letter": "l", "value": True}}},
           "settings": {"A": {"read by": "API", "type": "INT", "least": "1", "most": "9", "default": "5", "unit": "s"}}}
    new = {"calls": {"GET /jobs": ["limit", "after"]}, "metrics": {"a": "GAUGE", "b": "GAUGE", "c": "GAUGE"},
           "verbs": {"ls": {"limit": {"letter": "n", "value": True}}, "new": {}},
           "settings": {"A": {**old["settings"]["A"], "read by": "BOTH", "least": "0", "most": "8", "default": "6"}}}
    assert interface.breaks(old, old) == []
    assert interface.breaks(old, new) == [
        "GET /jobs: the parameter state is missing", "calls: GET /stats is missing", "metrics: b was COUNTER, is GAUGE",
        "millrace ls: --limit was {'letter': 'l', 'value': True}, is {'letter': 'n', 'value': True}",
        "setting A: its default was 5, is 6", "setting A: took 1 to 9, takes 0 to 8"]
