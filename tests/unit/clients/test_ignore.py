# SPDX-License-Identifier: Apache-2.0
"""Compares each user of the two .gitignore matchers with `git check-ignore`, on seeded random rules."""
import io
import os
import random
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from harness import BUILD, LONG
from python_client import millrace  # noqa: F401 (puts the package on the path)
from millrace._program.files import Selection
from millrace.packer import Refusal, ignore
from millrace.packer.omitted import Omitted

CLASSES = [f"[:{name}:]" for name in ("alnum", "alpha", "blank", "cntrl", "digit", "graph", "lower", "print", "punct",
                                      "space", "upper", "xdigit", "no", "UPPER", "")]
MEMBERS = [*"abcz7B!^---[]]\\:/é", "\\]", "[:", ":]", "[.a.]", "[=a=]"]
PIECES = [*"aaabb***??[]\\#! \t\fé\udce9\u2028", ".c", "\\ ", "\\\\", "\\*", "\\[", "\\#", "\\!", "\\a", "[ab]", "[^/]"]
BYTES = [*"abcgzBG7!^-[]\\:=_~ \t\n\v\x7f\udce9", "a]", "é"]
NAMES = ["a", "b", "ab", "aba", "A", "a.c", "a b", "a ", " a", "a\t", "a\\", "#a", "!a", "[a", "*", "é", "\udce9"]
TREE = ["ab", "a/a/a", "a/a/b/ab", "a/b", "a/a.c", "b/a", "b/b/a/b", "b/é/a"]
FIXED = [("*.key\n!test[[:digit:]].key", ["testA.key", "test7.key"]), ("[aA]" * 70, ["a" * 70]), ("**\\/a", TREE),
         ("**/" * 8 + "x", TREE), ("*a" * 120 + "*[x]", ["a" * 250]), ("[" + "[:alpha:]a-b" * 60, BYTES),
         *((f"[{members}]", BYTES) for members in [*CLASSES, "c-a", "]-a", "a-", "!", "a-[:digit:]", "[:digit:]-a"])]
# gitignore(5) makes "a**/b" equal to "a*/b", as git 2.56 does. Git 2.39 lets these stars match slashes.
UNSPECIFIED = re.compile(r"[^/*!]\*\*")


def random_rule(rng):
    parts = rng.choices(["a", "b", "*", "**", "a", "b", "**", "***", "a*", "*b", "?", "é", ""], k=rng.randint(1, 4))
    return (rng.choice(["", "", "!"]) + rng.choice(["", "", "/"]) + rng.choice([*"/////", "\\/"]).join(parts)
            + rng.choice(["", "", "", "/", "/ ", "  "]))


def random_file(rng, lines):
    end = rng.choice(["\n", "\r\n"])
    lines = [line for line in lines if "/" not in line or not UNSPECIFIED.search(line)]
    return rng.choice(["", "", "\ufeff"]) + end.join(lines) + rng.choice(["", end])


def random_cases(rng):
    """Yields ({folder: its .gitignore}, files): for sets, for names, and for paths."""
    members = "".join(rng.choices(MEMBERS * 2 + CLASSES, k=rng.randint(1, 5)))
    yield {"": f"[{rng.choice(['', '', '!', '^'])}{members}]"}, BYTES
    yield {"": random_file(rng, ["".join(rng.choices(PIECES, k=rng.randint(1, 3))) for _ in range(5)])}, NAMES
    yield {folder: random_file(rng, [random_rule(rng) for _ in range(3)]) for folder in ("", "a", "b/b")}, TREE


def write(top, files):
    for name, text in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_bytes(os.fsencode(text))


@pytest.fixture(scope="module")
def repository(tmp_path_factory):
    """Returns the folder with the cases, their rules, and the files that git does not ignore."""
    rng, top = random.Random(1), tmp_path_factory.mktemp("ignore")
    cases = [({"": text}, files) for text, files in FIXED]
    cases += [case for _ in range(400 if LONG else 60) for case in random_cases(rng)]
    names = {f"{number}/{name}" for number, (_, files) in enumerate(cases) for name in files}
    here = top / "project/src/lib"
    write(top, {".gitignore": "b", "project/.gitignore": "/src/lib/*7/ab\naba", "project/src/.gitignore": "!lib/*1/*"})
    write(here, dict.fromkeys(names, ""))
    for number, (rules, _) in enumerate(cases):
        write(here, {f"{number}/{folder}/.gitignore": text for folder, text in rules.items()})
    git = ["git", "-c", "core.ignoreCase=false", "-c", "core.excludesFile=/dev/null"]
    subprocess.run([*git, "init", "-q", "--template=", top / "project"], check=True)
    ignored = subprocess.check_output([*git, "check-ignore", "-z", "--stdin"], cwd=here,
                                      input=os.fsencode("\0".join(sorted(names))))
    return here, [rules for rules, _ in cases], names - set(os.fsdecode(ignored).split("\0"))


# Each of these returns the files that are sent of the working directory.

def with_option(words=(".",)):
    packed = subprocess.check_output([os.path.join(BUILD, "pack-probe"), *words], cwd=".." if "-e" in words else ".",
                                     stderr=subprocess.DEVNULL)
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
        return [member.name for member in tar if member.isfile()]


