# SPDX-License-Identifier: Apache-2.0
"""After an edit, the command and the Python package upload only a patch, of which the gateway makes the program."""

import contextlib
import hashlib
import http.client
import json
import os
import random
import subprocess
import time
import urllib.parse
from pathlib import Path

import psutil
import pytest
from cli import Client
from data_jobs import tar_of

from blob_bucket_fleet import BlobBucketFleet
from harness import eventually, refused
from proxy import Proxy
from python_client import millrace

ANN, BOB = ({"Authorization": f"Bearer {name}"} for name in ("ann", "bob"))
INPUT_BYTES = 300 * 10_000 + 1_000_000


@pytest.fixture(scope="module")
def settings(tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments").write_text(json.dumps({"python3": {"interpreter": "/usr/bin/python3"}}))
    (folder / "keys").write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:submit\n"
                                         for name in ("ann", "bob")))
    return {"MILLRACE_ENVIRONMENTS_FILE": folder / "environments", "MILLRACE_API_KEY_FILE": folder / "keys",
            "MILLRACE_PROGRAM_MAX": "16M"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, settings):
    fleet = make_standing_fleet(standing_servers, **settings)
    fleet.start_gateway(wait=False).wait_ready()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    return fleet


# ---- the gateway ----


def put(fleet, body, key=ANN, **query):
    return fleet.call("PUT", "/programs", data=body, headers=key, params=query)


def check_patch_gives_the_program(fleet):
    large = os.urandom(3 << 20)
    old, new = (tar_of({"a": script, "large": large}) for script in (b"old", b"newer"))
    base = put(fleet, old).json()["id"]
    ranges = b"".join(b"0 %d 512\n" % at for at in range(1 << 20, len(old), 512))
    patch = b"1024 1024 %d\n%s0 0 0\n%s" % ((1 << 20) - 1024, new[:1024], ranges)
    for status in 201, 200:
        answer = put(fleet, patch, base=base)
        assert answer.status_code == status, answer.text
        assert answer.json() == {"id": hashlib.sha256(new).hexdigest(), "size": len(new)}
    assert fleet.call("GET", answer.headers["Location"], headers=ANN).ok


def test_a_patch_gives_the_program(fleet):
    check_patch_gives_the_program(fleet)


def test_a_patch_gives_the_program_in_a_bucket(standing_servers, make_fleet, settings, garage):
    own = make_fleet(standing_servers, **settings)
    BlobBucketFleet(own, garage).start_gateway(wait=False).wait_ready()
    check_patch_gives_the_program(own)


def test_a_wrong_patch_or_base_is_refused(fleet):
    tar, unsafe = tar_of({"a": os.urandom(9)}), tar_of({"../a": b""})
    base, whole = put(fleet, tar).json()["id"], b"0 0 %d\n" % len(tar)
    for body in tar, b"0 0", b"-1 0 0\n", b"9 0 0\nshort", b"0 0 %d\n" % 2**64, whole + b"x":
        refused(put(fleet, body, base=base), 400, "bad-body", "patch")
    refused(put(fleet, b"0 1 %d\n" % len(tar), base=base), 400, "bad-body", "beyond")
    for body in b"", b"0 0 514\n", b"%d 0 0\n%s" % (len(unsafe), unsafe):
        refused(put(fleet, body, base=base), 400, "bad-body")
    refused(put(fleet, whole * 2000, base=base), 413, "too-large", "MILLRACE_PROGRAM_MAX")
    refused(put(fleet, b"0 0 0\n" * 1_500_000, base=base), 413, "too-large", "whole program")
    refused(put(fleet, whole, base=base, name="a"), 400, "bad-parameter", "base")
    refused(put(fleet, whole, base="0" * 64), 422, "no-blob")
    refused(put(fleet, whole, key=BOB, base=base), 422, "no-blob")
    assert put(fleet, whole, base=base).json()["id"] == base


def test_a_patch_that_skips_through_its_base_does_not_hold_the_loop(fleet):
    """Each step takes one byte just beyond what was read ahead. The gateway sees only between two rounds of its loop
    that the client has left, so it then reads at most the rest of one round."""
    base = put(fleet, tar_of({"large": bytes(15 << 20)})).json()["id"]
    patch = b"".join(b"0 %d 1\n" % (kib << 10) for kib in (1, 65, 321, 1345, 5441))
    patch = b"0 0 512\n" + patch * 20_000
    gateway = psutil.Process(fleet.gateways[0].pid)
    before = gateway.io_counters().read_chars
    with contextlib.closing(http.client.HTTPConnection(urllib.parse.urlsplit(fleet.gateways[0].url).netloc)) as client:
        client.request("PUT", f"/programs?base={base}", patch, ANN)
        eventually(lambda: gateway.io_counters().read_chars > before + (20 << 20), 60)
        time.sleep(0.5)  # the gateway takes a close within 0.2 s of the request for a part of it
    before = gateway.io_counters().read_chars
    assert fleet.call("GET", f"/programs/{base}", headers=ANN).ok
    assert gateway.io_counters().read_chars < before + (100 << 20)


