# SPDX-License-Identifier: Apache-2.0
"""The programs are built with the compiler's defences, and load no library from their working directory."""
import os
import pathlib
import re
import subprocess

import pytest

from harness import BUILD, IS_SANITIZED

ROOT = pathlib.Path(__file__).resolve().parents[3]
PROGRAMS = ["millrace", "millrace-api", "millrace-worker", "millrace-exec", "millrace-exec-command",
            "millrace-exec-image"]


def output(*words, **more):
    return subprocess.run(words, capture_output=True, text=True, check=True, **more).stdout


def is_absolute(rpath):
    """An empty entry means the working directory."""
    return all(folder.startswith("/") for folder in rpath.split(":"))


@pytest.mark.skipif(IS_SANITIZED, reason="the sanitizers have checks of their own")
@pytest.mark.parametrize("program", PROGRAMS)
def test_a_program_is_hardened(program):
    elf = output("readelf", "--wide", "--dynamic", "--dyn-syms", "--segments", os.path.join(BUILD, program))
    assert [sign for sign in ("__stack_chk_fail", "_chk@", "BIND_NOW", "GNU_RELRO", " PIE") if sign not in elf] == []
    assert all(map(is_absolute, re.findall(r"\(R(?:UN)?PATH\).*\[(.*)\]", elf)))


@pytest.mark.not_core
def test_a_library_in_a_folder_of_its_own_adds_no_empty_entry_to_the_rpath(tmp_path):
    installed = output("pkg-config", "--variable=libdir", "jansson").strip()
    (tmp_path / "lib").mkdir()
    (tmp_path / "lib/libjansson.so").symlink_to(f"{installed}/libjansson.so")
    (tmp_path / "jansson.pc").write_text(
        f"Name: jansson\nDescription: moved\nVersion: 2.14\nLibs: -L{tmp_path}/lib -ljansson\n")
    output("cmake", "-G", "Ninja", "-S", ROOT, "-B", tmp_path / "build", "-DBUILD_TESTING=OFF",
           env=os.environ | {"PKG_CONFIG_PATH": str(tmp_path)})
    rpaths = re.findall(r"-Wl,-rpath,(\S*)", (tmp_path / "build/build.ninja").read_text())
    assert f"{tmp_path}/lib" in rpaths and all(map(is_absolute, rpaths))


@pytest.mark.parametrize("recipe", ["docker/Dockerfile.api", "docker/Dockerfile.worker", "deploy/conda/recipe.yaml"])
def test_a_release_build_keeps_its_assertions(recipe):
    flags = dict(re.findall(r"-DCMAKE_(C|CXX)_FLAGS_RELEASE=(\S+)", (ROOT / recipe).read_text()))
    assert flags == {"C": "-O2", "CXX": "-O2"}, "CMake's own flags for Release define NDEBUG"
