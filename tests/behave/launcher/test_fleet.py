# SPDX-License-Identifier: Apache-2.0
"""./run up, down and demo: one command brings a whole fleet, keeps it alive, and leaves nothing behind."""

import hashlib
import json
import os
import random
import re
import signal
import subprocess
import sys
import time
import types
import urllib.parse

import pika
import psutil
import pytest
import redis
import requests

from fleet import folder, logs, scaler
from harness import BUILD, REPOSITORY, eventually, free_port, start_time_of
from local import FLEET, Local, environment, run
from users import inspects_processes


def servers_of(servers):
    """Settings for a fleet that need not start servers of its own, which takes seconds."""
    return {"MILLRACE_AMQP_URL": servers.amqp_url, "MILLRACE_REDIS_URL": servers.redis_url}


def gone(processes):
    return not any(start_time_of(each.pid) and each.is_running() for each in processes)


@pytest.fixture(scope="module")
def steady(tmp_path_factory):
    """One fleet for the tests that leave it as it was."""
    local = Local(tmp_path_factory.mktemp("steady") / "data", "--workers", "1").up()
    yield local
    local.end()


@pytest.fixture
def make_local(tmp_path):
    made = []

    def make(*arguments, **env):
        made.append(Local(tmp_path / f"data-{len(made)}", *arguments, **env))
        return made[-1]

    yield make
    for local in made:
        local.end()


# -- the scaler's formula ------------------------------------------------------

@pytest.mark.parametrize("hashes, spins, slots, bounds, wanted", [
    (0, 0, 1, (0, 8), 0),
    (0, 0, 1, (2, 8), 2),
    (1, 0, 4, (0, 8), 1),
    (0, 1, 4, (0, 8), 1),
    (4, 4, 4, (0, 8), 2),
    (5, 4, 4, (0, 8), 3),
    (1000, 0, 4, (0, 8), 8),
])
def test_scaler__wants_the_slots_of_all_kinds_rounded_up_within_bounds(hashes, spins, slots, bounds, wanted):
    assert scaler.workers_wanted({"hash": {"slots": hashes}, "spin": {"slots": spins}}, slots, *bounds) == wanted


@pytest.mark.parametrize("spins, wanted", [(0, 1), (3, 3)])
def test_scaler__keeps_one_worker_for_all_kinds_on_standby(spins, wanted):
    standby = {"slots": 1, "standby": True}
    assert scaler.workers_wanted({"hash": standby, "matrix": standby, "spin": {"slots": spins}}, 1, 0, 8) == wanted


def test_scaler__grows_at_once_and_shrinks_to_the_largest_wish_of_the_window():
    stabiliser = scaler.Stabiliser(seconds=10)
    wishes = [(0, 1), (1, 5), (2, 3), (8, 2), (11, 2), (11.5, 2), (12.5, 2), (23, 0)]
    assert [stabiliser.target(*wish) for wish in wishes] == [1, 5, 5, 5, 5, 3, 2, 0]


def test_scaler__idle_workers_go_first_then_the_youngest():
    workers = [types.SimpleNamespace(pid=pid) for pid in (11, 12, 13)]  # by age, the oldest first
    stats = [{"pid": 11, "busy": 0}, {"pid": 12, "busy": 0}, {"pid": 13, "busy": 1}]
    assert [worker.pid for worker in scaler.surplus_first(workers, stats)] == [12, 11, 13]


# -- up, and what it refuses ---------------------------------------------------

def test_up__a_job_is_computed_and_its_result_is_right(steady):
    content = random.randbytes(20000)
    answer = requests.put(f"{steady.url}/enqueue?iterations=3", data=content, timeout=60)
    steady.completes(answer.json()["id"])
    value = requests.get(f"{steady.url}/jobs/{answer.json()['id']}/result", timeout=60).json()["value"]
    digest = content
    for _ in range(3):
        digest = hashlib.sha512(digest).digest()
    assert value == digest.hex()


@inspects_processes
def test_up__everything_listens_on_loopback_alone(steady):
    pids = {process.pid for process in steady.everyone()}  # helpers among them may end at any time
    addresses = {each.laddr.ip for each in psutil.net_connections()
                 if each.pid in pids and each.status == psutil.CONN_LISTEN}
    assert addresses and addresses <= {"127.0.0.1", "::1"}


