# SPDX-License-Identifier: Apache-2.0
"""`up --share` and `join`, by an ordinary user on two hosts without a route out. The desk has no worker of its own.

tests/unit/launcher/test_joining.py has the cases that need no fleet.
"""

import json
import re
import signal
import socket
import ssl
from pathlib import Path

import pika
import psutil
import pytest
import redis

from fleet.access import token_file
from harness import eventually
from lab import CHECKOUT, HOME, open_lab
from lacking import LANDLOCK
from network import inside
from wheels import make_venv, make_wheel

DATA = ".millrace/fleet"
UP = "millrace up --workers 0 --detach"
JOIN = "millrace join --token @~/token"
PROXIES = dict.fromkeys(("http_proxy", "https_proxy", "HTTPS_PROXY", "ALL_PROXY"), "http://127.0.0.1:9")
HASH = "millrace wait $(millrace submit hash iterations=1 -f /etc/hosts)"

# Files that Python, Erlang or the loader could take from the working directory. Each would break its program.
STRAY = {**dict.fromkeys(("json.py", "random.py", "os.py", "linecache.py"), "open('loaded', 'w'); raise SystemExit(2)"),
         **dict.fromkeys(("start_sasl.boot", "no_dot_erlang.boot", "mnesia.beam"), "not Erlang"),
         "libc.so.6": "not a library"}


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with open_lab(["desk", "node"], tmp_path_factory.mktemp("lab")) as lab:
        desk, node = lab.machines
        for host in lab.machines:
            host.env.update(PROXIES)
            host.sh("mkdir study")
            for name, text in STRAY.items():
                host.write(f"study/{name}", text)
        lab.told = desk.sh(f"cd study && {UP} --share 2>&1")
        copy_token(desk, node)
        yield lab


@pytest.fixture
def desk(lab):
    return lab.machines[0]


@pytest.fixture
def node(lab):
    host = lab.machines[1]
    before = len(host.started)
    yield host
    for started in host.started[before:]:
        started.terminate()
        started.exit_status()


def copy_token(desk, node):
    node.write("token", (desk.home / DATA / "token").read_text())


def token_of(desk):
    return token_file.decode((desk.home / DATA / "token").read_bytes(), "token")


def secrets_of(desk):
    names = "token", "password", "owner-key", "rabbitmq/.erlang.cookie", "tls/authority.key", "tls/gateway.key"
    return {token_of(desk).key, *((desk.home / DATA / name).read_text().strip() for name in names)}


def refusal(host, line, **more):
    done = host.try_sh(line, **more)
    assert done.returncode == 1, done
    assert "Traceback" not in done.stderr
    return done.stderr


def test_up_tells_how_to_join_and_to_use_the_fleet(lab, desk):
    assert f"millrace join --token @{HOME}/{DATA}/token" in lab.told
    assert "full control" in lab.told
    assert (desk.home / DATA / "token").stat().st_mode & 0o777 == 0o600
    curl = re.search(r"curl .*", lab.told)[0]
    assert "workers" in json.loads(desk.sh(curl))
    assert "set-cookie" in desk.sh(curl.replace("/stats", "/session -i -X POST")).lower()


def test_a_colleague_needs_one_file_until_it_is_revoked(desk, node):
    export = re.search("export .*", desk.sh("millrace invite ann"))[0]
    node.write("ann.invitation", desk.sh("cat ann.invitation && rm ann.invitation"))
    node.start(JOIN)
    assert node.sh(f"{export}; millrace run -- echo hello") == "hello\n"
    desk.sh("millrace invite ann --revoke")
    assert "was revoked" in node.try_sh(f"{export}; millrace ls").stderr


def test_a_joined_worker_runs_everything_without_a_shared_folder(desk, node, tmp_path):
    joined = node.start(JOIN).wait_for("joined")
    make_venv(desk.home / "venv", [make_wheel(tmp_path, "greet", "1.0", {"greet.py": "print('hello')"})])
    desk.write("calls.py", """
import millrace, numpy, socket
a = numpy.random.random((600, 600))
print(numpy.allclose(millrace.Client().matmul(a, a), a @ a))
with millrace.Executor() as fleet:
    print(fleet.submit(socket.gethostname).result())
""")
    desk.write("resume.sh", 'cd "$MILLRACE_STATE"; cat saved && exit; echo resumed > saved; exit 85')
    desk.write("size.sh", 'wc -c < data > "size-$1"')
    assert desk.sh("""set -e
        python3 calls.py
        truncate -s 70000000 data
        millrace sweep --with data --with size.sh --collect out -- sh size.sh {1} ::: 1 2
        cat out/size-1 out/size-2
        millrace run --with resume.sh -- sh resume.sh
        millrace run --packages venv -- python3 -m greet
        """, PYTHONPATH=f"{CHECKOUT}/clients/python").split() == "True node 70000000 70000000 resumed hello".split()
    joined.terminate()
    assert joined.exit_status() == 0
    assert not list(node.tmp.iterdir())


