# SPDX-License-Identifier: Apache-2.0
"""Which files are sent with a program. One table of cases tests the packers of both the C and the Python client.
test_ignore.py compares their .gitignore rules with git's."""
import gc
import io
import os
import shutil
import subprocess
import sys
import tarfile
import warnings
from pathlib import Path, PureWindowsPath
from typing import NamedTuple

import pytest

from harness import BUILD
from python_client import millrace  # noqa: F401 (puts the package on the path)
from millrace._program import files, program, split
from millrace._program.data import Data

RUNTIME = program.RUNNER, "cloudpickle", "millrace"


class RefusedError(Exception):
    pass


def pack_in_c(paths, limits=(), collects=False):
    """Returns the program's tar followed by those of the data, and the notice for the user."""
    paths = ["-l", *map(str, limits), *paths] if limits else paths
    paths = ["-c", *paths] if collects else paths
    ended = subprocess.run([os.path.join(BUILD, "pack-probe"), *paths], capture_output=True, check=False)
    if ended.returncode == 1:
        raise RefusedError(os.fsdecode(ended.stderr))
    assert ended.returncode == 0, ended.stderr
    notice, in_place, _ = os.fsdecode(ended.stderr).partition("; to write through a link")  # Python has no such mode
    assert bool(in_place) == ("link to a folder" in notice or "links to folders" in notice)
    return ended.stdout, notice.replace("with --with", "OPTION")


def pack_in_python(paths, limits=(), collects=False):
    data = Data(split.Limits(*limits))
    gc.collect()  # or a socket that an earlier test left open could add its ResourceWarning to the notice
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            packed = program.archive(map(Path, paths), (), data, collects)
            for archive in data.archives:
                packed += (tar := b"".join(archive.blocks()))
                assert len(tar) == archive.length
        except (OSError, ValueError) as error:
            raise RefusedError(str(error)) from error
    return packed, "\n".join(str(one.message) for one in caught).replace("in files=", "OPTION")


