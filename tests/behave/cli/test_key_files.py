# SPDX-License-Identifier: Apache-2.0
"""Both clients name the file of a key or invitation that is empty or damaged."""

import base64

import pytest

from cli import LOCAL, Client
from python_client import millrace
from scripted_gateway import ID, gateway, says  # noqa: F401 (gateway is a fixture)

KEY = b"millrace-invitation-0123abcd"
NOTHING = {"empty": b"", "blanks": b" \r\n\t\n", "mark": b"\xef\xbb\xbf", "zeros": bytes(900)}
DAMAGED = {**NOTHING, "in the prefix": KEY[:12], "at the dot": KEY + b".", "in the JSON": KEY + b".eyJ1cmxz",
           "nested": KEY + b"." + base64.b64encode(b"[" * 40000), "folder": None}


@pytest.fixture
def url(gateway):  # noqa: F811
    gateway.record = {"id": ID, "kind": "hash", "state": "pending"}
    return f"http://127.0.0.1:{gateway.server_port}"


@pytest.mark.parametrize("text", DAMAGED.values(), ids=DAMAGED)
def test_a_damaged_invitation_is_refused(url, tmp_path, text):
    path = tmp_path / "ann.invitation"
    path.mkdir() if text is None else path.write_bytes(text)
    assert str(path) in Client(url, MILLRACE_API_KEY=f"@{path}").run("status", ID, status=LOCAL).stderr
    with pytest.raises((ValueError, IsADirectoryError), match=r"ann\.invitation"):
        millrace.Client(url, key=f"@{path}")


def test_an_invitation_that_ends_in_its_key_does_not_lead_to_the_default_address(tmp_path, monkeypatch):
    path = tmp_path / "ann.invitation"
    path.write_bytes(KEY)
    monkeypatch.delenv("MILLRACE_URL", raising=False)
    ended = Client("", MILLRACE_API_KEY=f"@{path}").run("sweep", "-n", "--", "true", ":::", "a", input="", status=LOCAL)
    assert f"{path}: the invitation is damaged or cut off" in ended.stderr
    with pytest.raises(ValueError, match=r"ann\.invitation: the invitation is damaged or cut off"):
        millrace.Client(key=f"@{path}")


@pytest.mark.parametrize(("name", "text", "warns"), [
    *[("key", text, True) for text in NOTHING.values()], ("ann.invitation", KEY, True), ("key", KEY, False),
    ("key", b"mill\n", False)], ids=[*NOTHING, "cut", "bare", "short"])
def test_a_file_that_may_be_meant_still_works(url, tmp_path, caplog, name, text, warns):
    path = tmp_path / name
    path.write_bytes(text)
    assert (str(path) in Client(url, MILLRACE_API_KEY=f"@{path}").run("status", ID).stderr) == warns
    with millrace.Client(url, key=f"@{path}") as client:
        assert client.job(ID).state == "pending"
    assert (str(path) in caplog.text) == warns
