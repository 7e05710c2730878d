# SPDX-License-Identifier: Apache-2.0
"""Clients of 0.4.0 read newer results with hidden files, links, removals and times, and newer clients read its own."""

import os
import subprocess
import sys

import pytest
import versions
from run_jobs import start_gateway

from collecting import tree
from harness import BUILD

LINE = "rm sent; echo shape > .zarray; echo 1 > x; ln -s x link; touch .RData"
SEND = f"fleet.map(os.system, [{LINE!r}], name='map', detach=True)"
READ = "assert list(fleet.attach('map')) == [0]"


@pytest.fixture
def old():
    try:
        return versions.programs(versions.numbered(4))
    except versions.NoHistory as error:
        pytest.skip(str(error))


@pytest.fixture
def fleet(servers, make_fleet, tmp_path):
    (tmp_path / "sent").touch()
    return start_gateway(servers, make_fleet, tmp_path)


def told(fleet, *words, **variables):
    variables.update(MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY="one", XDG_STATE_HOME=str(fleet.folder))
    ended = subprocess.run(words, cwd=fleet.folder, env=os.environ | variables, input="", capture_output=True,
                           text=True, check=False)
    assert ended.returncode == 0, ended.stderr
    return ended.stderr


@pytest.mark.parametrize("older", ["client", "worker"])
def test_a_run_has_the_files_that_it_had_in_0_4_0(old, fleet, older):
    client, fleet.build = (old, BUILD) if older == "client" else (BUILD, old)
    fleet.start_worker(MILLRACE_KINDS="run")
    text = told(fleet, f"{client}/millrace", "run", "--env", "sh", "--with", "sent", "--collect", "out", "--",
                "sh", "-c", LINE)
    assert tree(fleet.folder / "out") == {"x": "1", "link": "-> x"}
    assert (".RData" in text) == (older == "client")


def test_its_python_client_names_what_it_leaves_out_of_a_newer_map(old, fleet):
    def python(root, code):
        start = "import millrace, os\nwith millrace.Executor(env='python3', files=['sent'], collect='out') as fleet: "
        return told(fleet, sys.executable, "-c", start + code, PYTHONPATH=f"{root}/clients/python")
    fleet.build = old
    fleet.start_worker(MILLRACE_KINDS="run")
    python(versions.REPOSITORY, SEND)
    assert "are not collected" in python(versions.tree(versions.numbered(4)), READ)
    assert tree(fleet.folder / "out") == {"x": "1"}
    assert ".RData" in python(versions.REPOSITORY, READ)
    assert tree(fleet.folder / "out") == {"x": "1", "link": "-> x", ".zarray": "shape"}


@pytest.mark.parametrize("older", ["client", "gateway", "worker"])
def test_times_logs_and_temporary_files_beside_0_4_0(old, fleet, older):
    def run(line):
        return told(fleet, "sh", "-c", '"$@" || true', "sh", f"{old if older == 'client' else BUILD}/millrace", "run",
                    "--env", "sh", "--with", "sent", "--with", "newer", "--collect", "out", "--", "sh", "-c", line)
    fleet.build = old
    if older == "gateway":
        fleet.start_gateway()
        fleet.gateways.reverse()
    fleet.build = old if older == "worker" else BUILD
    fleet.start_worker(MILLRACE_KINDS="run")
    os.utime(fleet.folder / "sent", (0, 1_600_000_000))
    (fleet.folder / "newer").touch()
    text = run("find newer -newer sent > a; touch -d yesterday b; touch /tmp/left")
    out = fleet.folder / "out"
    assert ("not kept: /tmp/left" in text) == (older == "gateway")
    if older == "gateway":
        assert tree(out)["a"] == "newer"
    if older != "client":
        assert (out / "b").stat().st_mtime < (out / "a").stat().st_mtime
    assert ("row 42" in run("echo row $((6 * 7)) > log; false")) == (older != "worker")
    assert tree(out).keys() == {"a", "b"}
