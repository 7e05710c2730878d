# SPDX-License-Identifier: Apache-2.0
"""Executor(collect=) leaves the files that a local pool leaves, or keeps all of them and warns."""
import hashlib
import json
import multiprocessing
import os
import resource
import subprocess
import sys
import tracemalloc
import uuid
import warnings
from pathlib import Path

import pytest

import collecting
from collecting import tree
from harness import BUILD
from python_client import millrace
from millrace._executor.placing import Folder
from millrace._pickles.records import Written

WAYS = "submit", "map", "fresh", "named", "Pool", "joblib"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments.json").write_text(json.dumps({"python3": {"interpreter": sys.executable}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture(autouse=True)
def here(fleet, tmp_path, monkeypatch):
    monkeypatch.setenv("MILLRACE_URL", fleet.gateways[0].url)
    monkeypatch.setenv("MILLRACE_API_KEY", "one")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    return tmp_path / "here"


@pytest.fixture
def told(recwarn):
    """Returns the text of the warnings since its last call."""
    def take():
        text = "\n".join(str(one.message) for one in recwarn if one.category is RuntimeWarning)
        recwarn.clear()
        return text
    warnings.simplefilter("always")
    return take


def run_all(way, function, items):
    if way == "joblib":
        joblib = pytest.importorskip("millrace.joblib").joblib
        with joblib.parallel_backend("millrace", collect=".") as (backend, _):
            joblib.Parallel(2, batch_size=3)(map(joblib.delayed(function), items))
        backend._executor(2).shutdown()  # at exit the fleet is gone
    elif way == "Pool":
        with millrace.Pool(collect=".") as pool:
            pool.map(function, items, chunksize=3)
    else:
        with millrace.Executor(collect=".", fresh=way == "fresh") as executor:
            if way == "submit":
                for item in items:
                    executor.submit(function, item)
            else:
                executor.map(function, items, chunksize=3, name="unread" if way == "named" else None)


@pytest.mark.not_core(but=["zarr_rewritten"])
@pytest.mark.parametrize("name", collecting.CASES)
def test_rules_of_both_clients(name, here, told, monkeypatch):
    def outcome(read):
        try:
            assert not any(read())
        except FileExistsError as error:
            return str(error), True
        return "", False

    def with_warnings(text, has_failed):
        warned = told()
        return text or warned, has_failed

    def collect(lines, names):
        monkeypatch.setattr(sys, "argv", ["script.py", *lines])
        with millrace.Executor(collect=".", files=names, max_workers=1, max_tasks_per_child=1) as executor:
            results = executor.map(os.system, lines)
            executor.shutdown()  # an error that is read earlier would cancel the later calls
            ended = outcome(lambda: results)
        return with_warnings(*ended)

    def detach(lines, names):
        def finish():
            monkeypatch.setattr(sys, "argv", ["script.py", *lines])
            with millrace.Executor(collect=".") as reader:
                return with_warnings(*outcome(lambda: reader.attach(title)))
        title = f"m{uuid.uuid4().hex[:8]}"
        with millrace.Executor(collect=".", files=names) as sender:
            sender.map(os.system, lines, name=title, detach=True)
        return finish
    collecting.check(collecting.CASES[name], here, collect, detach)


@pytest.mark.not_core(but=["Pool"])
@pytest.mark.parametrize("way", ["Pool", "named", "joblib"])
def test_an_old_chunk_in_a_new_zarr_array_raises(way):
    os.system(collecting.ARRAY + "touch c/1")
    with pytest.raises(FileExistsError, match=collecting.MIXED):
        run_all(way, os.system, [collecting.ARRAY + "touch c/0"])


@pytest.mark.not_core
def test_an_old_chunk_is_reported_if_no_call_is_left_to_raise(told):
    def lines():
        yield collecting.ARRAY + "touch c/0"
        executor.submit(int).result()
    os.system(collecting.ARRAY + "touch c/1")
    with millrace.Executor(collect=".", max_workers=1) as executor:
        assert not any(executor.map(os.system, lines()))
    assert told().count(collecting.MIXED) == 1


@pytest.mark.not_core
def test_a_map_that_pauses_may_refill_a_zarr_array(told):
    def lines():
        yield collecting.ARRAY + "touch c/0"
        executor.submit(int).result()
        yield collecting.ARRAY + "touch c/1"
    os.system(collecting.ARRAY + "touch c/0 c/1")
    with millrace.Executor(collect=".", max_workers=1) as executor:
        for _ in range(2):
            assert not any(executor.map(os.system, lines()))
    assert not told()


