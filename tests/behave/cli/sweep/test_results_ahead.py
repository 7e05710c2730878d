# SPDX-License-Identifier: Apache-2.0
"""`millrace results` downloads large results ahead of their turn. The gateway is a stand-in that can hold them back."""

import base64
import io
import json
import signal
import tarfile
import threading

import pytest

from cli import INTERRUPTED, LOCAL, REFUSED, Client
from harness import eventually
from scripted_gateway import ID, Handler, Server, problem

AHEAD, COUNT = 8, 20


def result_of(number):
    return b"%07d\n" % number * 40_000


def all_results(numbers=range(1, COUNT + 1)):
    return b"".join(map(result_of, numbers))


def line_of(number, **more):
    return {"id": f"{ID[:-4]}{number:04}", "state": "completed", "index": number, "values": {"n": number},
            "bytes": len(result_of(number)), **more}


class Group(Handler):
    def do_GET(self):  # noqa: N802 (the name that http.server calls)
        lines = self.server.lines
        if self.path.startswith("/jobs/") and self.path.endswith("/result"):
            self.server.asked.append(number := int(self.path.split("/")[2][-4:]))
            if not self.server.intercept(self, number):
                self.send(200, self.server.result_of(number), "application/octet-stream")
        elif self.path.startswith("/jobs/"):
            problem(404, "not-found")(self)
        elif "/results?" in self.path:
            self.send(200, "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in lines))
        else:
            size = max(line["index"] for line in lines)
            self.send(200, json.dumps({"id": ID, "state": "ended", "size": size,
                                       "jobs": {"accepted": size, "completed": size}}))


@pytest.fixture
def gateway(tmp_path, monkeypatch):
    """intercept(call, number) runs before a result is sent, and returns True if it has answered."""
    monkeypatch.chdir(tmp_path)
    server = Server(("127.0.0.1", 0), Group)
    server.lines = [line_of(number) for number in range(COUNT, 0, -1)]
    server.asked, server.intercept, server.result_of = [], lambda *_: False, result_of
    server.released = threading.Event()
    server.client = Client(f"http://127.0.0.1:{server.server_port}", XDG_STATE_HOME=tmp_path / "state")
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    yield server
    server.released.set()
    server.shutdown()
    server.server_close()


def start_with_the_first_held(gateway, *options):
    gateway.intercept = lambda _, number: number == 1 and not gateway.released.wait()
    process = gateway.client.start("results", ID, *options)
    eventually(lambda: len(gateway.asked) >= AHEAD)
    assert sorted(gateway.asked) == list(range(1, AHEAD + 1))
    return process


def test_eight_results__are_downloaded_at_a_time_and_printed_in_order(gateway):
    process = start_with_the_first_held(gateway)
    gateway.released.set()
    assert process.communicate(timeout=120)[0].encode() == all_results() and process.returncode == 0
    assert sorted(gateway.asked) == list(range(1, COUNT + 1))


@pytest.mark.not_core
def test_interrupt__leaves_no_later_result_in_the_folder(gateway, tmp_path):
    process = start_with_the_first_held(gateway, "--out", "out")
    process.send_signal(signal.SIGINT)
    process.communicate(timeout=120)
    assert process.returncode == INTERRUPTED and not list(tmp_path.glob("out/*"))


@pytest.mark.not_core
def test_archives__are_downloaded_ahead_for_collect(gateway, tmp_path):
    def archive_of(number):
        with tarfile.open(fileobj=(out := io.BytesIO()), mode="w", format=tarfile.GNU_FORMAT) as tar:
            info = tarfile.TarInfo(f"{number:02}")
            info.size = len(result_of(number))
            tar.addfile(info, io.BytesIO(result_of(number)))
        return out.getvalue()
    gateway.result_of, gateway.lines = archive_of, [{**line, "collected": True} for line in gateway.lines]
    process = start_with_the_first_held(gateway, "--collect", "got")
    gateway.released.set()
    process.communicate(timeout=120)
    assert b"".join(path.read_bytes() for path in sorted(tmp_path.glob("got/*"))) == all_results()


@pytest.mark.not_core
def test_link_in_the_folder__is_followed(gateway, tmp_path):
    (tmp_path / "out").mkdir()
    (tmp_path / "kept").touch()
    (tmp_path / "out/02").symlink_to("../kept")
    gateway.client.run("results", ID, "--out", "out")
    assert (tmp_path / "kept").read_bytes() == result_of(2) and (tmp_path / "out/03").read_bytes() == result_of(3)


def break_off(call):
    call.send(200, b"wrong", "application/octet-stream", length=100)
    call.hang_up()


@pytest.mark.not_core
@pytest.mark.parametrize("fault", [break_off, problem(503, "store-down"), problem(429, "over-limit")],
                         ids=["cut", "503", "429"])
def test_download_that_fails__is_repeated_in_its_turn(gateway, fault):
    gateway.intercept = lambda call, number: number == 5 and gateway.asked.count(5) == 1 and not fault(call)
    assert gateway.client.run("results", ID, text=False).stdout == all_results()
    assert gateway.asked.count(5) == 2


@pytest.mark.not_core
def test_result_that_is_gone__ends_the_output_in_its_turn(gateway):
    gateway.intercept = lambda call, number: number == 5 and not problem(410, "expired", "it is gone")(call)
    ended = gateway.client.run("results", ID, text=False, status=REFUSED)
    assert ended.stdout == all_results(range(1, 5)) and ended.stderr.count(b"it is gone") == 1


@pytest.mark.not_core
def test_results_too_large_for_memory__come_whole(gateway):
    """The line of the second understates it, as for a matrix."""
    gateway.lines = [line_of(1, bytes=16 * len(result_of(1))), line_of(2)]
    gateway.result_of = lambda number: result_of(number) * 16
    assert gateway.client.run("results", ID, text=False).stdout == result_of(1) * 16 + result_of(2) * 16
    assert sorted(gateway.asked) == [1, 2, 2]


@pytest.mark.not_core
def test_missing_and_small_results__do_not_stop_the_downloads(gateway):
    small = {"id": ID, "state": "completed", "index": 3, "base64": base64.b64encode(result_of(3)).decode()}
    gateway.lines = [small, *(line for line in gateway.lines if line["index"] not in (3, 6))]
    ended = gateway.client.run("results", ID, text=False, status=1)
    assert ended.stdout == all_results(number for number in range(1, COUNT + 1) if number != 6)


@pytest.mark.not_core
def test_closed_pipe__ends_the_downloads(gateway):
    process = gateway.client.start("results", ID)
    process.stdout.close()
    assert process.wait(120) in (LOCAL, -signal.SIGPIPE) and len(gateway.asked) <= AHEAD
    process.stderr.close()


def test_json__downloads_nothing_and_tells_a_value_named_base64_from_the_result(gateway):
    decoy = {"label": '{\\","base64":"QQ==', "values": {"a": "}", "base64": "Qg=="}}
    gateway.lines = [line_of(1, **decoy), {"id": ID, "state": "completed", "index": 2, **decoy, "base64": "Qw=="}]
    assert list(map(json.loads, gateway.client.out("results", ID, "--json").splitlines())) == gateway.lines
    assert not gateway.asked
    assert gateway.client.run("results", ID, text=False).stdout == result_of(1) + b"C"
