# SPDX-License-Identifier: Apache-2.0
"""--packages and --set of the client: virtual environments, lists that the fleet builds, and variables."""

import hashlib
import json
import os
import pty
import random
import shutil
import signal
import subprocess
import threading
import uuid
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psutil
import pytest
from cli import INTERRUPTED, JOB, LOCAL, PROGRAM, REFUSED, USAGE, Client

from harness import eventually
from python_client import millrace  # noqa: F401 (puts the package on the path)
from millrace._program import requirements
from scripted_gateway import FLEET_LIMITS
from wheels import Index, install, install_editable, make_venv, make_wheel, pip_wheels, site_packages

PYTHON = "/usr/bin/python3"
UV = shutil.which("uv")
needs_uv = pytest.mark.skipif(not UV, reason="uv is not installed")
SECRET = "s3cr3t-v4lue"
VERSION = "python3", "-c", "import words; print(words.VERSION)"
SHOW = "python3", "-c", "import os, words; print(words.VERSION, os.environ['TOKEN'])"
ANN = {"Authorization": "Bearer ann"}


def wheel(folder, name, version="1.0", **more):
    return make_wheel(folder, name, version, {f"{name}.py": f"VERSION = '{version}'\n"}, **more)


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    """The default environment is not Python, so the client has to choose one."""
    folder = tmp_path_factory.mktemp("cli-packages")
    with Index([wheel(folder, "words"), wheel(folder, "words", "2.0"), wheel(folder, "extra")]) as index:
        builder = {"builder": {"uv": UV, "indexes": [index.url], "keys": ["ann"]}} if UV else {}
        (folder / "environments.json").write_text(json.dumps({
            "sh": {"interpreter": "/bin/sh"}, "python3": {"interpreter": PYTHON}, "other": {"interpreter": PYTHON},
            **builder}))
        (folder / "keys").write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}\n"
                                             for name in ("ann", "eve")))
        fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                    MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
        fleet.index = index
        fleet.start_gateway()
        fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
        eventually(lambda: all(one["variants"] for one in fleet.call("GET", "/environments").json()["environments"]
                               if "python" in one["interpreter"].rpartition("/")[2]), 60)
        yield fleet


@pytest.fixture
def here(tmp_path, monkeypatch):
    """The working directory, with a dataset for map."""
    (tmp_path / "work" / "in").mkdir(parents=True)
    (tmp_path / "tmp").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    for name in "ab":
        (tmp_path / "work" / "in" / name).write_text(name)
    return tmp_path / "work"


def client_of(url, here):
    return Client(url, MILLRACE_API_KEY="ann", XDG_CACHE_HOME=here.parent / "cache", TMPDIR=here.parent / "tmp")


@pytest.fixture
def ann(fleet, here):
    return client_of(fleet.gateways[0].url, here)


@pytest.fixture
def venv(here):
    """No other test has sent these packages."""
    unique = make_wheel(here.parent, "unique", "1", {"unique.py": f"# {uuid.uuid4()}"})
    return make_venv(here / ".venv", [wheel(here.parent, "words"), unique], python=PYTHON)


def upgrade(venv):
    shutil.rmtree(site_packages(venv) / "words-1.0.dist-info")
    install(venv, wheel(venv.parent.parent, "words", "2.0"))


def wrap_python(venv, line):
    """Runs a shell line before each start of the packer, whose command is $4."""
    (venv / "bin" / "python").unlink()
    (venv / "bin" / "python").write_text(f'#!/bin/sh\n{line}\nexec {PYTHON} "$@"\n')
    (venv / "bin" / "python").chmod(0o755)


def stored(fleet):
    """What a refused command must leave unchanged."""
    blobs = {name for _, _, names in os.walk(fleet.blob_dir) for name in names if name[14:15] == "8"}
    return blobs, fleet.stats()["jobs"]["accepted"], len(fleet.call("GET", "/groups").json()["groups"])


def jobs_of(client, *filters):
    return [json.loads(line) for line in client.out("ls", "--json", *filters).splitlines()]


def outputs(here):
    return {path.stem: path.read_text() for path in (here / "out").glob("[a-q]*")}


@contextmanager
def stopped(worker):
    worker.sigstop()
    try:
        yield
    finally:
        worker.sigcont()


@contextmanager
def serve(answers):
    """A stand-in for a gateway. answers: (status, document) by method and path. Yields its URL and the requests."""
    seen = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):  # noqa: N802
            if self.path == "/healthz":
                self.send_error(404)
                return
            seen.append((self.command, self.path, self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()))
            status, document = answers[self.command, self.path.partition("?")[0]]
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(document).encode())

        do_POST = do_GET  # noqa: N815

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", seen
        server.shutdown()