@pytest.mark.not_core
def test_a_joined_worker_outlasts_a_cleaner_that_heeds_no_lock(desk, node):
    joined = node.start(JOIN).wait_for("joined")
    desk.write("seven.sh", "echo 7")
    line = "millrace run --param attempts=1 --with seven.sh -- sh seven.sh"
    assert desk.sh(line).strip() == "7"
    [folder] = node.tmp.glob("millrace-join-*")
    for selection in "-type f", "":
        node.try_sh(f"find /tmp/{folder.name} {selection} -delete")  # fails if `join` is faster
        eventually(lambda: (folder / "ready").exists() and (folder / "millrace_tls_ca_file").exists())
        assert desk.sh(line).strip() == "7"
    joined.wait_for("are restored").terminate()
    assert joined.exit_status() == 0
    assert not list(node.tmp.iterdir())


def assert_probed_without_stray_files(client, *hosts):
    def has_loaded():
        return [host.name for host in hosts if (host.home / "study/loaded").exists()]

    eventually(lambda: has_loaded() or "numpy" in client.sh("millrace environments"), 120)
    assert not has_loaded()
    assert "status 127" in client.try_sh("millrace run -- sh -c 'exit 127'").stderr  # the worker probes again
    client.sh(HASH)  # in another executor
    assert not has_loaded()


def test_join_and_the_servers_load_no_code_from_their_folder(desk, node):
    node.start(f"env --chdir=study {JOIN}", PYTHONPATH=":").wait_for("joined")
    assert_probed_without_stray_files(desk, desk, node)


@pytest.mark.not_core
def test_the_worker_of_up_loads_no_code_from_its_folder(node):
    node.sh("cd study && millrace up --detach --data ../own", PYTHONPATH=":")
    try:
        assert_probed_without_stray_files(node, node)
    finally:
        node.sh("millrace down --data own")


def listening(machine):
    """It asks twice, because a resolver's UDP socket is listed for a moment if it has no route to its server."""
    first, second = ({line.split()[4] for line in machine.run("ss", "-Hltun").splitlines()} for _ in range(2))
    return first & second


def test_each_port_beyond_loopback_needs_tls_and_a_password(desk, node):
    node.start(JOIN).wait_for("joined")
    assert not listening(node)
    assert sorted(one for one in listening(desk) if not one.startswith(("127.0.0.1:", "[::1]:"))) == [
        "0.0.0.0:8080", "0.0.0.0:8081", "0.0.0.0:8082"]
    tls = ssl.create_default_context(cafile=desk.home / DATA / "tls/authority.pem")
    greetings = {8080: (b"GET /stats HTTP/1.1\r\nHost: desk\r\n\r\n", b"HTTP/1.1 401"),
                 8081: (b"AMQP\0\0\x09\x01", b"\x01\0\0"), 8082: (b"PING\r\n", b"-NOAUTH")}

    def answer(connection, question):
        with connection:
            connection.sendall(question)
            try:
                return connection.recv(100)
            except ConnectionResetError:
                return b""

    with inside(node):
        for port, (question, expected) in greetings.items():
            address = desk.address, port
            plain = answer(socket.create_connection(address, 60), question)
            assert not plain or plain.startswith((b"\x15", b"HTTP/1.1 400"))  # a TLS alert, or advice to use HTTPS
            secure = tls.wrap_socket(socket.create_connection(address, 60), server_hostname="desk")
            assert answer(secure, question).startswith(expected)
        for password in "", "guest":
            assert_refused(desk, password)


def connect_to_broker(desk, password):
    tls = ssl.create_default_context(cafile=desk.home / DATA / "tls/authority.pem")
    pika.BlockingConnection(pika.ConnectionParameters(
        desk.address, 8081, credentials=pika.PlainCredentials("guest", password), stack_timeout=120,
        ssl_options=pika.SSLOptions(tls, "desk")))


def assert_refused(desk, password):
    """Call it inside a host."""
    authority = str(desk.home / DATA / "tls/authority.pem")
    with pytest.raises(pika.exceptions.ProbableAuthenticationError):
        connect_to_broker(desk, password)
    with pytest.raises(redis.RedisError, match="(?i)authentication|password"):
        redis.Redis(desk.address, 8082, password=password, ssl=True, ssl_ca_certs=authority).ping()


@pytest.mark.not_core
@pytest.mark.parametrize("prefix", ["", f"python3 {CHECKOUT}/tests/support/machines/lacking.py namespaces"],
                         ids=["namespaces", "landlock"])
