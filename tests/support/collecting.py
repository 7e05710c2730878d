# SPDX-License-Identifier: Apache-2.0
"""The rules for placing collected files, as cases that both clients must pass.

A step is a shell line that runs in the local folder, or a list of shell lines that run as the jobs of one sweep.
A sweep sends the folder except for the names that start with "own", and collects into it."""

import os
import subprocess
from typing import NamedTuple


class Case(NamedTuple):
    steps: list
    files: dict  # the whole folder afterwards, as from tree()
    told: str = ""  # a text that the last sweep's warning has; "": there is no warning


LONG = "n" * 251

CASES = {
    "new": Case([["mkdir -p a/b; echo 1 > a/b/x", "mkdir a; : > 'a/y z'"]], {"a/b/x": "1", "a/y z": ""}),
    "sent": Case(["echo 0 > x", ["echo 1 >> x"]], {"x": "0\n1"}),
    "collected": Case(["echo 1 > x", ["cat x > own"], "echo 2 > x", ["cat x > own"]], {"own": "2", "x": "2"}),
    "collected_and_sent": Case([["echo 1 >> x"], ["echo 2 >> x"]], {"x": "1\n2"}),
    "equal_appends": Case(["echo 0 > x", ["echo 1 >> x"] * 3], {"x": "0\n1"}, "x, which has it only once"),
    "equal_rewrites": Case(["echo 0 > x", ["echo 123 > x"] * 2], {"x": "123"}),
    "appends_of_two_sweeps": Case([["echo 1 >> x", "echo 2 >> x"], ["echo 3 >> x", "echo 4 >> x"]],
                                  {"x": "1\n3", "x.run-2": "2", "x.run-2-2": "1\n4"}, "x.run-2-2"),
    "equal_copy": Case([["echo 1 > own", "echo 2 > own"]] * 2, {"own": "1", "own.run-2": "2"}, "own.run-2"),
    "copy_in_a_renamed_folder": Case(["touch own", ["mkdir own; echo 1 > own/x"], ["mkdir own; echo 2 > own/x"]],
                                     {"own": "", "own.run-1/x": "1", "own.run-1/x.run-1": "2"}, "x.run-1"),
    "edited": Case([["echo 1 > own.txt"], "echo mine > own.txt", ["echo 2 > own.txt"]],
                   {"own.txt": "mine", "own.run-1.txt": "2"}, "own.run-1.txt"),
    "equal_local": Case(["echo 1 > own", ["echo 1 > own"]], {"own": "1"}),
    "equal_runs": Case([["echo 1 > x", "echo 1 > x"]], {"x": "1"}),
    "two_runs": Case(["echo 0 > x", ["echo 1 > x", "echo 2 > x", "echo 3 > x"]],
                     {"x": "1", "x.run-2": "2", "x.run-3": "3"}, "x.run-2"),
    "two_runs_again": Case([["echo 1 > own", "echo 2 > own"], ["echo 1 > own", "echo 3 > own"]],
                           {"own": "1", "own.run-2": "2", "own.run-2-2": "3"}, "own.run-2-2"),
    "both_names_taken": Case(["echo a > own; echo b > own.run-1", ["echo 1 > own"]],
                             {"own": "a", "own.run-1": "b", "own.run-1-2": "1"}, "own.run-1-2"),
    "long_name": Case([[f"echo 1 > {LONG}.csv", f"echo 2 > {LONG}.csv"]],
                      {f"{LONG}.csv": "1", f"{LONG[:245]}.run-2.csv": "2"}, ".run-2.csv"),
    "read_only": Case([["echo 1 > own"], "chmod a-w own", ["echo 2 > own"]],
                      {"own": "1", "own.run-1": "2"}, "own.run-1"),
    "executable": Case(["touch x y", ["echo 1 > x; chmod +x x y"], "test -x x; test -x y"], {"x": "1", "y": ""}),
    "file_against_folder": Case([["mkdir x; echo 1 > x/y", "echo 2 > x"]], {"x/y": "1", "x.run-2": "2"}, "x.run-2"),
    "folder_against_file": Case([["echo 1 > x", "mkdir x; echo 2 > x/y"]], {"x": "1", "x.run-2/y": "2"}, "x.run-2"),
    "link_to_a_file_outside": Case(["ln -s ../outside/x own", ["echo 1 > own"]],
                                   {"own": "-> ../outside/x", "own.run-1": "1"}, "own.run-1"),
    "link_to_a_folder_outside": Case(["ln -s ../outside own", ["mkdir own; echo 1 > own/x"]],
                                     {"own": "-> ../outside", "own.run-1/x": "1"}, "own.run-1"),
    "link_to_a_hidden_folder": Case(["mkdir .git; ln -s .git own", ["mkdir own; echo 1 > own/x"]],
                                    {"own": "-> .git", "own.run-1/x": "1"}, "own.run-1"),
    "link_to_a_folder_inside": Case(["mkdir own2; ln -s own2 own", ["mkdir own; echo 1 > own/x"]],
                                    {"own": "-> own2", "own2/x": "1"}),
    "hidden": Case([["mkdir .a __pycache__; touch .b .a/c __pycache__/d x"]], {"x": ""}),
}


def tree(folder):
    """The text of each file without its last line end, and the target of each link."""
    return {str(path.relative_to(folder)):
            f"-> {os.readlink(path)}" if path.is_symlink() else path.read_text().rstrip("\n")
            for path in folder.rglob("*") if path.is_symlink() or path.is_file()}


def check(case, folder, collect):
    """folder is the empty working directory, and its parent is the test's own. collect(lines, names) sends the files of
    these names, runs the lines, and returns the text of the warnings."""
    outside = folder.parent / "outside"
    outside.mkdir()
    for step in case.steps:
        if isinstance(step, str):
            subprocess.run(["sh", "-ec", step], cwd=folder, check=True)
        else:
            told = collect(step, [name for name in os.listdir(folder) if not name.startswith(("own", "."))])
    assert tree(folder) == case.files
    assert not os.listdir(outside)
    assert told.count(case.told) == 1 if case.told else not told, told
