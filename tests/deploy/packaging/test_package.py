# SPDX-License-Identifier: Apache-2.0
"""The Debian package runs jobs on a minimal Debian with the distribution's servers, runs Python functions after the
steps of docs/start/install.md, and a purge keeps the data.

Runs on this machine's release. The part `systems` also builds and tests the package on the other release.
"""

import base64
import io
import json
import shutil
import subprocess
from pathlib import Path

import numpy
import pytest

import builds
import host
import pages
import rootfs
from harness import BUILD, IS_SANITIZED, REPOSITORY, eventually

DAEMONS = ("millrace-api", "millrace-worker")
MODULES = "/usr/lib/python3/dist-packages"
DROP_INS = "/etc/systemd/system/millrace-worker.service.d"
OTHERS = [pytest.param(name, marks=[pytest.mark.part("systems"), pytest.mark.timeout(rootfs.BUILD_SECONDS)])
          for name in rootfs.RELEASES if name != rootfs.OWN]


@pytest.fixture(scope="module", params=[rootfs.OWN, *OTHERS])
def package(request, tmp_path_factory, after_demo):
    """The path of a release's .deb, and the release's name."""
    reason = "what is packed is no sanitized build" if IS_SANITIZED else host.why_not_here("mmdebstrap")
    if reason:
        pytest.skip(f"no host can be made: {reason}")
    folder = tmp_path_factory.mktemp("package")
    if request.param == rootfs.OWN:
        subprocess.run(["cpack", "-G", "DEB", "-B", folder], cwd=BUILD, check=True, capture_output=True)
    else:
        root, _ = after_demo(request.param)
        rootfs.install(root, rootfs.FOR_CPACK)
        rootfs.run(root, f"./run build; {rootfs.USE_TOOLCHAIN}; cd build/release; cpack -G DEB -B /packages")
        shutil.copy(*(root / "packages").glob("*.deb"), folder)
    made, = folder.glob("millrace_*.deb")
    return made, request.param


@pytest.fixture(scope="module")
def machine(package, tmp_path_factory):
    """A freshly installed host of that release. The packages that it will install are already downloaded."""
    file, release = package
    folder = tmp_path_factory.mktemp("plain")
    rootfs.make(release, folder / "root", "systemd-sysv", "sudo",
                download=(file, "rabbitmq-server", "redis-server", "python3-venv", "python3-mpmath"))
    made = host.Host("plain", "192.0.2.1", str(folder), [str(file.parent)], str(folder / "root"))
    try:
        yield made
    finally:
        made.close()
        shutil.rmtree(folder / "root")


