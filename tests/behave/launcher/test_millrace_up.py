# SPDX-License-Identifier: Apache-2.0
"""`millrace up` and `down`, from the build folder and from a prefix that was moved."""

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from fleet import machine
from harness import BUILD, eventually
from local import Local, environment, run

CLIENT = Path(BUILD, "millrace")
LIMIT = "python3 -c 'import resource; print(resource.getrlimit(resource.RLIMIT_DATA)[0])'"


def call(*words, **more):
    return subprocess.run(words, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL, **more)


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    return tmp_path_factory.mktemp("home")


@pytest.fixture(scope="module")
def prefix(home):
    """Has a Redis of its own, under Valkey's name."""
    subprocess.run(["cmake", "--install", BUILD, "--prefix", home / "first"], check=True, capture_output=True)
    (home / "first/bin/valkey-server").write_text(f'#!/bin/sh\necho mine\nexec {shutil.which("redis-server")} "$@"\n')
    (home / "first/bin/valkey-server").chmod(0o755)
    return (home / "first").rename(home / "my tools")


@pytest.fixture(scope="module")
def shell(home, prefix):
    """Runs a line after the exports that `up` printed. `up` ran through a link, with another project's variables."""
    (home / "link").symlink_to(prefix / "bin/millrace")
    (home / "project").mkdir()
    (home / "project/json.py").write_text("raise SystemExit('the module of the project')")
    env = {**environment(), "HOME": str(home), "XDG_CONFIG_HOME": "", "PATH": os.defpath, "PYTHONPATH": "",
           "PYTHONDONTWRITEBYTECODE": "1"}
    project = {"PYTHONPATH": str(home / "project"), "PYTHONHOME": "/missing", "MILLRACE_URL": "no URL",
               "MILLRACE_API_KEY": "@/missing", "MILLRACE_TLS_CA_FILE": "/missing", "MILLRACE_BUILD": "/missing"}
    try:
        up = call(home / "link", "up", "--port", "0", "--detach", env=env | project, cwd=home / "project")
        assert up.returncode == 0, up.stdout + up.stderr
        assert re.search(r"worker has \d+ slots? and .* one hour and 4 GiB", up.stderr)
        exports = re.search("export .*", up.stderr)[0]
        yield lambda line: call("sh", "-c", f"{exports}; {line}", env=env, cwd=home)
    finally:
        down = call(home / "link", "down", env=env | project)
    assert down.stdout == f"stopped the fleet on {home}/.millrace/fleet\n"


@pytest.mark.not_core
def test_a_job_that_needs_more_than_the_machine_is_refused_with_a_size_that_fits(shell):
    def refusal_of(size):
        return eventually(lambda: re.search("400 .*", shell(f"millrace submit run arg=true delay=1h {size}").stderr))[0]
    assert f"up to cores={machine.cpus()}." in refusal_of(f"cores={machine.cpus() + 1}")
    refusal = refusal_of(f"memory={machine.memory()}")
    cores, memory = re.search(r"up to (cores=\d+) and (memory=\w+),.* --memory", refusal).groups()
    assert 0.8 < int(shell(f"millrace run -p {cores} -p {memory} -- {LIMIT}").stdout) / machine.memory() < 1


@pytest.mark.not_core
def test_a_job_without_a_size_has_4_gib(shell):
    assert int(shell(f"millrace run -- {LIMIT}").stdout) == 4 << 30


@pytest.mark.not_core
def test_python_imports_the_client_of_the_prefix_and_calls_a_function(shell, prefix):
    done = shell("python3 -c 'import millrace as m; print(m.__file__, m.Executor().submit(pow, 2, 10).result())'")
    assert done.stdout == f"{prefix}/share/millrace/python/millrace/__init__.py 1024\n", done.stderr


@pytest.mark.not_core
def test_it_takes_the_server_of_the_prefix_and_writes_no_byte_code_there(shell, home, prefix):
    assert (home / ".millrace/fleet/log/redis.log").read_text().startswith("mine\n")
    assert not list(prefix.rglob("*.pyc"))


@pytest.mark.not_core
def test_a_second_start_names_the_installed_command(shell):
    done = shell("millrace up --port 0")
    assert done.returncode == 1 and "stop it by millrace down" in done.stderr


@pytest.mark.parametrize(("words", "sizes"), [("--workers 0", []), ("--slots 3 --memory 3G", [(3, 1 << 30)])])
def test_the_build_folder_starts_the_workers_that_the_flags_ask_for(servers, tmp_path, words, sizes):
    local = Local(tmp_path / "data", *words.split(), MILLRACE_AMQP_URL=servers.amqp_url,
                  MILLRACE_REDIS_URL=servers.redis_url)
    local.command = [CLIENT]
    try:
        local.up()
        eventually(lambda: [(each["slots"], each["slot_memory"]) for each in local.workers()] == sizes)
        assert ("worker-1" in local.state()["processes"]) == bool(sizes)
        assert local.stop() == 0
    finally:
        local.end()


@pytest.mark.not_core
def test_under_nohup_a_fleet_outlasts_its_terminal(servers, tmp_path):
    local = Local(tmp_path / "data", MILLRACE_AMQP_URL=servers.amqp_url, MILLRACE_REDIS_URL=servers.redis_url)
    local.command = ["nohup", CLIENT]
    try:
        local.up().process.send_signal(signal.SIGHUP)
        os.kill(local.pid_of("worker-1"), signal.SIGKILL)
        local.completes(local.submit(0.01), deadline=120)
        assert "stopping" not in local.output() and local.stop(signal.SIGTERM) == 0
    finally:
        local.end()


@pytest.mark.parametrize("verb", ["up", "down", "join", "invite"])
def test_the_client_and_the_launcher_have_the_same_flags(verb):
    def flags(done):
        return set(re.findall(r"^ {2,6}(--[a-z-]+)", done.stdout, re.MULTILINE))
    assert flags(call(CLIENT, "help", verb)) - flags(call(CLIENT, "help")) == flags(run(verb, "--help")) != set()


@pytest.mark.not_core
@pytest.mark.parametrize(("line", "advice"), [("join token", "--token @token"), ("join --for 4:00:00", "as 4h\n"),
                                              ("run --cores 2", "--param cores="),
                                              ("run --timeout=2", "--param timeout=")])
def test_a_habit_from_other_tools_gets_the_right_form(tmp_path, line, advice):
    (tmp_path / "token").touch()
    done = call(CLIENT, *line.split(), cwd=tmp_path, env={"HOME": str(tmp_path)})
    assert done.returncode and advice in done.stderr


@pytest.mark.not_core
@pytest.mark.parametrize(("word", "message"), [("--memory=24", "millrace up: error: argument --memory"),
                                               ("--json", "not for 'up'"), ("--tls=1", "takes no value")])
def test_a_wrong_flag_starts_nothing(tmp_path, word, message):
    done = call(CLIENT, "up", "--port=0", "--data", tmp_path / "data", word)
    assert done.returncode == 2 and message in done.stderr and not (tmp_path / "data").exists()


@pytest.mark.not_core
def test_a_copy_of_the_client_alone_names_what_it_lacks(tmp_path):
    done = call(shutil.copy(CLIENT, tmp_path), "down", "--data", tmp_path)
    assert done.returncode == 5 and "install all of Millrace" in done.stderr