class TestVirtualEnvironment:
    def test_every_verb_sends_packages_and_variables_and_shows_no_value(self, fleet, ann, venv, here):
        given, name = ("--packages", ".venv", "--set", f"TOKEN={SECRET}"), uuid.uuid4().hex[:9]
        expected = f"1.0 {SECRET}"
        assert ann.out("run", *given, "--", *SHOW, input="") == expected
        assert ann.out("result", "--wait", ann.out("submit", *given, "--", *SHOW)) == expected
        assert ann.out("result", "--wait", ann.out("submit", "--array", "1-1", "--name", name, *given, "--", *SHOW)
                       ) == expected
        assert ann.out("sweep", *given, "--", *SHOW, ":::", "x") == expected
        mapped = ann.run("map", "--joblog", "log", *given, "in", "out", "--", *SHOW)
        assert outputs(here) == {"a": expected + "\n", "b": expected + "\n"}
        schedule = ann.out("schedule", "new", "--cron", "@yearly", *given, "--", *SHOW)
        assert ann.out("result", "--wait", ann.out("schedule", "run", schedule)) == expected

        shown = [mapped.stdout, mapped.stderr, ann.out("ls", "--json"), ann.out("group", "ls", "--json"),
                 ann.out("schedule", "show", schedule, "--json"), ann.out("schedule", "ls"),
                 ann.out("map", "--dry-run", *given, "in", "new", "--", *SHOW),
                 ann.out("sweep", "--dry-run", *given, "--", *SHOW, ":::", "x"),
                 *[(here / path).read_text() for path in ("log", "out/report.html", "out/.millrace/journal")]]
        assert [text for text in shown if SECRET in text] == []
        assert "--set TOKEN " in ann.json("group", "show", "out")["description"]
        ann.run("schedule", "rm", schedule)

    def test_it_is_packed_once_until_it_changes(self, ann, venv, here):
        wrap_python(venv, f"echo $4 >> {here}/calls")
        for _ in range(2):
            ended = ann.run("run", "--packages", venv, "--", *VERSION, input="")
            assert (ended.stdout, ended.stderr) == ("1.0\n", "")
        assert (here / "calls").read_text().split() == ["inspect", "pack", "inspect", "inspect"]
        upgrade(venv)
        assert ann.out("run", "--packages", venv, "--", *VERSION, input="") == "2.0"
        assert os.listdir(here.parent / "tmp") == []

    @pytest.mark.not_core
    def test_it_is_sent_again_if_the_fleet_lacks_it(self, fleet, ann, venv):
        subprocess.run([venv / "bin" / "python", "-I", "-S", os.path.join(os.path.dirname(PROGRAM), "cli/packer.zip"),
                        "pack", venv, "/dev/null"], env=ann.env, check=True, stdout=subprocess.DEVNULL)
        assert ann.out("run", "--packages", venv, "--", *VERSION, input="") == "1.0"

    @pytest.mark.not_core
    def test_it_is_not_among_the_files(self, ann, venv):
        assert ann.out("run", "--packages", ".venv", "--with", ".", "--", "ls", "-A", input="") == "in"

    @pytest.mark.not_core
    @pytest.mark.parametrize("words", [("--env", "other"), ("--param", "env=other"), ("env=other",)])
    def test_the_environment_can_be_named(self, ann, venv, words):
        job = ann.out("submit", "--packages", venv, *words, "--", "true")
        assert ann.json("status", job)["params"]["env"] == "other"

    @pytest.mark.not_core
    def test_the_packers_refusal_is_printed_and_nothing_is_sent(self, fleet, ann, venv):
        before = stored(fleet)
        line = "sweep", "--packages", venv, "--with", "in"
        assert "environment with Python" in ann.run(*line, "-e", "sh", "--", "ls", ":::", "1", status=LOCAL).stderr
        assert "typo: No such file" in ann.run(*line, "-w", "typo", "--", "ls", ":::", "1", status=LOCAL).stderr
        wrap_python(venv, "kill -9 $$")
        assert "signal 9" in ann.run(*line, "--", "ls", ":::", "1", status=LOCAL).stderr
        assert stored(fleet) == before

    @pytest.mark.not_core
    def test_a_terminal_shows_bars(self, ann, venv):
        (site_packages(venv) / "noise.bin").write_bytes(random.randbytes(9 << 20))
        master, slave = pty.openpty()
        process = subprocess.Popen([PROGRAM, "run", "--packages", venv, "--", *VERSION], env=ann.env, stdin=slave,
                                   stdout=slave, stderr=slave)
        os.close(slave)
        seen = b""
        with suppress(OSError), open(master, "rb", 0) as terminal:
            while chunk := terminal.read(65536):
                seen += chunk
        assert process.wait() == 0
        assert b"\rpacked " in seen and b"\rsent 100 % [####" in seen and seen.endswith(b"\033[K1.0\r\n"), seen

    @pytest.mark.not_core
    @pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
    def test_an_interrupt_ends_the_packer_and_leaves_no_file(self, fleet, ann, venv, here, number):
        wrap_python(venv, f'[ $4 = pack ] && echo part > $6 && echo $$ > {here}/pid && exec sleep 600')
        before = stored(fleet)
        client = ann.start("run", "--packages", venv, "--", "true", stdin=subprocess.DEVNULL)
        pid = int(eventually(lambda: (here / "pid").exists() and (here / "pid").read_text(), 60))
        eventually(lambda: psutil.Process(pid).name() == "sleep")
        client.send_signal(number)
        assert (client.communicate(timeout=60)[1], client.returncode) == ("millrace: interrupted\n", INTERRUPTED)
        assert not psutil.pid_exists(pid) and os.listdir(here.parent / "tmp") == [] and stored(fleet) == before

    @pytest.mark.not_core
    @pytest.mark.parametrize("files, folder, words", [
        (["x/conda-meta/history", "x/bin/python"], "x", "conda environment"),
        ([], "/usr", "python3 -m venv"),
        (["x/pyvenv.cfg", "x/lib/python3.11/site-packages/a.py"], "x/lib/python3.11/site-packages", "its top folder"),
        (["x/.venv/pyvenv.cfg"], "x", "--packages x/.venv"),
        (["x/pyvenv.cfg", "x/Scripts/python.exe"], "x", "for Windows"),
        (["x/pyvenv.cfg", "x/bin/activate"], "x", "is gone"),
        (["x/pyvenv.cfg", "x/bin/python"], "x", "cannot be run"),
        ([], "local", "No such file or directory. It takes a path: of a virtual environment"),
        ([], "alpha==1.0", "a requirements.txt with lines such as")])
    def test_another_folder_is_refused_with_a_remedy(self, ann, here, files, folder, words):
        for name in files:
            (here / name).parent.mkdir(parents=True, exist_ok=True)
            (here / name).touch()
        assert words in ann.run("run", "--packages", folder, "--", "true", status=LOCAL, input="").stderr

    @pytest.mark.not_core
    def test_the_real_size_is_checked_before_the_upload(self, fleet, venv, here):
        document = fleet.call("GET", "/environments").json()
        document["packages"]["size_max"] = 100

        class Answers(dict):
            def __missing__(self, _):
                return 404, {"code": "no-blob", "detail": "absent"}

        with serve(Answers({("GET", "/environments"): (200, document)})) as (url, _):
            ended = client_of(url, here).run("submit", "--packages", venv, "--", "true", status=LOCAL)
        assert "bytes when packed, and the fleet accepts 100" in ended.stderr

    @pytest.mark.not_core
    def test_a_command_in_it_runs_from_the_jobs_own(self, ann, venv, here):
        install(venv, make_wheel(here.parent, "tool", "1", {"tool.py": "def main(): print('tool')"},
                                 scripts={"tool": "tool:main"}))
        given, code = ("--packages", ".venv"), VERSION[1:]
        for python in ".venv/bin/python", next(venv.glob("bin/python3.*")):
            assert ann.out("run", *given, "--", python, *code, input="") == "1.0"
        assert ann.out("result", "--wait", ann.out("submit", *given, "--", "./.venv/bin/tool")) == "tool"
        assert ann.out("sweep", *given, "--", "env", "A={1}", ".venv/bin/python", *code, ":::", "x") == "1.0"
        ann.run("map", *given, "in", "out", "--", ".venv/bin/tool")
        (here / "in" / "c").write_text("c")
        ann.run("map", "--resume", "in", "out", "--", ".venv/bin/tool")
        assert outputs(here) == dict.fromkeys("abc", "tool\n")

    @pytest.mark.not_core
    def test_a_dry_run_sends_and_builds_nothing(self, fleet, ann, venv, here):
        (here / "list.txt").write_text("extra")
        before = stored(fleet)
        for path in ".venv", "list.txt":
            assert "packages=ID" in ann.out("map", "--dry-run", "--packages", path, "in", "out", "--", "true")
            assert ann.out("sweep", "--dry-run", "--packages", path, "--", "echo", ":::", "1") == "echo 1"
        assert stored(fleet) == before and not (here / "out").exists()