def test_no_job_argument_or_log_has_a_secret(lab, desk, prefix):
    if prefix and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    desk.sh(f"cp {DATA}/token /tmp/token; cp {DATA}/token token")
    joined = desk.start(f"{prefix} millrace join", MILLRACE_LOG="debug").wait_for("joined http")
    desk.write("read.sh", 'env; cat "$@" /proc/*/environ 2>&1 | tr -d "\\0"')
    paths = (f"/tmp/token ~/token ~/{DATA}/{{token,password,owner-key,tls/*.key}} ~/.config/millrace/* "
             "/tmp/millrace-join-*/millrace_* /proc/[0-9]*/environ")
    seen = desk.sh(f"millrace run --go-without --with read.sh -- sh read.sh {paths}")
    assert ("token: Permission denied" if prefix else "token: No such file") in seen
    seen += desk.try_sh("cat /proc/[0-9]*/cmdline").stdout
    joined.terminate()
    assert joined.exit_status() == 0
    seen += lab.told + joined.output() + "".join(map(Path.read_text, (desk.home / DATA / "log").iterdir()))
    assert not [secret for secret in secrets_of(desk) if secret in seen]


@pytest.mark.not_core
def test_without_a_sandbox_programs_run_only_with_one_owner(desk, node):
    line = f"python3 {CHECKOUT}/tests/support/machines/lacking.py namespaces,landlock {JOIN}"
    careful = node.start(line).wait_for("joined").wait_for("no-rooms")
    assert "With --one-owner" in careful.output()
    desk.sh(HASH)
    desk.sh("millrace sweep --name unconfined --detach --go-without -- ls ~/{1} ::: token")
    node.start(f"{line} --one-owner").wait_for("without a sandbox")
    assert desk.sh("millrace wait unconfined >&2; millrace results unconfined") == f"{HOME}/token\n"


@pytest.mark.not_core
def test_a_client_sends_no_secret_of_the_real_data_folder(desk, node):
    node.start(JOIN).wait_for("joined")
    done = desk.try_sh(f"""set -e; mkdir project; cp -r .config project; cp {DATA}/token project/lab.token
        tar -c --exclude blobs --exclude data --exclude appendonlydir --exclude log {DATA} | tar -x -C project
        cd project; millrace run --with . --with .config --with .millrace -- grep -rah '' .""")
    assert "secrets of a fleet, never sent" in done.stderr
    assert "BEGIN CERTIFICATE" in done.stdout
    assert not [secret for secret in secrets_of(desk) if secret in done.stdout]


@pytest.mark.not_core
def test_secrets_in_a_folder_that_jobs_can_read_are_refused(desk, node):
    node.sh("python3 -m venv --without-pip env; cp token env; ln -s env/token link")
    node.write("own.json", json.dumps({"python3": {"interpreter": f"{HOME}/env/bin/python3"}}))
    for line, remedy in (("millrace join --token @link", "move the token"),
                         ("millrace join --token - < env/token", "move the token"),
                         (f"TMPDIR=~/env/lib {JOIN}", "set TMPDIR"),
                         (f"{UP} --share --data env/fleet >&2", "move the data folder"),
                         (f"XDG_CONFIG_HOME=~/env/config {UP} --share >&2", "set XDG_CONFIG_HOME")):
        assert remedy in refusal(node, line, MILLRACE_ENVIRONMENTS_FILE="own.json")


@pytest.mark.not_core
@pytest.mark.parametrize(("line", "cause"), [
    (f"{JOIN} desk:9000", "9002 (Redis): connection refused"),
    (f"{JOIN} nowhere.invalid", "the name is unknown"),
    (f"{JOIN} https://node", "means 127.0.1.1"),
    (f"{JOIN} http://desk", "must be https://"),
    ("head -c 500 token | millrace join --token -", "damaged or cut off"),
    ("millrace join --token $(cat token)", "never an argument"),
    ("millrace join $(cat token)", "never an argument"),
    ("millrace join", "no token in"),
    ("install -m 640 token open; millrace join --token @open", f"chmod 600 {HOME}/open"),
    ("install -m 604 token open; millrace join --token - < open", f"chmod 600 {HOME}/open"),
    (f"MILLRACE_LEASE_SECONDS=0 {JOIN}", "MILLRACE_LEASE_SECONDS"),
    ("MILLRACE_METRICS_PORT=9000 millrace up --share", "without TLS"),
    ("MILLRACE_REDIS_URL=redis://127.0.0.1:9 millrace up --share", "own RabbitMQ and Redis"),
    ("MILLRACE_TLS_CERT_FILE=own.pem millrace up --share", "own authority"),
    ("MILLRACE_AMQP_URL=amqp://127.0.0.1:9 millrace up --new-token", "unset MILLRACE_AMQP_URL"),
    ("millrace up --share --port 65535", "port 65536"),
])
def test_a_refusal_gives_its_cause(node, line, cause):
    said = refusal(node, line)
    assert cause in said
    assert token_file.PREFIX not in said
    assert not list(node.tmp.iterdir())


