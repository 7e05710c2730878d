# SPDX-License-Identifier: Apache-2.0
"""What the Python client reads from Executor(packages=), before it asks the fleet."""
import sys
from pathlib import Path

import pytest

from python_client import millrace
from millrace._program.requirements import read

HEADER = '# /// script\n# dependencies = [\n#   "greet",\n# ]\n#\n# ///\n'


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_local_is_this_virtual_environment_even_beside_a_folder_of_that_name(tmp_path):
    Path("local").mkdir()
    assert [read("local"), read("./local"), read(Path("local"))] == [Path(sys.prefix), *[tmp_path / "local"] * 2]


def test_included_files_are_expanded_and_comments_are_dropped():
    Path("deps").mkdir()
    Path("deps/all.txt").write_text("# why\n\n-r base.txt # so\n--constraint=pins.txt\nb==1 \\\n  --hash=sha256:0\n")
    Path("deps/base.txt").write_text("a>=1 ; os_name == 'posix'\r\n", encoding="utf-16")
    Path("deps/pins.txt").write_text("a<3\n--requirement more.txt", encoding="utf-8-sig")
    Path("deps/more.txt").write_text("c<2")
    text = "a>=1 ; os_name == 'posix'\n--constraint a<3\n--constraint c<2\nb==1 --hash=sha256:0\n"
    assert read("deps/all.txt") == ("deps/all.txt", "requirements", text)
    assert read(("d", "-rdeps/all.txt")) == ("the list in packages=", "requirements", f"d\n{text}")


def test_a_script_gives_its_header_alone_and_a_lock_file_its_text():
    Path("fit.py").write_bytes(f"#!/usr/bin/env python3\n{HEADER}# more\nprint(1)\n".replace("\n", "\r\n").encode())
    Path("uv.lock").write_text("version = 1 # kept\n")
    assert read("fit.py")[1:] == ("script", HEADER)
    assert read(Path("uv.lock"))[1:] == ("lock", "version = 1 # kept\n")


def test_a_script_without_a_suffix_is_recognised_by_its_header():
    Path("tool").write_text(f"#!/usr/bin/env -S uv run --script\n{HEADER}import greet\n")
    Path("needs").write_text("greet\n")
    assert [read("tool")[1:], read("needs")[1:]] == [("script", HEADER), ("requirements", "greet\n")]


def test_a_package_may_have_a_name_like_a_file():
    Path("black").touch()
    assert read(["discord.py", "ruamel.yaml", "black"]).text == "discord.py\nruamel.yaml\nblack\n"


@pytest.mark.parametrize("wanted, error, words", [
    ("pandas", FileNotFoundError, r'no such file or folder.*\["pandas==2.2.3"\]'),
    ("plain.py", ValueError, "uv add --script plain.py"),
    ("loop.txt", ValueError, "loop.txt includes itself"),
    (["-r absent.txt"], FileNotFoundError, "absent.txt"),
    (["-r https://ann:secret@example.org/r.txt"], ValueError, "^-r and -c cannot name a URL in packages=: [a-z ,]*$"),
    (["a @ https://secret@example.org/a.whl"], ValueError, "^the list in packages= has a URL with a password or token"),
    (["requirements.txt"], ValueError, "drop the brackets, as in packages='requirements.txt', or .*'-r requirements"),
    (["plain.py"], ValueError, "drop the brackets, as in packages='plain.py'$"),
    (["local"], ValueError, "drop the brackets"),
    (["# none"], ValueError, "packages= lists no packages"),
    ("pyproject.toml", ValueError, "run `uv lock`"),
    ("environment.yml", ValueError, "no conda packages"),
    (True, TypeError, "a list of requirements"),
    ({"pandas": "2.2.3"}, TypeError, "a list of requirements"),
    ([Path("loop.txt")], TypeError, "a list of requirements")])
def test_a_wrong_argument_raises_before_any_request(wanted, error, words):
    Path("plain.py").write_text("# /// script\nprint(1)\n")
    for name in "loop.txt", "pyproject.toml", "environment.yml":
        Path(name).write_text("-r ./loop.txt")
    with pytest.raises(error, match=words):
        millrace.Executor("no gateway has this address", packages=wanted)
