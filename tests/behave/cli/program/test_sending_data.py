# SPDX-License-Identifier: Apache-2.0
"""Large files and s3:// addresses in --with and files=.
tests/unit/clients/test_packers.py has the rule for what is data."""

import contextlib
import ctypes
import hashlib
import json
import os
import pty
import subprocess
import uuid
from pathlib import Path

import numpy
import pytest
from cli import JOB, LOCAL, PROGRAM, REFUSED, USAGE, Client

from harness import eventually
from map_runs import outputs
from python_client import millrace
from scripted_gateway import ID, gateway, problem, says  # noqa: F401 (a fixture)

MIB = 1 << 20
LIMITS = {"program_max": 2 * MIB, "data_max": 40 * MIB}
IN_OPEN = 0x20


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments").write_text(json.dumps({"python3": {"interpreter": "/usr/bin/python3"}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'ann').hexdigest()}\n")
    (folder / "buckets").write_text("[]")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.settings = folder
    started = fleet.start_gateway(MILLRACE_BUCKETS_FILE=folder / "buckets", MILLRACE_PROGRAM_MAX=LIMITS["program_max"],
                                  MILLRACE_UPLOAD_MAX=LIMITS["data_max"])
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2, MILLRACE_GATEWAY_URL=started.url)
    return fleet


@pytest.fixture(autouse=True)
def study(tmp_path, monkeypatch):
    (tmp_path / "study/data").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "study")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    write_data("one")
    Path("sim.sh").write_text("head -c 3 data/ref.bin")


@pytest.fixture
def ann(fleet):
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="ann")


@pytest.fixture
def bucket(fleet, garage):
    """The address of a bucket with a table, and a prefix with each form of a folder's marker."""
    name, credentials = garage.bucket(), fleet.settings / "credentials"
    credentials.write_text(f"[default]\naws_access_key_id={garage.key_id}\naws_secret_access_key={garage.secret}\n")
    entry = garage.entry(f"s3://{name}/", "read", credentials=f"file:{credentials}")
    (fleet.settings / "draft").write_text(json.dumps([entry]))
    (fleet.settings / "draft").replace(fleet.settings / "buckets")
    for key, text in {"in/table": b"T", "in/set/": b"", "in/set/a b": b"A", "in/set/y=1": b"", "in/set/y=1/b": b"B",
                      "in/set/y=1_$folder$": b"", "in/set/empty": b"", "sim.sh": b"-",
                      **{f"many/{number}": b"-" for number in range(14)}}.items():
        garage.put(name, key, text)
    eventually(lambda: fleet.call("GET", f"/objects?prefix=s3://{name}/").status_code == 200, deadline=30)
    return f"s3://{name}"


def write_data(start, size=3 * MIB):
    """No other test has sent these bytes. Inode and mtime stay the same."""
    Path("data/ref.bin").write_bytes(start.encode() + uuid.uuid4().bytes)
    os.truncate("data/ref.bin", size)
    os.utime("data/ref.bin", (1, 1))


