# SPDX-License-Identifier: Apache-2.0
"""A build with the flags that Ubuntu's gcc sets by default. Such programs abort where a buffer is smaller than a call
claims, and call other functions of glibc."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import rootfs
from harness import IS_SANITIZED, REPOSITORY

pytestmark = [pytest.mark.part("systems"), pytest.mark.xdist_group("ubuntu_flags"),
              pytest.mark.timeout(rootfs.BUILD_SECONDS)]

BUILD = Path(REPOSITORY, "build/ubuntu-flags")  # kept, so that the next run compiles only what has changed
COMPILER_FLAGS = ("-D_FORTIFY_SOURCE=3 -D_GLIBCXX_ASSERTIONS -fstack-protector-strong -fstack-clash-protection "
                  "-fcf-protection -fPIE -Wformat -Wformat-security")
LINKER_FLAGS = "-pie -Wl,--as-needed,-z,relro,-z,now"


def call(*words, **variables):
    env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")} | variables
    done = subprocess.run(words, cwd=REPOSITORY, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", check=False)
    assert done.returncode == 0, done.stdout[-20000:]
    return done.stdout


@pytest.fixture(scope="module")
def build():
    """Builds the programs, tests and benchmarks, and fails on a warning."""
    if os.uname().machine != "x86_64" or IS_SANITIZED:
        pytest.skip("these flags are for x86-64, and this build has no sanitizers")
    settings = {"C_FLAGS": COMPILER_FLAGS, "CXX_FLAGS": COMPILER_FLAGS, "EXE_LINKER_FLAGS": LINKER_FLAGS}
    call("cmake", "--preset", "release", "-B", BUILD, "-DMILLRACE_WERROR=ON", *rootfs.NO_DEBUG_INFO,
         *(f"-DCMAKE_{name}={value}" for name, value in settings.items()))
    call("ninja", "-C", BUILD, "--quiet", "-k", "0")


def test_the_unit_tests_and_fuzz_corpora_pass(build):
    call("ctest", "--test-dir", BUILD, "--output-on-failure", "--no-tests=error", "--tests-regex", "^(test|replay)_")


def test_jobs_run_under_seccomp_and_in_each_sandbox(build):
    assert b"__snprintf_chk" in (BUILD / "millrace-worker").read_bytes()
    call(sys.executable, "-m", "pytest", "-q", "--tb=short", "tests/behave/kinds/test_each_kind.py",
         "tests/behave/kinds/command/test_kept_process.py::TestEachSandbox", MILLRACE_BUILD=str(BUILD))


def test_the_demo_is_right(build):
    assert "All results are right." in call(sys.executable, "launcher/fleet", "demo", MILLRACE_BUILD=str(BUILD))