def test_up__takes_programs_from_its_user_alone(steady):
    """Every other user of this machine reaches the same ports."""
    path = f"{steady.data}.config/millrace/{steady.port}.key"
    with open(path, encoding="ascii") as file:
        key = {"Authorization": f"Bearer {file.read().strip()}"}
    assert os.stat(path).st_mode & 0o777 == 0o600
    query = urllib.parse.urlencode({"arg": ["python3", "-c", "print(sum(range(5)))"]}, doseq=True)
    assert requests.post(f"{steady.url}/jobs/run?{query}", timeout=60).status_code == 401
    assert requests.get(f"{steady.url}/environments", timeout=60).json()["environments"][0]["name"] == "python3"
    answer = requests.post(f"{steady.url}/jobs/run?{query}", headers=key, timeout=60)
    steady.completes(answer.json()["id"])
    assert requests.get(f"{steady.url}/jobs/{answer.json()['id']}/result", timeout=60).text == "10\n"
    ports = steady.state()["ports"]
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(port=ports["redis"]).ping()
    with pytest.raises(pika.exceptions.AMQPError):
        pika.BlockingConnection(pika.URLParameters(f"amqp://guest:guest@127.0.0.1:{ports['amqp']}/%2F"))


@pytest.mark.not_core
def test_up__with_own_environments_keeps_the_key(make_local, tmp_path):
    genome, listed = tmp_path / "reference" / "genome", tmp_path / "own.json"
    genome.parent.mkdir()
    genome.write_text("ACGT")
    listed.write_text(json.dumps({"own": {"interpreter": "/bin/sh", "folders": [str(genome.parent)]}}))
    local = make_local("--workers", "1", MILLRACE_ENVIRONMENTS_FILE=str(listed)).up()
    exports = eventually(lambda: re.search(r"for this shell: (export .*)", local.output()))[1]
    ended = subprocess.run(["sh", "-c", f"{exports}; millrace run -- cat {genome}"], input="", capture_output=True,
                           text=True, env={"PATH": "/usr/bin:/bin", "XDG_CONFIG_HOME": f"{local.data}.config"})
    assert (ended.stdout, ended.stderr) == ("ACGT", "")
    assert requests.post(f"{local.url}/jobs/run?arg=true", timeout=60).status_code == 401


def test_up__its_exports_are_all_that_a_script_a_folder_and_a_function_need(steady, tmp_path):
    script = "import sys\nout = open(sys.argv[2], 'w')\nout.write(open(sys.argv[1]).read().upper())\n"
    (tmp_path / "photos").mkdir()
    for name, text in {"fit.py": script, "process.py": script, "one.csv": "one\n", "photos/a.txt": "a\n", "sum.py": f"""
from millrace import Executor
def simulate(number):
    return number
with Executor("{steady.url}") as fleet:
    print(sum(fleet.map(simulate, range(10_000))))
"""}.items():
        (tmp_path / name).write_text(text)
    lines = eventually(lambda: re.search(r"for this shell: (export .*)", steady.output()))[1] + """
millrace run --with fit.py -- python3 fit.py {in} {out} < one.csv > fitted.csv
millrace map --with . photos/ out/ -- python3 process.py {in} {out}
/usr/bin/python3 sum.py
cat fitted.csv out/a.txt"""
    env = {"PATH": os.environ["PATH"], "XDG_CONFIG_HOME": f"{steady.data}.config"}  # the PATH that `up` had
    printed = subprocess.check_output(["sh", "-ec", lines], cwd=tmp_path, env=env, text=True)
    assert printed.endswith("49995000\nONE\nA\n")


def test_up__with_tls_shows_how_to_trust_it(make_local, servers):
    local = make_local("--tls", "--workers", "1", **servers_of(servers)).up()
    exports = eventually(lambda: re.search(r"for this shell: (export .*)", local.output()))[1]
    client = f"{exports}; millrace wait $(millrace submit hash iterations=1 -f {__file__})"
    assert subprocess.check_output(["bash", "-c", client], text=True).endswith(" completed\n")
    curl = re.search(r"curl .*", local.output())[0]
    assert json.loads(subprocess.check_output(["bash", "-c", curl], text=True))["accepts_by"] == "broker"
    authority = local.data + "/tls/authority.pem"
    trusted = os.stat(authority).st_ctime_ns
    local.stop()
    local.up()
    assert os.stat(authority).st_ctime_ns == trusted


def test_up__the_data_of_an_earlier_version_get_a_password(make_local):
    local = make_local("--workers", "0..1").up()
    job = local.submit(0)
    local.stop()
    os.unlink(os.path.join(local.data, "password"))  # as if there had never been one
    local.up()
    local.completes(job)