class TestVariables:
    @pytest.mark.not_core
    def test_a_name_alone_takes_the_clients_value_and_the_last_value_counts(self, ann):
        ann.env["TOKEN"] = "a b&c=%41\né"
        line = "--set", "B=1", "--set", "TOKEN", "--set", "B=", "--set=BB=2", "--", "sh", "-c", 'echo "$TOKEN|$B|$BB"'
        assert ann.out("run", *line, input="") == ann.out("sweep", *line, ":::", "x") == "a b&c=%41\né||2"

    @pytest.mark.not_core
    def test_their_order_does_not_matter_for_reuse(self, ann):
        def submit(*pairs):
            return ann.out("submit", "reuse=1", *[f"--set={pair}" for pair in pairs], "--", "true")
        assert submit("A=1", "B=2") == submit("B=2", "A=1") != submit("A=1", "B=3")

    @pytest.mark.not_core
    @pytest.mark.parametrize("word, status, words", [
        (f"--set={SECRET}", USAGE, "NAME=VALUE"), (f"--set=1A={SECRET}", USAGE, "digit"),
        (f"--set=={SECRET}", USAGE, "NAME=VALUE"), ("--set=NOT_EXPORTED", USAGE, "export it"),
        (f"--set=A={SECRET}\udcff", USAGE, "not UTF-8"), (f"--sets=A={SECRET}", USAGE, "'--sets' is no option"),
        (f"--env=TOKEN={SECRET}", USAGE, "--set TOKEN=VALUE"),
        (f"--set=HOME={SECRET}", REFUSED, "HOME")])
    def test_no_error_has_the_value(self, ann, here, word, status, words):
        for line in ("run", word, "--", "true"), ("sweep", word, "--", "true", ":::", "1"), (
                "map", word, "in", "out", "--", "true"):
            client = ann.start(*line, stdin=subprocess.DEVNULL)
            error = client.communicate(timeout=120)[1]
            assert client.returncode == status and words in error and SECRET not in error

    @pytest.mark.not_core
    @pytest.mark.parametrize("value, placeholder", [("{1}", "{1}"), (SECRET + "{index}", "{index}"), ("{}", "{}")])
    def test_sweep_refuses_a_placeholder_in_a_value(self, ann, value, placeholder):
        error = ann.run("sweep", f"--set=SEED={value}", "--", "true", ":::", "1", status=USAGE).stderr
        assert f"-- env SEED={placeholder} " in error and SECRET not in error

    @pytest.mark.not_core
    def test_sweep_passes_other_braces_and_the_remedies_work(self, ann):
        ann.env["KEPT"] = "{1}"
        assert ann.out("sweep", '--set=A={"a":{}} ${1}', "--set=KEPT", "--", "env", "SEED={1}", "printenv", "A", "KEPT",
                       "SEED", ":::", "7") == '{"a":{}} ${1}\n{1}\n7'

    @pytest.mark.not_core
    @pytest.mark.parametrize("option", ["--set=A=1", "--packages=.venv"])
    def test_the_options_need_a_program(self, ann, option):
        for line in ("submit", "hash"), ("map", "-k", "hash", "in", "out"), ("map", "--resume", "in", "out"):
            assert option.partition("=")[0] + " " in ann.run(*line, option, status=USAGE).stderr


@pytest.fixture
def editable(venv, here):
    """A module that is installed as editable, and lies outside the working directory."""
    (here.parent / "source").mkdir()
    (here.parent / "source" / "own.py").write_text("FACTOR = 0")
    install_editable(venv, "own", here.parent / "source")
    (here / "scripts").mkdir()
    (here / "scripts" / "fit.py").write_text("import os, own, words\n"
                                             "print(6 // own.FACTOR, words.VERSION, os.environ.get('TOKEN'))")
    return here.parent / "source" / "own.py"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


