# SPDX-License-Identifier: Apache-2.0
"""Programs written for the last release keep working: requests, messages, verbs, settings and names."""

import os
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

KEY = "of-its-time"  # an admin key, listed in client.keys


@pytest.fixture(params=versions.versions()[-1:], ids=lambda version: f"v{version.name}")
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
    path = with_intended_changes(os.path.join(version.folder, program), program, folder)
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
def test_the_clients_of_the_last_release_work_with_this_fleet(fleet, version, program, tmp_path):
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
@pytest.mark.parametrize("sender", versions.versions()[2:], ids=lambda version: f"v{version.name}")
def test_a_named_map_of_a_released_client_can_be_rerun(fleet, sender, tmp_path):
    """A named map is stored data. The recorded ones have no initializer."""
    def run(text, tree):
        return subprocess.check_output(["/usr/bin/python3", "-B", "-c", text], text=True, timeout=300, env={
            "MILLRACE_URL": fleet.gateways[0].url, "MILLRACE_API_KEY": KEY,
            "PYTHONPATH": os.path.join(tree, "clients", "python")})
    versions.extract(sender.commit, str(tmp_path))
    run(SEND_MAP, tmp_path)
    assert run(RERUN_MAP, REPOSITORY) == "Seed(value=3) 0kg -1kg\n"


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