def test_up__a_second_one_on_the_same_folder_is_refused(steady):
    second = run("up", "--data", steady.data, "--port", "0")
    assert second.returncode == 1
    assert "a fleet already runs on" in second.stderr and "down" in second.stderr


def test_up__a_busy_port_is_named(steady, tmp_path):
    refused = run("up", "--data", str(tmp_path / "data"), "--port", str(steady.port))
    assert refused.returncode == 1
    assert f"port {steady.port} is in use" in refused.stderr


def test_up__a_folder_that_rabbitmq_would_hang_in_is_named(tmp_path):
    refused = run("up", "--data", str(tmp_path / "it's"), "--port", "0")
    assert refused.returncode == 1 and "it's" in refused.stderr and "RabbitMQ" in refused.stderr


def test_up__an_unknown_setting_is_named(tmp_path):
    refused = run("up", "--data", str(tmp_path / "data"), "--port", "0", MILLRACE_SLOT="4")
    assert refused.returncode == 1
    assert "MILLRACE_SLOT is not a setting" in refused.stderr


def test_up__a_malformed_setting_ends_it_with_the_words_of_the_daemon(tmp_path):
    refused = run("up", "--data", str(tmp_path / "data"), "--port", "0", MILLRACE_RETENTION_SECONDS="soon")
    assert refused.returncode == 1
    assert "MILLRACE_RETENTION_SECONDS" in refused.stderr


@pytest.mark.parametrize("server, file, cause", [
    ("redis", "redis/appendonlydir/appendonly.aof.manifest", "Invalid AOF manifest"),
    ("rabbitmq", "rabbitmq/data/{node}/quorum/{node}/00000001.wal", "unknown_wal_file_format"),
], ids=["redis", "rabbitmq"])
def test_up__a_server_that_dies_ends_it_at_once_with_the_cause(tmp_path, server, file, cause):
    damaged, log = tmp_path / file.format(node="millrace-00000000@localhost"), tmp_path / "log" / f"{server}.log"
    for path, line in (damaged, "garbage\n"), (log, "date [error] <0.1.0> of an earlier start\n"):
        path.parent.mkdir(parents=True)
        path.write_text(line * 10)
    refused = run("up", "--data", str(tmp_path), "--port", "0")
    assert refused.returncode == 1 and "starts again" not in refused.stdout
    assert f"{server} does not start" in refused.stderr and cause in refused.stderr
    assert len(re.findall("Redis is starting|Starting RabbitMQ", log.read_text())) <= 1


@pytest.mark.parametrize("argument, value", [
    ("--workers", "4..2"), ("--workers", "257"), ("--workers", "-1..2"), ("--workers", "few"),
    ("--port", "70000"), ("--slots", "x"), ("--memory", "24"),
])
def test_up__a_malformed_argument_is_named(argument, value):
    refused = run("up", f"{argument}={value}")
    assert refused.returncode == 2
    assert argument in refused.stderr


# -- supervision ---------------------------------------------------------------

@pytest.mark.parametrize("victim", ["worker-1", "gateway", "redis", "rabbitmq", "epmd"])
def test_supervision__a_killed_program_is_back_with_its_data(steady, victim):
    job = steady.submit(0.01)
    steady.completes(job)
    old = steady.pid_of(victim)
    os.kill(old, signal.SIGKILL)
    eventually(lambda: steady.state()["processes"].get(victim, [old])[0] != old, what=f"{victim} again")
    eventually(lambda: requests.get(steady.url + "/readyz", timeout=2).status_code == 200, deadline=30)
    assert steady.job(job)["state"] == "completed"
    steady.completes(steady.submit(0.01))


def test_supervision__a_queued_job_survives_the_death_of_both_servers(make_local):
    local = make_local("--workers", "1").up()
    first, second = local.submit(3), local.submit(0.01)
    for server in ("rabbitmq", "redis"):
        os.kill(local.pid_of(server), signal.SIGKILL)
    local.completes(second, deadline=60)
    local.completes(first, deadline=60)


def test_supervision__only_the_first_worker_takes_the_probe_port(make_local, servers):
    port = free_port()
    local = make_local("--workers", "2", MILLRACE_PROBE_PORT=str(port), **servers_of(servers)).up()
    eventually(lambda: len(local.workers()) == 2)
    assert requests.get(f"http://127.0.0.1:{port}/healthz", timeout=60).ok


