# SPDX-License-Identifier: Apache-2.0
"""What ./run installs, builds and prints. It runs in a tiny CMake project, with stand-ins for apt, sudo and conda."""

import fcntl
import os
import pty
import re
import shutil
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest

from harness import REPOSITORY, eventually
from suite import conda

FILES = {
    "CMakeLists.txt": """\
cmake_minimum_required(VERSION 4.4)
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
    "launcher/fleet/__main__.py": "",
    "tools/packages.txt": "servers: server\nextra: present\nextra: absent\nsuite: libpython3.X-testsuite\n",
    "bin/compile": '#!/bin/sh\necho "compiler output$WARNING"; [ -z "$FAIL" ] && touch "$1"\n',
    "bin/apt-get": '#!/bin/sh\necho "apt-get $*"; [ -z "$FAIL" ]\n',
    "bin/dpkg-query": '#!/bin/sh\necho "installed present 1,"\n',
    "bin/sudo": '#!/bin/sh\ncase $1 in -n) exit 1 ;; -v) exit 0 ;; esac\nexec "$@"\n',  # with a password
    "bin/id": "#!/bin/sh\necho 1000\n",
    "conda-client": """\
#!/bin/sh
echo "$*" >> conda-calls
mkdir -p "$4/bin"
[ -z "$FAIL" ] || { echo "no network"; exit 1; }
printf '#!/bin/sh\\necho "python of conda: $3"' > "$4/bin/python3"
chmod +x "$4/bin/python3"
""",
}
# PATH has only these programs of this machine, so that its apt and conda are not found.
TOOLS = "c++ cat cc chmod cmake cut dirname env flock grep ln mkdir ninja rm sed sort tee touch tr uname".split()
on_x86_64 = pytest.mark.skipif(os.uname().machine != "x86_64", reason="the build with conda needs x86-64")


@pytest.fixture
def run(tmp_path):
    for name, text in FILES.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    for name in "run", "CMakePresets.json", "tools/build.sh", "tools/install.sh", "tools/toolchain.sh":
        shutil.copy(Path(REPOSITORY, name), tmp_path / name)
    shutil.copytree(Path(REPOSITORY, "deploy/conda"), tmp_path / "deploy/conda")
    for name in TOOLS:
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))

    def call(*words, stderr=subprocess.PIPE, fails=False, status=0, script="run", **variables):
        env = {"PATH": f"{tmp_path}/bin", "FAIL": "yes" if fails else "", **variables}
        done = subprocess.run([tmp_path / script, *words], env=env, stdout=subprocess.PIPE, stderr=stderr, text=True,
                              check=False)
        assert done.returncode == (1 if fails else status), done.stderr
        return done
    return call


@pytest.mark.parametrize("verb", ["up", "demo", "join"])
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


def test_a_user_with_sudo_gets_no_conda_even_if_apt_fails(run, tmp_path):
    shutil.copy(tmp_path / "conda-client", tmp_path / "bin/conda")
    assert "could not install server" in run("up", fails=True).stderr
    run("up")
    assert not (tmp_path / "conda-calls").exists()


@on_x86_64
@pytest.mark.parametrize("lacking, client", [("apt-get", "micromamba"), ("sudo", "mamba"), ("sudo", "conda")])
def test_without_apt_or_sudo_conda_is_used_from_then_on(run, tmp_path, lacking, client):
    (tmp_path / "bin" / lacking).rename(tmp_path / lacking)
    shutil.copy(tmp_path / "conda-client", tmp_path / "bin" / client)
    assert run("demo").stdout.endswith("python of conda: demo\n")
    (tmp_path / lacking).rename(tmp_path / "bin" / lacking)
    for verb in "up", "down":
        assert run(verb).stdout.endswith(f"python of conda: {verb}\n")
    (call,) = (tmp_path / "conda-calls").read_text().splitlines()
    assert {"create", "sysroot_linux-64=2.28", "libvips", "cloudpickle", "pillow"} <= set(call.split())


@on_x86_64
def test_a_user_whom_sudo_refuses_learns_how_to_get_a_conda_client(run, tmp_path):
    (tmp_path / "bin/sudo").write_text("#!/bin/sh\nexit 1\n")
    errors = run("demo", fails=True).stderr
    assert "needs root or sudo" in errors and "micromamba is a single program: https://" in errors


@on_x86_64
def test_the_environment_follows_the_recipe_and_the_build_follows_the_environment(run, tmp_path):
    cache, recipe = tmp_path / "build/release/CMakeCache.txt", tmp_path / "deploy/conda/recipe.yaml"
    client = {"CONDA_EXE": tmp_path / "conda-client"}
    (tmp_path / "bin/sudo").unlink()
    assert "no network" in run("up", fails=True, **client).stderr
    assert not (tmp_path / "build/conda-env").exists()
    run("up", **client)
    recipe.write_text(recipe.read_text().replace("- zlib", "- zlib-ng"))
    run("build", **client)
    assert {"install", "zlib-ng"} <= set((tmp_path / "conda-calls").read_text().splitlines()[-1].split())
    assert "MILLRACE_CONDA" in cache.read_text()
    shutil.rmtree(tmp_path / "build/conda-env")
    run("build")
    assert "MILLRACE_CONDA" not in cache.read_text()


@on_x86_64
@pytest.mark.parametrize("command", ["deploy/conda/environment", "tools/toolchain.sh lint"])
def test_a_second_call_waits_for_the_installation_of_the_first(run, tmp_path, command):
    script, *words = command.split()
    client = tmp_path / "slow-client"
    client.write_text('#!/bin/sh\n./conda-client "$@"\nflock gate cat\n')
    client.chmod(0o755)
    with ThreadPoolExecutor() as pool, open(tmp_path / "gate", "wb") as gate:
        fcntl.flock(gate, fcntl.LOCK_EX)
        both = [pool.submit(run, *words, script=script, CONDA_EXE=client) for _ in range(2)]
        eventually(lambda: count_waiting(tmp_path) == 2)
    assert sum("waiting for another command" in call.result().stderr for call in both) == 1
    assert len((tmp_path / "conda-calls").read_text().splitlines()) == 1


def count_waiting(folder):
    """The number of blocking calls of flock in a folder."""
    processes = [process.info for process in psutil.process_iter(["cmdline", "cwd"])]
    return sum(one["cwd"] == str(folder) and one["cmdline"] in (["flock", "9"], ["flock", "gate", "cat"])
               for one in processes)


@on_x86_64
def test_conda_works_without_flock(run, tmp_path):
    (tmp_path / "bin/flock").unlink()
    run(script="deploy/conda/environment", CONDA_EXE=tmp_path / "conda-client")
    assert run("up").stdout.endswith("python of conda: up\n")


def test_a_checkout_with_data_of_debians_servers_does_not_switch_to_conda(run, tmp_path):
    (tmp_path / "bin/sudo").unlink()
    (tmp_path / ".millrace").mkdir()
    assert "move that folder away" in run("demo", fails=True, CONDA_EXE=tmp_path / "conda-client").stderr
    assert not (tmp_path / "conda-calls").exists()


# ---- warnings


def test_a_warning_fails_only_the_strict_build_even_if_nothing_is_left_to_compile(run):
    def strict(**more):
        return run("--strict", "release", script="tools/build.sh", **more).stderr

    warning = {"WARNING": ": warning: unused"}
    assert "has warnings" in run("up", **warning).stderr
    run("build")
    for _ in range(2):
        assert "warning: unused" in strict(status=1, **warning)
    strict()
    assert run("build").stderr == strict() == ""  # neither compiles again


# ---- the toolchain


def make_programs(folder, version, *names):
    """Programs that only print their version."""
    folder.mkdir(exist_ok=True)
    for name in names:
        (folder / name).write_text(f'#!/bin/sh\necho "{name} (Debian 1.0.0-1) {version}"\n')
        (folder / name).chmod(0o755)
    return folder


def test_tools_that_are_new_enough_are_used_as_they_are(run, tmp_path):
    run("build")
    assert not (tmp_path / "build/toolchain").exists()


@pytest.mark.parametrize("suffix", ["", "-16"])
def test_old_tools_first_on_path_are_passed_over(run, tmp_path, suffix):
    make_programs(tmp_path / "old", "4.3.9", "cmake")
    old = make_programs(tmp_path / "old", "15.2.0", "cc", "c++", "gcc", "g++")
    new = make_programs(tmp_path / "new", "16.1.0", f"gcc{suffix}", f"g++{suffix}")
    assert run("build", PATH=f"{old}:{new}:{tmp_path}/bin").stdout == "built build/release\n"
    assert (tmp_path / "build/toolchain/bin/cc").resolve() == new / f"gcc{suffix}"


def test_compilers_that_the_user_names_are_not_replaced(run, tmp_path):
    (tmp_path / "bin/cc").unlink()
    run("build", CC="clang-22", CXX="clang++-22")
    assert not (tmp_path / "build/toolchain").exists()


def test_all_files_require_the_same_versions():
    def found(pattern, *names):
        return {version for name in names for version in re.findall(pattern, Path(REPOSITORY, name).read_text())}

    fetched = dict(found(r"provide_(?:programs )?(\w+) ([\d.]+)", "tools/toolchain.sh"))
    recipe = "deploy/conda/recipe.yaml"
    assert found(r"oldest_GNU (\d+)", "CMakeLists.txt") == found(r"_linux-64>=(\d+)", recipe) == {fetched["gcc"]}
    assert found(r"required\(VERSION ([\d.]+)", "CMakeLists.txt", "common/store/embed.cmake") == {fetched["cmake"]}
    assert found(r"cmake>=([\d.]+)", recipe) == {fetched["cmake"]}
    for folder in "loadtest/peers/bullmq", "tests/deploy/monitoring/logql", "tests/page", "tests/typescript":
        assert found(r'"node": ">=(\d+)"', f"{folder}/package.json") == {fetched["nodejs"]}


def test_a_fleet_keeps_the_users_path(run, tmp_path):
    (tmp_path / "launcher/fleet/__main__.py").write_text("import os; print(os.environ['PATH'])")
    assert run("up").stdout.splitlines()[-1] == f"{tmp_path}/bin"


@pytest.mark.parametrize("section, program, version, needed", [
    ("build", "cc", "12.2.0", "gcc 16"), ("build", "cmake", "3.25.1", "cmake 4.4"),
    ("lint", "node", "18.19.0", "node 26")])
def test_an_old_tool_is_named_if_there_is_no_conda_client(run, tmp_path, section, program, version, needed):
    (tmp_path / "bin" / program).unlink(missing_ok=True)
    make_programs(tmp_path / "bin", version, program)
    errors = run("install", section, status=1).stderr
    assert f"needs {needed} or newer" in errors and "micromamba is a single program" in errors


@pytest.mark.not_core
@pytest.mark.skipif(not conda.is_available(), reason="micromamba is not installed")
def test_tools_from_conda_make_programs_that_need_only_the_system(run, tmp_path):
    for name in "cc", "cmake":
        (tmp_path / "bin" / name).unlink()
    (tmp_path / "bin/micromamba").symlink_to(shutil.which("micromamba"))
    variables = {name: value for name, value in os.environ.items() if name != "PATH"}
    try:
        run("install", "build", "lint", **variables)
        assert run("install", "build", "lint").stderr == ""
        assert run("build").stdout == "built build/release\n"
        (tmp_path / "a.c").write_text('#include <zlib.h>\nint main() { return zlibVersion() == nullptr; }\n')
        script = "cc a.c -lz && ./a.out && npm --version && readelf --dynamic a.out"
        shown = subprocess.check_output(["sh", "-c", script], cwd=tmp_path, text=True,
                                        env={"PATH": f"{tmp_path}/build/toolchain/bin:/usr/bin:/bin"})
        assert "libz.so" in shown and str(tmp_path) not in shown
    finally:
        shutil.rmtree(tmp_path / "build")  # over 1 GB


# ---- versions and names of packages

NEW_ENOUGH = {"python3": "3.12.3-0ubuntu2", "redis-server": "5:7.0.15-1build2",
              "rabbitmq-server": "3.12.1-1ubuntu1", "libx-dev": "1"}


def records(versions, more):
    return "".join(f"Package: {name}\nArchitecture: all\nMaintainer: x\nDescription: x\nVersion: {version}\n{more}\n\n"
                   for name, version in versions.items() if version)


@pytest.fixture
def system(run, tmp_path):
    """Makes a system for the real apt and dpkg, with empty lists and a mirror in a folder, and returns the variables
    for it. An installation only creates the file `installed`."""
    root = tmp_path / "root"
    for folder in "etc/apt/apt.conf.d", "var/lib/apt/lists", "var/cache/apt", "mirror":
        (root / folder).mkdir(parents=True)
    (root / "apt.conf").write_text(f'Dir "{root}"; Dir::State::status "{root}/status"; Acquire::Retries 0;\n')
    (tmp_path / "bin/apt-get").write_text(
        f'#!/bin/sh\ncase $* in *" -y "*) touch installed ;; *) exec {shutil.which("apt-get")} "$@" ;; esac\n')
    for name in "dpkg", "dpkg-query":
        (tmp_path / "bin" / name).unlink(missing_ok=True)
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))
    oldest = re.findall(r"^oldest: .*\n", Path(REPOSITORY, "tools/packages.txt").read_text(), re.MULTILINE)
    (tmp_path / "tools/packages.txt").write_text("".join([*oldest, *(f"build: {name}\n" for name in NEW_ENOUGH)]))

    def make(offered, installed, mirror=f"file:{root}/mirror"):
        (root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] {mirror} ./\n")
        (root / "mirror/Packages").write_text(records(NEW_ENOUGH | offered, "Filename: x.deb\nSize: 1"))
        (root / "status").write_text(records(installed, "Status: install ok installed"))
        return {"APT_CONFIG": root / "apt.conf", "DPKG_ADMINDIR": root}
    return make


@on_x86_64
@pytest.mark.parametrize("offered, installed, message", [
    ({"python3": "3.10.6-1~22.04"}, {}, "python3 is 3.10.6-1~22.04, and Millrace needs 3.11 or newer"),
    ({"redis-server": "5:6.0.16-1"}, {}, "redis-server is 6.0.16-1, and Millrace needs 7 or newer"),
    ({"libx-dev": None}, {}, "libx-dev is unknown"),
    ({"libx-dev": None, "other": "1\nSuggests: libx-dev"}, {}, "libx-dev is unknown"),
    ({}, {"python3": "3.10.6-1~22.04"}, "python3 is 3.10.6"),
    ({}, NEW_ENOUGH | {"rabbitmq-server": "3.9.27-0"}, "rabbitmq-server is 3.9.27"),
], ids=["candidate", "epoch", "unknown", "only-mentioned", "installed", "all-installed"])
def test_conda_replaces_packages_that_do_not_fit_before_any_is_installed(run, system, tmp_path, offered, installed,
                                                                         message):
    variables = system(offered, installed)
    errors = run("up", status=1, **variables).stderr
    assert message in errors and "micromamba is a single program" in errors
    assert "other commands need the packages of Debian 12" in run("test", status=3, **variables).stderr
    assert run("up", CONDA_EXE=tmp_path / "conda-client", **variables).stdout.endswith("python of conda: up\n")
    assert not (tmp_path / "installed").exists()


def test_a_package_with_another_name_is_installed_once(run, system, tmp_path):
    renamed = {"libx-dev": None, "libx2-dev": "2\nProvides: liby-dev, libx-dev (= 2)"}
    run("install", "build", **system(renamed, {}))
    assert (tmp_path / "installed").exists()
    assert run("install", "build", **system(renamed, NEW_ENOUGH | renamed)).stderr == ""


def test_a_mirror_that_is_down_is_no_reason_for_conda(run, system):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        errors = run("up", status=1, **system({}, {}, f"http://127.0.0.1:{refusing.getsockname()[1]}")).stderr
    assert "Failed to fetch" in errors and "conda-forge" not in errors


@pytest.mark.parametrize("verb", ["up", "down"])
def test_the_launcher_imports_nothing_from_the_users_search_path(run, tmp_path, verb):
    (tmp_path / "sitecustomize.py").write_text("print('imported')")
    done = run(verb, PYTHONPATH=tmp_path)
    assert done.returncode == 0 and "imported" not in done.stdout, done