class TestEditableInstalls:
    PROJECT = {"src/pk/__init__.py": "from pathlib import Path\nTOP = Path(__file__).parents[2]", "conf/scale": "3",
               "main.py": "import pk; print((pk.TOP / 'conf/scale').read_text())"}
    PRIVATE = {".git/HEAD": "", ".gitignore": "local_*\n*.so\n_version.py\n", "pyproject.toml": "", "local_top.py": "",
               **dict.fromkeys(["pk/__init__.py", "pk/.env", "pk/.gitkeep", "pk/local_settings.py", "pk/_version.py",
                                "pk/fast.abi3.so"], "")}
    LIST = "python3", "-c", "import os, pk; print(*sorted(set(os.listdir(pk.__path__[0])) - {'__pycache__'}))"

    def run(self, ann, paths, *command):
        return ann.run("run", "--packages", ".venv", *[f"--with={path}" for path in paths], "--", *command, input="")

    @pytest.mark.not_core
    @pytest.mark.parametrize("project, paths, script", [
        (".", ["."], "main.py"), (".", ["conf", "main.py"], "main.py"), ("../far", ["../far"], "far/main.py")])
    def test_a_module_keeps_its_place_and_is_sent_once(self, ann, venv, here, project, paths, script):
        write(here / project, self.PROJECT)
        install_editable(venv, "pk", here / project / "src")
        found = self.run(ann, paths, "sh", "-c", f"find . -name __init__.py | wc -l; cd /; python3 ~/work/{script}")
        assert (found.stdout, found.stderr) == ("1\n3\n", "")

    @pytest.mark.not_core
    @pytest.mark.parametrize("source, scripts", [("../far", "."), ("src", "."), (".", "../far")])
    def test_a_module_beside_the_script_comes_first(self, ann, venv, here, source, scripts):
        write(here / source, {"pk/__init__.py": "print('editable')"})
        write(here / scripts, {"pk.py": "print('beside')", "main.py": "import pk"})
        install_editable(venv, "pk", here / source)
        (site_packages(venv) / "pk-1.0.dist-info/top_level.txt").write_text("pk")
        assert self.run(ann, [f"{scripts}/main.py", f"{scripts}/pk.py"], "python3", "main.py").stdout == "beside\n"

    @pytest.mark.not_core
    def test_a_module_in_the_working_directory_does_not_come_first(self, ann, editable, here):
        editable.write_text("FACTOR = 2")
        (here / "own.py").write_text("FACTOR = 6")
        assert self.run(ann, ["."], "python3", "scripts/fit.py").stdout == "3 1.0 None\n"

    @pytest.mark.not_core
    def test_two_projects_share_a_namespace(self, ann, venv, here):
        for name in "ab":
            write(here.parent / name, {f"corp/{name}.py": "", "corp/data": name})
            install_editable(venv, f"corp-{name}", here.parent / name)
        self.run(ann, [], "python3", "-c", "import corp.a, corp.b")

    @pytest.mark.not_core
    def test_a_zarr_store_in_a_package_is_sent_whole(self, ann, venv, here):
        write(here, {"pk/__init__.py": "", "pk/s/.zarray": "shape"})
        install_editable(venv, "pk", here)
        assert self.run(ann, [], "cat", "pk/s/.zarray").stdout == "shape"

    @pytest.mark.not_core
    @pytest.mark.parametrize("project", [".", "../far"])
    def test_ignored_and_hidden_files_stay_here_unless_built_or_named(self, ann, venv, here, project):
        write(here / project, self.PRIVATE)
        install_editable(venv, "pk", here / project)
        shown = "" if project == "." else f"{here.parent}/far/"
        ended = self.run(ann, [], *self.LIST)
        assert ended.stdout == "__init__.py _version.py fast.abi3.so\n"
        assert ended.stderr == (
            f"millrace: left out of the program: 2 by .gitignore ({shown}local_top.py, {shown}pk/local_settings.py), "
            f"1 hidden ({shown}pk/.env); to send one, name it with --with\n")
        assert self.run(ann, [], "find", ".", "-name", "local_*", "-o", "-name", "__init__.py").stdout.count("\n") == 1
        for start in shown, f"{project}/", f"{here}/{project}/":
            paths = [start + name for name in ("pk/.env", "pk/local_settings.py", "local_top.py")]
            ended = self.run(ann, paths, *self.LIST[:2], "import local_top; " + self.LIST[2])
            assert (ended.stdout, ended.stderr) == (".env __init__.py _version.py fast.abi3.so local_settings.py\n", "")

    @pytest.mark.not_core
    @pytest.mark.parametrize("git", [{".git/HEAD": ""}, {}])
    def test_the_notice_for_the_working_directory_is_true(self, ann, venv, here, git):
        write(here, {**git, ".gitignore": ".env\n*.so", "src/pk/.env": "", "src/pk/__init__.py": "", "src/pk/a.so": ""})
        install_editable(venv, "pk", here / "src")
        ended = self.run(ann, ["."], *self.LIST)
        assert ended.stdout == "__init__.py a.so\n" and ": 1 by .gitignore (src/pk/.env); " in ended.stderr

    @pytest.mark.not_core
    def test_a_module_in_an_ignored_folder_is_sent_if_named_or_made_by_setuptools(self, ann, venv, here):
        links = "build/__editable__.strict-1-py3-none-any"
        write(here, {".git/HEAD": "", ".gitignore": "vendor/\nbuild/", "vendor/src/pk/a.py": "",
                     f"{links}/strict.py": ""})
        install_editable(venv, "pk", here / "vendor/src")
        install_editable(venv, "strict", here / links)
        assert ": 1 by .gitignore (vendor/src/pk/); " in self.run(ann, [], "python3", "-c", "import strict").stderr
        for path in "vendor", "vendor/src/pk/":
            ended = self.run(ann, [path], *self.LIST)
            assert (ended.stdout, ended.stderr) == ("a.py\n", "")

    @pytest.mark.not_core
    def test_a_renamed_package_follows_the_same_rules(self, ann, venv, here):
        write(here.parent / "far", {name.replace("pk/", "lib/"): text for name, text in self.PRIVATE.items()})
        install(venv, make_wheel(here.parent, "pk", "1", {
            "pk-1.dist-info/direct_url.json": '{"url": "file:///far", "dir_info": {"editable": true}}',
            "pk.pth": "import finder", "finder.py": f"MAPPING = {{'pk': '{here.parent}/far/lib'}}"}))
        ended = self.run(ann, [], *self.LIST)
        assert ended.stdout == "__init__.py _version.py fast.abi3.so\n"
        assert ended.stderr.count("left out of the packages: 2 ") == 1 and "lib/local_settings.py" in ended.stderr


