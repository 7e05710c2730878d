# SPDX-License-Identifier: Apache-2.0
"""The parts of `join` that need no fleet: the token, the probes (against a stand-in), the lists and the times."""

import contextlib
import email.utils
import errno
import json
import math
import socketserver
import ssl
import sys
import textwrap
import threading
import types
from pathlib import Path

import pytest

from fleet import join
from fleet.access import exposure, in_place, share, token_file
from fleet.access.authority import Authority
from fleet.folder import Folder, Refused
from fleet.joining import adapt, time_limit, reach
from fleet.joining.private_folder import private_folder
from harness import BUILD

TOKEN = token_file.Token(["127.0.0.1"], 0, "", "secret", "key", {}, {}, {}, {})
TEXT = token_file.encode(TOKEN)


@pytest.mark.parametrize("saved", [TEXT.encode(), TEXT.encode("utf-16"), f'# lab\r\n"{TEXT}"\r\n$ exit'.encode(),
                                   textwrap.fill(TEXT, 60, break_on_hyphens=False).encode("utf-8-sig")],
                         ids=["plain", "utf-16", "pasted", "wrapped"])
def test_a_token_survives_copying(saved):
    assert token_file.decode(saved, "file") == TOKEN


def test_a_damaged_token_is_refused():
    for at in range(len(TEXT) - 6):
        for damaged in TEXT[:at], TEXT[:at] + TEXT[at + 1:], TEXT * 2:
            with pytest.raises(Refused, match="copy the file"):
                token_file.decode(damaged.encode(), "file")


def test_a_token_of_another_format_is_refused(monkeypatch):
    monkeypatch.setattr(token_file, "FORMAT", 2)
    with pytest.raises(Refused, match="another version"):
        token_file.decode(TEXT.encode(), "file")