@pytest.fixture(params=[pack_in_c, pack_in_python], ids=["c", "python"])
def pack(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(program, "_compiled", lambda *_: b"")  # slow, and irrelevant to these rules
    return request.param


def listing(packed):
    """The archive's names, marked as by `ls -F`, without the Python runtime and without hard links."""
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
        return sorted(one.name + ("/" if one.isdir() else "*" if one.mode & 0o100 else "") for one in tar
                      if one.name.partition("/")[0] not in RUNTIME and not one.islnk())


def make(tree, ignores):
    """Creates files from names marked as by `ls -F`: folder/, program*, pipe|, link@target. A file contains its
    name."""
    for word in tree:
        name, _, target = word.partition("@")
        path = Path(name.rstrip("*|"))
        path.parent.mkdir(parents=True, exist_ok=True)
        if target:
            path.symlink_to(target)
        elif word.endswith("/"):
            path.mkdir()
        elif word.endswith("|"):
            os.mkfifo(path)
        else:
            path.write_bytes(os.fsencode(name))
            path.chmod(0o755 if word.endswith("*") else 0o644)
    for folder, text in ignores.items():
        Path(folder, ".gitignore").write_bytes(text if isinstance(text, bytes) else text.encode())


class Case(NamedTuple):
    tree: str
    ignores: dict
    paths: str
    sent: str
    notice: str = ""
    start: str = "."


REMEDY = "; to send one, name it OPTION"
PROJECT = ".git/HEAD fit.py top.csv data/a.csv data/deep/b.csv"
CSV = {".": "*.csv\n"}
LONG = "d" * 120
CASES = {
    "dot applies .gitignore": Case(PROJECT, CSV, ".", "data/deep/ fit.py",
                                   "3 by .gitignore (data/a.csv, data/deep/b.csv, top.csv)" + REMEDY),
    "dot applies a parent's rules": Case(PROJECT + " data/x", CSV, "./", "deep/ x",
                                         "2 by .gitignore (a.csv, deep/b.csv)" + REMEDY, "data"),
    "no parent's rules outside a repository": Case("data/a.csv", CSV, ".", "a.csv", start="data"),
    "named folder": Case(PROJECT, CSV, "data", "data/a.csv data/deep/b.csv"),
    "named folder that is ignored": Case(PROJECT, {".": "data/\n"}, "./data//deep/", "data/deep/b.csv"),
    "named file": Case(PROJECT, CSV, "top.csv data/a.csv", "data/a.csv top.csv"),
    "absolute folder": Case(PROJECT, CSV, "ROOT/data", "data/a.csv data/deep/b.csv"),
    "down and up": Case("src/a top", {}, "src/..", "src/a top"),
    "upwards": Case(PROJECT, CSV, "../../data/deep ../../top.csv", "deep/b.csv top.csv", start="data/deep"),
    "parent": Case(PROJECT, CSV, "..", "a.csv deep/b.csv", start="data/deep"),
    "own rules apply": Case(PROJECT, {"data": "/a.csv\n"}, "data", "data/deep/b.csv",
                            "1 by .gitignore (data/a.csv)" + REMEDY),
    "rules stay with their path": Case("a/x b/x", {"a": "x\n"}, "a b", "a/ b/x",
                                       "1 by .gitignore (a/x)" + REMEDY),
    "named too, so not counted": Case(PROJECT, {".": "*.csv\ndata\n"}, ". data top.csv fit.py",
                                      "data/a.csv data/deep/b.csv fit.py top.csv"),
    "counted once": Case("a/x a/y", {"a": "x"}, ". a", "a/y", "1 by .gitignore (a/x)" + REMEDY),
    "many": Case("a b c d/1 d/2 ee", {".": "?"}, ".", "ee", "4 by .gitignore (a, b, c, ...)" + REMEDY),
    "utf-16": Case("a b", {".": "a\r\n".encode("utf-16")}, ".", "b", "1 by .gitignore (a)" + REMEDY),
    "hidden files": Case("d/.env d/.ssh/id d/.ssh/.zarray d/.DS_Store d/__pycache__/x d/s/.zarray", {}, "d",
                         "d/s/.zarray", "2 hidden (d/.env, d/.ssh/)" + REMEDY),
    "hidden in a parent": Case(".env d/.env x", {}, "..", "d/ x", "2 hidden (.env, d/.env)" + REMEDY, "d"),
    "only hidden files": Case(".a .b .c .d", {}, ".", "", "4 hidden (.a, .b, .c, ...)" + REMEDY),
    "hidden and named": Case(".env .cfg/a .cfg/d/b .cfg/.key", {}, ". .env .cfg", ".cfg/a .cfg/d/b .env",
                             "1 hidden (.cfg/.key)" + REMEDY),
    "links to hidden files": Case(".ssh/id d/.env d/a@.env d/b@../.ssh/id d/c@b", {}, "d", "d/",
                                  "1 hidden (d/.env), 3 links to hidden files (d/a, d/b, d/c)" + REMEDY),
    "named link to a hidden file": Case(".env a@.env", {}, "a", "a"),
    "links within a hidden folder": Case(".cache/blobs/1 .cache/model/a@../blobs/1", {}, "ROOT/.cache/model",
                                         "model/a"),
    "links of git-annex": Case(".git/annex/objects/1 a@.git/annex/objects/1", {}, ".", "a"),
    "no usable repository": Case(".git/HEAD .env a", {}, ".", "a",
                                 "1 hidden, for which `git ls-files` failed (.env)" + REMEDY),
    "modes": Case("tool* d/tool* d/text", {}, "tool d", "d/text d/tool* tool*"),
    "empty folders": Case(f"d/x d/out/ d/{LONG}/ e/", {}, "d e", f"d/{LONG}/ d/out/ d/x e/"),
    "same basename": Case("train/data test/data", {}, "train/data test/data", "test/data train/data"),
    "one file twice": Case("a", {}, "a ./a ROOT/a .", "a"),
    "links": Case("x/f* d/file@../x/f d/folder@../x d/broken@no d/loop@loop d/pipe|", {}, "d", "d/file*",
                  "1 link to a folder (d/folder/), 3 broken links or special files (d/broken, d/loop, d/pipe)"
                  + REMEDY),
    "named link": Case("x/f d/folder@../x", {}, "d d/folder", "d/ d/folder/f"),
    "odd names": Case(f"d/a\\b d/é d/\udcff d/-x d/{LONG}", {}, "d", f"d/-x d/a\\b d/{LONG} d/é d/\udcff"),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_the_archive_has_the_expected_files_and_the_notice_counts_the_omitted_ones(pack, tmp_path, case):
    make(case.tree.split(), case.ignores)
    os.chdir(case.start)
    packed, notice = pack([path.replace("ROOT", str(tmp_path)) for path in case.paths.split()])
    assert listing(packed) == case.sent.split()
    assert notice == (case.notice and f"left out of the program: {case.notice}")


def git(line):
    subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@b", "-c", "protocol.file.allow=always",
                    *line.split()], check=True, capture_output=True)


