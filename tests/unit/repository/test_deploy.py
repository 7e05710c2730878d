# SPDX-License-Identifier: Apache-2.0
"""What is installed on hosts stays true: units, examples of settings and the playbook name what there is."""
import os
import pathlib
import platform
import re
import shutil
import subprocess

import pytest
from fleet.supervisor import GATEWAY_STOP_SECONDS
from gateway_stop import gateway_stop_seconds

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD = pathlib.Path(os.environ.get("MILLRACE_BUILD", ROOT / "build" / "release"))
SYSTEMD = ROOT / "deploy" / "systemd"
ROLE = ROOT / "deploy" / "hosts" / "roles" / "millrace"
UNITS = sorted(SYSTEMD.glob("*.service.in"))  # cmake --install makes units of them


def settings():
    """Name -> (who reads it, its default)."""
    table = (ROOT / "common" / "settings.def").read_text()
    rows = re.findall(r'^SETTING\((\w+), .*?"(MILLRACE_\w+)",[^"]*"([^"]*)"', table, re.MULTILINE)
    return {name: (who, default) for who, name, default in rows}


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """The prefix after cmake --install; it stands for /usr/local."""
    prefix = tmp_path_factory.mktemp("prefix")
    subprocess.run(["cmake", "--install", BUILD, "--prefix", prefix], check=True, capture_output=True)
    return prefix


def daemons_settings(text):
    """The names in the lines of an environment file or unit, also in those that are examples in comments."""
    return set(re.findall(r"^(?:Environment=|#)?(MILLRACE_\w+)=", text, re.MULTILINE))


@pytest.mark.parametrize("path", [*UNITS, *sorted(SYSTEMD.glob("*.env")), *sorted(ROLE.glob("templates/*.env.j2"))],
                         ids=lambda path: path.name)
def test_every_setting_exists_and_is_read_there(path):
    names = daemons_settings(path.read_text())
    assert names
    reader = {"api": {"API", "BOTH"}, "millrace-api": {"API", "BOTH"}, "common": {"BOTH"}}.get(
        path.name.split(".")[0], {"WORKER", "BOTH"})
    known = settings()
    for name in names:
        assert name in known and known[name][0] in reader, f"{path.name}: {name}"


@pytest.mark.parametrize("path", [ROOT / "docs" / "operate" / "machines.md", ROOT / "docs" / "operate" / "pools.md",
                                  ROOT / "deploy" / "hosts" / "README.md", *sorted(ROLE.rglob("*.yml"))], ids=lambda path: path.name)
def test_every_setting_that_is_written_about_exists(path):
    names = set(re.findall(r"MILLRACE_[A-Z_]+[A-Z]", path.read_text()))
    assert names <= set(settings()), path


@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.stem)
def test_a_unit_starts_a_program_that_is_installed_with_files_that_are_described(installed, unit):
    text = (installed / "lib" / "systemd" / "system" / unit.stem).read_text()
    program, = re.findall(r"^ExecStart=(\S+)$", text, re.MULTILINE)
    assert program.startswith(f"{installed}/") and os.access(program, os.X_OK)
    assert text == unit.read_text().replace("@programs@", f"{installed}/bin")
    for name in re.findall(r"^EnvironmentFile=/etc/millrace/(\S+)$", text, re.MULTILINE):
        assert (SYSTEMD / name).exists() and (ROLE / "templates" / f"{name}.j2").exists()
    assert f'u {re.search("^User=(.*)", text, re.MULTILINE)[1]} ' in (installed / "lib/sysusers.d/millrace.conf").read_text()


def test_a_worker_has_the_time_to_drain():
    unit = (SYSTEMD / "millrace-worker.service.in").read_text()
    source = (ROOT / "worker" / "leave.c").read_text()
    stop_s = int(re.search(r"^TimeoutStopSec=(\d+)", unit, re.MULTILINE)[1])
    after_ms = sum(int(re.search(rf"#define {name} (\d+)", source)[1]) for name in ("HANDBACK_MS", "LEAVE_MS"))
    grace_s = int(settings()["MILLRACE_GRACE_SECONDS"][1])
    assert stop_s * 1000 > grace_s * 1000 + after_ms
    assert re.search(r"^KillMode=mixed", unit, re.MULTILINE)  # the executors' jobs are the worker's to end
    extra_s = int(re.search(r"\+ (\d+)", (ROLE / "templates" / "grace.conf.j2").read_text())[1])
    assert extra_s * 1000 > after_ms
    assert f"grace_seconds: {grace_s}\n" in (ROLE / "defaults" / "main.yml").read_text()


