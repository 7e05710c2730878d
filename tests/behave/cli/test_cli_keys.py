# SPDX-License-Identifier: Apache-2.0
"""`millrace key new`, and the client's advice when the gateway refuses a key."""

import hashlib
import resource
import signal

import pytest
from callers import KeyFile
from cli import LOCAL, REFUSED, USAGE, Client
from harness import eventually

OFFLINE = Client("not a url")


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("keys") / "keys")
    keys.path.write_text(keys.line("old", "submit", "expires=2020-01-01"))  # no line end
    return keys


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, keys):
    fleet = make_standing_fleet(standing_servers, MILLRACE_API_KEY_FILE=keys.path)
    fleet.start_gateway()
    return fleet


def test_a_running_gateway_accepts_appended_keys_with_their_names_and_roles(fleet, keys):
    ann = OFFLINE.out("key", "new", "ann@lab", "--append", keys.path, "--expires", "2999-12-31")
    rita = OFFLINE.out("key", "new", "rita", "--role", "read", "--append", keys.path)
    assert ann not in keys.path.read_text()
    eventually(lambda: fleet.call("GET", "/stats", headers={"Authorization": f"Bearer {rita}"}).ok)
    client = Client(fleet.gateways[0].url)
    job = client.out("--key", ann, "submit", "spin", "seconds=0")
    assert client.json("--key", rita, "status", job)["sender"] == "ann@lab"
    assert "403" in client.run("--key", rita, "cancel", job, status=REFUSED).stderr
    assert "403" in client.run("--key", ann, "pause", "spin", status=REFUSED).stderr


def test_without_a_file_the_key_and_its_line_are_printed():
    key, line = OFFLINE.out("key", "new", "ann", "--role", "admin", "--expires", "2999-12-31").splitlines()
    assert line == f"ann:{hashlib.sha256(key.encode()).hexdigest()}:admin:expires=2999-12-31"
    assert OFFLINE.out("key", "new", "ann", "--pools", "default,arm").endswith(":submit:pools=default,arm")
    other = OFFLINE.json("key", "new", "ann")
    assert other["key"] != key and other["line"] == f"ann:{hashlib.sha256(other['key'].encode()).hexdigest()}:submit"


def test_a_new_key_file_is_private(tmp_path):
    made = OFFLINE.json("key", "new", "ann", "--append", tmp_path / "keys")
    assert (tmp_path / "keys").read_text() == made["line"] + "\n"
    assert (tmp_path / "keys").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("words", [
    [""], ["a:b"], ["a b"], ["#a"], ["a\nb"], ["a" * 129], ["ann", "--role", "root"], ["ann", "--role", "submit read"],
    ["ann", "--expires", "2020-01-01"], ["ann", "--expires", "2999-02-30"], ["ann", "--expires", "2999-01-01:x"],
    ["ann", "--pools", "a b"]])
def test_a_line_that_would_be_wrong_is_not_written(tmp_path, words):
    assert OFFLINE.out("key", "new", *words, "--append", tmp_path / "keys", status=USAGE) == ""
    assert not (tmp_path / "keys").exists()


def test_no_key_is_printed_if_its_line_cannot_be_added(tmp_path):
    def leave_room_for_name_and_hash():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (len("# keys\nann:") + 64,) * 2)

    wide, full = tmp_path / "wide", tmp_path / "full"
    wide.write_text("# keys\n", encoding="utf-16")
    full.write_text("# keys\n")
    for path in wide, full, tmp_path / "no" / "keys", "/dev/null":
        assert OFFLINE.out("key", "new", "ann", "--append", path, status=LOCAL,
                           preexec_fn=leave_room_for_name_and_hash) == ""
    assert wide.read_text(encoding="utf-16") == full.read_text() == "# keys\n"


def test_a_missing_a_wrong_and_an_expired_key_get_different_advice(fleet, tmp_path):
    def advice(*words, **env):
        return Client(fleet.gateways[0].url, XDG_CONFIG_HOME=tmp_path, **env).run("ls", *words, status=REFUSED).stderr

    assert "401 no-key: this gateway needs a key, and none was sent; set MILLRACE_API_KEY" in advice()
    assert "does not know the key from MILLRACE_API_KEY" in advice(MILLRACE_API_KEY="wrong-horse")
    assert "does not know the key from --key" in advice("--key", "wrong-horse", MILLRACE_API_KEY="other")
    assert "wrong-horse" not in advice("--key", "wrong-horse")
    assert "this key has expired; the key is from --key" in advice("--key", "key-of-old")
