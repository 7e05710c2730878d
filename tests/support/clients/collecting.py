# SPDX-License-Identifier: Apache-2.0
"""The rules for placing collected files, as cases that both clients must pass.

A step is a shell line that runs in the local folder, or a list of shell lines that run as the jobs of one sweep.
A sweep sends the folder except for the names that start with "own", and collects into it.
A tuple has sweeps that overlap: all are sent before the first is collected."""

import os
import subprocess
from typing import NamedTuple


class Case(NamedTuple):
    steps: list
    files: dict  # the whole folder afterwards, as from tree()
    told: str = ""  # a text that the last sweep's warning has; "": there is no warning
    fails: bool = False  # whether the last sweep does


LONG = "n" * 251
ZARR = ".zgroup", "s/.zmetadata", "s/a/.zarray", "s/a/.zattrs"
ARRAY = "mkdir -p own/c; cd own; touch .zarray; "
NODE = """mkdir -p own/c; cd own; echo '{"node_type": "%s"}' > zarr.json; """
CHUNKS = {"own/c/0": "", "own/c/1": ""}
MIXED = "/own/ mixes new files with older ones"
SHARED = "so each has its own"
ORDER = "daebc"
DATE = "; ".join(f"touch -d @1600000000.{tenths} {name}" for tenths, name in enumerate(ORDER))
IS_ORDERED = f'test "$(ls -tr ? | paste -sd "")" = {ORDER}'
TRACK = "git init -q; git add ."


def modes(names, wanted):
    return f'test "$(stat -c %a {names} | xargs)" = "{wanted}"'