@pytest.fixture
def stand_in(tmp_path, monkeypatch):
    """Returns a function that makes one port answer for all three servers, and returns its token."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    health = f'HTTP/1.0 200 OK\r\nDate: {email.utils.formatdate(0, usegmt=True)}\r\n\r\n{{"version": "9.9.9"}}'

    def answer(plain, *_):
        with contextlib.suppress(OSError), tls.wrap_socket(plain, server_side=True) as connection:
            asked = connection.recv(4096)
            connection.sendall(health.encode() if b"GET" in asked else b"+OK" if b"secret" in asked else b"-WRONGPASS")

    def certify(names="IP:127.0.0.1", days=1, **fields):
        certificate = Authority(tmp_path).issue("server", names, days)
        tls.load_cert_chain(certificate.path, certificate.key)
        return TOKEN._replace(port=server.server_address[1], authority=Path(certificate.authority).read_text(),
                              **fields)

    monkeypatch.setattr(reach, "ports_of", lambda port: dict.fromkeys(token_file.ports_of(port), port))
    monkeypatch.setattr(reach, "SECONDS", 60)
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), answer) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield certify
        server.shutdown()


@pytest.mark.parametrize(("change", "cause"), [({"days": -1}, "clock"),
                                               ({"names": "DNS:desk"}, "--share=127.0.0.1"),
                                               ({"password": "old"}, "the token is old")])
def test_a_fleet_that_does_not_match_is_refused(stand_in, change, cause):
    with pytest.raises(Refused, match=cause):
        join._connect(stand_in(**change), f"{BUILD}/millrace-worker")


def test_a_fleet_of_an_older_format_is_refused(stand_in, monkeypatch):
    monkeypatch.setattr(join, "FIRST_OF_FORMAT", [9, 10])
    with pytest.raises(Refused, match="Millrace 9.9.9.*upgrade the fleet first"):
        join._connect(stand_in(), f"{BUILD}/millrace-worker")


def test_a_fleet_of_another_version_is_joined_with_a_warning(stand_in, capfd):
    token = stand_in()
    assert join._connect(token, f"{BUILD}/millrace-worker") == token
    assert "the fleet has Millrace 9.9.9" in capfd.readouterr().err


def test_a_setting_of_a_newer_fleet_is_left_out_with_a_warning(capfd):
    token = TOKEN._replace(settings={"MILLRACE_SIDE_MAX": "9", "MILLRACE_NEWER": "1"})
    env = join._settings(token, types.SimpleNamespace(slots=1, memory=1 << 30, idle=None))
    assert env["MILLRACE_SIDE_MAX"] == "9" and "MILLRACE_NEWER" not in env
    assert "MILLRACE_NEWER has no effect" in capfd.readouterr().err


def test_a_certificate_that_a_strict_python_refuses_is_not_blamed_on_the_token(stand_in, monkeypatch):
    def strict(cadata):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(cadata=cadata)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", strict)
    monkeypatch.setattr("fleet.access.authority.OF_ISSUED", "authorityKeyIdentifier=none\n")
    with pytest.raises(Refused, match="Missing Authority Key Identifier.*restart the fleet"):
        reach.Search(stand_in()).wait()


def test_an_old_token_gets_no_advice_about_its_other_hosts(stand_in):
    with pytest.raises(reach.OldTokenError) as refusal:
        reach.Search(stand_in(password="old", hosts=["127.0.1.1", "127.0.0.1"])).wait()
    assert "127.0.1.1" not in str(refusal.value)


def test_another_fleet_at_a_further_host_does_not_end_a_joined_worker(stand_in, tmp_path):
    token = stand_in(hosts=["127.0.1.1", "127.0.0.1"])
    token = token._replace(authority=Path(Authority(tmp_path, "own").path).read_text())
    with pytest.raises(reach.UnreachableError, match="127.0.1.1.*refused"):
        reach.Search(token, has_joined=True).wait()


def test_a_token_that_others_can_read_is_refused(tmp_path):
    path = tmp_path / "token"
    path.write_text(token_file.encode(token_file.Token([], 1, "", "", "", {}, {}, {}, {})))
    path.chmod(0o644)
    with pytest.raises(Refused, match=f"chmod 600 {path}"):
        join._read_token(f"@{path}")


def test_join_waits_for_a_starting_fleet_but_not_with_an_old_or_misnamed_token(stand_in, tmp_path, monkeypatch, capfd):
    def wait(deadline=math.inf):
        options = types.SimpleNamespace(token=f"@{tmp_path}/token", url=None)
        return join._wait_for_fleet(options, f"{BUILD}/millrace-worker", deadline)[0]

    def write_next(_seconds):
        (tmp_path / "token").write_text(token_file.encode(coming.pop(0)))
        (tmp_path / "token").chmod(0o600)

    token = stand_in()
    coming = [token._replace(hosts=["127.0.1.1"]), token, token._replace(password="old")]
    monkeypatch.setattr(join, "time", types.SimpleNamespace(monotonic=lambda: 0, sleep=write_next))
    with pytest.raises(Refused, match="no token"):
        wait()
    (tmp_path / "state.json").touch()
    with pytest.raises(Refused, match="no token"):
        wait(0)
    assert wait(300) == token
    assert capfd.readouterr().err.count("keeps trying for 300 s") == 1
    write_next(0)
    with pytest.raises(reach.OldTokenError):
        wait()


def test_the_host_that_answers_is_chosen_and_differences_get_warnings(stand_in):
    token = stand_in(f"IP:127.0.0.1,URI:{TOKEN.settings_uri()}", hosts=["127.0.1.1", "127.0.0.1"])
    found = reach.Search(token).wait()
    assert found.host == "127.0.0.1"
    assert ["s ahead of" in text for text in found.warnings] == [True]
    assert "have changed" in reach.Search(token._replace(settings={"MILLRACE_SIDE_MAX": "9"})).wait().warnings[0]


def test_the_lists_are_adapted_to_this_machine(monkeypatch, tmp_path):
    (tmp_path / "python3").symlink_to(sys.executable)
    monkeypatch.setenv("PATH", str(tmp_path))
    token = TOKEN._replace(environments={"py": {"interpreter": "/none/python3.1"}, "r": {"interpreter": "/none/R"},
                                         "builder": {"uv": "/none/uv"}},
                           commands={"sh": {"argv": ["/bin/sh"]}, "fit": {"argv": ["/none/fit"]},
                                     "py": {"argv": ["/none/python3"]}},
                           pythons={"py": "3.1 on x86_64", "r": ""})
    warnings = []
    found = adapt.environments_here(token, warnings.append)
    adapt.compare_pythons(token, found, warnings.append)
    assert found == {"py": {"interpreter": f"{tmp_path}/python3"}}
    assert adapt.commands_here(token, warnings.append) == {"sh": {"argv": ["/bin/sh"]},
                                                           "py": {"argv": [f"{tmp_path}/python3"]}}
    expected = "py uses", "r is left", "uv is missing", "3.1 on x86_64", "/none/fit", "command py uses"
    for text, words in zip(warnings, expected, strict=True):
        assert words in text


def test_the_private_folder_needs_no_file_system_with_locks(tmp_path, monkeypatch):
    def unsupported(*_):
        raise OSError(errno.ENOSYS, "as on Lustre without the option flock")

    monkeypatch.setattr("fcntl.flock", unsupported)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with private_folder() as first, private_folder() as second:
        assert set(tmp_path.iterdir()) == {first.path, second.path}
    assert not list(tmp_path.iterdir())


def test_the_private_folder_is_restored_unless_its_name_is_taken(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with private_folder() as folder:
        folder.write("key", "secret")
        assert not folder.restore()
        folder.path.rename(tmp_path / "first")
        assert folder.restore() and (folder.path / "key").read_text() == "secret"
        assert folder.path.stat().st_mode & 0o777 == 0o700
        folder.path.symlink_to(folder.path.rename(tmp_path / "second"))
        with pytest.raises(Refused, match="something else has its name"):
            folder.restore()
    assert (tmp_path / "second/key").exists()


@pytest.mark.parametrize("path", ["/usr/local/fleet/token", "/etc/ssl/certs/token", "shown/token", "uv/lib/token"])
def test_a_secret_may_not_be_where_jobs_read(tmp_path, monkeypatch, path):
    monkeypatch.setenv("MILLRACE_EXEC_COMMAND", f"{BUILD}/millrace-exec-command")
    for name in "shown", "uv/lib":
        (tmp_path / name).mkdir(parents=True)
    listed = {"sh": {"interpreter": "/bin/sh", "folders": [f"{tmp_path}/shown"]}, "b": {"uv": f"{tmp_path}/uv/bin/uv"}}
    exposure.refuse_readable(dict.fromkeys(["/opt/token", "/etc/millrace/token", f"{tmp_path}/shown2"], ""), listed)
    with pytest.raises(Refused, match="move it"):
        exposure.refuse_readable({str(tmp_path / path): "move it"}, listed)


def test_a_shared_fleet_refuses_to_show_the_folder_of_vouchers_before_it_exists(tmp_path, monkeypatch):
    monkeypatch.setenv("MILLRACE_EXEC_COMMAND", f"{BUILD}/millrace-exec-command")
    monkeypatch.setenv("MILLRACE_IN_PLACE_DIR", str(tmp_path / "vouchers"))
    with pytest.raises(Refused, match="set MILLRACE_IN_PLACE_DIR"):
        in_place.refuse_readable({"own": {"interpreter": "/bin/sh", "folders": [str(tmp_path)]}})


def test_a_fleet_that_is_not_shared_refuses_readable_vouchers(tmp_path, monkeypatch):
    shown, listed = tmp_path / "shown", tmp_path / "own.json"
    shown.mkdir()
    listed.write_text(json.dumps({"own": {"interpreter": "/bin/sh", "folders": [str(shown)]}}))
    monkeypatch.setenv("MILLRACE_EXEC_COMMAND", f"{BUILD}/millrace-exec-command")
    monkeypatch.setenv("MILLRACE_ENVIRONMENTS_FILE", str(listed))
    monkeypatch.setenv("MILLRACE_IN_PLACE_DIR", str(shown / "vouchers"))
    share.refuse_readable_unshared(Folder(tmp_path / "data"), 1, {})
    (shown / "vouchers").mkdir()
    with pytest.raises(Refused, match="set MILLRACE_IN_PLACE_DIR"):
        share.refuse_readable_unshared(Folder(tmp_path / "data"), 1, {})


@pytest.mark.parametrize(("seconds", "slurm", "expected"), [
    (math.inf, None, (math.inf, 30)), (3600, None, (3555, 30)), (8, None, (4, 2)),
    (math.inf, {"LEFT": "1-01:00:00"}, (89970, 15)), (math.inf, {"LEFT": "10:00", "WAIT": "300"}, (555, 30)),
    (3600, {"LEFT": "10:00", "WAIT": "5"}, (585, 0)), (100, {"LEFT": "UNLIMITED"}, (70, 15)),
    (math.inf, {"SLURM_JOB_END_TIME": "2000"}, (970, 15)), (math.inf, {}, (math.inf, 15)),
])
def test_the_worker_hands_back_its_jobs_before_the_time_ends(tmp_path, monkeypatch, seconds, slurm, expected):
    for name, line in ("squeue", "$LEFT"), ("scontrol", "KillWait = $WAIT sec"):
        (tmp_path / name).write_text(f"#!/bin/sh\necho {line}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setattr(time_limit, "time", types.SimpleNamespace(time=lambda: 1000))
    warnings = []
    environ = {} if slurm is None else {"SLURM_JOB_ID": "7", "PATH": str(tmp_path), **slurm}
    assert time_limit.plan(seconds, 30, environ, warnings.append) == expected
    assert bool(warnings) == (slurm == {})