class TestRetry:
    @pytest.mark.not_core
    def test_it_keeps_packages_and_variables_and_sends_editable_installs_again(self, ann, editable):
        group = ann.out("sweep", "--detach", "--packages", ".venv", "--set", "TOKEN=t", "--with", ".", "--",
                        "python3", "scripts/fit.py", ":::", "1", "2")
        assert "ZeroDivisionError" in ann.out("wait", group, status=JOB)
        assert "have not changed" in ann.run("retry", group, "--with", ".").stderr
        ann.run("wait", group, status=JOB)
        editable.write_text("FACTOR = 2")
        assert ann.run("retry", group, "--with", ".").stderr == ""
        assert ann.out("results", group, "--wait") == "3 1.0 t\n3 1.0 t"

    def test_it_does_so_for_a_job_that_has_not_failed(self, ann, editable):
        job = ann.out("submit", "delay=1h", "--packages", ".venv", "-w", "scripts", "--", "python3", "scripts/fit.py")
        editable.write_text("FACTOR = 3")
        ann.run("retry", job, "--with", "scripts")
        replacement = ann.json("status", job)["replaced_by"]
        fresh = ann.json("status", ann.out("submit", "--packages", ".venv", "-w", "scripts", "--", "true"))
        assert ann.json("status", replacement)["params"]["program"] == fresh["params"]["program"]

    @pytest.mark.not_core
    def test_on_another_machine_it_says_how_to_send_editable_installs(self, ann, editable, here):
        job = ann.out("submit", "--packages", ".venv", "--with", "scripts", "--", "python3", "scripts/fit.py")
        ann.run("wait", job, status=JOB)
        shutil.rmtree(here.parent / "cache")
        editable.write_text("FACTOR = 2")
        assert "editable installs" in ann.run("retry", job, "--with", "scripts", "--with", editable).stderr
        assert ann.out("result", "--wait", ann.json("status", job)["replaced_by"]) == "3 1.0 None"


class TestMap:
    FAILS_FOR_B = "python3", "-c", ("import os, words; said = words.VERSION + os.environ.get('TOKEN', '')\n"
                                    "assert input() == 'a' or said[0] == '2' or 'new' in said; print(said)")

    def test_changed_packages_count_as_a_changed_program(self, ann, venv, here):
        line = "--packages", ".venv", "--param", "timeout=100", "in", "out", "--", *self.FAILS_FOR_B
        ann.run("map", *line, status=JOB)
        for again in line, ("in", "out"), ("--packages", venv, "in", "out"):
            assert "has changed" not in ann.run("map", "--resume", *again, status=JOB).stderr
        upgrade(venv)
        assert "has changed" in ann.run("map", "--resume", "--dry-run", "in", "out").stderr
        assert "has changed" in ann.run("map", "--resume", "in", "out").stderr
        assert outputs(here) == {"a": "1.0\n", "b": "2.0\n"}
        assert ann.out("status", "out") == "2 of 2 done."

    @pytest.mark.not_core
    def test_variables_must_be_given_again_and_may_change(self, ann, venv, here):
        first = ann.run("map", "--packages", venv, "--set=TOKEN=old", "in", "out", "--", *self.FAILS_FOR_B, status=JOB)
        assert "add your --set options to: millrace map --resume-failed" in first.stderr
        assert "--set TOKEN" in ann.run("map", "--resume", "in", "out", status=USAGE).stderr
        ann.env["TOKEN"] = "old"
        assert "has changed" not in ann.run("map", "--resume", "--set", "TOKEN", "in", "out", status=JOB).stderr
        assert "has changed" in ann.run("map", "--resume", "--set", "TOKEN=new", "in", "out").stderr
        assert outputs(here) == {"a": "1.0old\n", "b": "1.0new\n"}
        assert ann.out("status", "out") == "2 of 2 done."

    @pytest.mark.not_core
    @pytest.mark.parametrize("is_gone", [False, True])
    def test_a_repeated_command_keeps_the_packages_and_needs_the_variables(self, ann, venv, here, is_gone):
        line = "in", "out", "--", *SHOW
        ann.run("map", "--packages", venv, "--set=TOKEN=t", *line)
        if is_gone:
            shutil.rmtree(venv)
        for name in "cd":
            (here / "in" / name).write_text(name)
            assert "--set TOKEN" in ann.run("map", "--resume", *line, status=USAGE).stderr
            assert "has changed" not in ann.run("map", "--resume", "--set=TOKEN=t", *line).stderr
        assert outputs(here) == dict.fromkeys("abcd", "1.0 t\n")

    @pytest.mark.not_core
    def test_a_repeated_command_reads_the_packages_again_for_the_same_environment(self, ann, venv, here):
        line = "in", "out", "--", *self.FAILS_FOR_B
        ann.run("map", "--packages", venv, "--env", "other", *line, status=JOB)
        ann.run("map", "--resume", *line, status=JOB)
        upgrade(venv)
        ann.run("map", "--resume", *line)
        assert outputs(here) == {"a": "1.0\n", "b": "2.0\n"}
        assert {job["params"]["env"] for job in jobs_of(ann, "--group", "out")} == {"other"}

    @pytest.mark.not_core
    @pytest.mark.parametrize("value, jobs", [("t", 2), ("changed", 4)])
    def test_after_a_kill_only_jobs_with_the_same_values_are_used(self, fleet, ann, here, value, jobs):
        name = uuid.uuid4().hex[:9]
        with stopped(fleet.workers[0]):
            client = ann.start("map", "--name", name, "--set=TOKEN=t", "in", "out", "--", "sh", "-c", "echo $TOKEN")
            eventually(lambda: name in ann.out("group", "ls") and len(jobs_of(ann, "--group", name)) == 2, 60)
            client.kill()
            client.communicate()
        ann.run("map", "--resume", f"--set=TOKEN={value}", "in", "out")
        assert outputs(here) == dict.fromkeys("ab", f"{value}\n") and len(jobs_of(ann, "--group", name)) == jobs

    @pytest.mark.not_core
    def test_packages_can_be_added_to_a_run(self, ann, venv, here):
        ann.run("map", "in", "out", "--", *VERSION, status=JOB)
        ann.run("map", "--resume", "--packages", venv, "in", "out", "--", *VERSION)
        assert outputs(here) == {"a": "1.0\n", "b": "1.0\n"}

    @pytest.mark.not_core
    @pytest.mark.parametrize("files", [(), ("--with", "scripts")])
    def test_a_changed_editable_install_is_sent(self, ann, editable, here, files):
        ann.run("map", "--packages", ".venv", *files, "in", "out", "--", "python3", "-c",
                "import own; print(6 // own.FACTOR)", status=JOB)
        editable.write_text("FACTOR = 2")
        assert "has changed" in ann.run("map", "--resume", "in", "out").stderr
        assert outputs(here) == {"a": "3\n", "b": "3\n"}

    @pytest.mark.not_core
    def test_a_lost_list_of_editable_installs_is_reported(self, ann, editable, venv, here):
        ann.run("map", "--packages", venv, "-w", "scripts", "in", "out", "--", "python3", "scripts/fit.py", status=JOB)
        shutil.rmtree(venv)
        shutil.rmtree(here.parent / "cache")
        assert "name their modules with --with" in ann.run("map", "--resume", "in", "out", status=JOB).stderr

    @pytest.mark.not_core
    def test_packages_that_are_gone_here_are_kept(self, ann, editable, venv, here):
        ann.run("map", "--packages", venv, "-w", "scripts", "in", "out", "--", "python3", "scripts/fit.py", status=JOB)
        shutil.rmtree(venv)
        editable.write_text("FACTOR = 2")
        assert "packages are used as they were sent" in ann.run("map", "--resume", "in", "out").stderr
        assert outputs(here) == {"a": "3 1.0 None\n", "b": "3 1.0 None\n"}

    @pytest.mark.not_core
    def test_a_journal_without_the_new_fields_still_matches(self, ann, here):
        (here / "fit.sh").write_text("exit 1")
        line = "--with", "fit.sh", "--env", "sh", "--param", "timeout=100", "in", "out", "--", "sh", "fit.sh"
        ann.run("map", *line, status=JOB)
        program, journal = jobs_of(ann, "--group", "out")[0]["params"]["program"], here / "out/.millrace/journal"
        lines = journal.read_text().split("\n")
        lines[2] = f"target\trun?program={program}&env=sh&arg=sh&arg=fit.sh&timeout=100\t\t{here}\\nfit.sh"
        journal.write_text("\n".join(lines))
        for again in line, ("in", "out"):
            assert "has changed" not in ann.run("map", "--resume", *again, status=JOB).stderr