def apt(machine, *words):
    return machine.run("env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "--yes", "--no-install-recommends", *words)


def traces(machine):
    """The files, users and groups that the package, its scripts or the daemons have created."""
    found = machine.run("find", "/etc", "/usr", "/var", "/run", "-name", "*millrace*", "-not", "-path", "/var/log/*")
    users = machine.run("sh", "-c", "getent passwd millrace; getent group millrace millrace-admin; true")
    return sorted(found.split()) + users.split()


def state(machine, unit):
    return [machine.try_run("systemctl", question, unit).stdout.strip() for question in ("is-enabled", "is-active")]


def main_pid(machine, unit):
    return machine.run("systemctl", "show", "--property=MainPID", "--value", unit).strip()


def test_purging_an_unused_package_leaves_nothing(machine, package):
    before = traces(machine)
    apt(machine, "install", package[0])
    assert {"/etc/millrace", "/usr/bin/millrace", "/usr/share/man/man8/millrace-api.8.gz"} <= set(traces(machine))
    assert "/usr/share/doc/millrace/docs/start/tutorial.md" in machine.run("dpkg", "--listfiles", "millrace").split()
    assert [state(machine, unit) for unit in DAEMONS] == [["disabled", "inactive"]] * 2
    apt(machine, "purge", "millrace")
    assert traces(machine) == before == []


def test_the_system_python_has_the_whole_client_and_a_removal_leaves_no_byte_code(machine, package):
    apt(machine, "install", package[0])
    source = Path(REPOSITORY, "clients", "python", "millrace")
    installed = machine.run("find", f"{MODULES}/millrace", "-name", "*.py", "-printf", "%P\n").split()
    assert sorted(installed) == sorted(str(path.relative_to(source)) for path in source.rglob("*.py"))
    assert len(machine.run("find", f"{MODULES}/millrace", "-name", "*.pyc").split()) == len(installed)
    versions = "import importlib.metadata as m, millrace; print(m.version('millrace-fleet'), millrace.__version__)"
    version = machine.run("millrace", "--version").split()[1]
    assert machine.run("python3", "-O", "-c", versions).split() == [version, version]  # -O writes more byte-code
    apt(machine, "remove", "millrace")
    assert machine.run("find", MODULES, "-name", "*millrace*") == ""
    apt(machine, "purge", "millrace")


def test_switching_on_python_without_a_name_makes_no_key_and_a_purge_undoes_it(machine, package):
    apt(machine, "install", package[0])
    done = machine.try_run("millrace-enable-python")
    assert (done.returncode, done.stdout) == (0, "") and "run millrace-enable-python NAME" in done.stderr
    assert "KEY_FILE" not in machine.run("cat", "/etc/millrace/python.env")  # the gateway would not start
    assert [state(machine, unit) for unit in DAEMONS] == [["disabled", "inactive"]] * 2
    apt(machine, "purge", "millrace")
    assert traces(machine) == []


def test_switching_on_python_keeps_the_list_and_uses_the_key_file_of_the_administrator(machine, package):
    apt(machine, "install", package[0])
    machine.run("tee", "/etc/millrace/environments.json", input="mine")
    machine.run("tee", "-a", "/etc/millrace/api.env", input='MILLRACE_API_KEY_FILE="/etc/millrace/our keys"\n')
    for name in "ann", "bob":
        machine.run("millrace-enable-python", name)
    assert machine.run("cut", "-d:", "-f1,3", "/etc/millrace/our keys").split() == ["ann:submit", "bob:submit"]
    assert machine.run("stat", "-c", "%U:%G %a", "/etc/millrace/our keys") == "root:millrace 640\n"
    assert machine.run("cat", "/etc/millrace/environments.json") == "mine"
    assert "KEY_FILE" not in machine.run("cat", "/etc/millrace/python.env")
    apt(machine, "purge", "millrace")


@pytest.fixture(scope="module")
def as_user(machine):
    """Runs a script as an ordinary user."""
    machine.run("useradd", "--create-home", "user")
    return lambda script: machine.try_run("runuser", "--login", "user", "--command", f"set -e\n{script}")


def test_the_package_brings_no_servers_and_up_names_them(machine, package, as_user):
    plan = apt(machine, "--install-recommends", "--simulate", "install", package[0])
    assert "Inst millrace" in plan and "Inst rabbitmq" not in plan and "Inst redis" not in plan
    apt(machine, "install", package[0])
    done = as_user("millrace up")
    assert done.returncode == 1 and "apt install rabbitmq-server redis-server" in done.stderr
    apt(machine, "purge", "millrace")


@pytest.fixture(scope="module")
def fleet(machine, package):
    """A fleet installed as docs/start/install.md describes."""
    apt(machine, "install", package[0], "rabbitmq-server", "redis-server")
    machine.run("useradd", "--create-home", "--shell", "/bin/bash", "admin")
    machine.run("tee", "/etc/sudoers.d/admin", input="admin ALL=NOPASSWD: ALL\n")
    follow(machine, "admin", blocks_below("Debian package")[1])
    machine.run("systemctl", "restart", "redis-server")  # the settings must last
    return machine


def product(machine, a, b):
    """Multiplies two matrices with the host's `millrace matmul`."""
    for name, matrix in (("A", a), ("B", b)):
        content = io.BytesIO()
        numpy.save(content, matrix)
        machine.run("sh", "-c", f"base64 -d >/root/{name}.npy", input=base64.b64encode(content.getvalue()).decode())
    machine.run("millrace", "--patience", "60", "matmul", "/root/A.npy", "/root/B.npy", "-o", "/root/C.npy")
    return numpy.load(io.BytesIO(base64.b64decode(machine.run("base64", "/root/C.npy"))))


def test_the_installed_fleet_multiplies(fleet):
    a, b = numpy.arange(300 * 200).reshape(300, 200), numpy.arange(200 * 300).reshape(200, 300)
    assert (product(fleet, a, b) == a @ b).all()
    for unit in DAEMONS:
        process = f"/proc/{main_pid(fleet, unit)}"
        assert fleet.run("readlink", f"{process}/exe").strip() == f"/usr/bin/{unit}"
        assert fleet.run("stat", "-c", "%U", process).strip() == "millrace"


def test_only_the_group_uses_the_installed_fleet_or_its_servers(fleet, as_user):
    assert "completed" in shell(fleet, "admin", 'millrace wait "$(millrace submit spin seconds=0)"')
    assert "usermod -aG millrace-admin" in as_user("millrace ls").stderr
    assert "NOAUTH" in as_user("redis-cli ping").stdout
    assert fleet.try_run("rabbitmqctl", "authenticate_user", "guest", "guest").returncode


def test_an_ordinary_user_starts_a_fleet_beside_that_of_the_system(fleet, as_user):
    done = as_user("""
        millrace up --port 8443 --tls --detach >up.txt 2>&1 || cat up.txt
        trap 'millrace down' EXIT
        eval "$(grep -o 'export .*' up.txt)"
        echo "$MILLRACE_URL"
        echo '{"A": [[1, 2], [3, 4]], "B": [[5, 6], [7, 8]]}' >operands.json
        echo "$(millrace result -w "$(millrace submit matrix -f operands.json)")"
        python3 -c 'import millrace; print(millrace.Executor().submit(pow, 2, 10).result())'
    """)
    assert done.stdout.splitlines() == ["https://127.0.0.1:8443", '{"C":[[19,22],[43,50]]}', "1024",
                                        "stopped the fleet on /home/user/.millrace/fleet"], done.stderr


def test_the_temporary_files_of_the_worker_are_on_disk_and_outlive_a_restart(fleet):
    variables = fleet.run("cat", f"/proc/{main_pid(fleet, 'millrace-worker')}/environ").split("\0")
    assert "TMPDIR=/var/cache/millrace/tmp" in variables
    fleet.run("runuser", "-u", "millrace", "touch", "/var/cache/millrace/tmp/kept")
    fleet.run("systemctl", "restart", "millrace-worker")
    fleet.run("rm", "/var/cache/millrace/tmp/kept")


def is_python_off(fleet, *options):
    refused = fleet.try_run("millrace", "--patience", "60", *options, "run", "--", "true", input="")
    return "no-programs" in refused.stderr


def test_neither_an_installation_nor_an_upgrade_switches_on_python(fleet, package):
    assert is_python_off(fleet)
    apt(fleet, "install", "--reinstall", package[0])
    assert is_python_off(fleet)


@pytest.mark.parametrize("words, status, message", [
    (["runuser", "-u", "nobody", "millrace-enable-python", "ann"], 1, "run it with sudo"),
    (["millrace-enable-python", "ann", "bob"], 2, "usage:"),
    (["millrace-enable-python", "--off"], 2, "usage:"),
    (["millrace-enable-python", "ann:admin"], 2, "cannot be the name of a key")])
def test_a_refused_call_to_switch_on_python_changes_nothing(fleet, words, status, message):
    done = fleet.try_run(*words)
    assert (done.returncode, done.stdout) == (status, "") and message in done.stderr
    assert fleet.run("ls", "/etc/millrace").split() == ["api.env", "common.env", "worker.env"]


def blocks_below(heading):
    """The blocks in one section of the install page."""
    page = Path(REPOSITORY, "docs", "start", "install.md").read_text(encoding="utf-8")
    return pages.blocks(page.split(f"\n## {heading}\n")[1].split("\n## ")[0])


def shell(machine, user, script):
    return machine.run("runuser", "--login", user, "--command", f"set -e\n{script}", timeout=300)


def follow(machine, user, block, before=""):
    """Runs a block of the page in a user's shell, and checks that its output ends as the page shows."""
    commands = pages.commands(block)
    output = shell(machine, user, "\n".join([before, *(command.text for command in commands)]))
    assert output.endswith("".join(line + "\n" for command in commands for line in command.prints)), output


@pytest.fixture(scope="module")
def python_fleet(fleet):
    """The fleet after the user `admin` has followed the section "Switch on Python"."""
    block, = blocks_below("Switch on Python")
    follow(fleet, "admin", block)
    return fleet


def test_after_one_step_programs_run_in_namespaces_and_need_the_key(python_fleet):
    assert shell(python_fleet, "admin", "millrace --key @me.key run -- pwd </dev/null") == "/job/work\n"
    assert "no-key" in python_fleet.try_run("millrace", "run", "--", "pwd", input="").stderr
    changed = [line.split()[-1] for line in python_fleet.run("dpkg", "--verify", "millrace").splitlines()]
    assert changed == ["/etc/millrace/common.env"]  # by the passwords; an upgrade may ask about each changed file


def test_an_upgrade_leaves_python_on(python_fleet, package):
    apt(python_fleet, "install", "--reinstall", package[0])
    assert shell(python_fleet, "admin", "millrace --key @me.key run -- echo on </dev/null") == "on\n"


# Repacks the installed Debian package of a pure Python module into ~/index, in place of its wheel on PyPI.
REPACK = f"""
version=$(python3 -c "import $name; print($name.__version__)")
mkdir -p ~/index && cd "$(mktemp -d)" && mkdir $name-$version.dist-info
cp -r {MODULES}/$name . && find . -name '*.pyc' -delete
printf 'Metadata-Version: 2.1\\nName: %s\\nVersion: %s\\n' $name $version >$name-$version.dist-info/METADATA
printf 'Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n' >$name-$version.dist-info/WHEEL
touch $name-$version.dist-info/RECORD
python3 -m zipfile -c ~/index/$name-$version-py3-none-any.whl *
"""


@pytest.fixture(scope="module")
def colleague(python_fleet):
    """The name of a user who has followed the section "A colleague's first function". She is on the same host, but her
    virtual environment hides its Python packages, and she calls its network address."""
    python_fleet.run("useradd", "--create-home", "--shell", "/bin/bash", "ann")
    apt(python_fleet, "install", "python3-venv", "python3-mpmath")
    for name in "cloudpickle", "mpmath":
        shell(python_fleet, "ann", f"name={name}{REPACK}")
    apt(python_fleet, "purge", "python3-mpmath")
    by_the_admin, by_the_colleague = blocks_below("A colleague's first function")
    follow(python_fleet, "admin", by_the_admin)
    python_fleet.run("tee", "/etc/profile.d/gateway.sh", input=by_the_admin.lines[-1])  # the gateway's new URL
    python_fleet.run("sh", "-ec", "mv /home/admin/for-ann /home/ann; chown -R ann /home/ann")
    follow(python_fleet, "ann", by_the_colleague, "cd for-ann; export PIP_NO_INDEX=1 PIP_FIND_LINKS=~/index")
    return "ann"


def test_the_packages_of_a_colleague_are_unpacked_on_disk_and_only_her_jobs_see_them(python_fleet, colleague):
    assert python_fleet.run("find", "/var/cache/millrace/tmp", "-path", "*/site-packages/mpmath")
    find = "import importlib.util; print(importlib.util.find_spec('mpmath'))"
    assert shell(python_fleet, "admin", f'millrace --key @me.key run -- python3 -c "{find}" </dev/null') == "None\n"


@builds.needs_uv
def test_a_builder_works_within_the_limits_of_the_unit(python_fleet, colleague, package):
    python_fleet.run("install", shutil.copy(builds.UV, package[0].with_name("uv")), "/usr/local/bin/")
    python_fleet.run("sh", "-ec", f"cd /home/{colleague}/index; for wheel in *.whl; do "
                                  "install -D -t /srv/index/${wheel%%-*} $wheel; done")
    python_fleet.run("systemd-run", "python3", "-m", "http.server", "-b", "127.0.0.1", "-d", "/srv/index", "8000")
    ask = "import urllib.request; urllib.request.urlopen('http://127.0.0.1:8000')"
    eventually(lambda: python_fleet.try_run("python3", "-c", ask).returncode == 0, what="the index answers")
    listed = json.loads(python_fleet.run("cat", "/etc/millrace/environments.json"))
    listed["builder"] = {"uv": "/usr/local/bin/uv", "indexes": ["http://127.0.0.1:8000/"]}
    python_fleet.run("tee", "/etc/millrace/environments.json", input=json.dumps(listed))
    python_fleet.run("systemctl", "restart", *DAEMONS)
    script = """cd for-ann; sed -i 's/packages="local"/packages=["mpmath"]/' zeros.py; grep -qF '["mpmath"]' zeros.py
                MILLRACE_API_KEY=@ann.key MILLRACE_TLS_GATEWAY_CA_FILE=gateway.pem venv/bin/python3 zeros.py"""
    assert shell(python_fleet, colleague, script) == "[14.13, 21.02, 25.01]\n"


def test_python_can_be_switched_off_again(python_fleet, colleague):
    python_fleet.run("rm", "/etc/millrace/python.env", f"{DROP_INS}/programs.conf")
    python_fleet.run("systemctl", "daemon-reload")
    python_fleet.run("systemctl", "restart", *DAEMONS)
    assert is_python_off(python_fleet, "--key", "@/home/admin/me.key", "--url", "https://127.0.0.1:8080",
                         "--cacert", "/etc/millrace/gateway.pem")


def test_an_upgrade_replaces_the_worker_before_it_stops_the_gateway(fleet, package):
    def time_of(unit, event):
        return int(fleet.run("systemctl", "show", f"--property={event}TimestampMonotonic", "--value", unit))

    before = time_of("millrace-worker", "ActiveEnter")
    apt(fleet, "install", "--reinstall", package[0])
    assert before < time_of("millrace-worker", "ActiveEnter") < time_of("millrace-api", "ActiveExit")


def test_an_upgrade_keeps_settings_and_restarts_only_running_daemons(fleet, package):
    fleet.run("sh", "-c", "echo MILLRACE_LOG=debug >>/etc/millrace/common.env")
    fleet.run("systemctl", "disable", "--now", "millrace-api")
    before = main_pid(fleet, "millrace-worker")
    apt(fleet, "install", "--reinstall", package[0])
    assert "MILLRACE_LOG=debug" in fleet.run("cat", "/etc/millrace/common.env")
    assert [state(fleet, unit) for unit in DAEMONS] == [["disabled", "inactive"], ["enabled", "active"]]
    assert main_pid(fleet, "millrace-worker") != before


def test_a_purge_keeps_the_data_and_its_user(fleet):
    kept = fleet.run("find", "/var/lib/millrace/blobs", "-type", "f").split()
    assert kept  # from the earlier multiplication
    fleet.run("mount", "--bind", "/var/lib/millrace/blobs", "/var/lib/millrace/blobs")  # like a separate disk
    apt(fleet, "purge", "millrace")
    assert [line for line in traces(fleet) if not line.startswith("millrace:x:")] == ["/var/lib/millrace"]
    assert fleet.run("find", "/var/lib/millrace/blobs", "-type", "f").split() == kept
    assert fleet.run("stat", "-c", "%U", *kept).split() == ["millrace"] * len(kept)
