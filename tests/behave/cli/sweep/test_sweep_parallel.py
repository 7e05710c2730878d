# SPDX-License-Identifier: Apache-2.0
"""A sweep gives its program the same arguments as the real GNU parallel does."""

import os
import random
import shlex
import shutil
import subprocess

import pytest

from shell_lines import HOSTILE
from sweeps import lines, offline_client

pytestmark = pytest.mark.skipif(not shutil.which("parallel"), reason="needs GNU parallel")

PATHS = ["a.tar.gz", "d.x/a", "d/.rc", ".rc", "a.", ".", "..", "../a.b", "/", "//", "/a", "//a", "d/", "d.x//",
         "d//a.b", "s3://b/k.csv", "my dir/größe 1.txt", "0.5"]


@pytest.fixture
def compare(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def check(words, ours=(), theirs=(), stdin=""):
        env = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "PARALLEL_SHELL": "/bin/sh"}
        printed = subprocess.run(["parallel", "-k", "--dry-run", *theirs, "PROGRAM", *words], input=stdin, env=env,
                                 capture_output=True, check=True, text=True).stdout
        expected = [["PROGRAM", *shlex.split(line)] for line in printed.split("PROGRAM")[1:]]
        assert expected
        assert lines(client, *ours, "--", "PROGRAM", *words, input=stdin) == expected

    for client in offline_client():  # noqa: B007 - check() uses it
        yield check


def test_parts_of_awkward_and_random_paths(compare):
    rng = random.Random(1)
    values = PATHS + HOSTILE + ["".join(rng.choices("ab..// 'é$", k=rng.randint(1, 9))) for _ in range(200)]
    compare(["{}", "{.}", "{/}", "{//}", "x{/.}.png"], ["-0"], ["-0"], "".join(f"{value}\0" for value in values))


def test_parts_by_number_and_by_column(compare):
    compare(["{1.}", "{2.}", "{2/}", "{2//}/{2/.}", ":::", "x.y", ":::", *PATHS])
    table = "n,file\n" + "".join(f"1,{path}\n" for path in PATHS)
    compare(["{n}", "{file.}", "{file/}", "{file//}", "{file/.}"], ["--params", "-"],
            ["--header", ":", "--colsep", ","], table)


@pytest.mark.parametrize("line", [
    "::: 1 2 :::+ a b :::+ x y ::: p q", "::: p q ::: 1 2 :::+ a b", ":::: words", "{2} {1} :::: two words",
    "::: 1 2 ::::+ words two", ":::: two two :::+ 1 2", "::: 1 2 :::: -"])
def test_lists_from_files_and_in_pairs(compare, tmp_path, line):
    (tmp_path / "words").write_text("a b\nc\n")
    (tmp_path / "two").write_text("x\ny")
    compare(line.split(), stdin="i\nj\n")


def test_file_with_nul_between_single_letters__is_not_taken_for_utf16(compare, tmp_path):
    (tmp_path / "list").write_text("a\0b\0c\0d")
    compare(["::::", "list"], ["--null"], ["--null"])
