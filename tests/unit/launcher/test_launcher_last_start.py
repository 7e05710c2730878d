# SPDX-License-Identifier: Apache-2.0
"""What `up` keeps of a start. The line that restores it runs in a real shell, with a stand-in for `millrace`."""

import json
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from fleet import cli, last_start, layout, settings

STAND_IN = """#!/bin/sh
touch "$0.$1"
[ "$1" = down ] || { printf '%s\\0' "$@"; printf '\\0'; env -0; }
"""


@pytest.fixture(autouse=True)
def _installed(monkeypatch, tmp_path):
    (tmp_path / "millrace").write_text(STAND_IN)
    (tmp_path / "millrace").chmod(0o755)
    monkeypatch.setattr(layout, "COMMAND", str(tmp_path / "millrace"))
    monkeypatch.setattr(os, "environ", {})


def start_of(words, env):
    os.environ.clear()
    os.environ.update(env)
    options = cli._parser().parse_args(words)
    return last_start.of(options), options


def start(line):
    words = shlex.split(line)
    at = words.index("up")
    return start_of(words[at:], dict(f"MILLRACE_{word}".split("=", 1) for word in words[:at]))


def follow(text):
    return subprocess.run(["/bin/sh", "-c", text.splitlines()[-1]], env=os.environ, capture_output=True, text=True)


@pytest.mark.parametrize(("then", "now"), [
    ("up --share --workers 0 --in-place --new-token", "up --new-token --detach"),
    ("up --share=a,::1 --port 0 --slots 0 --memory 1.1G --workers 0..3 --stabilise 1.5s --tls --one-owner", "up"),
    ("POOLS='a, b' SLOTS=3 MEMORY_TOTAL=2G COMMANDS_FILE=\"it's $here\" ENVIRONMENTS_FILE= up", "up --data '/a b'"),
    ("LOG=warn up", "LOG=debug KINDS=run PORT=9 POOLS=a up --share --in-place"),
    ("REDIS_URL=redis://:secret@a up --tls", "REDIS_URL=redis://:secret@a up"),
])
def test_the_printed_line_restores_the_last_start(then, now, monkeypatch, tmp_path):
    last, _ = start(then)
    monkeypatch.chdir(tmp_path)
    present, options = start(now)
    words, env = follow(last_start.describe(last, present, options)).stdout.split("\0\0")
    restored, again = start_of(words.split("\0"), dict(one.split("=", 1) for one in env.split("\0") if one))
    assert restored == last != present
    assert (again.data, again.detach, again.new_token) == (options.data, options.detach, False)
    assert again.memory == start(then)[1].memory


def test_other_words_for_the_same_start_are_no_difference():
    assert (start("SLOTS=2 POOLS=a URL=x up --port 8080 --memory 1024M --detach --new-token")[0]
            == start("up --memory=1G --pools a --slots 2")[0] == {"--slots": "2", "--memory": "1G", "--pools": "a"})


@pytest.mark.parametrize("url", ["redis://:s3cret@a", "redis://u:x@s3cret/x@a", "unix:///a?password=x@s3cret",
                                 "u:s3cret@a"])
def test_no_secret_is_kept_and_without_it_the_line_stops_nothing(url, tmp_path):
    last, _ = start(f"REDIS_URL={url} API_KEY=s3cret PROXY=s3cret up")
    text = last_start.describe(last, *start("up"))
    assert "s3cret" not in json.dumps(last) + text
    assert "MILLRACE_REDIS_URL" in follow(text).stderr and not (tmp_path / "millrace.down").exists()


def test_each_setting_is_known_and_none_of_the_daemons_is_a_secret_itself():
    assert len(settings.readers()) == Path(layout.SETTINGS_TABLE).read_text().count("\nSETTING(")
    assert not [name for name in settings.units() if name.endswith(("KEY", "PASSWORD", "SECRET", "TOKEN"))]


def test_a_key_in_place_of_its_source_is_not_printed():
    last, _ = start("BLOB_BUCKET_CREDENTIALS=environment up")
    text = last_start.describe(last, *start("BLOB_BUCKET_CREDENTIALS=id:s3cret up"))
    assert "s3cret" not in text and "=environment" in text
