# SPDX-License-Identifier: Apache-2.0
"""What ./run installs, builds and prints. It runs in a tiny CMake project, with stand-ins for apt, dpkg and sudo."""

import os
import pty
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from harness import REPOSITORY

FILES = {
    "CMakeLists.txt": """\
cmake_minimum_required(VERSION 3.25)
project(tiny NONE)
function(program name)
    add_custom_command(OUTPUT ${name}.built COMMAND compile ${name}.built)
    add_custom_target(${name} ALL DEPENDS ${name}.built)
endfunction()
program(millrace)
program(millrace-api)
add_subdirectory(worker)
foreach(number RANGE 1 27)
    program(test${number})
endforeach()
""",
    "worker/CMakeLists.txt": "program(millrace-worker)\n",
    "tools/fleet/__main__.py": "",
    "tools/packages.txt": "extra: present\nextra: absent\nsuite: libpython3.X-testsuite\n",
    "bin/compile": '#!/bin/sh\necho "compiler output"; [ -z "$FAIL" ] && touch "$1"\n',
    "bin/apt-get": '#!/bin/sh\necho "apt-get $*"; [ -z "$FAIL" ]\n',
    "bin/dpkg-query": '#!/bin/sh\n[ "$4" = present ] && echo "install ok installed"\n',
    "bin/sudo": '#!/bin/sh\nexec "$@"\n',
}


@pytest.fixture
def run(tmp_path):
    for name, text in FILES.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    for name in "run", "CMakePresets.json", "tools/build.sh", "tools/install.sh":
        shutil.copy(Path(REPOSITORY, name), tmp_path / name)

    def call(*words, stderr=subprocess.PIPE, fails=False):
        env = {"PATH": f"{tmp_path}/bin:{os.environ['PATH']}", "FAIL": "yes" if fails else ""}
        done = subprocess.run([tmp_path / "run", *words], env=env, stdout=subprocess.PIPE, stderr=stderr, text=True,
                              check=False)
        assert done.returncode == (1 if fails else 0), done.stderr
        return done
    return call


@pytest.mark.parametrize("verb", ["up", "demo"])
def test_a_fleet_needs_only_its_programs_built(run, tmp_path, verb):
    run(verb)
    assert {path.stem for path in tmp_path.rglob("*.built")} == {"millrace", "millrace-api", "millrace-worker"}


def test_a_pipe_gets_a_line_for_each_tenth_of_the_build(run):
    done = run("build")
    assert done.stderr.splitlines() == [f"building: step {step} of 30" for step in (1, *range(3, 31, 3))]
    assert done.stdout == "built build/release\n"
    assert run("build").stderr == ""


def test_a_terminal_gets_one_line_with_each_step(run):
    screen, terminal = pty.openpty()
    with open(screen, "rb") as shown, open(terminal, "wb") as stderr:
        run("build", stderr=stderr)
        os.write(terminal, b"\n")  # readline returns even if nothing was shown
        assert shown.readline().count(b"building: step") == 30


def test_a_failed_build_shows_its_output(run):
    done = run("build", fails=True)
    assert "compiler output" in done.stderr and "the build failed" in done.stderr and not done.stdout


def test_the_output_of_apt_is_logged_and_shown_only_if_it_fails(run, tmp_path):
    done = run("install", "extra")
    assert done.stderr.startswith("installing absent\n") and "apt-get" not in done.stdout + done.stderr
    assert (tmp_path / "build/apt.log").read_text().endswith("--no-install-recommends absent\n")
    assert "apt-get -q update" in run("install", "extra", fails=True).stderr


def test_python_is_installed_before_packages_that_are_named_after_its_version(run):
    lines = [line for line in run("install", "suite").stderr.splitlines() if line.startswith("installing ")]
    assert lines == ["installing python3", f"installing libpython3.{sys.version_info.minor}-testsuite"]
