# SPDX-License-Identifier: Apache-2.0
"""No sandbox shows a whole home or ~/.local, wherever the interpreter is. Its libraries stay readable."""

import hashlib
import json
import pathlib
import shutil
import subprocess
import tempfile

import pytest
from run_jobs import PYTHON, output

from harness import BUILD
from lacking import LANDLOCK
from local_shell import SANDBOXES

LIBRARY = f"lib/{pathlib.Path(PYTHON).resolve().name}"
SECRETS = "notes", "share/jupyter/token", "share/fish/fish_history", "state/millrace/in-place/voucher"
# By environment: the prefix, and how its Python is installed. The worker's HOME is a link to disk/own.
PLACES = {
    "local-link": ("link/.local", "link"),
    "local-installed": ("installed/.local", "copy"),
    "local-venv": ("venv/.local", "venv"),
    "own-home": ("disk/own", "copy"),
    "own-config-elsewhere": ("scratch", "copy"),
    "above-the-home": ("disk", "copy"),
    "another-home": ("bob [1]", "venv"),
    "only-a-link": ("project", "link"),
}


def put(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def install(prefix, how):
    put(prefix / "bin/tool", "#!/bin/sh\necho tool\n")
    (prefix / "bin/tool").chmod(0o755)
    put(prefix / "lib/extra/mine.py", "print('mine')\n")
    put(prefix / "share/perl5/Mine.pm", "perl\n")
    for name in SECRETS:
        put(prefix / name, "secret\n")
    if how == "copy":
        shutil.copy(PYTHON, prefix / "bin/python3")
        (prefix / LIBRARY).symlink_to(f"/usr/{LIBRARY}")
    else:
        (prefix / "bin/python3").symlink_to(PYTHON)
    if how == "venv":
        put(prefix / "pyvenv.cfg", "home = /usr/bin\n")


def make_homes(folder):
    """Returns the list of environments."""
    for prefix, how in PLACES.values():
        install(folder / prefix, how)
    (folder / "home").symlink_to("disk/own")
    (folder / "disk/own/.config").symlink_to(folder / "scratch")
    put(folder / "bob [1]/.profile")
    put(folder / "link/.local" / LIBRARY / "site-packages/of_user.py", "print('user site')\n")
    shutil.copy("/bin/sh", folder / "disk/own/sh")
    listed = {name: {"interpreter": f"{folder}/{prefix}/bin/python3"} for name, (prefix, _) in PLACES.items()}
    listed["user-site"] = {**listed["local-link"], "environment": {"PYTHONUSERBASE": f"{folder}/link/.local"}}
    listed["listed"] = {**listed["local-link"], "folders": [f"{folder}/link/.local"]}
    return listed | {"in-the-home": {"interpreter": f"{folder}/home/sh"}}


@pytest.fixture(scope="module", ids="-".join, params=[
    ("namespaces", "/var/tmp"), ("landlock", "/tmp"), pytest.param(("namespaces", "/tmp"), marks=pytest.mark.not_core)])
def fleet(standing_servers, make_standing_fleet, request):
    sandbox, parent = request.param
    if sandbox == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    with tempfile.TemporaryDirectory(dir=parent) as name:
        folder = pathlib.Path(name)
        put(folder / "environments.json", json.dumps(make_homes(folder)))
        put(folder / "keys", f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
        fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                    MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
        fleet.folder = folder
        programs = fleet.start_gateway(), fleet.start_worker(within=SANDBOXES[sandbox], MILLRACE_KINDS="run",
                                                             HOME=folder / "home")
        yield fleet
        for program in programs:
            program.stop()


@pytest.mark.parametrize("env", PLACES)
def test_a_job_reads_the_programs_and_libraries_of_a_home_and_nothing_else(fleet, env):
    prefix = fleet.folder / PLACES[env][0]
    line = (f'cd "$0"; cat {" ".join(SECRETS)} own/notes share/perl5/Mine.pm; tool; '
            'PYTHONPATH=lib/extra python3 -c "import mine"')
    assert output(fleet, "sh", "-c", line, str(prefix), env=env).text == "perl\ntool\nmine\n"
    preloaded = "import subprocess, sys; subprocess.run(['cat', sys.argv[1]]); print(sys.executable)"
    assert output(fleet, "python3", "-c", preloaded, f"{prefix}/notes", env=env).text == f"{prefix}/bin/python3\n"


def test_the_users_site_packages_stay(fleet):
    assert output(fleet, "python3", "-c", "import of_user", env="user-site").text == "user site\n"


def test_an_interpreter_may_lie_directly_in_the_home(fleet):
    line = f"cat {fleet.folder}/home/notes; {fleet.folder}/home/sh -c 'echo ran'"
    assert output(fleet, "sh", "-c", line, env="in-the-home").text == "ran\n"


def test_the_operator_may_list_the_whole_folder(fleet):
    assert output(fleet, "cat", f"{fleet.folder}/link/.local/notes", env="listed").text == "secret\n"


def readable(interpreter, within=()):
    command = [*within, f"{BUILD}/millrace-exec-command", "--readable", interpreter]
    return subprocess.check_output(command, text=True, env={"PATH": "/usr/bin:/bin"}).split("\0")


@pytest.mark.parametrize("how", ["copy", "venv", "cellar"])
def test_any_other_installation_is_shown_whole(tmp_path, how):
    install(tmp_path, how)
    if how == "cellar":  # as in Homebrew
        install(tmp_path / "cellar/python", "copy")
        (tmp_path / "bin/python3").unlink()
        (tmp_path / "bin/python3").symlink_to("../cellar/python/bin/python3")
    assert str(tmp_path) in readable(tmp_path / "bin/python3")


def test_a_home_may_be_the_base_of_a_copy_or_the_target_of_its_own_lib(tmp_path):
    install(tmp_path / ".local", "copy")
    install(tmp_path / "venv", "copy")
    put(tmp_path / "venv/pyvenv.cfg", f"home = {tmp_path}/.local/bin\n")
    (tmp_path / ".local/lib64").symlink_to(".")
    shown = readable(tmp_path / "venv/bin/python3")
    assert f"{tmp_path}/.local/lib" in shown and not {f"{tmp_path}/.local", f"{tmp_path}/.local/lib64"} & set(shown)


@pytest.mark.parametrize("prefix", ["users", "users/cy"])
def test_an_empty_home_is_known_from_the_list_of_users(tmp_path, prefix):
    if subprocess.run(["unshare", "-rm", "true"], check=False).returncode:
        pytest.skip("nothing can be mounted here")
    install(tmp_path / prefix, "copy")
    (tmp_path / "users/cy").mkdir(exist_ok=True)
    put(tmp_path / "passwd", f"cy:x:4321:4321::{tmp_path}/users/cy:/bin/sh\n")
    within = "unshare", "-rm", "sh", "-ec", f'mount --bind {tmp_path}/passwd /etc/passwd; exec "$@"', "sh"
    shown = readable(tmp_path / prefix / "bin/python3", within)
    assert f"{tmp_path}/{prefix}/lib" in shown and f"{tmp_path}/{prefix}" not in shown