@contextlib.contextmanager
def data_stays_closed():
    libc = ctypes.CDLL(None)
    with open(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as events:
        assert libc.inotify_add_watch(events.fileno(), b"data/ref.bin", IN_OPEN) > 0
        yield
        assert events.read(4096) is None


def executor(fleet, *files):
    return millrace.Executor(fleet.gateways[0].url, key="ann", files=files)


def start_of():
    return lambda name: Path(name).read_bytes()[:3].decode()


def run(client, *words, **more):
    return client.run("run", *words, stdin=subprocess.DEVNULL, **more)


# ---- the command line ----


def test_a_sweep_reads_large_data_once_and_again_after_it_changed(ann):
    sweep = "sweep", "--with", ".", "--collect", ".", "--", "sh", "sim.sh", ":::", "a", "b"
    Path("sim.sh").write_text("head -c 3 data/ref.bin; echo; echo old > data/$1.csv")
    first = ann.run(*sweep)
    assert (first.stdout.split(), "millrace:" in first.stderr) == (["one"] * 2, False)
    Path("sim.sh").write_text("head -c 3 data/ref.bin; echo $1; echo new > data/$1.csv")
    with data_stays_closed():
        assert ann.out(*sweep).split() == ["onea", "oneb"]
    assert (sorted(os.listdir("data")), Path("data/a.csv").read_text()) == (["a.csv", "b.csv", "ref.bin"], "new\n")
    write_data("two")
    assert ann.out(*sweep).split() == ["twoa", "twob"]


@pytest.mark.not_core
def test_both_clients_forget_the_oldest_ids_beyond_a_thousand(fleet, ann, tmp_path):
    cache = tmp_path / "cache/millrace/data"
    cache.mkdir(parents=True)
    for number in range(1005):
        (cache / str(number)).touch()
        os.utime(cache / str(number), (number, number))

    def count_and_oldest():
        return len(os.listdir(cache)), min(cache.iterdir(), key=os.path.getmtime).name

    run(ann, "--with", ".", "--", "true")
    assert count_and_oldest() == (1000, "6")
    with executor(fleet, "data") as calls:
        assert calls.submit(start_of(), "data/ref.bin").result() == "one"
    assert count_and_oldest() == (1000, "7")


@pytest.mark.not_core
def test_data_alone_is_read_only_unless_it_fits_into_a_program(ann):
    words = "--with", "data/ref.bin", "--", "sh", "-c", "head -c 3 data/ref.bin; echo >> data/ref.bin || echo ' no'"
    assert run(ann, *words).stdout == "one no\n"
    write_data("two", MIB)
    assert run(ann, *words).stdout == "two"


@pytest.mark.not_core
def test_an_index_is_newer_than_its_data_also_in_the_first_job(ann):
    Path("data/ref.idx").touch()
    assert run(ann, "--with", ".", "--", "find", "data/ref.idx", "-newer", "data/ref.bin").stdout == "data/ref.idx\n"


@pytest.mark.not_core
def test_a_sweep_that_would_overwrite_its_large_results_names_the_remedy(ann):
    sweep = "sweep", "--with", ".", "--collect", ".", "--", "sh", "sim.sh", ":::", "a", "b"
    os.mkdir("results")
    Path("sim.sh").write_text("yes old | head -c 1500K > results/$1")
    ann.run(*sweep)
    Path("sim.sh").write_text("echo new > results/$1")
    assert "earlier results in .gitignore" in ann.run(*sweep, status=JOB).stderr
    Path(".gitignore").write_text("results/*")
    ann.run(*sweep)
    assert [path.read_text() for path in Path("results").iterdir()] == ["new\n"] * 2


@pytest.mark.not_core
def test_a_retry_replaces_the_data(ann):
    name = f"fit-{uuid.uuid4().hex[:8]}"
    Path("sim.sh").write_text("head -c 3 data/ref.bin | grep two")
    ann.run("sweep", "--name", name, "--with", ".", "--", "sh", "sim.sh", ":::", "a", status=JOB)
    write_data("two")
    assert "not changed" not in ann.run("retry", name, "--with", ".").stderr
    assert ann.out("results", name, "--wait") == "two"


@pytest.mark.not_core
def test_submit_and_schedule_name_the_data(ann):
    words = "--with", ".", "--", "sh", "sim.sh"
    assert ann.out("result", "-w", ann.out("submit", *words)) == "one"
    schedule = ann.out("schedule", "new", "--cron", "@yearly", *words)
    assert ann.out("result", "-w", ann.out("schedule", "run", schedule)) == "one"


@pytest.mark.not_core
def test_a_map_resumes_with_the_same_data_or_with_changed_data(ann, tmp_path):
    (tmp_path / "in").mkdir()
    (tmp_path / "in/a").write_text("a")
    ann.run("map", "../in", "../out", "--with", ".", "--", "sh", "sim.sh")
    with data_stays_closed():
        for more in [], ["--dry-run"]:
            assert "program" not in ann.run("map", "../in", "../out", "--resume", *more).stderr
    write_data("two")
    (tmp_path / "in/b").write_text("b")
    assert "program" in ann.run("map", "../in", "../out", "--resume").stderr
    assert [Path("../out", name).read_text() for name in sorted(outputs("../out"))] == ["one", "two"]


@pytest.mark.not_core
def test_a_program_needs_neither_files_nor_arguments(ann):
    assert ann.out("result", "--wait", ann.out("submit", "--", "uname")) == "Linux"


@pytest.mark.not_core
def test_a_terminal_shows_what_is_sent_and_the_progress(ann):
    write_data("one", 9 * MIB)
    ours, theirs = pty.openpty()
    shown = b""
    with subprocess.Popen([PROGRAM, "submit", "--with", ".", "--", "true"], env=ann.env, stderr=theirs):
        os.close(theirs)
        with open(ours, "rb", buffering=0) as terminal, contextlib.suppress(OSError):
            while piece := terminal.read(4096):
                shown += piece
    assert shown.count(b"sending 9.0 MiB in 2 files; the largest: data/ref.bin (9.0 MiB), sim.sh") == 1
    assert b"sent 100 %" in shown


@pytest.mark.not_core
def test_data_beyond_the_limit_is_refused_with_its_name(fleet, ann):
    write_data("one", 41 * MIB)
    said = run(ann, "--with", ".", "--", "true", status=REFUSED).stderr
    assert all(words in said for words in ("MILLRACE_UPLOAD_MAX", "data/ref.bin (41.0 MiB)", "s3://"))
    with executor(fleet, ".") as pool, pytest.raises(ValueError, match=r"UPLOAD_MAX.*data/ref.bin \(41.0 MiB\).*s3://"):
        pool.submit(int).result()


# ---- Python ----


def test_functions_read_large_data_once_and_again_after_it_changed(fleet):
    with executor(fleet, "data/ref.bin", "sim.sh") as pool:
        assert list(pool.map(start_of(), ["data/ref.bin", "ref.bin"])) == ["one"] * 2
        write_data("two")
        assert pool.submit(start_of(), "ref.bin").result() == "two"
        error = pool.submit(lambda: Path("data/ref.bin").write_text("-")).exception()
        assert "calls can only read" in error.__notes__[0]
    Path("sim.sh").write_text("new")
    with data_stays_closed(), millrace.Pool(url=fleet.gateways[0].url, key="ann", collect=".",
                                            files=["data/ref.bin", "sim.sh"]) as pool:
        assert pool.map(start_of(), ["ref.bin", "sim.sh"]) == ["two", "new"]


@pytest.mark.not_core
def test_an_executor_sends_expired_data_again(fleet, tmp_path):
    with executor(fleet, "data") as pool:
        pool.submit(int).result()
        (cached,) = (tmp_path / "cache/millrace/data").iterdir()
        (blob,) = Path(fleet.blob_dir).rglob(f"*-{cached.read_text()[18:30]}")
        blob.unlink()
        assert pool.submit(start_of(), "data/ref.bin").result() == "one"
        assert blob.exists()


@pytest.mark.not_core
def test_data_leaves_room_for_many_large_arguments(fleet):
    for name in "abc":
        Path("data", name).write_bytes(bytes(2 * MIB))
    arrays = [numpy.full(MIB // 4, number) for number in range(13)]
    with executor(fleet, "data") as pool:
        assert pool.submit(len, arrays).result() == 13
        assert list(pool.map(lambda at: arrays[at][0], [1, 2], name=f"m{uuid.uuid4().hex}")) == [1, 2]


# ---- addresses ----


@pytest.mark.not_core
@pytest.mark.parametrize("slash", ["", "/"])
def test_objects_and_prefixes_are_named_like_paths(fleet, ann, bucket, slash):
    table, prefix = f"{bucket}/in/table", f"{bucket}/in/set{slash}"
    script = "find set -type f | sort; cat table set/a* set/*/b"
    expected = "set/a b\nset/empty\nset/y=1/b\nTAB"
    assert run(ann, "--with", table, "--with", prefix, "--with", table, "--", "sh", "-c", script).stdout == expected
    with executor(fleet, table, prefix, table) as pool:
        assert pool.submit(subprocess.getoutput, script).result() == expected


@pytest.mark.not_core
def test_a_rerun_keeps_data_and_objects(fleet, bucket):
    name, read = f"m{uuid.uuid4().hex}", start_of()
    with executor(fleet, "data", f"{bucket}/in/table") as pool, pytest.raises(ValueError, match="invalid literal"):
        list(pool.map(int, ["table"], name=name))
    with executor(fleet) as pool:
        attached = pool.attach(name)
        attached.rerun(lambda table: read(table) + read("data/ref.bin"))
        assert list(attached) == ["Tone"]


@pytest.mark.not_core
@pytest.mark.parametrize(("key", "status", "words"), [
    ("none", REFUSED, "/none"), ("none/", REFUSED, "no object below"), ("many", USAGE, "more than the 13 objects"),
    ("sim.sh", USAGE, "would have the same name")])
def test_unusable_addresses_are_refused(fleet, ann, bucket, key, status, words):
    assert words in run(ann, "--with", "sim.sh", "--with", f"{bucket}/{key}", "--", "true", status=status).stderr
    with (pytest.raises((ValueError, millrace.MillraceError), match=words),
          executor(fleet, "sim.sh", f"{bucket}/{key}") as pool):
        pool.submit(int).result()


# ---- faults of an upload ----

MISSING = problem(404, "not-found")
ENVIRONMENTS = {"environments": [{"name": "python3", "interpreter": "python3", "versions": {}, "allowed": True}]}


@pytest.fixture(params=["c", "python"])
def send(request, gateway):  # noqa: F811 (the imported fixture)
    """Sends a path to a gateway with these limits and further answers. Returns the error's text, or ""."""
    from millrace._program.environment import Environment
    from millrace._program.sources import Sources
    url = f"http://127.0.0.1:{gateway.server_port}"

    def send_path(limits, *answers, status=0):
        gateway.answers = [says(200, ENVIRONMENTS | limits), *answers, says(200, ENVIRONMENTS), says(202, {"id": ID})]
        if request.param == "c":
            said = Client(url).run("submit", "--with", ".", "--", "true", status=status).stderr
            return said if status else ""
        try:
            environment = Environment(millrace.Client(url), None)
            environment.parameters(Sources(["."], (), environment.data).current())
        except (ValueError, millrace.MillraceError) as error:
            return " ".join([str(error), *getattr(error, "__notes__", [])])
        return ""
    return send_path


def stores(call):
    call.send(201, json.dumps({"id": hashlib.sha256(call.body()).hexdigest()}))


def test_an_upload_that_breaks_off_starts_again(send):
    def dies(call):
        call.rfile.read(MIB)
        call.hang_up()

    write_data("one", 30 * MIB)
    assert send(LIMITS, MISSING, dies, dies, problem(503, "store-down"), stores, MISSING, stores) == ""


@pytest.mark.not_core
def test_data_that_changes_after_its_checksum_is_not_sent(send):
    def changes(call):
        write_data("two")
        MISSING(call)

    assert "ref.bin changed while it was read" in send(LIMITS, changes, stores, status=LOCAL)


@pytest.mark.not_core
def test_a_checksum_that_the_gateway_contradicts_is_forgotten(send, tmp_path):
    assert "try again" in send(LIMITS, MISSING, says(201, {"id": "0" * 64}), status=LOCAL)
    assert not os.listdir(tmp_path / "cache/millrace/data")


def test_data_that_the_gateway_refuses_is_named(send):
    write_data("one", MIB)
    assert "the largest: data/ref.bin" in send(LIMITS, MISSING, problem(413, "too-large"), status=REFUSED)
