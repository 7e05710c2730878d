# SPDX-License-Identifier: Apache-2.0
"""Runs `millrace map` on a folder, and reads its outputs and its journal."""

import hashlib
import json
import os
import subprocess

import pytest

from harness import BUILD, eventually, patience

SLOW = "--command", "slow"  # jobs of slow_fleet that last long enough to be interrupted


@pytest.fixture
def slow_fleet(make_fleet, servers, tmp_path):
    """Its commands copy their input after a pause, which costs no CPU time and is no shorter on a fast machine."""
    commands = {name: {"argv": ["/bin/sh", "-c", f"sleep {seconds}; exec cat"]}
                for name, seconds in [("slow", 0.15), ("slower", 4)]}
    (tmp_path / "commands.json").write_text(json.dumps(commands))
    fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=tmp_path / "commands.json")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="command", MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture
def folders(tmp_path):
    """An empty dataset, and where its output goes."""
    dataset = tmp_path / "dataset"
    dataset.mkdir()
    return dataset, tmp_path / "output"


def fill(dataset, count, start=0):
    for number in range(start, start + count):
        (dataset / f"leaf-{number:03}.txt").write_bytes(b"leaf %d" % number)


class Map:
    """A client under way; all it says is kept."""

    def __init__(self, fleet, dataset, output, *options):
        env = {key: value for key, value in os.environ.items() if not key.startswith("MILLRACE_")}
        if fleet:
            env["MILLRACE_URL"] = fleet.gateways[0].url
        self.output = output
        self._process = subprocess.Popen(
            [os.path.join(BUILD, "millrace"), "map", *map(str, options), str(dataset), str(output)],
            env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            errors="replace")

    def send(self, number):
        self._process.send_signal(number)

    def end(self, seconds=90):
        try:
            self.out, self.err = self._process.communicate(timeout=seconds * patience())
        except subprocess.TimeoutExpired:
            self._process.kill()
            self.out, self.err = self._process.communicate()
            raise AssertionError(f"map goes on for {seconds} s: {self.out} {self.err}") from None
        return self._process.returncode

    def wait_outputs(self, least):
        eventually(lambda: len(outputs(self.output)) >= least, deadline=60, what=f"{least} outputs")


def outputs(output):
    """Relative name -> (inode, mtime) of all files but the state and the report."""
    found = {}
    for folder, below, names in os.walk(output):
        if ".millrace" in below:
            below.remove(".millrace")
        for name in names:
            path = os.path.join(folder, name)
            try:
                there = os.stat(path)
            except FileNotFoundError:
                continue
            found[os.path.relpath(path, output)] = (there.st_ino, there.st_mtime_ns)
    found.pop("report.html", None)
    return found


def expected(data, iterations):
    for _ in range(iterations):
        data = hashlib.sha512(data).digest()
    return data.hex()


def journal(output, word):
    """The fields of all lines that begin so."""
    lines = (output / ".millrace" / "journal").read_text(errors="surrogateescape").splitlines()
    return [line.split("\t")[1:] for line in lines if line.split("\t")[0] == word]