CASES = {
    "new": Case([["mkdir -p a/b; echo 1 > a/b/x", "mkdir a; : > 'a/y z'"]], {"a/b/x": "1", "a/y z": ""}),
    "sent": Case(["echo 0 > x", ["echo 1 >> x"]], {"x": "0\n1"}),
    "collected": Case(["echo 1 > x", ["cat x > own"], "echo 2 > x", ["cat x > own"]], {"own": "2", "x": "2"},
                      "own is replaced"),
    "of_another_command": Case([["echo 1 >> own"], ["echo 2 >> own"]], {"own": "1", "own.run-1": "2"},
                               "another command line", True),
    "collected_and_sent": Case([["echo 1 >> x"], ["echo 2 >> x"]], {"x": "1\n2"}),
    "equal_appends": Case(["echo 0 > x", ["echo 1 >> x"] * 2], {"x": "0\n1", "x.run-2": "0\n1"}, "not whole", True),
    "equal_rewrites": Case(["echo 0 > x", ["echo 123 > x"] * 2], {"x": "123"}),
    "appends_of_two_sweeps": Case([["echo 1 >> x", "echo 2 >> x"], ["echo 3 >> x", "echo 4 >> x"]],
                                  {"x.run-1": "1", "x.run-2": "2", "x.run-1-2": "3", "x.run-2-2": "4"},
                                  "another command line", True),
    "equal_copy": Case([["echo 1 > own", "echo 2 > own"]] * 2, {"own.run-1": "1", "own.run-2": "2"}, SHARED),
    "copy_in_a_renamed_folder": Case(["touch own", ["mkdir own; echo 1 > own/x"], ["mkdir own; echo 2 > own/x"]],
                                     {"own": "", "own.run-1/x": "1", "own.run-1/x.run-1": "2"}, "a link", True),
    "edited": Case([["echo 1 > own.txt"], "echo mine > own.txt", ["echo 2 > own.txt"]],
                   {"own.txt": "mine", "own.run-1.txt": "2"}, "own.run-1.txt", True),
    "equal_local": Case(["echo 1 > own", ["echo 1 > own"]], {"own": "1"}),
    "equal_local_and_runs": Case(["echo 1 > own", ["echo 1 >> own"] * 2], {"own": "1", "own.run-2": "1"},
                                 "not whole", True),
    "equal_runs": Case([["echo 1 >> x"] * 3], {f"x.run-{n}": "1" for n in "123"}, SHARED),
    "empty_runs": Case([["touch x"] * 2], {"x": ""}),
    "two_runs": Case(["echo 0 > x", ["echo 1 > x", "echo 2 > x", "echo 3 > x"]],
                     {"x": "1", "x.run-2": "2", "x.run-3": "3"}, "x.run-2", True),
    "two_runs_again": Case([["echo 1 > own", "echo 2 > own"], ["echo 1 > own", "echo 3 > own"]],
                           {"own.run-1": "1", "own.run-2": "2", "own.run-2-2": "3"}, "own.run-2-2", True),
    "both_names_taken": Case(["echo a > own; echo b > own.run-1", ["echo 1 > own"]],
                             {"own": "a", "own.run-1": "b", "own.run-1-2": "1"}, "own.run-1-2", True),
    "long_name": Case([[f"echo 1 > {LONG}.csv", f"echo 2 > {LONG}.csv"]],
                      {f"{LONG[:245]}.run-{n}.csv": n for n in "12"}, SHARED),
    "read_only": Case([["echo 1 > own"], "chmod a-w own", ["echo 2 > own"]],
                      {"own": "1", "own.run-1": "2"}, "own.run-1", True),
    "executable": Case(["touch x y", ["echo 1 > x; chmod +x x y"], "test -x x; test -x y"], {"x": "1", "y": ""}),
    "private": Case([["touch a b c; chmod 600 a; chmod 700 b; chmod 640 c; mkdir -m 700 d e; touch d/x"],
                     modes("a b c d e", "600 700 640 700 700")], dict.fromkeys(["a", "b", "c", "d/x"], "")),
    "made_private": Case(["mkdir d; touch d/x x y; chmod -R a+rX .", ["echo 1 > x; chmod 600 x y; chmod 700 d"],
                          modes("x y d", "600 600 700")], {"d/x": "", "x": "1", "y": ""}),
    "stays_private": Case(["mkdir -m 700 d; touch x y; chmod 600 x y", ["echo 1 > x; chmod 644 x y; touch d/x"],
                           modes("x y d", "600 600 700")], {"d/x": "", "x": "1", "y": ""}),
    "copy_of_a_private_file": Case(["echo 1 > x; chmod 600 x", ["cp x y"], modes("y", "600")], {"x": "1", "y": "1"}),
    "private_in_a_conflict": Case(["touch own", ["umask 77; echo 1 > own"], modes("own.run-1", "600")],
                                  {"own": "", "own.run-1": "1"}, "own.run-1", True),
    "file_against_folder": Case([["mkdir x; echo 1 > x/y", "echo 2 > x"]], {"x/y": "1", "x.run-2": "2"}, "x.run-2",
                                True),
    "folder_against_file": Case([["echo 1 > x", "mkdir x; echo 2 > x/y"]], {"x": "1", "x.run-2/y": "2"}, "x.run-2",
                                True),
    "link_to_a_file_outside": Case(["ln -s ../outside/x own", ["echo 1 > own"]],
                                   {"own": "-> ../outside/x", "own.run-1": "1"}, "own.run-1", True),
    "link_to_a_folder_outside": Case(["ln -s ../outside own", ["mkdir own; echo 1 > own/x"]],
                                     {"own": "-> ../outside", "own.run-1/x": "1"}, "own.run-1", True),
    "link_to_a_hidden_folder": Case(["mkdir .git; ln -s .git own", ["mkdir own; echo 1 > own/x"]],
                                    {"own": "-> .git", "own.run-1/x": "1"}, "own.run-1", True),
    "link_to_a_folder_inside": Case(["mkdir own2; ln -s own2 own", ["mkdir own; echo 1 > own/x"]],
                                    {"own": "-> own2", "own2/x": "1"}),
    "new_link": Case([["mkdir d; echo 1 > x; ln -s ../x d/l"]], {"x": "1", "d/l": "-> ../x"}),
    "links_of_two_runs": Case([["ln -s a l", "ln -s a l", "ln -s b l"]], {"l.run-1": "-> a", "l.run-3": "-> b"},
                              SHARED),
    "link_replaces_a_sent_file": Case(["touch x y; chmod +x x", ["ln -sf y x"], "test ! -x y"], {"x": "-> y", "y": ""}),
    "new_link_leads_out": Case([["ln -s ../outside away"]], {}, "is absolute or leads out"),
    "new_link_to_a_hidden_name": Case(
        ["mkdir .git; ln -s .git own", ["ln -s .git/hooks a; ln -s .bashrc b; ln -s own/x c; ln -s __pycache__ d"]],
        {"own": "-> .git"}, "hidden"),
    "link_to_a_cache": Case(["mkdir -p own2/__pycache__; ln -s own2/__pycache__ own", ["mkdir own; echo 1 > own/x"]],
                            {"own": "-> own2/__pycache__", "own.run-1/x": "1"}, "own.run-1", True),
    "removed": Case(["mkdir d; touch d/x d/y", ["rm d/x"] * 2], {"d/x": "", "d/y": ""}, "such as d/x."),
    "hidden": Case([["mkdir -p .a/d; touch .b .a/c .a/d/.zarray x"] * 2], {"x": ""}, ".a, .b"),
    "hidden_and_sent": Case(["mkdir -p d/.a; touch d/.a/b d/.c", TRACK, ["cat d/.a/b d/.c > x"], "rm -rf .git"],
                            {"d/.a/b": "", "d/.c": "", "x": ""}),
    "hidden_and_changed": Case(["mkdir d; touch d/.c", TRACK, ["cd d; echo 1 >> .c"], "rm -rf .git"], {"d/.c": ""},
                               "d/.c"),
    "caches": Case([["mkdir .cache __pycache__ .empty; touch .cache/c __pycache__/d x"]], {"x": ""}),
    "zarr": Case([["mkdir -p s/a; touch " + " ".join(ZARR)] * 2], dict.fromkeys(ZARR, "")),
    "zarr_rewritten": Case(["mkdir s; echo i8 > s/.zarray; echo 1 > s/0", ["echo f8 > s/.zarray; echo 1.0 > s/0"]],
                           {"s/.zarray": "f8", "s/0": "1.0"}),
    "zarr_old_chunk": Case([[ARRAY + "touch c/0 c/1"], [ARRAY + "touch c/0"] * 2], CHUNKS | {"own/.zarray": ""}, MIXED,
                           True),
    "zarr_of_equal_runs": Case([[ARRAY + "echo i8 | tee .zarray > c/0"] * 2], {"own/.zarray": "i8", "own/c/0": "i8"}),
    "zarr_chunk_of_two_runs": Case([[ARRAY + f"echo {n} > c/0" for n in "12"]],
                                   {"own/.zarray": "", "own/c/0": "1", "own/c/0.run-2": "2"}, "not whole", True),
    "zarr_of_the_user": Case([ARRAY + "echo i8 > .zarray", ([ARRAY + "touch c/0 c/1"],)],
                             CHUNKS | {"own/.zarray": "i8", "own/.zarray.run-1": ""}, ".zarray.run-1", True),
    "zarr_filled_twice": Case([ARRAY + "touch .DS_Store", *[[ARRAY + "touch c/0", ARRAY + "touch c/1"]] * 2],
                              CHUNKS | {"own/.zarray": "", "own/.DS_Store": ""}),
    "zarr_sent_and_resized": Case(["mkdir s; touch s/.zarray s/0", ["echo 2 > s/.zarray"]],
                                  {"s/.zarray": "2", "s/0": ""}),
    "zarr_3_old_chunk": Case([[NODE % "array" + f"touch c/{n}"] for n in (0, 1)],
                             CHUNKS | {"own/zarr.json": '{"node_type": "array"}'}, MIXED, True),
    "zarr_3_group": Case([[NODE % "group" + f"touch c/{n}"] for n in (0, 1)],
                         CHUNKS | {"own/zarr.json": '{"node_type": "group"}'}),
    "zarr_of_two_runs": Case([["echo 1 > .zattrs", "echo 2 > .zattrs"]],
                             {".zattrs.run-1": "1", ".zattrs.run-2": "2"}, SHARED),
    "zarr_names_of_no_file": Case([["mkdir .zgroup; touch .zgroup/x; ln -s x .zarray"]], {}, ".zarray, .zgroup"),
    "same_line_same_file": Case([["echo 1 > own"]] * 2, {"own": "1"}),
    "times_sent": Case([DATE, [IS_ORDERED + " && echo ordered"]], dict.fromkeys(ORDER, "")),
    "ages_not_sent": Case(["touch -d tomorrow new; touch -d '99 days ago' old",
                           ["touch now; find new old -mtime +30 -o -newer now > x"]],
                          dict.fromkeys(["new", "old", "now", "x"], "")),
    "times_collected": Case(["touch -d yesterday a c input; echo 1 > e", [": > e; " + DATE], IS_ORDERED,
                             "find d -newer input | grep -q d"], dict.fromkeys([*ORDER, "input"], "")),
    "equal_times": Case([["touch a; touch -r a b"], 'test "$(stat -c %y a)" = "$(stat -c %y b)"'], {"a": "", "b": ""}),
    "time_of_a_common_file": Case([["touch -d yesterday x; touch a", "touch x"], "find a -newer x | grep -q a"],
                                  {"a": "", "x": ""}),
    "time_after_chmod": Case(["touch -d @1600000000 x", ["chmod +x x"], "test $(stat -c %Y x) = 1600000000"],
                             {"x": ""}),
    "overlapping_appends": Case(["echo 0 > x", (["echo 1 >> x"], ["echo 2 >> x"], ["echo 3 >> x"])],
                                {"x": "0\n1", "x.run-1": "0\n2", "x.run-1-2": "0\n3"}, "changed by another job", True),
    "overlapping_equal_appends": Case(["echo 0 > x", (["echo 1 >> x"],) * 2], {"x": "0\n1", "x.run-1": "0\n1"},
                                      "changed by another job", True),
    "overlapping_inserts": Case(["echo 0 > x", (["sed -i 1i1 x"], ["sed -i 1i2 x"])],
                                {"x": "1\n0", "x.run-1": "2\n0"}, "changed by another job", True),
    "overlapping_on_a_new_file": Case([(["echo 1 >> x"], ["echo 2 >> x"])], {"x": "1", "x.run-1": "2"},
                                      "another command line", True),
    "overlapping_on_two_files": Case(["touch x y", (["echo 1 >> x"], ["echo 2 >> y"])], {"x": "1", "y": "2"}),
}