def test_a_gateway_has_the_time_to_answer():
    unit = (SYSTEMD / "millrace-api.service.in").read_text()
    assert int(re.search(r"^TimeoutStopSec=(\d+)", unit, re.MULTILINE)[1]) > gateway_stop_seconds()
    assert gateway_stop_seconds() < GATEWAY_STOP_SECONDS


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd-analyze is not installed")
@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.stem)
def test_systemd_understands_the_unit(installed, unit):
    there = installed / "lib" / "systemd" / "system" / unit.stem
    found = subprocess.run(["systemd-analyze", "verify", "--recursive-errors=no", "--man=no", there], capture_output=True,
                           text=True, check=False)
    assert not found.returncode and unit.stem not in found.stderr, found.stderr
    most = 24 if "worker" in unit.name else 20  # the worker needs all of /proc; see tests/deploy/packaging/test_units.py
    graded = subprocess.run(["systemd-analyze", "security", "--offline=true", f"--threshold={most}", there],
                            capture_output=True, text=True, check=False)
    assert not graded.returncode, graded.stdout


@pytest.mark.skipif(BUILD.name in ("asan", "tsan"), reason="what is installed is no sanitized build")
@pytest.mark.skipif(platform.freedesktop_os_release().get("VERSION_ID") != "12", reason="the playbook is for Debian 12")
def test_the_playbook_installs_every_library_that_the_programs_load(installed):
    """Those that the C library's own packages and a listed library's dependencies do not bring."""
    listed = set(re.findall(r"^  - (\S+)$", (ROLE / "defaults" / "main.yml").read_text(), re.MULTILINE))
    by_hand = (ROOT / "deploy" / "hosts" / "README.md").read_text()
    assert all(re.search(rf"\s{re.escape(package)}\s", by_hand) for package in listed)
    needed = set()
    for program in (installed / "bin").iterdir():
        table = subprocess.run(["readelf", "--dynamic", program], capture_output=True, text=True, check=True).stdout
        needed |= set(re.findall(r"\(NEEDED\).*\[(.*)\]", table))
    brought = set(re.findall(r"lib\S+", subprocess.run(
        ["dpkg-query", "--show", "--showformat=${Depends}\n", "libvips42"], capture_output=True, text=True,
        check=True).stdout)) | {"libc6"}
    assert not needed & {"libstdc++.so.6", "libgcc_s.so.1"}, "link them statically: Debian's are too old"
    for library, owners in packages_of(needed).items():
        assert owners & (listed | brought), f"{library} is of {owners}"


def packages_of(libraries):
    """One search for all, because each start of dpkg-query reads the file lists of all packages."""
    found = subprocess.run(["dpkg-query", "--search", *(f"*/{library}" for library in libraries)], capture_output=True,
                           text=True, check=False).stdout.splitlines()
    return {library: {line.split(":")[0] for line in found if line.endswith(f"/{library}")} for library in libraries}


@pytest.mark.skipif(not shutil.which("ansible-playbook"), reason="ansible-playbook is not installed")
def test_ansible_understands_the_playbook(tmp_path):
    checked = subprocess.run(["ansible-playbook", "--syntax-check", "-i", ROOT / "deploy/hosts/hosts.ini.example",
                              ROOT / "deploy/hosts/site.yml"], capture_output=True, text=True, check=False,
                             env={**os.environ, "HOME": str(tmp_path)})
    assert not checked.returncode and "WARNING" not in checked.stderr, checked.stderr


def test_the_role_has_every_template_that_it_names():
    named = set()
    for path in ROLE.rglob("*.yml"):
        named |= set(re.findall(r"[\w.]+\.j2", path.read_text()))
    assert named == {path.name for path in (ROLE / "templates").iterdir()}
