# SPDX-License-Identifier: Apache-2.0
"""What ./run installs, builds and prints. It runs in a tiny CMake project, with stand-ins for apt, sudo and conda."""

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
    "tools/packages.txt": "servers: server\nextra: present\nextra: absent\nsuite: libpython3.X-testsuite\n",
    "bin/compile": '#!/bin/sh\necho "compiler output"; [ -z "$FAIL" ] && touch "$1"\n',
    "bin/apt-get": '#!/bin/sh\necho "apt-get $*"; [ -z "$FAIL" ]\n',
    "bin/dpkg-query": '#!/bin/sh\n[ "$4" = present ] && echo "install ok installed"\n',
    "bin/sudo": '#!/bin/sh\ncase $1 in -n) exit 1 ;; -v) exit 0 ;; esac\nexec "$@"\n',  # with a password
    "bin/id": "#!/bin/sh\necho 1000\n",
    "conda-client": """\
#!/bin/sh
echo "$*" >> conda-calls
mkdir -p "$4/bin"
[ -z "$FAIL" ] || { echo "no network"; exit 1; }
printf '#!/bin/sh\\necho "python of conda: $2"' > "$4/bin/python3"
chmod +x "$4/bin/python3"
""",
}
# PATH has only these programs of this machine, so that its apt and conda are not found.
TOOLS = "cat chmod cmake cut dirname env grep mkdir ninja rm sed tee touch tr uname".split()
on_x86_64 = pytest.mark.skipif(os.uname().machine != "x86_64", reason="the build with conda needs x86-64")


@pytest.fixture
def run(tmp_path):
    for name, text in FILES.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    for name in "run", "CMakePresets.json", "tools/build.sh", "tools/install.sh":
        shutil.copy(Path(REPOSITORY, name), tmp_path / name)
    shutil.copytree(Path(REPOSITORY, "deploy/conda"), tmp_path / "deploy/conda")
    for name in TOOLS:
        (tmp_path / "bin" / name).symlink_to(shutil.which(name))

    def call(*words, stderr=subprocess.PIPE, fails=False, **variables):
        env = {"PATH": f"{tmp_path}/bin", "FAIL": "yes" if fails else "", **variables}
        done = subprocess.run([tmp_path / "run", *words], env=env, stdout=subprocess.PIPE, stderr=stderr, text=True,
                              check=False)
        assert done.returncode == (1 if fails else 0), done.stderr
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


def test_a_checkout_with_data_of_debians_servers_does_not_switch_to_conda(run, tmp_path):
    (tmp_path / "bin/sudo").unlink()
    (tmp_path / ".millrace").mkdir()
    assert "move that folder away" in run("demo", fails=True, CONDA_EXE=tmp_path / "conda-client").stderr
    assert not (tmp_path / "conda-calls").exists()
