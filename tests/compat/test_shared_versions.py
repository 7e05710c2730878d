# SPDX-License-Identifier: Apache-2.0
"""A shared fleet of a released version is upgraded, and keeps its folder, token and invitations.

The folder and an invitation have keys, and a job in place belongs to its machine. So they are not recorded: the
version's own programs make them here.
"""

import json
import os

import pytest

import versions
from cli import REFUSED
from harness import eventually
from lab import HOME, open_lab

from fleet.join import FIRST_OF_FORMAT

LAST = versions.versions()[-1]  # only its client must work with this fleet
DATA = ".millrace/fleet"
UP = "millrace up --workers 0 --detach"
JOIN = "millrace join --token @token --slots 1"
SWEEP = "millrace sweep --with table --with count.sh --collect out {} -- sh count.sh {{1}} ::: {}"
SMALL_PROGRAMS = {"MILLRACE_PROGRAM_MAX": "8192"}  # so that the table is sent as data


def since(number):
    return pytest.mark.parametrize("version", [one for one in versions.versions() if one.is_since(number)],
                                   ids=lambda one: f"v{one.name}")


@pytest.fixture
def lab(version, tmp_path):
    with open_lab(["desk", "node"], tmp_path, opt={"old": os.path.dirname(versions.programs(version))}) as lab:
        yield lab


@pytest.fixture
def old(version):
    """Returns the same line for the released programs. They are built outside their sources, and find no launcher."""
    launcher = "launcher/fleet" if version.is_since(5) else "tools/fleet"

    def released(line):
        is_launcher = line.split()[1] in ("up", "join", "invite")
        program = f"python3 -X millrace=/opt/old/bin /opt/old/source/{launcher}"
        return line.replace("millrace", program if is_launcher else "/opt/old/bin/millrace", 1)
    return released


@pytest.mark.part("packages")
@since(4)
def test_folder_and_token_outlast_an_upgrade(lab, version, old):
    desk, node = lab.machines
    desk.sh(old(f"{UP} --share={desk.address}"), **SMALL_PROGRAMS)
    kept = {name: (desk.home / DATA / name).read_text() for name in ("token", "owner-key", "tls/authority.pem")}
    node.write("token", kept["token"])
    desk.write("table", "row\n" * 5000)
    desk.write("count.sh", 'echo "$1" $(wc -l < table) > count')
    before, now = (desk.sh(line).split()[-1] for line in (old("millrace version"), "millrace version"))

    def fleet_version():
        return json.loads(desk.sh(f"curl -sSK {DATA}/curlrc https://localhost:8080/healthz"))["version"]

    def collected(line):
        return desk.sh(f"rm -rf out && {line} && cat out/*").strip()

    not_upgraded = node.start(old(JOIN)).wait_for("joined https")
    if [0, int(version.name)] < FIRST_OF_FORMAT:
        assert "upgrade the fleet first" in node.try_sh(JOIN).stderr
    assert fleet_version() == before
    assert collected(old(SWEEP.format("", "first"))) == "first 5000"
    not_upgraded.terminate()
    assert not_upgraded.exit_status() == 0
    desk.sh(old(SWEEP.format("--name waiting --detach", "second")))

    desk.sh(f"millrace down && {UP} --share={desk.address}", **SMALL_PROGRAMS)
    assert fleet_version() == now
    assert {name: (desk.home / DATA / name).read_text() for name in kept} == kept
    said = node.start(JOIN).wait_for("joined https").output()
    assert "the fleet has" not in said and "token" not in said
    assert collected("millrace results waiting --wait --collect out") == "second 5000"
    if version == LAST:
        assert collected(old(SWEEP.format("", "third"))) == "third 5000"
    desk.sh("millrace audit")


@pytest.mark.part("packages")
@since(5)
def test_an_invitation_and_a_waiting_job_in_place_outlast_an_upgrade(lab, version, old):
    desk, node = lab.machines
    ann = {"MILLRACE_API_KEY": "@ann.invitation"}
    desk.sh(old(f"millrace up --workers 0 --detach --in-place --share={desk.address}"))
    desk.sh(old("millrace invite ann"))
    node.write("ann.invitation", (desk.home / "ann.invitation").read_text())
    node.sh(old("millrace sweep --name hers --detach -- echo {1} ::: invited"), **ann)
    desk.write("job.sbatch", 'echo "$SLURM_ARRAY_TASK_ID $UNIT" > "$SLURM_ARRAY_TASK_ID.txt"; pwd\n')
    desk.sh("mkdir study && cd study && umask 027 && " +
            old("millrace sweep --in-place --name mine --detach --array 1-2 -- bash ../job.sbatch"), UNIT="kg")
    private_files = desk.home / ".local/state/millrace/in-place"
    assert list(private_files.glob("*/voucher")) and not list(desk.home.glob("study/*"))

    desk.sh(f"millrace down && millrace up --workers 1 --detach --in-place --share={desk.address}")
    assert desk.sh("millrace results mine --wait") == f"{HOME}/study\n" * 2
    assert desk.sh("cat study/*; stat -c %a study/1.txt") == "1 kg\n2 kg\n640\n"
    assert not list(private_files.glob("*/voucher"))

    assert node.sh("millrace results hers --wait", **ann) == "invited\n"
    if version == LAST:
        assert node.sh(old("millrace run -- echo again"), **ann) == "again\n"
    assert node.try_sh("millrace run --in-place -- true", **ann).returncode == REFUSED
    desk.sh("millrace invite ann --revoke")
    eventually(lambda: "401" in node.try_sh("millrace ls", **ann).stderr, 60, every=0.5)
    desk.sh("millrace audit")