HEADER = '# /// script\n# dependencies = [\n#\n#   "a"]\n# ///\n'
LOCK = 'version = 1 # x\nsource = { git = "ssh://git@localhost/a" }\n'
# The files, of which the first is named, and the text that is sent.
AS_IN_PIP = [
    ({"deps/all.txt": "# top\r\na==1 \\\r\n \t --hash=sha256:0  # why\r\n-r more/b.txt # so\n--constraint=c.txt\n",
      "deps/more/b.txt": "b\n--requirement '../d  e.txt'".encode("utf-16"), "deps/d  e.txt": "\ufeffd",
      "deps/c.txt": "a<2\n\n# no\n-cf.txt", "deps/f.txt": "f<3"},
     "a==1 --hash=sha256:0\nb\nd\n--constraint a<2\n--constraint f<3\n"),
    ({"r.txt": "numpy==1.\\\n26"}, "numpy==1.26\n"),
    ({"r.txt": "a\\\n# why \\\nb"}, "a\nb\n"),
    ({"r.txt": "-r \\\n s.txt\nb", "s.txt": "a \\"}, "a\nb\n"),
    ({"r.txt": "a\r# why\rb\r"}, "a\nb\n"),
    ({"needs": " a[b]>=1\t;  os_name == 'posix' \n"}, "a[b]>=1 ; os_name == 'posix'\n")]
LISTS = [
    *((files, "requirements", text) for files, text in AS_IN_PIP),
    ({"r.txt": "a\n-c=c.txt", "c.txt": "-r s.txt", "s.txt": "b<2"}, "requirements", "a\n--constraint b<2\n"),
    ({"r.txt": b"a # caf\xe9 \\\n--require-hashes"}, "requirements", "a\n--require-hashes\n"),
    ({"r.txt": "a\n".encode("utf-16-le")}, "requirements", "a\n"),
    ({"fit": f"#!/usr/bin/env python3\n{HEADER}# more\nURL = 'http://u:p@localhost'\n"}, "script", HEADER),
    ({"fit.py": f"# /// script\n\n{HEADER}\n# ///\n".replace("\n", "\r\n")}, "script", HEADER),
    ({"a/r.txt": "-e .[x]\n--editable=./b ; m\n-e ./..\n-e ./none", "a/pyproject.toml": "[p]\r\n\n  q = 1 ",
      "b/pyproject.toml": "r", "pyproject.toml": "s"}, "requirements",
     "-e .[x]\n#pyproject . [p]\n#pyproject . q = 1\n--editable=./b ; m\n#pyproject ./b r\n-e ./..\n-e ./none\n"),
    ({"a/uv.lock": LOCK}, "lock", LOCK),
    ({"a/uv.lock": LOCK, "a/pyproject.toml": "x = 1\r\n[project.scripts]\r\n# no\n\n a = 'b:c' # d\n[tool]\ny = 2"},
     "lock", LOCK + "\n#project.scripts a = 'b:c' "),
    ({"uv.lock": LOCK, "pyproject.toml": "[project]\ndependencies = [ # a\n\n 'b[c]'\n] # d\ne = 1"},
     "lock", LOCK + "\n#project dependencies = [\n#project 'b[c]'\n#project ]"),
    ({"uv.lock": LOCK, "pyproject.toml": "[project]\ndependencies = ['a @ http://u:p@localhost']"}, "lock", LOCK),
    ({"pyproject.toml": "\ufeff[project]\r\n"}, "project", "[project]\n"),
    ({"pylock.toml": LOCK}, "pylock", LOCK),
    ({"pylock.cpu.toml": LOCK}, "pylock", LOCK),
    ({"fit.py.lock": LOCK}, "script-lock", LOCK),
    ({"fit.lock": LOCK, "fit": HEADER}, "script-lock", LOCK)]