def test_supervision__what_cannot_be_written_ends_nothing(steady):
    """A disk that is full: neither who runs can be noted, nor a log be opened, for a while."""
    log, note = (os.path.join(steady.data, *names) for names in (("log", "worker-1.log"), ("state.json",)))
    old = steady.pid_of("worker-1")
    for path in (log, note):
        os.unlink(path)
        os.mkdir(path)
    try:
        os.kill(old, signal.SIGKILL)
        eventually(lambda: "worker-1 cannot be started" in steady.output())
        os.rmdir(log)
        steady.completes(steady.submit(0.01))
        assert "who runs cannot be noted" in steady.output()
    finally:
        for path in (log, note):
            if os.path.isdir(path):
                os.rmdir(path)
    eventually(lambda: os.path.exists(note), what="the state")
    eventually(lambda: steady.state()["processes"].get("worker-1", [old])[0] != old, what="worker-1 is noted")
    assert steady.process.poll() is None


def test_supervision__asks_for_nothing_that_the_gateway_holds_while_redis_is_down(make_local):
    local = make_local("--workers", "0..1", MILLRACE_HOLD_SECONDS="45")
    local.command[1:1] = ["-c", "import http.client, runpy, sys; http.client.HTTPConnection.debuglevel = 1; "
                                "sys.stdout.reconfigure(line_buffering=True); "
                                "runpy.run_path(sys.argv.pop(1) + '/__main__.py')"]  # prints its requests
    log = os.path.join(local.up().data, "log", "redis.log")
    os.unlink(log)
    os.mkdir(log)  # so Redis cannot be started
    before = len(local.output())
    os.kill(local.pid_of("redis"), signal.SIGKILL)

    def since_the_first_refusal():
        return local.output()[before:].partition("HTTP/1.1 503")[2]

    eventually(lambda: since_the_first_refusal().count("GET /scaling") >= 2)
    assert "GET /stats" not in since_the_first_refusal()
    os.rmdir(log)
    local.completes(local.submit(0))


def test_supervision__restarts_are_never_more_than_five_seconds_apart():
    from fleet.keepers import RESTART_DELAYS
    assert RESTART_DELAYS[0] < 1 and max(RESTART_DELAYS) <= 5


# -- down ----------------------------------------------------------------------

def test_interrupt__running_jobs_finish_and_nothing_is_left(make_local):
    local = make_local("--workers", "1").up()
    job = local.submit(2)
    eventually(lambda: local.job(job)["state"] in ("in-progress", "completed"))  # the latter: this process stalled
    everyone = local.everyone()
    assert local.stop(signal.SIGINT) == 0
    assert gone(everyone)
    local.up()
    assert local.job(job)["state"] == "completed"
    assert local.job(job)["attempt"] == 1


def test_interrupt__the_second_one_ends_it_at_once(make_local):
    local = make_local("--workers", "1", MILLRACE_GRACE_SECONDS="3600").up()
    job = local.submit(3600)
    eventually(lambda: local.job(job)["state"] == "in-progress")
    everyone = local.everyone()
    local.process.send_signal(signal.SIGTERM)
    eventually(lambda: "stopping" in local.output())
    assert local.stop(signal.SIGTERM, seconds=15) == 0
    assert gone(everyone)


def test_killed_supervisor__takes_all_along_and_the_next_up_has_the_data(make_local):
    local = make_local("--workers", "1").up()
    job = local.submit(0.01)
    local.completes(job)
    before, everyone = local.state(), local.everyone()
    local.process.kill()
    local.process.wait()
    eventually(lambda: gone(everyone), deadline=5, what="nothing left")
    local.up()
    assert local.job(job)["state"] == "completed"
    assert [local.state()[key] for key in ("node", "ports")] == [before[key] for key in ("node", "ports")]


def test_folder__keeps_the_name_of_the_queues_when_the_rest_is_lost(tmp_path):
    """A crash of the host may leave state.json empty. Under another name RabbitMQ would begin anew, without a word."""
    names = []
    for _ in range(2):
        kept = folder.Folder(str(tmp_path))
        kept.open()
        names.append(kept.state["node"])
        os.makedirs(kept.file("rabbitmq", "data", kept.state["node"]), exist_ok=True)
        kept.unlock()
        with open(kept.file("state.json"), "w", encoding="utf-8"):
            pass
    assert names[0] == names[1]