def commit(folder, tree):
    make([f"{folder}/{name}" for name in tree.split()], {})
    for line in "init", "add .", "commit -m one":
        git(f"-C {folder} {line}")


@pytest.mark.parametrize(("start", "path", "prefix"), [("p", ".", ""), ("p/d", "..", ""), (".", ".", "p/"),
                                                       (".", "link", "link/")])
def test_hidden_files_travel_if_git_tracks_them(pack, start, path, prefix):
    commit("p", ".Rprofile .ci/a .ci-b .gitignore d/.é d/.env@../.env d/r@../.Rprofile")
    make(["p/.env", "p/.ci/key", "p/.c/a", *["link@p"] * (path == "link")], {})
    os.chdir(start)
    packed, notice = pack([path])
    assert listing(packed) == [prefix + name for name in ".Rprofile .ci-b .ci/a .gitignore d/.é d/r".split()]
    assert notice == ("left out of the program: 3 hidden (X.c/, X.ci/key, X.env), 1 link to a hidden file (Xd/.env)"
                      .replace("X", prefix) + REMEDY)


def test_worktrees_submodules_and_clones_have_their_own_tracked_files(pack):
    commit("lib", ".rc a")
    commit("main", ".top")
    git("-C main worktree add ../tree")
    for place in "sub", ".vendor/sub":
        git(f"-C tree submodule add {os.path.abspath('lib')} {place}")
    for place in "clone", ".dotfiles":
        git(f"clone lib tree/{place}")
    make(["tree/sub/.env", "tree/.vendor/sub/key"], {})
    os.chdir("tree")
    packed, notice = pack(["."])
    assert listing(packed) == ".gitmodules .top .vendor/sub/.rc .vendor/sub/a clone/.rc clone/a sub/.rc sub/a".split()
    assert ": 3 hidden (.dotfiles/, .vendor/sub/key, sub/.env);" in notice


def test_git_runs_no_command_of_the_repository_and_reads_no_other_index(pack, tmp_path, monkeypatch):
    commit("other", ".env")
    commit("p", ".rc")
    make(["p/.env", "monitor*"], {})
    Path("monitor").write_text(f"#!/bin/sh\ntouch {tmp_path}/ran\n")
    git(f"-C p config core.fsmonitor {tmp_path}/monitor")
    monkeypatch.setenv("GIT_DIR", f"{tmp_path}/other/.git")
    monkeypatch.setenv("GIT_INDEX_FILE", f"{tmp_path}/other/.git/index")
    assert listing(pack(["p"])[0]) == ["p/.rc"]
    assert not os.path.exists("ran")


def test_git_runs_once_and_only_for_hidden_files_and_may_be_missing(pack, tmp_path, monkeypatch):
    commit("p", "plain/a plain/.zarray d/.a d/e/.b")
    make(["bin/git*", f"bin/env@{shutil.which('env')}"], {})
    Path("bin/git").write_text(f'#!/bin/sh\necho >> {tmp_path}/calls\nexec {shutil.which("git")} "$@"\n')
    monkeypatch.setenv("PATH", f"{tmp_path}/bin")
    pack(["p/plain"])
    assert not os.path.exists("calls")
    assert listing(pack(["p/d", "p/d/e"])[0]) == ["p/d/.a", "p/d/e/.b"]
    assert Path("calls").read_text() == "\n"
    os.remove("bin/git")
    packed, notice = pack(["p"])
    assert listing(packed) == ["p/d/e/", "p/plain/.zarray", "p/plain/a"]
    assert "2 hidden, for which `git ls-files` failed (p/d/.a, " in notice


