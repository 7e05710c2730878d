# SPDX-License-Identifier: Apache-2.0
"""`up` and `down` on a data folder that another host may be using. The tests edit the file that names that host."""

import json
import shutil
from pathlib import Path

import pytest

from fleet.folder import Folder, Refused
from local import run

OTHER_MACHINE = {"name": "login-2", "boot": "another"}
OTHER_CONTAINER = {"name": "login-2", "namespace": "another"}


@pytest.fixture
def started_on(tmp_path):
    folder = Folder(tmp_path / "data")

    def start(host, is_locked=False):
        """No lock is visible after a crash, or if the file system keeps locks on each host."""
        folder.open()
        del folder.state["supervisor"]  # `down` must not signal this process
        folder.write()
        file = Path(folder.file("host"))
        file.write_text(json.dumps(json.loads(file.read_text()) | host))
        if not is_locked:
            Path(folder.file("lock")).unlink()
        return file.parent

    yield start
    folder.unlock()


def assert_opens(data):
    folder = Folder(data)
    folder.open()
    folder.unlock()
    assert not (data / "host").exists()  # any host may be the next


@pytest.mark.parametrize(("host", "is_locked"), [(OTHER_MACHINE, False), (OTHER_MACHINE, True),
                                                 (OTHER_CONTAINER, True)])
def test_another_host_is_refused_and_changes_nothing(started_on, host, is_locked):
    data = started_on(host, is_locked)
    before = [(data / name).read_text() for name in ("state.json", "host")]
    for words in ["up", "--port=0"], ["down"]:
        done = run(*words, "--data", data)
        assert done.returncode == 1 and "was started on login-2" in done.stderr
        assert (f"delete {data}/host" in done.stderr) != is_locked
    assert [(data / name).read_text() for name in ("state.json", "host")] == before


def test_the_remedy_for_a_crashed_host_works(started_on):
    data = started_on(OTHER_MACHINE)
    (data / "host").unlink()
    assert_opens(data)


def test_a_copy_of_a_running_fleet_opens_elsewhere(started_on, tmp_path):
    assert_opens(shutil.copytree(started_on(OTHER_MACHINE, is_locked=True), tmp_path / "restored"))


@pytest.mark.parametrize("host", [{"boot": "earlier"}, {"name": "earlier"}, OTHER_CONTAINER])
def test_a_crash_on_this_machine_needs_no_remedy(started_on, host):
    assert_opens(started_on(host))


def test_down_after_a_crash_frees_the_folder_for_other_hosts(started_on):
    data = started_on({"boot": "earlier"})
    assert run("down", "--data", data).returncode == 0 and not (data / "host").exists()


def test_a_renamed_host_knows_its_running_fleet(started_on):
    with pytest.raises(Refused, match="a fleet already runs"):
        Folder(started_on({"name": "earlier"}, is_locked=True)).open()