def test_detach__an_interrupt_on_the_way_leaves_nothing(tmp_path):
    data = str(tmp_path / "data")
    up = subprocess.Popen([sys.executable, FLEET, "up", "--data", data, "--port", "0", "--detach"], env=environment(),
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    everyone = eventually(lambda: starting(psutil.Process(up.pid)), what="a server")
    up.send_signal(signal.SIGINT)
    assert up.wait(60) != 0
    eventually(lambda: gone(everyone), what="nothing left")


def starting(process):
    """It, its supervisor, and what that has started, once there is such a thing."""
    children = process.children(recursive=True)
    return [process, *children] if len(children) > 1 else None


def test_detach__returns_when_ready_and_down_leaves_nothing(tmp_path):
    data, port = str(tmp_path / "data"), free_port()
    up = run("up", "--data", data, "--port", str(port), "--workers", "0..1", "--detach")
    try:
        assert (up.returncode, up.stdout) == (0, f"ready: http://127.0.0.1:{port}\n"), up.stderr
        with open(os.path.join(data, "state.json"), encoding="utf-8") as file:
            supervisor = psutil.Process(json.load(file)["supervisor"][0])
        everyone = [supervisor, *supervisor.children(recursive=True)]
    finally:
        down = run("down", "--data", data)
    assert down.returncode == 0 and down.stdout == f"stopped the fleet on {data}\n"
    assert gone(everyone)
    assert run("down", "--data", data).stdout == f"nothing runs on {data}\n"


def test_logs__stay_within_bounds_and_keep_what_was_written_last(tmp_path):
    log = tmp_path / "gateway.log"
    with open(log, "ab") as writer:  # as a program does, that knows nothing of it
        for line in (b"first\n", b"second\n", b"third\n"):
            writer.write(line * 100)
            writer.flush()
            logs.bound(str(tmp_path), 500)
        writer.write(b"last\n")
    assert log.read_bytes() == b"last\n"
    assert (tmp_path / "gateway.old.log").read_bytes() == b"third\n" * 100
    assert sorted(os.listdir(tmp_path)) == ["gateway.log", "gateway.old.log"]


# -- the local scaler at work --------------------------------------------------

def test_scaling__from_zero_to_the_maximum_and_back(make_local, servers):
    local = make_local("--workers", "0..2", "--stabilise", "1", **servers_of(servers)).up()
    assert local.workers() == []
    jobs = [local.submit(1) for _ in range(4)]
    endless = [local.submit(600) for _ in range(2)]  # both workers are wanted until they were seen
    eventually(lambda: len(local.workers()) == 2, what="two workers")
    for job in endless:
        assert requests.delete(f"{local.url}/jobs/{job}", timeout=60).status_code == 202
    for job in jobs:
        local.completes(job)
    eventually(lambda: local.workers() == [], deadline=20, what="no worker")
    assert [local.job(job)["attempt"] for job in jobs] == [1] * 4
    assert "ended" not in local.output()


@pytest.mark.parametrize("workers", ["2", "2..3"])
def test_drain__the_owner_needs_no_key_and_the_workers_are_not_replaced(make_local, servers, workers):
    local = make_local("--workers", workers, "--slots", "1", MILLRACE_GRACE_SECONDS="0", **servers_of(servers)).up()
    job = local.submit(600)
    eventually(lambda: sorted(len(one["jobs"]) for one in local.call("GET", "/workers").json()["workers"]) == [0, 1])
    assert local.call("POST", f"/hosts/{local.workers()[0]['host']}/drain").status_code == 202
    eventually(lambda: "was drained" in local.output() and [one["drained"] for one in local.workers()] == [True])
    waiting = local.submit(0)
    time.sleep(2)  # for a restart or a step of the scaler, which must not come
    assert local.job(job)["state"] == "in-progress"
    local.call("DELETE", f"/jobs/{job}")
    eventually(lambda: list(local.state()["processes"]) == ["gateway"])
    assert local.job(waiting)["state"] == "pending" and "starts again" not in local.output()


def test_drain__a_worker_that_crashes_meanwhile_is_not_replaced(make_local, servers):
    local = make_local("--workers", "1", "--slots", "1", **servers_of(servers)).up()
    local.submit(600)
    worker, = eventually(lambda: [one for one in local.call("GET", "/workers").json()["workers"] if one["jobs"]])
    assert local.call("POST", f"/hosts/{worker['host']}/drain").status_code == 202
    eventually(lambda: [one["drained"] for one in local.workers()] == [True])
    os.kill(worker["pid"], signal.SIGKILL)
    eventually(lambda: "was drained" in local.output() and list(local.state()["processes"]) == ["gateway"])


NAPS = """
import sys, time
from millrace import Executor
with Executor(sys.argv[1]) as fleet:
    list(fleet.map(time.sleep, [0.2] * 5000))
"""


@pytest.mark.parametrize("client", ["executor", "map"])
def test_scaling__a_client_with_a_window_grows_the_fleet_and_a_small_backlog_does_not(make_local, tmp_path, client):
    """With this horizon, one slot is enough for all the work that the fleet can see."""
    local = make_local("--workers", "0..4", "--slots", "1", "--stabilise", "1", MILLRACE_SCALE_HORIZON_SECONDS="24h").up()
    env = {"PATH": f"{BUILD}:/usr/bin:/bin", "XDG_CONFIG_HOME": f"{local.data}.config", "MILLRACE_URL": local.url,
           "PYTHONPATH": os.path.join(REPOSITORY, "clients", "python"), "XDG_STATE_HOME": str(tmp_path)}
    for job in [local.submit(0.05) for _ in range(20)]:
        local.completes(job)
    assert set(re.findall(r"workers: \d -> (\d)", local.output())) <= {"0", "1"}
    for _ in range(3):  # so the program of the map has a history
        subprocess.run(["millrace", "run", "--", "sleep", "0.2"], env=env, stdin=subprocess.DEVNULL, check=True)
    (tmp_path / "in").mkdir()
    for number in range(3000 if client == "map" else 0):
        (tmp_path / "in" / str(number)).touch()
    command = {"executor": ["python3", "-c", NAPS, local.url],
               "map": ["millrace", "map", "in", "out", "--", "sleep", "0.2"]}[client]
    with subprocess.Popen(command, env=env, cwd=tmp_path) as process:
        try:
            eventually(lambda: sum(worker["busy"] for worker in local.workers()) == 4, deadline=60, what="four busy workers")
            assert requests.get(f"{local.url}/scaling", timeout=60).json()["kinds"]["run"]["backlog_seconds"] == 0
        finally:
            process.kill()


def test_scaling__goes_on_when_the_gateway_asks_for_keys(make_local, tmp_path, servers):
    keys = tmp_path / "keys"
    keys.write_text(f"me:{hashlib.sha256(b'secret').hexdigest()}\n")
    local = make_local("--workers", "0..1", MILLRACE_API_KEY_FILE=str(keys), **servers_of(servers)).up()
    assert requests.get(f"{local.url}/stats", timeout=60).status_code == 401
    bearer = {"Authorization": "Bearer secret"}
    answer = requests.post(f"{local.url}/jobs/spin?seconds=0.01", headers=bearer, timeout=60)
    assert answer.status_code == 202, answer.text
    job = answer.json()["id"]
    eventually(lambda: requests.get(f"{local.url}/jobs/{job}", headers=bearer, timeout=10).json()["state"]
               == "completed", deadline=20)


def test_up__uses_servers_that_exist(make_local, servers):
    local = make_local("--workers", "1", **servers_of(servers)).up()
    assert sorted(local.state()["processes"]) == ["gateway", "worker-1"]
    local.completes(local.submit(0.01))


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
@pytest.mark.xdist_group("demo")  # each demo empties build/demo, so two must not run at once
def test_demo__that_is_ended_from_outside_leaves_nothing(number, tmp_path):
    demo = subprocess.Popen([sys.executable, FLEET, "demo"], env={**environment(), "TMPDIR": str(tmp_path)},
                            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    everyone = eventually(lambda: starting(psutil.Process(demo.pid)), what="a server")
    demo.send_signal(number)
    assert demo.wait(60) != 0
    eventually(lambda: gone(everyone), deadline=30, what="nothing left")


@pytest.mark.xdist_group("demo")
def test_demo__shows_a_product_and_leaves_nothing():
    demo = run("demo")
    assert demo.returncode == 0, demo.stdout + demo.stderr
    assert re.search(r"-4\.5 +20\.5", demo.stdout) and "All results are right" in demo.stdout
    workers = [int(count) for count in re.findall(r"^ +\d+\.\d +\d+  (\d)[ #]*$", demo.stdout, re.MULTILINE)]
    assert workers[0] == workers[-1] == 0 < max(workers), demo.stdout
