# SPDX-License-Identifier: Apache-2.0
"""`cmake --install` and the archive contain all programs, units and manual pages. Use as a subproject is refused."""

import os
import re
import subprocess
import tarfile

import pytest

from checkout import clone
from harness import BUILD, IS_SANITIZED, REPOSITORY

PROGRAMS = {"millrace", "millrace-api", "millrace-worker",
            "millrace-exec", "millrace-exec-image", "millrace-exec-command"}
# The fastest complete build: all programs, without optimisation or tests.
QUICK = ["-DBUILD_TESTING=OFF", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=-O0", "-DCMAKE_CXX_FLAGS_DEBUG=-O0"]

pytestmark = pytest.mark.skipif(IS_SANITIZED, reason="nobody installs a sanitized build")


def run(*words, **more):
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False, **more)
    assert done.returncode == 0, f"{words}: {done.stdout[-3000:]}\n{done.stderr[-3000:]}"
    return done.stdout


def assert_complete(prefix, home):
    """Asserts that the prefix has all files, and that the units start the programs under `home`, its final location."""
    assert set(os.listdir(prefix / "bin")) == PROGRAMS
    for unit in ("millrace-api", "millrace-worker"):
        text = (prefix / "lib" / "systemd" / "system" / f"{unit}.service").read_text()
        assert re.findall("^ExecStart=(.*)$", text, re.MULTILINE) == [f"{home}/bin/{unit}"]
    for page in ("man1/millrace.1", "man8/millrace-api.8", "man8/millrace-worker.8", "man8/millrace-exec.8"):
        assert (prefix / "share" / "man" / page).stat().st_size
    documents = prefix / "share" / "doc" / "millrace"
    assert {"LICENSE", "copyright", "CHANGELOG.md"} <= set(os.listdir(documents))
    assert (documents / "docs" / "index.md").exists() and (documents / "docs" / "operate" / "page.png").exists()
    linked = {page.parent / target for layer in ("start", "guide", "operate", "reference")
              for page in (documents / "docs" / layer).glob("*.md")
              for target in re.findall(r"\]\(([\w./-]+\.md)", page.read_text())}
    assert linked and [page for page in linked if not page.exists()] == []
    assert (documents / "examples" / "common.env").exists()
    wheel = f"millrace_fleet-{run(prefix / 'bin' / 'millrace', '--version').split()[1]}-py3-none-any.whl"
    assert set(os.listdir(prefix / "share" / "millrace")) == {wheel, "environments.json", "programs.conf",
                                                              "fleet", "python", "settings.def"}
    assert "python.env" in run(prefix / "sbin" / "millrace-enable-python", "--help")


def test_an_installed_build_from_git_multiplies_matrices(make_fleet, servers, tmp_path):
    checkout, build, prefix = tmp_path / "checkout", tmp_path / "build", tmp_path / "elsewhere"
    clone(checkout, "--depth=1")
    run("cmake", "-S", checkout, "-B", build, "-G", "Ninja", *QUICK)
    run("cmake", "--build", build)
    run("cmake", "--install", build, "--prefix", prefix)
    run("rm", "-rf", checkout, build)  # the installation must not depend on them
    assert_complete(prefix, prefix)

    fleet = make_fleet(servers)
    fleet.build = prefix / "bin"
    gateway = fleet.start_gateway()
    fleet.start_worker()
    operands = tmp_path / "operands.json"
    operands.write_text('{"A": [[1, 2], [3, 4]], "B": [[5, 6], [7, 8]]}')
    client = [prefix / "bin" / "millrace", "--url", gateway.url]
    job = run(*client, "submit", "matrix", "-f", operands).strip()
    assert run(*client, "result", "-w", job).strip() == '{"C":[[19,22],[43,50]]}'


def test_the_archive_installs_into_usr_local(tmp_path):
    run("cpack", "-G", "TGZ", "-B", tmp_path, cwd=BUILD)
    file, = tmp_path.glob("millrace-*.tar.gz")
    with tarfile.open(file) as archive:
        archive.extractall(tmp_path)
    assert_complete(tmp_path / file.name.removesuffix(".tar.gz") / "usr" / "local", "/usr/local")


def test_a_relative_prefix_gives_absolute_paths_in_the_units(tmp_path):
    run("cmake", "--install", BUILD, "--prefix", "here", cwd=tmp_path)
    assert_complete(tmp_path / "here", tmp_path / "here")


@pytest.mark.parametrize("how", [
    "include(FetchContent)\nFetchContent_Declare(millrace SOURCE_DIR {source})\nFetchContent_MakeAvailable(millrace)",
    "add_subdirectory({source} millrace)"])
def test_use_as_a_cmake_subproject_fails_and_names_the_alternative(how, tmp_path):
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(other LANGUAGES NONE)\n" + how.format(source=REPOSITORY))
    done = subprocess.run(["cmake", "-S", tmp_path, "-B", tmp_path / "build"], capture_output=True, text=True)
    assert done.returncode and "has no library to link" in done.stderr and "ExternalProject_Add" in done.stderr