def test_the_secrets_of_a_fleet_are_never_sent(pack):
    make("password link@d/redis/password.conf d/lock d/state.json d/ready/ d/rabbitmq/cookie d/redis/password.conf "
         "d/password d/tls/authority.key d/tls/authority.pem".split(), {})
    token = "millrace-token-" + "eJ" * 400
    Path("a.token").write_text(token)
    Path("b-token").write_text(f"# the lab\n{token}", "utf-16")
    Path("key").write_text("millrace-owner-" + "0" * 64)
    Path("no-token").write_text("it starts with millrace-token-, as you see in the file")
    packed, notice = pack(["."])
    assert listing(packed) == "d/lock d/ready/ d/state.json d/tls/authority.pem no-token password".split()
    assert notice == "left out of the program: 8 secrets of a fleet, never sent (a.token, b-token, d/password, ...)"
    for named in "a.token", "link", "d/rabbitmq", "d/rabbitmq/cookie":
        with pytest.raises(RefusedError, match="secret of a fleet"):
            pack([named])


def test_an_invitation_is_never_sent(pack):
    make(["invitation.tex"], {})
    for name in "ann.invitation", "ann.invitation.txt":
        Path(name).write_text("millrace-invitation-" + "0" * 40 + ".e30=")
    assert listing(pack(["."])[0]) == ["invitation.tex"]
    os.rename("ann.invitation", "b")
    with pytest.raises(RefusedError, match="b has a secret of a fleet"):
        pack(["."])


def test_a_voucher_is_never_sent(pack):
    make(["a"], {})
    for name in "voucher", "old-voucher":
        Path(name).write_text("millrace-voucher-" + "0" * 64 + "\0PASSWORD=b\0")
    assert listing(pack(["."])[0]) == ["a"]
    os.rename("voucher", "b")
    with pytest.raises(RefusedError, match="b has a secret of a fleet"):
        pack(["."])


@pytest.mark.parametrize("name", ["notes.txt", "data/7.csv"])
def test_a_token_under_another_name_is_refused_in_the_program_and_in_data(pack, name):
    make_sized({"notes.txt": 1, "data/#.csv": (30, 100)})
    with open(name, "r+b") as file:
        file.write(b"millrace-token-" + b"eJ" * 400)
    with pytest.raises(RefusedError, match=f"{name} has a secret of a fleet"):
        pack(["."], LIMITS)


def test_the_copy_of_millrace_in_an_archive_can_be_imported(tmp_path):
    """Also within a limit that is too small for its bytecode."""
    packed = program.archive((), [program.PACKAGE], Data(split.Limits(1 << 20, 1 << 30)))
    assert len(packed) <= 1 << 20
    subprocess.run(["tar", "-x"], input=packed, cwd=tmp_path, check=True)
    subprocess.run([sys.executable, "-ESc", "from millrace import *"], cwd=tmp_path, check=True)


def test_a_venv_is_counted_only_if_it_was_named(pack):
    make(["a", ".venv/bin/python", "b/.venv/pyvenv.cfg"], {".venv": "*", "b": ".venv"})
    assert pack(["."])[1] == ""
    assert ".venv/bin/" in pack(["a", ".venv"])[1]


@pytest.mark.parametrize(("tree", "ignores", "paths", "words"), [
    ("a/x b/x", {}, "ROOT/a/x ROOT/b/x", "a/x and .*b/x would have the same name"),
    ("a/d/x b/d/x", {}, "ROOT/a/d ROOT/b/d", "a/d/x and .*b/d/x would have the same name"),
    ("a/x x/y x.z", {}, "ROOT/a/x x x.z", "a/x and x/y would have the same name"),
    ("pipe|", {}, "pipe", "neither a file nor a folder"),
    ("a", {}, "b", "No such file"),
    ("a", {".": "*.log\n\0\na\n"}, ".", "NUL"),
])
def test_name_clashes_and_unusable_paths_are_rejected(pack, tmp_path, tree, ignores, paths, words):
    make(tree.split(), ignores)
    with pytest.raises(RefusedError, match=words):
        pack([path.replace("ROOT", str(tmp_path)) for path in paths.split()])


