# SPDX-License-Identifier: Apache-2.0
"""`--collect` with a stand-in gateway: archives that no worker writes, and downloads that break off."""

import io
import pathlib
import re
import signal
import tarfile

import pytest

from cli import AWAY, INTERRUPTED, OK, Client
from collecting import REFUSED_ENTRIES, tree
from harness import eventually
from scripted_gateway import ID, gateway, part  # noqa: F401 (a fixture)

TYPE = "application/vnd.millrace.files+tar"
FETCH = "result", ID, "--collect", "got"


@pytest.fixture
def answers(gateway):  # noqa: F811 (the fixture)
    gateway.record = {"id": ID, "state": "completed", "result": {"content_type": TYPE}}
    return gateway.answers


@pytest.fixture
def client(gateway, tmp_path, tmp_path_factory, monkeypatch):  # noqa: F811 (the fixture)
    monkeypatch.chdir(tmp_path)
    return Client(f"http://127.0.0.1:{gateway.server_port}", XDG_STATE_HOME=tmp_path_factory.mktemp("state"))


def archive(entries):
    """Bytes are the contents of a file, a text is the target of a link."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for name, value in {".millrace/result": b"said\n", **entries}.items():
            info = tarfile.TarInfo(name)
            if isinstance(value, str):
                info.type, info.linkname = tarfile.SYMTYPE, value
            else:
                info.size = len(value)
            tar.addfile(info, io.BytesIO(value) if info.size else None)
    return out.getvalue()


@pytest.mark.parametrize(("name", "value", "status"), [
    ("../x", b"1", AWAY), ("{top}/x", b"1", AWAY), (".millrace/out/../x", b"1", AWAY), ("x", "../y", AWAY),
    (".millrace/out/x", "../y", OK), ("x", "up/y", OK), (".git/config", b"1", OK), (".millrace/sent", b"1" * 999, OK)],
    ids=range(8))
def test_entry_that_is_hidden_or_leads_out__is_not_written(client, answers, tmp_path, name, value, status):
    (tmp_path / "got").mkdir()
    (tmp_path / "got/up").symlink_to("..")
    answers.append(lambda call: call.send(200, archive({name.format(top=tmp_path): value}), TYPE))
    client.run(*FETCH, status=status)
    assert tree(tmp_path) == {"got/up": "-> .."}


@pytest.mark.parametrize("prefix", ["", ".millrace/out/"])
def test_hidden_entries__are_named_once_and_only_those_of_zarr_are_written(client, answers, tmp_path, prefix):
    entries = {prefix + name: value for name, value in {".cache/x": b"", **REFUSED_ENTRIES, "s/.zgroup": b"1"}.items()}
    answers.append(lambda call: call.send(200, archive(entries), TYPE))
    assert re.findall(r"(\S+) is left out", client.run(*FETCH).stderr) == [".bashrc"]
    assert tree(tmp_path) == {"got/s/.zgroup": "1"}


def test_broken_download__goes_on_where_it_was(client, answers, tmp_path):
    text = " ".join(map(str, range(50_000)))
    whole = archive({"x": text.encode()})

    def rest(call):
        start = int(re.search(r"\d+", call.headers["Range"])[0])
        call.send(206, whole[start:], TYPE, ETag='"a"', Content_Range=f"bytes {start}-{len(whole) - 1}/{len(whole)}")
    answers += part(whole, 100_000, ETag='"a"'), rest
    assert client.out(*FETCH) == "said"
    assert tree(tmp_path) == {"got/x": text}


def test_truncated_archive__leaves_only_whole_files(client, answers, tmp_path):
    answers.append(lambda call: call.send(200, archive({"a": b"1", "b": bytes(9000)})[:5000], TYPE))
    assert "damaged" in client.run(*FETCH, status=AWAY).stderr
    assert tree(tmp_path) == {"got/a": "1"}


@pytest.mark.not_core
def test_large_file__is_not_held_in_memory_and_an_interrupt_removes_it(client, answers, tmp_path):
    size = 128 << 20
    info = tarfile.TarInfo("x")
    info.size = 2 * size

    def half(call):
        call.send(200, info.tobuf() + bytes(size), TYPE, length=3 * size)
        call.server.released.wait()
    answers.append(half)
    process = client.start(*FETCH)
    eventually(lambda: [path for path in tmp_path.glob("got/.*") if path.stat().st_size == size])
    peak = re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())[1]
    process.send_signal(signal.SIGINT)
    process.communicate(timeout=120)
    assert (process.returncode, tree(tmp_path)) == (INTERRUPTED, {})
    assert int(peak) << 10 < size
