# SPDX-License-Identifier: Apache-2.0
"""redis-repair cuts a torn end off a file that a real Redis has written, and changes no other file."""
import contextlib
import random
import subprocess
from pathlib import Path

import pytest
import redis

from fleet.folder import Folder
from fleet.servers import REDIS_REPAIR, Redis
from harness import REPOSITORY, Server
from users import OBEYING_MODES

END = 64 << 10
VALUES = {b"empty": b"", b"lines": b"\nfile x\r\n*1\r\n$5\r\nMULTI\r\n\r", b"exec": b"EXEC", b"zeros": bytes(9000),
          b"large": random.Random(1).randbytes(256 << 10) + bytes(600)}


def command(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


SET, MULTI, EXEC = command(b"SET", b"late", b"0123456789"), command(b"MULTI"), command(b"EXEC")
LARGE = command(b"SET", b"late", b"x" * (4 * END))
TORN = {
    "zeros": bytes(600),
    "one zero": bytes(1),
    "only zeros, beyond the limit": bytes(3 * END),
    "bytes follow": SET[:-7] + bytes(4096) + SET,
    "bytes follow within the value": SET[:-10] + bytes(3) + SET,
    "a value that Redis would load with zeros": SET[:-7] + bytes(7),
    "at the limit": b"\0".ljust(END, b"x"),
    "a long value": LARGE[:3 * END] + bytes(100),
    "a long transaction": MULTI + LARGE + SET[:9] + bytes(50) + EXEC,
    "a long write that ends early": MULTI + LARGE[:3 * END],
    "a long write of which only the start arrived": (MULTI + LARGE)[:4096] + bytes(4 * END),
    "an open transaction": MULTI + SET,
    "an annotation": b"#TS:17" + bytes(50) + SET,
}
DAMAGED = {
    "beyond the limit": b"\0".ljust(END + 1, b"x"),
    "a hole, and a torn end": SET[:9] + bytes(4096) + LARGE + bytes(600),
    "a hole early in a long write": MULTI + SET[:9] + bytes(4096) + LARGE + EXEC,
    "a long hole before a long tail of zeros": bytes(3 * END) + SET + bytes(9 * END),
    "no zeros": b"garbage\r\n" + SET,
    "zeros only after the damage": b"garbage" + bytes(600),
    "zeros only in a sound value": command(b"SET", bytes(9), b"abc").replace(b"$3\r\na", b"?3\r\na"),
    "a wrong length": SET.replace(b"$10", b"$9") + SET,
}


@contextlib.contextmanager
def running(path):
    """A client of the Redis of `up`."""
    folder = Folder(path)
    folder.open()
    store = Redis(folder)
    server = Server(store.node, store.is_ready)
    try:
        server.wait_ready()
        yield redis.Redis("127.0.0.1", store.port)
    finally:
        server.process.stop(60)
        folder.unlock()


@pytest.fixture(scope="module")
def written(tmp_path_factory):
    path = tmp_path_factory.mktemp("written")
    with running(path) as client:
        client.config_set("aof-timestamp-enabled", "yes")
        client.pipeline().mset(VALUES).set("exec", "EXEC").execute()
        client.mset(VALUES)
    return {file.name: file.read_bytes() for file in (path / "redis/appendonlydir").iterdir()}


class Data:
    def __init__(self, path, files):
        self.path, folder = path / "redis", path / "redis/appendonlydir"
        folder.mkdir(parents=True)
        for name, content in files.items():
            (folder / name).write_bytes(content)
        self.file, self.manifest = next(folder.glob("*.incr.aof")), folder / "appendonly.aof.manifest"
        self.sound = self.file.read_bytes()

    def repair(self, end, within=()):
        self.file.write_bytes(self.sound + end)
        return subprocess.run([*within, REDIS_REPAIR, self.path, "echo", "started"], capture_output=True, text=True)

    def parses(self):
        return not subprocess.run(["redis-check-aof", self.manifest], capture_output=True).returncode

    def assert_cut(self, end):
        done = self.repair(end)
        assert done.stdout == "started\n", (end[:99], done.stderr)
        kept, = self.path.glob("torn-*")
        assert self.file.read_bytes() == self.sound and kept.read_bytes() == end
        assert str(self.file) in done.stderr and str(kept) in done.stderr
        kept.unlink()

    def refusal(self, end, within=()):
        done = self.repair(end, within)
        assert (done.returncode, done.stdout) == (1, "") and str(self.file) in done.stderr
        assert self.file.read_bytes() == self.sound + end and not list(self.path.glob("torn-*"))
        return done.stderr


@pytest.fixture
def data(tmp_path, written):
    return Data(tmp_path / "my data", written)


def test_a_file_that_parses_stays(data):
    done = data.repair(b"")
    assert (done.stdout, done.stderr) == ("started\n", "") and data.file.read_bytes() == data.sound and data.parses()


@pytest.mark.parametrize("case", TORN)
def test_a_torn_end_is_cut_off_and_kept(data, case):
    data.file.write_bytes(data.sound + TORN[case])
    assert not data.parses()
    data.assert_cut(TORN[case])


def test_redis_starts_with_all_that_was_whole(data):
    data.file.write_bytes(data.sound + MULTI + SET + bytes(600))
    with running(data.path.parent) as client:
        assert {key: client.get(key) for key in client.keys()} == VALUES


@pytest.mark.parametrize("case", DAMAGED)
def test_other_damage_stops_the_start_with_a_remedy_that_works(data, case):
    remedy = data.refusal(DAMAGED[case]).rpartition(": ")[2]
    assert not data.parses()
    subprocess.run(["sh", "-c", remedy], check=True)
    assert data.file.read_bytes() == data.sound


@pytest.mark.not_core
@pytest.mark.parametrize("rest", [b"", bytes(20) + SET], ids=["ends", "zeros"])
def test_a_transaction_may_be_torn_at_any_byte(data, rest):
    data.sound, whole = SET, MULTI + SET + EXEC
    for length in range(1, len(whole)):
        data.assert_cut(whole[:length] + rest)


@pytest.mark.not_core
def test_a_large_file(data):
    data.sound = data.sound * 100 + SET * 200_000
    data.assert_cut(TORN["bytes follow"])


@pytest.mark.parametrize("start", [b"", SET[:-7], MULTI + LARGE[:3 * END]], ids=["whole", "short", "long"])
def test_a_long_tail_of_zeros_does_not_reach_awk(data, tmp_path, monkeypatch, start):
    """mawk needs quadratic time for a long line."""
    (tmp_path / "awk").write_text('#!/bin/sh\n[ "$1" = -v ] || exec /usr/bin/awk "$@"\n'
                                  f'tee {tmp_path}/read | /usr/bin/awk "$@"\n')
    (tmp_path / "awk").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    data.assert_cut(start + bytes(50 * END + 7))
    assert (tmp_path / "read").stat().st_size <= len(data.sound + start) + END + 3


def test_an_older_file_is_cut_only_if_no_write_came_after_it(data):
    data.manifest.write_text(data.manifest.read_text() + "file newer.aof seq 2 type i\n")
    data.file.with_name("newer.aof").touch()
    data.assert_cut(bytes(600))
    data.file.with_name("newer.aof").write_bytes(SET)
    assert "is damaged" in data.refusal(bytes(600))


def test_nothing_is_cut_without_a_copy(data):
    data.path.chmod(0o500)
    assert "cannot keep a copy" in data.refusal(bytes(600), OBEYING_MODES)


def test_without_room_a_file_that_ends_early_is_left_to_redis(data):
    no_room = "sh", "-c", 'trap "" XFSZ; ulimit -f 0; exec "$@" 2>/dev/full', "sh"
    assert data.repair(MULTI + SET[:-5], no_room).stdout == "started\n"
    assert data.file.read_bytes() == data.sound + MULTI + SET[:-5] and not list(data.path.glob("torn-*"))


def test_an_image_without_the_tools_starts_with_a_warning(data):
    (data.path / "echo").symlink_to("/bin/echo")
    done = data.repair(b"", ("env", f"PATH={data.path}"))
    assert done.stdout == "started\n" and "awk is missing" in done.stderr


@pytest.mark.parametrize("folder", ["k8s/base", "deploy/helm/millrace/files/redis"])
def test_all_deployments_have_the_same_script(folder):
    assert Path(REPOSITORY, folder, "redis-repair").read_text() == Path(REDIS_REPAIR).read_text()