@pytest.mark.not_core
def test_a_warning_from_a_thread_of_the_executor_names_no_source_file():
    with pytest.warns(RuntimeWarning, match="hidden files") as caught:
        run_all("submit", os.system, ["touch .a"])
    assert {one.filename for one in caught if one.category is RuntimeWarning} == {"<millrace>"}


@pytest.mark.not_core(but=["submit"])
@pytest.mark.parametrize("way", WAYS)
def test_calls_leave_the_files_of_a_local_pool(way, here, told, tmp_path):
    scripts = [f"""
import os, pathlib
if not os.path.exists("results"):
    os.makedirs("results/empty", exist_ok=True)
if not os.path.exists("results/{n}.csv"):
    pathlib.Path("results/{n}.csv").write_text("{n}," * 9000 * {n})
pathlib.Path("same.txt").write_text("same")
os.system("echo {n} > é{n}.sh; chmod +x é{n}.sh")
""" for n in range(8)]
    (tmp_path / "local").mkdir()
    with multiprocessing.get_context("fork").Pool(1, os.chdir, [tmp_path / "local"]) as pool:
        pool.map(exec, scripts)
    run_all(way, lambda script: exec(script, {}), scripts)
    assert tree(here) == tree(tmp_path / "local") and not told()
    assert os.access("é3.sh", os.X_OK) and os.path.isdir("results/empty")


@pytest.mark.not_core(but=["a-map"])
@pytest.mark.parametrize("way", WAYS[1:])
@pytest.mark.parametrize("mode", "wa")
def test_no_line_of_a_shared_file_is_lost(mode, way, here, told):
    def write(line):
        with open("log.txt", mode) as file:
            print(line, file=file)
    lines = ["equal"] * 20 if mode == "a" else [str(n) for n in range(10, 30)]
    run_all(way, write, lines)
    assert sorted(" ".join(tree(here).values()).split()) == lines
    assert told().count(collecting.SHARED) == (len(tree(here)) > 1) == ("log.txt" not in tree(here))


@pytest.mark.not_core
def test_a_later_call_replaces_a_file_unless_it_may_have_appended(here, told):
    with millrace.Executor(collect=".", fresh=True) as executor:
        for text in "1", "2":
            executor.submit(Path("a").write_text, text).result()
            assert Path("a").read_text() == text
        assert list(executor.map(os.system, ["echo 2 >> b"])) == [0]
        with pytest.raises(FileExistsError, match="came from other calls"):
            executor.submit(os.system, "echo 3 >> b").result()
    assert tree(here) == {"a": "2", "b": "2", "b.run-1": "3"} and not told()


@pytest.mark.not_core
def test_an_older_map_does_not_replace_a_file(here, told):
    for name in "older", "newer":
        with millrace.Executor(collect=".") as executor:
            list(executor.map(Path("a").write_text, [name], name=name))
    assert not told()
    with millrace.Executor(collect=".") as executor, pytest.raises(FileExistsError, match="came from other calls"):
        list(executor.attach("older"))
    assert tree(here) == {"a": "newer", "a.run-1": "older"}


@pytest.mark.not_core
def test_later_calls_read_collected_files_and_a_sent_file_has_one_name(here, told):
    os.system("mkdir data; echo 0 > data/a")
    with millrace.Executor(collect=".", files=["data/a"]) as executor:
        first = executor.submit(os.system, "echo 1 >> data/a")
        assert executor.submit(lambda _: Path("data/a").read_text(), first).result() == "0\n1\n"
        executor.submit(os.system, "echo 2 >> data/a")
    assert tree(here) == {"data/a": "0\n1\n2"} and not told()


@pytest.mark.not_core
def test_a_sent_file_that_a_call_removes_and_writes_again_was_not_missing(here, told):
    def overwrite():  # as Zarr does
        os.system("rm -r s")
        if not any(os.path.exists(os.path.abspath(name)) for name in ("s", "s/a")):
            os.system("mkdir s; echo new > s/a")
    os.system("mkdir s; touch s/a")
    with millrace.Executor(collect=".", files=["s"]) as executor:
        executor.submit(overwrite).result()
    assert tree(here) == {"s/a": "new"} and not told()


@pytest.mark.not_core
def test_kept_processes_do_not_hide_that_a_file_was_removed_here(here):
    with millrace.Executor(collect=".") as executor:
        for text in "1234":  # more than the fleet has slots
            executor.submit(os.system, f"test -e a || echo {text} > a").result()
            assert tree(here) == {"a": text}
            os.remove("a")