@pytest.mark.parametrize("build_file", ["Makefile", "deep/build.ninja", "notes"])
def test_modification_times_keep_only_their_order_and_only_with_a_build_file(pack, build_file):
    def sent_times(start):
        for name, nanoseconds in (build_file, 0), ("b", 1000), ("c", 1000), ("a", 2000):
            os.utime(name, ns=(0, start * 10**9 + nanoseconds))
        with tarfile.open(fileobj=io.BytesIO(pack(["."])[0])) as tar:
            return [tar.getmember(name).mtime for name in (build_file, "b", "c", "a")]

    make([build_file, "a", "b", "c"], {})
    oldest, b, c, a = times = sent_times(1000)
    assert times == [0] * 4 if build_file == "notes" else 0 < oldest < b == c < a
    assert sent_times(2000) == times


def test_with_collect_only_the_order_of_times_changes_the_program(pack):
    def packed(*times):
        for name, real in zip("abc", times):
            os.utime(name, (0, real))
        return pack(["."], collects=True)[0]

    make(["a", "b", "c"], {})
    first = packed(0, 5, 5)
    assert first == packed(1.6e9 + 0.1, 1.6e9 + 0.2, 1.6e9 + 0.2) == packed(1e9, 4e9, 4e9) != packed(5, 0, 0)
    with tarfile.open(fileobj=io.BytesIO(first)) as tar:
        assert [tar.getmember(name).mtime - program.ORDER_AFTER_DATA for name in "abc"] == [1, 0, 0]
        assert max(member.mtime for member in tar) < 347155200  # from 1981 on, a worker would take it for a real time


# ---- large data ------------------------------------------------------------------------------

K = 1024
LIMITS = 2048 * K, 9000 * K


def make_sized(sizes):
    """Creates files of so many KiB; "a#.png": (3, 8) stands for a0.png to a2.png. Returns each name's pattern."""
    patterns = {}
    for pattern, size in sizes.items():
        count, size = size if "#" in pattern else (1, size)
        for name in (pattern.replace("#", str(number)) for number in range(count)):
            make([name], {})
            os.truncate(name, size * K)
            patterns[name] = pattern
    return patterns


def tars_of(packed):
    while packed := packed.lstrip(b"\0"):
        with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
            tar.getmembers()
            yield packed[:tar.offset] + bytes(K)
            packed = packed[tar.offset:]


SPLITS = {  # the files besides sim.py, and the patterns in each archive of data
    "fits": ({"a.bin": 1100}, []),
    "one huge file": ({"ref.bin": 3000, "state.bin": 900, "small.csv": 1}, ["ref.bin"]),
    "each huge file alone": ({"a.bin": 2100, f"{LONG}/b.bin": 2100}, ["a.bin", f"{LONG}/b.bin"]),
    "large files": ({"in#.csv": (20, 320), "runs.csv": 1, "model": 300}, ["in#.csv"]),
    "small files": ({"images/#.png": (300, 8), "logo.png": 8}, ["images/#.png"]),
    "beside the script": ({"#.png": (300, 8)}, ["#.png"]),
    "in many folders": ({"images/#/a.png": (150, 16)}, ["images/#/a.png"]),
    "above other files": ({"d/#.png": (150, 16), "d/out/a.png": 16}, ["d/#.png"]),
    "one archive for a folder": ({"d/#.png": (150, 16), "d/#.tif": (8, 300)}, ["d/#.png d/#.tif"]),
    "numbers are one suffix": ({"frame.#": (150, 16), "README": 1}, ["frame.#"]),
    "only together too large": ({"a/x.h5": 1200, "b/y.npy": 1200, "c.db": 200}, ["a/x.h5", "b/y.npy"]),
    "the rest fits": ({"ref.bin": 3000, "state.db": 1030}, ["ref.bin"]),
    "the larger set is enough": ({"in/#.csv": (16, 100), "out/#.csv": (6, 100)}, ["in/#.csv"]),
    "more sets than archives": ({f"{name}/x": 400 for name in "abcdefg"}, [*(f"{n}/x" for n in "abcde"), "f/x g/x"]),
    "a set beyond an upload": ({"#.bin": (10, 1000)}, ["#.bin", "#.bin"]),
    "sets share to fit": ({f"{name}/x": 2100 for name in "abcdefghij"},
                          ["a/x", "b/x", "c/x", "d/x", "e/x f/x g/x h/x", "i/x j/x"]),
}


