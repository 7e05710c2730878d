# SPDX-License-Identifier: Apache-2.0
"""What the Python client reads from Executor(packages=), before it asks the fleet.

TestLists in test_cli_packages.py has the formats of files, for both clients."""
import sys
from pathlib import Path

import pytest

from python_client import millrace
from millrace._program.requirements import read


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_local_is_this_virtual_environment_even_beside_a_folder_of_that_name(tmp_path):
    Path("local").mkdir()
    assert [read("local"), read("./local"), read(Path("local"))] == [Path(sys.prefix), *[tmp_path / "local"] * 2]


def test_a_list_may_include_a_file():
    Path("all.txt").write_text("a # why")
    assert read("all.txt") == ("all.txt", "requirements", "a\n")
    assert read(("d", "-rall.txt")) == ("the list in packages=", "requirements", "d\na\n")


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
    ("poetry.lock", ValueError, "export it"),
    ("environment.yml", ValueError, "no conda packages"),
    (True, TypeError, "a list of requirements"),
    ({"pandas": "2.2.3"}, TypeError, "a list of requirements"),
    ([Path("loop.txt")], TypeError, "a list of requirements")])
def test_a_wrong_argument_raises_before_any_request(wanted, error, words):
    Path("plain.py").write_text("# /// script\nprint(1)\n")
    for name in "loop.txt", "poetry.lock", "environment.yml":
        Path(name).write_text("-r ./loop.txt")
    with pytest.raises(error, match=words):
        millrace.Executor("no gateway has this address", packages=wanted)