@pytest.mark.not_core
def test_a_call_rewrites_what_the_command_has_collected(here, told):
    subprocess.run([f"{BUILD}/millrace", "run", "--collect", ".", "--", "/usr/bin/python3", "-c",
                    "open('a', 'w').write('c')"], stdin=subprocess.DEVNULL, check=True)
    assert tree(here) == {"a": "c"}
    run_all("submit", Path("a").write_text, ["2"])
    assert tree(here) == {"a": "2"} and not told()


@pytest.mark.not_core
def test_large_data_is_neither_scanned_nor_collected(here, told):
    def scanned():
        Path("data/size").write_text(str(os.path.getsize("data/large")))
        return [*sys.modules["millrace_worker.rebuild"].after_call.func.__self__._stamps]
    os.system("mkdir data; truncate -s 70000000 data/large; touch data/small")
    with millrace.Executor(collect="out", files=["data"]) as executor:
        assert {"data/large", "data/small"}.intersection(executor.submit(scanned).result()) == {"data/small"}
    assert tree(here / "out") == {"data/size": "70000000"} and not told()


@pytest.mark.not_core
def test_a_call_that_raises_has_its_files_and_what_is_left_out_is_named(here, told):
    Path("old").touch()
    with millrace.Executor(collect="out", files=["old"]) as executor:
        error = executor.submit(lambda: 1 / os.system("echo 1 > a; ln -s /etc link; mkfifo pipe; rm old")).exception()
        assert isinstance(error, ZeroDivisionError) and tree(here) == {"old": "", "out/a": "1"}
    assert "links, special" in (text := told()) and "such as old" in text


def test_another_program_collects_a_named_map_and_its_rerun(here, told):
    def fit(seed, divisor=0):
        Path(f"{seed}.txt").write_text("begun")
        Path(f"{seed}.txt").write_text(str(6 // (seed or divisor)))
    with millrace.Executor(collect="unused") as sender:
        sender.map(fit, range(4), name="fits", detach=True, chunksize=2)
    with millrace.Executor(collect=".") as reader, millrace.Executor() as other:
        assert len(reader.attach("fits").failures()) == 1 and tree(here)["0.txt"] == "begun"
        list(other.attach("fits").rerun(lambda seed: fit(seed, 6)))
        assert "Executor(collect=FOLDER).attach()" in told()
        for _ in range(2):
            list(reader.attach("fits"))
            assert tree(here) == {"0.txt": "1", "1.txt": "6", "2.txt": "3", "3.txt": "2"} and not told()


@pytest.mark.not_core
def test_a_large_file_needs_little_memory():
    def peak():
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024
    with millrace.Executor(collect=".") as executor:
        before = executor.submit(peak).result()
        tracemalloc.start()
        try:
            executor.submit(os.system, "truncate -s 64M large").result()
            assert tracemalloc.get_traced_memory()[1] < 16 << 20
        finally:
            tracemalloc.stop()
        assert os.path.getsize("large") == 64 << 20 and executor.submit(peak).result() - before < 32 << 20


@pytest.mark.not_core
def test_a_folder_that_cannot_be_written_fails_the_start_or_the_call():
    with millrace.Executor(collect="out") as executor:
        os.system("rmdir out; touch out")
        assert "its file a cannot be written" in executor.submit(Path("a").touch).exception().__notes__[0]
    for wrong, kind in ("out", OSError), (True, TypeError), ("s3://bucket/a", ValueError):
        with pytest.raises(kind):
            millrace.Executor(collect=wrong).__enter__()


@pytest.mark.not_core
def test_no_name_leads_outside_and_a_late_part_does_not_shorten_a_file(here):
    def place(name, data):
        file = Written(name, 0, "id", 1, 7, "a", None, hashlib.sha256(data).hexdigest(), len(data))
        Folder(here).place(file, [data])
    for name in "../a", f"{here}/a", "a/../../b", ".git/config":
        with pytest.raises(OSError, match="no name for"):
            place(name, b"")
    for data, now in (b"12", "12"), (b"1", "12"), (b"123", "123"):
        place("log", data)
        assert tree(here) == {"log": now}


@pytest.mark.not_core
def test_a_file_that_is_left_in_dev_shm_is_temporary():
    with millrace.Executor(collect=".") as executor:
        assert executor.submit(lambda: Path("/dev/shm/fit").write_text("1")).result() == 1
