# SPDX-License-Identifier: Apache-2.0
"""What invitations add to the gateway's key file."""

import json
import select
import socket
from pathlib import Path

import pytest

from fleet import cli
from fleet.access import invitations, token_file
from fleet.access.authority import Authority
from fleet.access.keys import KeyMirror
from fleet.folder import Folder, Refused
from mounted_file import mounted_file

KEY = invitations.PREFIX + "0" * 40


def invite_ann(data, environments, port=1, authority=""):
    token = token_file.Token(["127.0.0.1"], port, authority, "a", "b", {}, environments, {}, {})
    (data / "token").write_text(token_file.encode(token))
    invitations.write(Folder(data), {"ann": invitations.Guest(KEY, "")})
    return KeyMirror("/dev/null", str(data / "copy"), guests=invitations.GuestKeys(Folder(data)))


@pytest.mark.parametrize(("index", "is_granted"), [
    ("pypi.org/simple", True), ("host2:3141/root/pypi/+simple/", True), ("u:p@host/simple", False),
    ("host/x7Kq2mPz/team/simple", False), ("host/simple?token=abc", False)])
def test_a_builder_with_credentials_is_not_granted(tmp_path, index, is_granted):
    invite_ann(tmp_path, {"builder": {"uv": "/uv", "indexes": [f"https://{index}"]}})
    assert ("environments=builder" in (tmp_path / "copy").read_text()) == is_granted


def test_a_gateway_that_is_no_longer_shared_is_not_asked(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "state.json").write_text(json.dumps({"last_start": {"--tls": ""}}))
    with socket.create_server(("127.0.0.1", 0)) as gateway:
        invite_ann(tmp_path, {}, gateway.getsockname()[1], Path(Authority(tmp_path).path).read_text())
        assert cli.main(["invite", "bob", "--data", "."]) == 1
        assert "no shared fleet runs" in capsys.readouterr().err
        assert cli.main(["invite", "ann", "--revoke", "--data", "."]) == 0
        assert not select.select([gateway], [], [], 0)[0]


def test_up_refuses_a_key_file_that_would_go_stale(tmp_path, monkeypatch):
    copy = str(tmp_path / "copy")
    with mounted_file(tmp_path, "") as (inside, _):
        KeyMirror(str(tmp_path / "outside"), copy)
        with pytest.raises(Refused, match="mount its folder"):
            KeyMirror(str(inside), copy)
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(tmp_path))
    with pytest.raises(Refused, match="name the original"):
        KeyMirror(str(tmp_path / "outside"), copy)