@pytest.mark.parametrize(("sizes", "archives"), SPLITS.values(), ids=SPLITS)
def test_data_is_split_off_and_stays_the_same_after_an_edit_and_new_results(pack, sizes, archives):
    patterns = make_sized({"sim.py": 1, **sizes})
    tars = list(tars_of(pack(["."], LIMITS)[0]))
    assert [" ".join(sorted({patterns[name] for name in listing(tar)})) for tar in tars[1:]] == archives
    assert sorted(name for tar in tars for name in listing(tar)) == sorted(patterns)
    make_sized({"sim.py": 3, "results/#.png": (5, 8), "out.csv": 2})
    assert list(tars_of(pack(["."], LIMITS)[0]))[1:] == tars[1:]


def test_a_compiled_program_is_not_among_data_without_a_suffix(pack):
    make_sized({"sim": 100, "chr#": (8, 300)})
    os.chmod("sim", 0o755)
    assert listing(next(tars_of(pack(["."], LIMITS)[0]))) == ["sim*"]


def test_the_rest_fits_although_its_names_need_more_headers(pack):
    make_sized({"sim.py": 1, "ref.bin": 3000, "é#": (1300, 0)})
    assert len(next(tars_of(pack(["."], LIMITS)[0]))) <= LIMITS[0]


def test_a_program_of_exactly_the_limit_stays_whole(pack):
    make_sized({"sim.py": 1, f"{LONG}.bin": 2000})
    whole = pack(["."])[0]
    assert pack(["."], (len(whole), LIMITS[1]))[0] == whole
    assert list(map(listing, tars_of(pack(["."], (len(whole) - 1, LIMITS[1]))[0]))) == [["sim.py"], [f"{LONG}.bin"]]


@pytest.mark.parametrize("sizes", [{"a": 9000}, {"a#": (7, 5000)}], ids=["one", "together"])
def test_data_beyond_the_limit_of_uploads_is_refused(pack, sizes):
    make_sized(sizes)
    with pytest.raises(RefusedError, match="the data does not fit"):
        pack(["."], LIMITS)


@pytest.mark.parametrize(("order", "before"), [("x a.bam a.bam.bai b.bam b.bam.bai", "x"),
                                               ("a.bam a.bam.bai b.bam b.bam.bai x", ""),
                                               ("a.bam x b.bam.bai b.bam a.bam.bai", "x b.bam.bai")])
def test_with_collect_data_has_no_time_and_the_other_files_are_before_or_after_it(pack, order, before):
    names = order.split()
    make_sized({name: 3000 if name.endswith(".bam") else 1 for name in names})
    for seconds, name in enumerate(names):
        os.utime(name, (0, 1_600_000_000 + seconds))
    with tarfile.open(fileobj=io.BytesIO(pack(["."], LIMITS, collects=True)[0]), ignore_zeros=True) as tar:
        assert tar.getmember("a.bam").mtime == tar.getmember("b.bam").mtime == 0
        assert [name for name in names if tar.getmember(name).mtime >= program.ORDER_BEFORE_DATA] == before.split()


@pytest.mark.parametrize(("order", "warning"), [
    ("a.fa.bwt a.fa", "a.fa.bwt is older than a.fa"), ("a.sa a.bwt a", "a.bwt is older than a (2 such pairs)"),
    ("a.fa.gz a.fa a.fa.bwt", ""), ("a.fa.bwt a.fa Makefile", "")])
