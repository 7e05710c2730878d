# SPDX-License-Identifier: Apache-2.0
"""millrace map against answers that a real gateway gives only at rare moments."""

import os
import signal
import subprocess

import pytest
from cli import INTERRUPTED, LOCAL, OK, REFUSED
from harness import eventually, thread_states
from map_runs import fill, folders, journal  # noqa: F401 (folders is a fixture)
from map_stand_in import MAP, Gateway


@pytest.fixture
def gateway_that():
    made = []

    def make(refuse):
        made.append(Gateway(refuse))
        return made[-1]

    yield make
    for gateway in made:
        gateway.close()


def test_a_key_that_is_withdrawn_is_no_failure_of_the_files(gateway_that, folders):
    dataset, output = folders
    fill(dataset, 10)
    gateway = gateway_that(lambda method, path: (401, "no-key") if path.endswith("/result") else None)
    ended = gateway.client.run(*MAP, "-j", 4, dataset, output, status=REFUSED, text=False)
    assert b"401 no-key: not today" in ended.stderr and not journal(output, "failed")
    gateway.refuse = lambda method, path: None
    gateway.client.run("map", "--resume", dataset, output, status=OK)
    assert len(journal(output, "done")) == 10


def test_a_group_that_comes_back_by_itself_costs_nothing(gateway_that, folders):
    """Redis lost it, a submit hears so, and a worker that takes an older job has made it anew before we ask."""
    dataset, output = folders
    fill(dataset, 10)
    refused = []

    def refuse(method, path):
        if method == "POST" and path.startswith("/jobs/") and len(gateway.jobs) == 3 and len(refused) < 2:
            refused.append(path)
            return 404, "not-found"
        return None

    gateway = gateway_that(refuse)
    gateway.client.run(*MAP, "-j", 4, dataset, output, status=OK)
    assert refused and len(journal(output, "done")) == len(gateway.jobs) == 10
    assert len(journal(output, "group")) == 1


def test_what_is_not_found_again_and_again_is_refused(gateway_that, folders):
    dataset, output = folders
    fill(dataset, 10)
    gateway = gateway_that(lambda method, path: (404, "not-found") if path.startswith("/jobs/") else None)
    ended = gateway.client.run(*MAP, dataset, output, status=REFUSED, text=False)
    assert b"404 not-found: not today" in ended.stderr


def test_a_group_whose_answer_was_lost_is_made_again(gateway_that, folders):
    dataset, output = folders
    fill(dataset, 3)
    asked = []

    def refuse(method, path):
        if path.startswith("/groups?"):
            asked.append(path)
            if len(asked) == 1:
                raise ConnectionError("gone before its answer")

    gateway = gateway_that(refuse)
    gateway.client.run(*MAP, dataset, output, status=OK)
    assert len(asked) == 2 and len(journal(output, "group")) == 1


def test_the_report_takes_no_name_of_an_outputs_folder(gateway_that, folders):
    dataset, output = folders
    (dataset / "report.html").mkdir()
    (dataset / "report.html" / "leaf.json").write_text("leaf")
    ended = gateway_that(lambda method, path: None).client.run(*MAP, dataset, output, status=OK)
    assert "report: " in ended.stdout and "cannot be written" not in ended.stderr


def test_a_joblog_that_cannot_be_written_is_told(gateway_that, folders):
    dataset, output = folders
    fill(dataset, 30)
    gateway = gateway_that(lambda method, path: None)
    ended = gateway.client.run(*MAP, "--joblog", "/dev/full", dataset, output, status=OK)
    assert "millrace: /dev/full: " in ended.stderr and len(journal(output, "done")) == 30


@pytest.fixture
def unread(gateway_that, folders, tmp_path):
    """A gateway, and a client whose joblog is a pipe without a reader."""
    dataset, output = folders
    fill(dataset, 10)
    os.mkfifo(tmp_path / "log")
    gateway = gateway_that(lambda method, path: None)
    return gateway, gateway.client.start(*MAP, "--joblog", tmp_path / "log", dataset, output)


def test_ctrl_c_while_the_plan_is_made_begins_nothing(unread, folders, tmp_path):
    """The client waits for a reader of its joblog, a pipe, while the signal comes."""
    gateway, client = unread
    _, output = folders
    eventually(lambda: (output / ".millrace" / "lock").exists(), what="the state")
    client.send_signal(signal.SIGINT)
    reader = os.open(tmp_path / "log", os.O_RDONLY | os.O_NONBLOCK)  # the signal may have ended that wait already
    client.communicate(timeout=30)
    os.close(reader)
    assert client.returncode == INTERRUPTED and not gateway.jobs


def test_ctrl_c_while_nobody_reads_the_joblog_ends_the_client(unread):
    gateway, client = unread
    eventually(lambda: is_opening_a_pipe(client.pid), what="the client waits for a reader")
    client.send_signal(signal.SIGINT)
    client.communicate(timeout=30)
    assert client.returncode == INTERRUPTED and not gateway.jobs


def is_opening_a_pipe(pid):
    """It is blocked in openat, number 257 on x86-64, 56 on arm64. Waiting for the disk there is the state D."""
    with open(f"/proc/{pid}/syscall", encoding="ascii") as file:
        return file.read().startswith(("257 ", "56 ")) and set(thread_states(pid)) == {"S"}


def test_the_report_takes_no_name_of_an_output(gateway_that, folders):
    dataset, output = folders
    gateway = gateway_that(lambda method, path: None)
    gateway.result_type = "text/html"
    names = ("report.html", "millrace-report.html")
    for name in names:
        (dataset / name).write_text("page")
    ended = gateway.client.run(*MAP, dataset, output, status=OK)
    with open(ended.stdout.split("report: ")[1].strip(), encoding="utf-8") as report:
        assert "<title>millrace map" in report.read()
    (dataset / "report.html").unlink()  # its output stays
    gateway.client.run("map", "--resume", dataset, output, status=OK)
    assert [(output / name).read_text() for name in names] == ['{"value": "00"}'] * 2


@pytest.mark.parametrize("inodes", [40, 41])  # one ends with a file, the other with its folder
def test_an_output_without_room_for_folders_is_no_failure_of_the_files(gateway_that, folders, inodes):
    dataset, output = folders
    output.mkdir()
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"nr_inodes={inodes}", "tmpfs", output], check=False,
                             capture_output=True, text=True)
    if mounted.returncode:
        pytest.skip(f"no tmpfs can be mounted here: {mounted.stderr.strip()}")
    try:
        for number in range(30):
            (dataset / f"{number:02}").mkdir()
            (dataset / f"{number:02}" / "leaf.txt").write_bytes(b"%d" % number)
        gateway = gateway_that(lambda method, path: None)
        ended = gateway.client.run(*MAP, "-j", 1, dataset, output, status=LOCAL, text=False)
        assert b"No space left on device" in ended.stderr and not journal(output, "failed")
        assert f" {30 - len(list(output.glob('*/leaf.json')))} still to do" in ended.stdout.decode()
        subprocess.run(["mount", "-o", "remount,nr_inodes=1000", output], check=True)
        gateway.client.run("map", "--resume", dataset, output, status=OK)
        assert len(list(output.glob("*/leaf.json"))) == 30
    finally:
        subprocess.run(["umount", "--lazy", output], check=True)
