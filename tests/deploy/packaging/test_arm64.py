# SPDX-License-Identifier: Apache-2.0
"""Tests arm64 on an x86-64 machine: a cross build against Debian's libraries, whose programs run under qemu-user.
Clang compiles it, because Debian's cross GCC is too old."""

import json
import os
import platform
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import numpy
import pytest

import rootfs
from harness import BUILD, IS_SANITIZED, REPOSITORY, eventually
from seccomp_filter import ALLOW, ARM64, KILL, X86_64, Filter, system_calls

pytestmark = [pytest.mark.part("systems"), pytest.mark.timeout(rootfs.BUILD_SECONDS)]

TRIPLET = "aarch64-linux-gnu"
QEMU = "qemu-aarch64"
# Each C test has its own time limit: under qemu on a busy machine, they and the build would exceed a shared one.
C_TESTS = sorted(re.sub("^fuzz_", "replay_", source.stem) for pattern in ("unit/**/test_*.c", "fuzz/fuzz_*.c")
                 for source in Path(REPOSITORY, "tests").glob(pattern))


def output_of(*words, **options):
    done = subprocess.run(list(map(str, words)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", check=False, **options)
    assert done.returncode == 0, f"{words}: {done.returncode}\n{done.stdout[-12000:]}"
    return done.stdout


@pytest.fixture(scope="module")
def sysroot(tmp_path_factory):
    """A folder with the arm64 libraries of this machine's Debian release."""
    if platform.machine() != "x86_64" or IS_SANITIZED:
        pytest.skip("the cross build is compared with the release build of an x86-64 machine")
    for program in ("mmdebstrap", "clang-22", f"{TRIPLET}-ld", QEMU):
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed")
    root = tmp_path_factory.mktemp("arm64") / "root"
    libraries = [name for name in rootfs.listed("build") if name.endswith("-dev")] + ["g++"]  # for its libraries
    rootfs.bootstrap(rootfs.OWN, root, "--variant=extract", "--architectures=arm64", "--include=" + ",".join(libraries))
    for link in [path for path in root.rglob("*") if path.is_symlink() and path.readlink().is_absolute()]:
        target = f"{root}{link.readlink()}"
        link.unlink()
        link.symlink_to(target)
    folder = root / "usr/lib" / TRIPLET
    for library in folder.glob("openblas-pthread/lib*.so*"):  # update-alternatives has not run
        (folder / library.name).symlink_to(library)
    yield root
    shutil.rmtree(root.parent)


@pytest.fixture(scope="module")
def build(sysroot):
    """A cross build of the preset `release`, with tests and benchmarks and without warnings."""
    folder, libraries = sysroot.parent / "build", sysroot / "usr/lib" / TRIPLET
    settings = {
        "SYSTEM_NAME": "Linux", "SYSTEM_PROCESSOR": "aarch64", "SYSROOT": sysroot,
        "C_COMPILER": "clang-22", "CXX_COMPILER": "clang++-22",
        "C_COMPILER_TARGET": TRIPLET, "CXX_COMPILER_TARGET": TRIPLET, "FIND_ROOT_PATH_MODE_PROGRAM": "NEVER",
        "EXE_LINKER_FLAGS": f"-Wl,-rpath-link,{libraries}:{sysroot}/lib/{TRIPLET}",
        "CROSSCOMPILING_EMULATOR": f"{QEMU};-L;{sysroot}"}
    pkg_config_path = f"{libraries}/pkgconfig:{libraries}/openblas-pthread/pkgconfig:{sysroot}/usr/share/pkgconfig"
    output_of("cmake", "--preset", "release", "-B", folder, *rootfs.NO_DEBUG_INFO,
              *(f"-DCMAKE_{name}={value}" for name, value in settings.items()), cwd=REPOSITORY,
              env={**os.environ, "PKG_CONFIG_SYSROOT_DIR": str(sysroot), "PKG_CONFIG_LIBDIR": pkg_config_path})
    assert "warning:" not in output_of("cmake", "--build", folder)
    return folder


@pytest.fixture(scope="module")
def commands(build):
    """The command of each unit test and each replay of a fuzz corpus, by its name in ctest."""
    tests = json.loads(output_of("ctest", "--test-dir", build, "--show-only=json-v1"))["tests"]
    return {test["name"]: test["command"] for test in tests if test["name"].startswith(("test_", "replay_"))}


def test_the_cross_build_has_each_unit_test_and_fuzz_corpus(commands):
    assert sorted(commands) == C_TESTS


@pytest.mark.parametrize("name", C_TESTS)
def test_a_unit_test_or_fuzz_corpus_passes(build, commands, name):
    """Runs the command directly, because ctest's time limits are meant for native programs."""
    output_of(*commands[name], cwd=build)


# ---- seccomp


def without_seccomp(sysroot, build):
    """The command prefix that makes an arm64 program write its filter to standard error instead of loading it."""
    return [QEMU, "-L", str(sysroot), "-E", f"LD_PRELOAD={build}/libfilter_export.so"]


def exported_filter(architecture, *words):
    return Filter(subprocess.run(words, capture_output=True, check=True).stderr, architecture)


# System calls that a filter names and that arm64 lacks, each with the call that the C library uses instead.
REPLACED_BY = {"poll": "ppoll", "open": "openat", "chmod": "fchmodat", "chown": "fchownat", "lchown": "fchownat",
               "utime": "utimensat", "utimes": "utimensat", "futimesat": "utimensat"}


@pytest.mark.parametrize("probe", ["jail-probe nothing", "jail-probe nothing threads", "walls-probe",
                                   "walls-probe network", "walls-probe landlock", "walls-probe landlock network"])
def test_each_seccomp_filter_treats_system_calls_as_on_x86_64(sysroot, build, probe):
    program, *arguments = probe.split()
    native = exported_filter(X86_64, "env", f"LD_PRELOAD={BUILD}/libfilter_export.so", f"{BUILD}/{program}", *arguments)
    cross = exported_filter(ARM64, *without_seccomp(sysroot, build), build / program, *arguments)
    values = sorted(native.constants() | cross.constants())
    expected, actual = native.actions(values), cross.actions(values)
    default = [KILL if program == "jail-probe" else ALLOW] * len(values)
    if program == "jail-probe":  # this rule contains the probe's pid
        assert ALLOW in actual.pop("tgkill")
        del expected["tgkill"]
    assert [name for name in actual if name not in expected] == [], "calls that only arm64 has need a decision"
    assert [name for name in actual if actual[name] != expected[name]] == []
    lacking = [name for name in expected if name not in actual and expected[name] != default]
    assert [name for name in lacking if actual.get(REPLACED_BY.get(name), default) == default] == []


@pytest.fixture
def traced_executor(sysroot, build, tmp_path, monkeypatch):
    """The arm64 millrace-exec with two threads; qemu writes its system calls to the file `trace`."""
    import executor_process  # reads the native build when it is imported

    # The trace goes through a pipe, because the executor gives up the right to write files.
    command = shlex.join([*without_seccomp(sysroot, build), "-strace", f"{build}/millrace-exec"])
    wrapper = tmp_path / "millrace-exec"
    wrapper.write_text(f"#!/bin/bash\nexec {command} 2> >(exec cat >{tmp_path}/trace)\n", encoding="utf-8")
    wrapper.chmod(0o755)
    monkeypatch.setattr(executor_process, "EXECUTOR", str(wrapper))
    monkeypatch.setattr(executor_process, "DEADLINE", rootfs.BUILD_SECONDS)
    executor = executor_process.Executor(threads=2)
    executor.lend_limits = lambda *_: None  # an address space limit would apply to qemu itself
    yield executor
    executor.close()


def test_the_executor_uses_only_system_calls_that_its_filter_permits(sysroot, build, traced_executor, tmp_path):
    from executor_process import HASH, chain

    a, b = numpy.random.default_rng(7).standard_normal((2, 120, 120))
    numpy.testing.assert_allclose(traced_executor.multiply(a, b), a @ b, rtol=1e-12, atol=1e-10)
    body = bytes(range(256))
    assert traced_executor.run(HASH, (1000,), body)[1] == chain(body, 1000)
    traced_executor.socket.close()
    assert traced_executor.wait() == 0

    eventually(lambda: b"exit_group(" in (tmp_path / "trace").read_bytes(), what="the end of the trace")
    _, _, jailed = (tmp_path / "trace").read_text(encoding="latin-1").partition(" write(2,")  # the filter's export
    used = set(re.findall(r"\d (\w+)\(", jailed))
    unnamed = set(map(int, re.findall(r"Unknown syscall (\d+)", jailed)))
    used |= {name for name, number in system_calls(ARM64).items() if number in unnamed}
    jail = exported_filter(ARM64, *without_seccomp(sysroot, build), build / "jail-probe", "nothing")
    actions = jail.actions(jail.constants())
    assert "recvmsg" in used
    assert [name for name in used if set(actions[name]) == {KILL}] == []