# What no client writes, whatever a worker sends. Bytes are the contents of a file, a text is the target of a link.
REFUSED_ENTRIES = {".bashrc": b"1", ".git/.zarray": b"1", "s/.zarray/x": b"1", "s/.zarray2": b"1", "s/.zattrs": "x"}


def tree(folder):
    """The text of each file without its last line end, and the target of each link."""
    return {str(path.relative_to(folder)):
            f"-> {os.readlink(path)}" if path.is_symlink() else path.read_text().rstrip("\n")
            for path in folder.rglob("*") if path.is_symlink() or path.is_file()}


def check(case, folder, collect, detach):
    """folder is the empty working directory, and its parent is the test's own. collect(lines, names) sends the files of
    these names, runs the lines, and returns the text of the warnings and whether it has failed. detach(lines, names)
    only starts them, and returns a function that does the rest."""
    outside = folder.parent / "outside"
    outside.mkdir()
    for step in case.steps:
        names = [name for name in os.listdir(folder) if not name.startswith(("own", "."))]
        if isinstance(step, str):
            subprocess.run(["sh", "-ec", step], cwd=folder, check=True)
        elif isinstance(step, tuple):
            for finish in [detach(lines, names) for lines in step]:
                told, has_failed = finish()
        else:
            told, has_failed = collect(step, names)
    assert (tree(folder), has_failed) == (case.files, case.fails), told
    assert not os.listdir(outside)
    assert told.count(case.told) == 1 if case.told else not told, told
