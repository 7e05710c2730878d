# SPDX-License-Identifier: Apache-2.0
"""File names and labels are untrusted. They stay plain text in the job log, on a terminal and in JSON."""

import csv
import json
import os
import subprocess

import pytest

from harness import BUILD, patience

CONTROL_CHARS = "\x1b\x7f\x85\x9b\u2028\u202e\u2066"


@pytest.fixture(name="millrace", scope="module")
def _millrace(standing_fleet):
    standing_fleet.start_worker()

    def call(*words, status=0):
        env = {key: value for key, value in os.environ.items() if not key.startswith("MILLRACE_")}
        done = subprocess.run([os.path.join(BUILD, "millrace"), "--url", standing_fleet.gateways[0].url, *words],
                              env=env, capture_output=True, timeout=90 * patience(), check=False)
        assert done.returncode == status, done.stderr
        assert not set(CONTROL_CHARS) & set((done.stdout + done.stderr).decode()), done
        return done.stdout.decode()
    return call


def make_files(folder, names):
    folder.mkdir()
    for name in names:
        (folder / name).write_text("text")
    return folder


def test_no_name_in_the_job_log_is_a_formula_or_opens_a_quote(millrace, tmp_path):
    guarded = ["=1+1", "+49 30", "-5 degrees", "@home", " =1+1", '"=1+1"', '"open', "'90s"]
    plain = ["a=b", 'say "a"', "1.txt", "\u00e4\u9ad8"]
    files = make_files(tmp_path / "files", [*guarded, *plain, "a\x7f\x85\u2028\r=1"])
    millrace("map", "-k", "hash", "-p", "iterations=1", "--joblog", tmp_path / "log", files, tmp_path / "out")
    with open(tmp_path / "log", encoding="utf-8", newline="") as log:
        cells = [row["Command"] for row in csv.DictReader(log, delimiter="\t")]
    assert sorted(cells) == sorted([*("./" + name for name in guarded), *plain, "a???????=1"])


def test_file_names_cannot_send_control_characters_to_a_terminal(millrace, tmp_path):
    name = f"a{CONTROL_CHARS}b"
    files = make_files(tmp_path / "files", [name])
    words = ["map", "--ops", "flip:h", files]  # the file is not an image, so the job fails
    assert "a????" in millrace(*words, tmp_path / f"plan{CONTROL_CHARS}", "--dry-run")
    assert json.loads(millrace(*words, tmp_path / "plan", "--dry-run", "--json"))["name"] == name
    assert "(a????" in millrace(*words, tmp_path / f"text{CONTROL_CHARS}", status=1)
    assert json.loads(millrace(*words, tmp_path / "json", "--json", status=1))["failures"][0]["name"] == name


def test_a_label_cannot_send_control_characters_to_a_terminal(millrace):
    label = "a\x9b2J\u202eb"
    job = millrace("submit", "spin", "seconds=0", f"label={label}").strip()
    assert "a??2J???b" in millrace("status", job)
    assert json.loads(millrace("status", "--json", job))["label"] == label