# ---- the clients ----


@pytest.fixture
def study(tmp_path, monkeypatch):
    (tmp_path / "study/in").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "study")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    Path("script").write_text("first")
    os.utime("script", (1, 1))
    for number in range(300):
        Path("in", "é" * 60 * (number % 50 == 1) + str(number)).write_bytes(os.urandom(10_000))
    Path("large").write_bytes(os.urandom(1_000_000))
    return tmp_path


SUMS = "find script large in -type f | LC_ALL=C sort | xargs cat | sha256sum; ls -t script large"


def by_command(url):
    client = Client(url, MILLRACE_API_KEY="ann")
    return client.run("run", "--with", ".", "--collect", "../out", "--", "sh", "-ec", SUMS,
                      stdin=subprocess.DEVNULL).stdout


def by_executor(url):
    with millrace.Executor(url, key="ann", files=["."], collect="../out") as executor:
        return executor.submit(subprocess.check_output, ["sh", "-ec", SUMS], text=True).result()


@pytest.fixture
def proxy(fleet):
    with contextlib.closing(Proxy(urllib.parse.urlsplit(fleet.gateways[0].url).port)) as started:
        yield started


@pytest.fixture(params=[by_command, by_executor])
def send(request, fleet, proxy, study):
    """Checks what a job finds, and returns the bytes that the client has sent. edit: changes a piece of them."""
    def counted(edit=lambda piece: piece):
        sizes = []
        proxy.edit_request = lambda piece: (sizes.append(len(piece)), edit(piece))[1]
        printed = request.param(proxy.url(fleet.gateways[0].url))
        assert printed == subprocess.check_output(["sh", "-ec", SUMS], text=True)
        return sum(sizes)
    return counted


def test_only_the_changes_are_uploaded(send):
    assert send() > INPUT_BYTES
    Path("script").write_text("second")  # the oldest file becomes the newest, so each header has another time
    assert send() < 50_000
    dice = random.Random(1)
    for _ in range(2):
        removed, renamed, written = dice.sample(sorted(Path("in").iterdir()), 3)
        removed.unlink()
        renamed.rename(f"{renamed}x")
        written.write_bytes(dice.randbytes(dice.randrange(20_000)))
        with open("large", "ab") as large:
            large.write(b"more")
        assert send() < 200_000


@pytest.mark.not_core(but=["by_command"])
def test_the_whole_program_is_uploaded_while_other_patches_fill_the_budget(fleet, send):
    send()
    Path("large").write_bytes(os.urandom(1_000_000))
    address = urllib.parse.urlsplit(fleet.gateways[0].url).netloc
    with contextlib.ExitStack() as stack:
        for _ in range(8):
            other = stack.enter_context(contextlib.closing(http.client.HTTPConnection(address)))
            other.request("PUT", f"/programs?base={'0' * 64}", bytes(8_050_000), ANN | {"Content-Length": "8060000"})
        eventually(fleet.gateways[0].has_read_all)  # else the next patch could take the memory of one of these
        assert put(fleet, b"0 0 0\n" * 150_000, base="0" * 64).status_code == 413
        assert send() > INPUT_BYTES


def test_the_whole_program_is_uploaded_if_a_patch_is_refused_or_gives_another_one(send, study):
    def edit_index(change):
        [path] = (study / "cache/millrace/programs").iterdir()
        path.write_text(change(json.loads(path.read_text())))

    def swap_two_pieces(index):
        """Only the pieces within the large file have a single key."""
        pieces = index["pieces"]
        one, other = [key for key, at in pieces.items() if list(pieces.values()).count(at) == 1][:2]
        pieces[one], pieces[other] = pieces[other], pieces[one]
        return json.dumps(index)

    send()
    changes = [lambda index: json.dumps(index | {"id": "0" * 64}), lambda _: "[", swap_two_pieces]
    for number, change in enumerate(changes):
        edit_index(change)
        Path("script").write_text(f"edit {number}")
        assert send() > INPUT_BYTES
    Path("script").write_text("for a gateway that does not know the parameter")
    assert send(lambda piece: piece.replace(b"/programs?base=", b"/programs?bass=")) > INPUT_BYTES
    Path("script").write_text("last")
    assert send() < 50_000
