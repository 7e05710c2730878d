# SPDX-License-Identifier: Apache-2.0
"""Rules for the source text of the Lua scripts."""

import re
import subprocess

import pytest
from store_scripts import LUA

FILES = sorted(LUA.glob("*/*.lua"))


def code_of(path):
    return re.sub(r"--( .*)?$", "", path.read_text(), flags=re.MULTILINE)


def test_file_names_are_unique_across_folders():
    assert len({path.stem for path in FILES}) == len(FILES)


@pytest.mark.parametrize("path", [path for path in FILES if path.stem != "transition"], ids=lambda path: path.stem)
def test_only_transition_writes_the_state_of_a_job(path):
    """In a file that writes hashes, each literal 'state' must be an argument of a command that reads."""
    code = code_of(path)
    commands = set(re.findall(r"call\('(\w+)'(?:(?!call\().)*'state'", code, flags=re.DOTALL))
    assert "HSET" not in code or commands <= {"HGET", "HMGET", "HEXISTS"}


def test_a_script_without_a_row_fails_the_build(tmp_path):
    (tmp_path / "lib").symlink_to(LUA / "lib")
    (tmp_path / "job").mkdir()
    (tmp_path / "job/group.lua").write_text("#!lua\nreturn 'ok'\n")  # the names of several rows start like this
    done = subprocess.run(["cmake", f"-DOUT={tmp_path}/out", f"-DLUA={tmp_path}", "-P", LUA.parent / "embed.cmake"],
                          capture_output=True, text=True, check=False)
    assert done.returncode and "group.lua has no row" in done.stderr