PIP_READS = """import sys
from pip._internal.req.req_file import parse_requirements
for path in sys.argv[1:]:
    for one in parse_requirements(path, None):
        hashes = [f"--hash=sha256:{digest}" for digest in one.options.get("hashes", {}).get("sha256", [])]
        print(*["--constraint"] * one.constraint, *one.requirement.split(), *hashes)
"""


def write_list(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(text if isinstance(text, bytes) else text.encode())
    return folder / next(iter(files))


class TestLists:
    """What the client sends, as a stand-in for the gateway sees it. The Python client must read the same."""

    @pytest.fixture
    def send(self, here):
        environments = {"environments": [{"name": "closed", "interpreter": PYTHON, "allowed": False},
                                         {"name": "py", "interpreter": PYTHON, "allowed": True}],
                        "packages": {"has_builder": True}, **FLEET_LIMITS}
        with serve({("GET", "/environments"): (200, environments),
                    ("POST", "/jobs/run"): (400, {"code": "seen", "detail": "enough"})}) as (url, seen):
            def send(files, status=REFUSED):
                write_list(here, files)
                ended = client_of(url, here).run("submit", "--packages", next(iter(files)), "--", "true", status=status)
                assert status == REFUSED or seen == []
                return seen[-1][1:] if status == REFUSED else ended.stderr
            yield send

    @pytest.mark.not_core
    @pytest.mark.parametrize("files, form, text", LISTS, ids=range(len(LISTS)))
    def test_both_clients_send_the_same_text(self, send, here, files, form, text):
        assert send(files) == (f"/jobs/run?build={form}&reuse=1&env=py", text)
        assert requirements.read(here / next(iter(files)))[1:] == (form, text)

    @pytest.mark.not_core
    @pytest.mark.parametrize("name", ["r.txt", "R.TXT"])
    def test_a_header_in_a_txt_file_is_a_comment_for_the_command_and_refused_by_python(self, send, here, name):
        assert send({name: f"{HEADER}b"})[1] == "b\n"
        with pytest.raises(ValueError, match="Remove the block"):
            requirements.read(here / name)

    @pytest.mark.not_core
    @pytest.mark.parametrize("specifiers, chosen", [
        (">=3.9", "3.9.18"), (">3.9", "3.9.18"), (">= 3.10", "3.11.2"), ("==3.12.*", "3.12.0"), ("==3.12", "3.12.0"),
        ("~=3.10", "3.11.2"), ("~=3.10.1", "3.10.4"), (">=3.10, !=3.11.*", "3.12.0"), (">=3.10,<3.11", "3.10.4"),
        (">3.9.18,<=3.10.4", "3.10.4"), (">=4", "3.9.18"), ("what", "3.9.18")])
    def test_the_first_python_that_fits_is_chosen(self, here, specifiers, chosen):
        listed = [{"name": version, "interpreter": PYTHON, "allowed": True, "versions": {"python": version}}
                  for version in ("3.9.18", "3.11.2", "3.12.0", "3.10.4")]
        files = {"uv.lock": f'version = 1\nrequires-python = "{specifiers}"',
                 "r.txt": "-e .", "pyproject.toml": f'[project]\nrequires-python = "{specifiers}"',
                 "fit.py": f"# /// script\n# requires-python='{specifiers}'\n# ///"}
        write(here, files)
        document = {"environments": listed, "packages": {"has_builder": True}, **FLEET_LIMITS}
        with serve({("GET", "/environments"): (200, document),
                    ("POST", "/jobs/run"): (400, {"code": "seen", "detail": "enough"})}) as (url, seen):
            for name in files:
                client_of(url, here).run("submit", "--packages", name, "--", "true", status=REFUSED)
                assert seen[-1][1].endswith(f"&env={chosen}")
                (here / "uv.lock").unlink(missing_ok=True)  # a project is refused beside its lock

    @pytest.mark.not_core
    def test_pip_reads_the_same_requirements(self, tmp_path):
        paths = [write_list(tmp_path / str(number), files) for number, (files, _) in enumerate(AS_IN_PIP)]
        read = subprocess.check_output([PYTHON, "-c", PIP_READS, *paths], env={"PYTHONPATH": pip_wheels()["pip"]})
        assert read.decode() == "".join(text for _, text in AS_IN_PIP)

    @pytest.mark.not_core
    @pytest.mark.parametrize("files, status, words", [
        ({"r.txt": f"--index-url https://ann:{SECRET}@localhost/simple"}, LOCAL, "password"),
        ({"r.txt": "-c c.txt", "c.txt": f"a @ git+https://{SECRET}@localhost/a"}, LOCAL, "c.txt has a URL"),
        ({"r.txt": f"-r https://ann:{SECRET}@localhost/r.txt"}, LOCAL, "password"),
        ({"uv.lock": f'registry = "ssh://ann:{SECRET}@localhost"'}, LOCAL, "password"),
        ({"a.py": f'# /// script\n# url = "http://a:{SECRET}@localhost"\n# ///'}, LOCAL, "password"),
        ({"r.txt": "-r http://localhost/r.txt"}, LOCAL, "local file"),
        ({"r.txt": "-r"}, LOCAL, "local file"),
        ({"r.txt": "-r r.txt"}, LOCAL, "includes itself"),
        ({"r.txt": "-r absent.txt"}, LOCAL, "absent.txt"),
        ({"r.txt": "# nothing"}, LOCAL, "lists no packages"),
        ({"r.txt": ""}, LOCAL, "lists no packages"),
        ({"r.txt": "a\n\0b"}, LOCAL, "NUL"),
        ({"A.PY": "import a"}, LOCAL, "PEP 723"),
        ({"a.py": "# /// script\n# dependencies = []\n\n# ///\n"}, LOCAL, "PEP 723"),
        ({"Pipfile.lock": "{}", "Pipfile": ""}, USAGE, "export it"),
        ({"environment.yml": "name: a"}, USAGE, "requirements.txt"),
        ({"poetry.lock": "a"}, USAGE, "export it")])
    def test_what_cannot_be_built_is_not_sent(self, send, here, files, status, words):
        error = send(files, status)
        with pytest.raises((ValueError, FileNotFoundError)) as raised:
            requirements.read(here / next(iter(files)))
        assert words in error and SECRET not in error + str(raised.value)

    @pytest.mark.not_core
    def test_the_standard_input_is_read_only_once(self, ann):
        for line in ("sweep", "--", "echo"), ("run", "-f", "-", "--", "cat"), ("submit", "-f", "-", "--", "cat"):
            assert "both" in ann.run(line[0], "--packages=/dev/stdin", *line[1:], status=USAGE, input="a").stderr


@needs_uv
class TestBuilds:
    def test_a_list_is_built_once(self, fleet, ann, here):
        (here / "requirements.txt").write_text("words\n-c limits.txt\n")
        (here / "limits.txt").write_text("words<2\n")
        assert ann.out("sweep", "--packages", "requirements.txt", "--", *VERSION, ":::", "x") == "1.0"
        fleet.index.requests.clear()
        ended = ann.run("run", "--packages", "requirements.txt", "--", *VERSION, input="")
        assert (ended.stdout, ended.stderr, fleet.index.requests) == ("1.0\n", "", [])

    @pytest.mark.not_core
    def test_a_script_names_its_packages(self, ann, here):
        (here / "fit.py").write_text(f'# /// script\n# dependencies = ["words"]\n# ///\n{VERSION[2]}')
        assert ann.out("run", "--packages", "fit.py", "--with", "fit.py", "--", "python3", "fit.py", input="") == "2.0"

    @pytest.mark.not_core
    def test_a_lock_is_built(self, fleet, ann, here):
        (here / "pyproject.toml").write_text('[project]\nname = "a"\nversion = "1"\ndependencies = ["words<2"]\n')
        subprocess.run([UV, "lock", "--no-config", "--no-cache", "--python", PYTHON, "--default-index",
                        fleet.index.url], env={"HOME": str(here)}, check=True)
        assert ann.out("run", "--packages", "uv.lock", "--", *VERSION, input="") == "1.0"

    @pytest.mark.not_core
    def test_a_list_may_come_from_a_pipe(self, ann, here):
        (here / "list.txt").write_text("words==1.0")
        with open(here / "list.txt") as file:
            assert ann.out("run", "--packages", "/dev/stdin", "--", "wc", "-c", stdin=file) == "0"
        subprocess.run(["bash", "-c", '"$0" map --packages <(cat list.txt) in out -- "$@"', PROGRAM, *VERSION],
                       env=ann.env, check=True)
        (here / "in" / "c").write_text("c")
        assert ann.run("map", "--resume", "in", "out").stderr.count("millrace:") == 0
        assert outputs(here) == dict.fromkeys("abc", "1.0\n")

    @pytest.mark.not_core
    def test_a_failed_build_is_reported_once_and_nothing_is_submitted(self, fleet, ann, here):
        (here / "list.txt").write_text("words==7")
        for verb, *rest in (("sweep", "--", "true", ":::", "1", "2"), ("map", "in", "out", "--", "true"),
                            ("submit", "--array", "1-3", "--name", "never", "--", "true")):
            blobs, jobs, groups = stored(fleet)
            error = ann.run(verb, "--packages", "list.txt", *rest, status=JOB).stderr
            assert error.count("the build of list.txt failed") == error.count("No solution found") == 1, error
            assert stored(fleet) == (blobs, jobs + 1, groups)
        assert not (here / "out/.millrace/journal").exists()

    @pytest.mark.not_core
    def test_a_line_that_the_builder_refuses_is_reported(self, ann, here):
        (here / "list.txt").write_text("-e .")
        printed = ann.run("submit", "--packages", "list.txt", "--", "true", status=JOB).stderr
        error, = (line for line in printed.splitlines() if "the fleet is building" not in line)  # if it takes a second
        assert "-e" in error.partition("): ")[2], error

    @pytest.mark.not_core
    def test_a_slow_build_is_announced_and_outlives_the_client(self, fleet, ann, here):
        (here / "list.txt").write_text("extra\nwords==2.0")
        with stopped(fleet.workers[0]):
            client = ann.start("submit", "--packages", "list.txt", "--", *VERSION)
            announced = client.stderr.readline()
            client.send_signal(signal.SIGINT)
            assert "The build continues" in client.communicate(timeout=60)[1] and client.returncode == INTERRUPTED
        assert "the fleet is building list.txt" in announced
        accepted = stored(fleet)[1]
        assert ann.out("run", "--packages", "list.txt", "--", *VERSION, input="") == "2.0"
        assert stored(fleet)[1] == accepted + 1

    @pytest.mark.not_core
    def test_environments_shows_the_platform_and_who_may_build(self, ann, here):
        heads, sh, python, _ = [line.split() for line in ann.out("environments").splitlines()]
        assert heads[-2:] == ["PLATFORM", "BUILDS"] and (sh[-1], python[-1]) == ("no", "yes")
        assert python[-2] == f"{os.uname().machine},{os.confstr('CS_GNU_LIBC_VERSION').replace(' ', '-')}"
        assert '"builds":true' not in ann.out("environments", "--key", "eve", "--json")
        (here / "list.txt").write_text("words")
        assert "builder" in ann.run("submit", "--key", "eve", "--packages", "list.txt", "--", "true",
                                    status=REFUSED).stderr