def test_with_collect_a_stale_index_that_is_data_gets_a_warning(pack, order, warning):
    make_sized(dict.fromkeys(order.split(), 3000))
    for seconds, name in enumerate(order.split()):
        os.utime(name, (0, 1_600_000_000 + seconds))
    assert pack(["."], LIMITS, collects=True)[1].partition(", which")[0] == warning
    assert not pack(["."], LIMITS)[1]


def test_data_keeps_its_place_in_the_order_of_times_and_its_time_after_an_edit(pack):
    def sent_times(*names):
        for seconds, name in enumerate(names):
            os.utime(name, (0, 1_600_000_000 + seconds))
        with tarfile.open(fileobj=io.BytesIO(pack(["."], LIMITS)[0]), ignore_zeros=True) as tar:
            return [tar.getmember(name).mtime for name in names]

    make_sized({"Makefile": 1, "sim.c": 1, "ref.bin": 3000, "index": 1})
    before, after = sent_times("Makefile", "sim.c", "ref.bin", "index"), sent_times("Makefile", "ref.bin", "sim.c")
    assert (before, after, before[2]) == (sorted(set(before)), sorted(set(after)), after[1])


# ---- only in Python --------------------------------------------------------------------------


def unpacked(tmp_path, paths, modules=()):
    """Packs the paths and unpacks them with GNU tar."""
    folder = tmp_path / "unpacked"
    folder.mkdir()
    subprocess.run(["tar", "-x", "-C", folder], input=program.archive(map(Path, paths), modules), check=True)
    return folder


def test_python__a_path_is_also_available_under_its_basename_unless_that_is_ambiguous(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make(["in/a.csv", "in/set/b", "in/set/out/", "train/data", "test/data", "top", "in/top"], {})
    folder = unpacked(tmp_path, ["in/a.csv", "in/set", "train/data", "test/data", "top", "in/top"])
    assert [(folder / name).read_text() for name in ("a.csv", "set/b", "top")] == ["in/a.csv", "in/set/b", "top"]
    assert (folder / "set/out").is_dir()
    assert not (folder / "data").exists()


def test_python__an_imported_package_keeps_the_code_that_git_ignores(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make(["model/_version.py", "model/tool*", "model/.env", "model/.table", "model/.zarray", "model/a.db"],
         {"model": "_version.py\n*.db"})
    with pytest.warns(UserWarning, match=r"1 by .gitignore \(model/a.db\), 1 hidden \(model/.env\); to send one"):
        folder = unpacked(tmp_path, ["model/.table"], [tmp_path / "model"])
    assert sorted(os.listdir(folder / "model")) == [".table", ".zarray", "__pycache__", "_version.py", "tool"]
    assert os.access(folder / "model/tool", os.X_OK)


def test_python__files_whose_headers_exceed_the_limit_need_not_be_read(tmp_path):
    (tmp_path / "a").write_text("a")
    assert not split.may_fit([split.File("a", tmp_path / "a", ())] * 3000, split.Limits(*LIMITS))


def test_python__a_folder_that_is_not_imported_gets_no_pycache(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make(["samples/a.py"], {})
    assert os.listdir(unpacked(tmp_path, ["samples"]) / "samples") == ["a.py"]


def test_python__the_earlier_part_of_a_namespace_package_wins(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make(["a/space/both", "a/space/own", "b/space/both"], {})
    for folder in "ab":
        monkeypatch.syspath_prepend(tmp_path / folder)
    space = unpacked(tmp_path, [], [tmp_path / "a/space", tmp_path / "b/space"]) / "space"
    assert {path.name: path.read_text() for path in space.iterdir()} == {"both": "b/space/both", "own": "a/space/own"}


def test_python__pycache_prefix_does_not_change_the_archive(tmp_path, monkeypatch):
    plain = program.archive([])
    monkeypatch.setattr(sys, "pycache_prefix", str(tmp_path))
    assert program.archive([]) == plain


@pytest.mark.parametrize(("path", "name"), [(r"data\deep\a.csv", "data/deep/a.csv"), (r"C:\data\a.csv", "a.csv"),
                                            (r"..\data", "data"), (r"\\host\share\a", "a"), ("C:\\", "")])
def test_python__windows_paths_get_forward_slashes(path, name):
    assert files.name_of(PureWindowsPath(path)) == name