@pytest.mark.not_core
def test_a_filtered_port_is_named(desk, node):
    rule = "ipproto", "tcp", "sport", "8081", "to", node.address, "blackhole"
    desk.run("ip", "rule", "add", *rule)
    try:
        assert "desk, port 8081 (RabbitMQ): no answer" in refusal(node, JOIN)
    finally:
        desk.run("ip", "rule", "del", *rule)


@pytest.mark.not_core
def test_joins_share_a_host_restart_a_crashed_worker_and_clean_up_after_a_killed_one(desk, node):
    staying, killed = (node.start(JOIN).wait_for("joined") for _ in range(2))
    assert ["Together they offer" in one.output() for one in (staying, killed)] == [False, True]
    killed.signal(signal.SIGKILL)
    killed.exit_status()
    assert len(list(node.tmp.iterdir())) == 2
    assert "left: the time is over" in node.sh(f"{JOIN} --for 2s")
    assert len(list(node.tmp.iterdir())) == 1
    next(one for one in psutil.Process(staying.pid).children(recursive=True) if one.name() == "millrace-worker").kill()
    staying.wait_for("starts again")
    desk.sh(HASH)


@pytest.mark.not_core
def test_a_missing_module_gets_a_warning_and_a_stopped_worker_is_not_called_idle(node):
    node.write("broken.json", json.dumps({"py": {"interpreter": "/usr/bin/python3", "modules": ["pear"]}}))
    joined = node.start(f"env MILLRACE_ENVIRONMENTS_FILE=broken.json {JOIN} --idle 1h").wait_for("joined")
    eventually(lambda: "not even shell lines" in joined.output(), 60)
    children = psutil.Process(joined.pid).children(recursive=True)
    next(one for one in children if one.name() == "millrace-worker").terminate()
    assert joined.exit_status() == 0 and "left: the worker was stopped" in joined.output()


@pytest.mark.not_core
def test_a_worker_leaves_when_idle_or_drained(desk, node):
    assert "left: the worker was idle" in node.sh(f"{JOIN} --idle 1s")
    joined = node.start(JOIN).wait_for("joined")
    eventually(lambda: desk.try_sh("millrace drain node") and not joined.is_alive(), 60)
    assert joined.exit_status() == 0
    assert "left: this host was drained" in joined.output()


@pytest.mark.not_core
def test_a_worker_and_the_sweeps_outlast_restarts_with_and_without_share(desk, node):
    joined = node.start(JOIN).wait_for("joined")
    desk.sh("millrace sweep --name first -- echo ::: 1 2")
    told = refusal(desk, f"millrace down && {UP} >&2")
    assert "what the last one had: --share\n" in told
    desk.sh(f"{UP} --drop-settings")
    joined.wait_for("keeps trying")
    assert "0.0.0.0:808" not in desk.run("ss", "-Hltn")
    assert desk.sh("millrace results first") == "1\n2\n"
    desk.sh("millrace sweep --name second --detach -- echo ::: 3 4")
    desk.sh(f"millrace down && {told.splitlines()[-1]}")
    assert desk.sh("millrace wait second >&2; millrace results second") == "3\n4\n"
    joined.wait_for("connected again")


@pytest.mark.not_core
def test_a_new_token_locks_out_the_old_one_and_brings_the_owners_lists(desk, node):
    joined = node.start(JOIN).wait_for("joined")
    old, password = secrets_of(desk), token_of(desk).password
    desk.write("own.json", json.dumps({"python3": {"interpreter": "/usr/bin/python3", "environment": {"OWN": "1"}}}))
    desk.write("commands.json", json.dumps({"host": {"argv": ["/usr/bin/uname", "-n"]}}))
    desk.sh("millrace key new ann --append keys > ann.key && millrace down")
    starting = desk.start(f"{UP} --share=desk --new-token", MILLRACE_API_KEY_FILE="keys",
                          MILLRACE_ENVIRONMENTS_FILE="own.json", MILLRACE_COMMANDS_FILE="commands.json")
    eventually(lambda: ":8081 " in desk.run("ss", "-Hltn"), 300)
    with inside(node), pytest.raises(pika.exceptions.AMQPConnectionError):
        connect_to_broker(desk, password)  # which still has this password for some seconds
    assert starting.exit_status() == 0
    assert joined.exit_status() == 1
    assert "the token is old" in joined.output()
    assert "the token is old" in refusal(node, JOIN)
    assert not old & secrets_of(desk)
    with inside(node):
        assert_refused(desk, password)
    copy_token(desk, node)
    node.start(JOIN).wait_for("joined https://desk:8080")
    assert desk.sh("millrace run --key @ann.key -- printenv OWN") == "1\n"
    assert desk.sh("millrace result --wait $(millrace submit command command=host -f keys)") == "node\n"
