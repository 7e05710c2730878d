# SPDX-License-Identifier: Apache-2.0
"""Which starts `up` refuses. The line that restores it runs in a real shell, with a stand-in for `millrace`."""

import json
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from fleet import cli, last_start, layout, settings
from fleet.folder import Refused

STAND_IN = """#!/bin/sh
printf '%s\\0' "$@"; printf '\\0'; env -0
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
    options.start = last_start.of(options)
    return options.start, options


def start(line):
    words = shlex.split(line)
    at = words.index("up")
    return start_of(words[at:], dict(f"MILLRACE_{word}".split("=", 1) for word in words[:at]))


def refusal(last, options):
    with pytest.raises(Refused) as raised:
        last_start.refuse_dropped(last, options)
    return str(raised.value)


def follow(text):
    return subprocess.run(["/bin/sh", "-c", text.splitlines()[-1]], env=os.environ, capture_output=True, text=True)


@pytest.mark.parametrize(("then", "now"), [
    ("up --share --workers 0 --in-place --new-token", "up --new-token --detach"),
    ("up --share=a,::1 --port 0 --slots 0 --memory 1.1G --workers 0..3 --stabilise 1.5s --tls --one-owner", "up"),
    ("POOLS='a, b' SLOTS=3 MEMORY_TOTAL=2G COMMANDS_FILE=\"it's $here\" ENVIRONMENTS_FILE= up --tls",
     "up --data '/a b'"),
    ("LOG=warn API_KEY_FILE=keys up", "LOG=debug KINDS=run PORT=9 POOLS=a up --share --in-place"),
    ("REDIS_URL=redis://:secret@a up --tls", "REDIS_URL=redis://:secret@a up"),
])
def test_the_printed_line_restores_the_last_start(then, now, monkeypatch, tmp_path):
    last, _ = start(then)
    monkeypatch.chdir(tmp_path)
    present, options = start(now)
    words, env = follow(refusal(last, options)).stdout.split("\0\0")
    restored, again = start_of(words.split("\0"), dict(one.split("=", 1) for one in env.split("\0") if one))
    assert restored == last != present
    assert (again.data, again.detach, again.new_token) == (options.data, options.detach, False)
    assert again.memory == start(then)[1].memory


@pytest.mark.parametrize(("then", "now", "dropped"), [
    ("API_KEY_FILE=/k up", "API_KEY_FILE= INSECURE=1 up", "MILLRACE_API_KEY_FILE=/k"),
    ("API_KEY_FILE=/k up --tls", "up --share", "MILLRACE_API_KEY_FILE=/k"),
    ("PROGRAM_KEY_FILE=/k up", "up", "MILLRACE_PROGRAM_KEY_FILE=/k"),
    ("up --share", "up --tls", "--share"), ("up --share", "API_KEY_FILE=/k up", "--share"),
    ("TLS_CERT_FILE=/c up", "up", "MILLRACE_TLS_CERT_FILE=/c"),
    ("BLOB_BUCKET=s3://a/ up", "BLOB_BUCKET=s3://b/ up", "MILLRACE_BLOB_BUCKET=s3://a/"),
    ("BLOB_DIR=/d BUCKETS_FILE=/b up", "up", "MILLRACE_BLOB_DIR=/d MILLRACE_BUCKETS_FILE=/b"),
    ("RETENTION_SECONDS=90d up", "up", "MILLRACE_RETENTION_SECONDS=90d"),
])
def test_a_start_that_drops_something_needs_the_flag(then, now, dropped):
    last, _ = start(then)
    assert refusal(last, start(now)[1]).splitlines()[0].endswith(f"had: {dropped}")
    present, options = start(f"{now} --drop-settings")
    last_start.refuse_dropped(last, options)
    assert present == start(now)[0]


@pytest.mark.parametrize(("then", "now"), [
    ("up", "up --share"), ("up --tls", "up --share"), ("up --share", "API_KEY_FILE=/k TLS_CERT_FILE=/c up"),
    ("PROGRAM_KEY_FILE=/k up", "API_KEY_FILE=/k up"), ("API_KEY_FILE=/k up", "API_KEY_FILE=/other up"),
    ("API_KEY_FILE= LOG=debug up --in-place --slots 2", "up"), ("BLOB_BUCKET=s3://a/ up", "BLOB_BUCKET=s3://a up"),
    ("RETENTION_SECONDS=90d up", "RETENTION_SECONDS=7d up"),
])
def test_other_changes_need_no_flag(then, now):
    last_start.refuse_dropped(start(then)[0], start(now)[1])


def test_other_words_for_the_same_start_are_no_difference():
    assert (start("SLOTS=2 POOLS=a URL=x up --port 8080 --memory 1024M --detach --new-token")[0]
            == start("up --memory=1G --pools a --slots 2")[0] == {"--slots": "2", "--memory": "1G", "--pools": "a"})


@pytest.mark.parametrize("url", ["redis://:s3cret@a", "redis://u:x@s3cret/x@a", "unix:///a?password=x@s3cret",
                                 "u:s3cret@a"])
def test_no_secret_is_kept_and_without_it_the_line_starts_nothing(url):
    last, _ = start(f"REDIS_URL={url} API_KEY=s3cret PROXY=s3cret up")
    text = refusal(last, start("up")[1])
    assert "s3cret" not in json.dumps(last) + text
    assert "MILLRACE_REDIS_URL" in follow(text).stderr and not follow(text).stdout


def test_each_setting_is_known_and_none_of_the_daemons_is_a_secret_itself():
    assert len(settings.readers()) == Path(layout.SETTINGS_TABLE).read_text().count("\nSETTING(")
    assert not [name for name in settings.units() if name.endswith(("KEY", "PASSWORD", "SECRET", "TOKEN"))]


def test_a_key_in_place_of_its_source_is_not_kept():
    assert "environment" in start("BLOB_BUCKET_CREDENTIALS=environment up")[0].values()
    assert "s3cret" not in json.dumps(start("BLOB_BUCKET_CREDENTIALS=id:s3cret up")[0])