def editable_in_program():
    return [name.removeprefix("lib/") for name in with_option(["-e", "lib"]) if name.startswith("lib/")]


def files_argument():
    chosen = Selection()
    chosen.add_named([Path()])
    return [name for name in chosen.entries if not name.endswith("/")]


def imported_package():
    chosen = Selection()
    chosen.add_module(Path.cwd(), is_quiet=False)
    return [name.removeprefix("lib/") for name in chosen.entries]


def editable_in_packages():
    omitted, top, sent = Omitted(), os.getcwd(), []
    for folder, folders, files in os.walk(top, followlinks=True):
        folders[:] = [name for name in folders if not omitted.leaves_out(f"{folder}/{name}", top)]
        sent += [f"{folder}/{name}" for name in files if not omitted.leaves_out(f"{folder}/{name}", top)]
    return [path.removeprefix(f"{top}/") for path in sent]


@pytest.mark.long_form
@pytest.mark.parametrize("send", [with_option, editable_in_program, files_argument, editable_in_packages])
def test_exactly_the_files_that_git_ignores_are_left_out(repository, monkeypatch, send):
    here, rules, kept = repository
    monkeypatch.chdir(here)
    wrong = sorted(kept ^ {name for name in send() if not name.endswith(".gitignore")})
    assert not wrong, [(name, name in kept, rules[int(name.partition("/")[0])]) for name in wrong[:10]]


@pytest.fixture
def lib(tmp_path, monkeypatch):
    write(tmp_path, {".git/HEAD": "", "lib/a.py": ""})
    monkeypatch.chdir(tmp_path / "lib")
    return tmp_path / "lib"


@pytest.mark.parametrize("send", [with_option, files_argument])
def test_many_double_stars_do_not_take_exponential_time(lib, send):
    write(lib, {"../.gitignore": "**/a/" * 25 + "x", "a/" * 50 + "x": "", "a/" * 50 + "y": ""})
    assert sorted(send()) == ["a.py", "a/" * 50 + "y"]


@pytest.mark.parametrize("send", [editable_in_program, editable_in_packages])
def test_an_editable_install_keeps_built_files_but_no_ignored_link_or_clone(lib, send):
    built = ["__version__.py", "_version.py", "b.so", "b.so.1.2", "version.py"]
    write(lib, dict.fromkeys([*built, "b.so.x", ".env", "clone/.git/HEAD", "clone/a.py", "../other/a.py"], ""))
    write(lib, {".gitignore": "*\n!*/\n!a.py\n!.env\nclone\ndata/\n"})
    for name in "link", "data":
        (lib / name).symlink_to("../other")
    assert sorted(send()) == sorted(["a.py", *built])


@pytest.mark.parametrize("send", [with_option, editable_in_program, files_argument, editable_in_packages])
def test_the_rules_hold_in_a_clone_within_the_folder(lib, send):
    write(lib, {"../.gitignore": "*.key", "clone/.git/HEAD": "", "clone/k.key": "", "clone/b.py": ""})
    assert sorted(send()) == ["a.py", "clone/b.py"]


@pytest.mark.parametrize("send", [editable_in_program, editable_in_packages, imported_package])
def test_a_link_in_a_package_is_not_followed_to_a_hidden_file(lib, send):
    write(lib, dict.fromkeys([".env", "../.ssh/id", "../shared.txt"], ""))
    for name, target in {"env": ".env", "id": "../.ssh/id", "keys": "../.ssh", "shared": "../shared.txt"}.items():
        (lib / name).symlink_to(target)
    assert sorted(send()) == ["a.py", "shared"]


def test_an_imported_package_may_consist_of_links_into_a_cache(lib):
    write(lib, {"../.cache/lib/__init__.py": "", "../.cache/lib/b.py": ""})
    for name in "__init__.py", "b.py":
        (lib / name).symlink_to(f"../.cache/lib/{name}")
    assert sorted(imported_package()) == ["__init__.py", "a.py", "b.py"]


def test_the_c_client_does_not_report_what_python_takes_for_litter(lib):
    write(lib, dict.fromkeys(ignore.LITTER, ""))
    ended = subprocess.run([os.path.join(BUILD, "pack-probe"), "-e", lib], capture_output=True, check=True)
    assert ended.stderr == b""


def test_the_packer_refuses_a_damaged_gitignore(lib):
    write(lib, {".gitignore": "secret\n\0"})
    with pytest.raises(Refusal, match="NUL"):
        editable_in_packages()


def test_both_clients_refuse_a_gitignore_that_links_into_an_unreadable_folder(lib):
    (lib / "../closed").mkdir(mode=0o600)
    (lib / ".gitignore").symlink_to("../closed/rules")
    unprivileged = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    probe = shutil.copy(os.path.join(BUILD, "pack-probe"), lib.parent)  # the checkout may belong to another user
    assert b"Nothing was sent" in subprocess.run([*unprivileged, probe, "."], capture_output=True, check=False).stderr
    shutil.copytree(Path(ignore.__file__).parent, lib / "packer")
    python = [*unprivileged, sys.executable, "-c", "from packer import ignore; ignore.read('.')"]
    assert b"PermissionError" in subprocess.run(python, capture_output=True, check=False).stderr
