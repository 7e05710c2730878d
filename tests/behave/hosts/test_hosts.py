# SPDX-License-Identifier: Apache-2.0
"""deploy/: a plain host becomes a fleet by the playbook, and its units tolerate what the programs do.

One host that is everything: systemd in a container, RabbitMQ and Redis as Debian starts them. Skipped where no such
container can be made.
"""

import hashlib
import json
import os

import numpy
import pytest
from PIL import Image

import host
import playbook
from harness import IS_SANITIZED, REPOSITORY, eventually
from lacking import LANDLOCK

pytestmark = pytest.mark.part("packages")

ADDRESS = "192.0.2.1"
INVENTORY = """\
[servers]
localhost address={address}
[gateways]
localhost address={address}
[workers]
localhost
[all:vars]
ansible_connection=local
ansible_python_interpreter=/usr/bin/python3
build_here=false
refresh_packages=false
secrets=/root/secrets
commands_file={commands}
grace_seconds=20
staging={staging}
"""
COMMANDS = {"shout": {"argv": ["/usr/bin/tr", "a-z", "A-Z"], "input": "stdin", "output": "stdout"},
            "peek": {"argv": ["/bin/sh", "-c", "cat /proc/[0-9]*/environ /etc/millrace/gateway/tls.pem 2>&1; true"],
                     "input": "stdin", "output": "stdout"}}
CLIENT = (f"MILLRACE_URL=https://{ADDRESS}:8080", "MILLRACE_TLS_GATEWAY_CA_FILE=/root/secrets/tls/authority.pem")


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    reason = "what is installed is no sanitized build" if IS_SANITIZED else host.why_not_here("ansible-playbook")
    if reason:
        pytest.skip(f"no host can be made: {reason}")
    folder = tmp_path_factory.mktemp("host")
    staging, shown = folder / "staging", folder / "shown"
    shown.mkdir()
    playbook.stage(staging)
    (shown / "commands.json").write_text(json.dumps(COMMANDS))
    (shown / "hosts.ini").write_text(INVENTORY.format(address=ADDRESS, staging=staging,
                                                      commands=shown / "commands.json"))
    made = host.Host("head", ADDRESS, str(folder), [os.path.join(REPOSITORY, "deploy"), str(staging), str(shown)])
    made.shown = shown
    try:
        yield made
    finally:
        made.close()


def play(machine, *options):
    """Runs the playbook; how many tasks changed something."""
    limit = ("timeout", 1500)  # unlike the timeout of subprocess, it leaves the output in the failure's message
    said = machine.run("env", "ANSIBLE_PIPELINING=1", *limit, "ansible-playbook", "-i", machine.shown / "hosts.ini",
                       *options, os.path.join(REPOSITORY, "deploy", "hosts", "site.yml"))
    return int(said.rsplit("changed=", 1)[1].split()[0])


def millrace(machine, *words):
    """The client on that host, with the key that the playbook made."""
    return machine.run("env", *CLIENT, "MILLRACE_API_KEY=@/root/secrets/client.key",
                       "millrace", *words, timeout=120).strip()


def main_pid(machine, unit):
    return int(machine.run("systemctl", "show", "--property=MainPID", "--value", unit))


def is_ready(machine):
    return machine.try_run("test", "-e", "/run/millrace-worker/ready").returncode == 0


@pytest.fixture(scope="module")
def fleet(machine):
    # The host has no network, so refresh_packages=false must also hold for old package lists.
    machine.run("touch", "--no-create", "--date=@0", "/var/lib/apt/lists", "/var/lib/apt/periodic/update-success-stamp")
    machine.run("redis-cli", "-n", "5", "set", "of-another-application", "kept")
    machine.run("redis-cli", "config", "rewrite")  # stores that there is no password
    assert play(machine) > 10
    return machine


def test_an_existing_redis_keeps_its_data(fleet):
    password = fleet.run("cat", "/root/secrets/redis").strip()
    assert fleet.run("env", f"REDISCLI_AUTH={password}", "redis-cli", *playbook.REDIS_TLS, "-n", "5", "get",
                     "of-another-application") == "kept\n"


def test_only_tls_is_offered_to_the_network(fleet):
    for port in (5671, 6379, 8080):
        fleet.run("openssl", "s_client", "-connect", f"{ADDRESS}:{port}", "-verify_return_error", "-verify_ip", ADDRESS,
                  "-CAfile", "/root/secrets/tls/authority.pem", input="")
    assert f"{ADDRESS}:5672" not in fleet.run("ss", "-Hltn")


def test_the_workers_key_is_no_admin(fleet):
    refused = fleet.try_run("env", *CLIENT, "MILLRACE_API_KEY=@/root/secrets/worker.key", "millrace", "stats")
    assert refused.returncode and "403" in refused.stderr


def test_the_playbook_changes_nothing_the_second_time(fleet):
    units = ("millrace-api", "millrace-worker", "rabbitmq-server", "redis-server")
    pids = [main_pid(fleet, unit) for unit in units]
    assert all(pids)
    assert play(fleet) == 0
    assert pids == [main_pid(fleet, unit) for unit in units]


def test_the_playbook_restarts_what_an_interrupted_run_has_left_outdated(fleet):
    units = ("millrace-api", "millrace-worker")
    pids = [main_pid(fleet, unit) for unit in units]
    fleet.run("sh", "-c", "cd /usr/local/bin && cp -a millrace-worker new && mv new millrace-worker")
    assert play(fleet) == 1
    assert [main_pid(fleet, unit) == pid for unit, pid in zip(units, pids)] == [True, False]


def test_every_executor_works_inside_the_unit(fleet):
    data = os.urandom(1_000_000)  # beyond a message: by the gateway's /blobs, with the worker's key
    (fleet.shown / "data").write_bytes(data)
    assert millrace(fleet, "hash", fleet.shown / "data", "-n", "1") == hashlib.sha512(data).hexdigest()

    numpy.save(fleet.shown / "A.npy", numpy.eye(300) * 2)
    millrace(fleet, "matmul", fleet.shown / "A.npy", fleet.shown / "A.npy", "-o", "/root/C.npy")
    assert fleet.run("stat", "-c", "%s", "/root/C.npy").strip() == str(128 + 300 * 300 * 8)

    (fleet.shown / "leaves").mkdir()
    Image.frombytes("RGB", (700, 500), os.urandom(700 * 500 * 3)).save(fleet.shown / "leaves" / "leaf.png")
    said = millrace(fleet, "map", "--kind", "image", "--ops", "rotate:90", fleet.shown / "leaves", "/root/turned")
    assert "1 of 1 files done" in said

    (fleet.shown / "words").write_text("leaves")
    shout = millrace(fleet, "submit", "command", "command=shout", "-f", fleet.shown / "words")
    assert millrace(fleet, "wait", shout).endswith("completed")
    assert millrace(fleet, "result", shout) == "LEAVES"
    log = fleet.run("journalctl", "--no-pager", "--unit", "millrace-worker")
    assert "executor-broken" not in log, log


def test_the_broker_tries_a_delayed_message_again_after_five_seconds(fleet):
    setting = "application:get_env(rabbit, dead_letter_worker_publisher_confirm_timeout)."
    assert fleet.run("rabbitmqctl", "eval", setting).strip() == "{ok,5000}"


def test_nobody_comes_in_without_a_secret(fleet):
    assert "NOAUTH" in fleet.run("redis-cli", *playbook.REDIS_TLS, "-h", ADDRESS, "ping")
    assert fleet.try_run("rabbitmqctl", "authenticate_user", "guest", "guest").returncode
    refused = fleet.try_run("env", *CLIENT, "millrace", "stats")
    assert refused.returncode == 3 and "401" in refused.stderr
    for name in ("millrace/common.env", "millrace/keys", "millrace/worker.key", "millrace/gateway/tls.pem",
                 "rabbitmq/millrace.pem", "redis/millrace.pem"):
        assert fleet.run("stat", "-c", "%U %A", f"/etc/{name}").split()[1].endswith("---"), name
    assert fleet.run("ps", "-o", "user=", "-p", main_pid(fleet, "millrace-worker")).strip() == "millrace"


def test_a_listed_program_sees_no_password(fleet):
    (fleet.shown / "nothing").write_text("-")
    peek = millrace(fleet, "submit", "command", "command=peek", "-f", fleet.shown / "nothing")
    assert millrace(fleet, "wait", peek).endswith("completed")
    seen = millrace(fleet, "result", peek)
    assert "HOME=" in seen and "MILLRACE_AMQP_URL" not in seen and "MILLRACE_REDIS_URL" not in seen
    assert "PRIVATE KEY" not in seen


def test_a_stop_lets_the_running_job_finish(fleet):
    job = millrace(fleet, "submit", "spin", "seconds=3")
    eventually(lambda: json.loads(millrace(fleet, "status", job, "--json"))["state"] == "in-progress", deadline=20)
    fleet.run("systemctl", "stop", "millrace-worker", timeout=60)
    record = json.loads(millrace(fleet, "status", job, "--json"))
    assert (record["state"], record["attempt"], record["losses"]) == ("completed", 1, 0)
    assert fleet.run("systemctl", "show", "--property=Result", "--value", "millrace-worker").strip() == "success"
    assert not is_ready(fleet)
    fleet.run("systemctl", "start", "millrace-worker")
    eventually(lambda: is_ready(fleet), deadline=30, what="the worker is back")


def test_what_dies_is_started_again(fleet):
    for unit in ("millrace-api", "millrace-worker"):
        before = main_pid(fleet, unit)
        fleet.run("kill", "-KILL", str(before))
        eventually(lambda: main_pid(fleet, unit) not in (0, before), deadline=20, what=f"{unit} again")
    (fleet.shown / "more").write_bytes(b"leaf")
    assert millrace(fleet, "--patience", "30", "hash", fleet.shown / "more", "-n", "1") == \
        hashlib.sha512(b"leaf").hexdigest()


def test_redis_comes_up_when_its_address_comes_late(fleet):
    """As at a boot. Debian's unit alone gives up for good after five tries."""
    def show(name):
        return fleet.run("systemctl", "show", f"--property={name}", "--value", "redis-server").strip()

    fleet.run("systemctl", "stop", "redis-server")
    fleet.run("ip", "address", "del", f"{ADDRESS}/24", "dev", "lan")
    fleet.try_run("systemctl", "start", "redis-server")
    eventually(lambda: int(show("NRestarts")) > 0, what="a failed start")
    assert show("StartLimitIntervalUSec") == "0"
    fleet.run("ip", "address", "add", f"{ADDRESS}/24", "dev", "lan")
    eventually(lambda: show("ActiveState") == "active", what="redis-server is up")


def test_redis_starts_with_a_torn_file(fleet):
    fleet.run("systemctl", "stop", "redis-server")
    fleet.run("sh", "-c", "truncate -s +600 /var/lib/redis/appendonlydir/*.incr.aof")
    fleet.run("systemctl", "start", "redis-server")
    assert fleet.run("sh", "-c", "cat /var/lib/redis/torn-*") == "\0" * 600


def test_the_playbook_switches_sent_programs_on_and_off(fleet):
    """They run in namespaces, and without the drop-in under Landlock."""
    drop_in = "/etc/systemd/system/millrace-worker.service.d/sent-programs.conf"
    play(fleet, "--extra-vars", "sent_programs=true")
    assert millrace(fleet, "run", "--", "python3", "-c", "import numpy; print(numpy.eye(2).sum())") == "2.0"
    peek = "pwd; cat /etc/millrace/common.env || true"
    assert millrace(fleet, "run", "--go-without", "--", "sh", "-c", peek) == "/job/work"
    pids = [int(millrace(fleet, "run", "--", "sh", "-c", "echo $$")) for _ in range(6)]
    assert max(pids) > 1002, "the unit does not let the sandbox set its pids"

    if LANDLOCK > 0:
        fleet.run("mv", drop_in, "/root/drop-in")
        fleet.run("systemctl", "daemon-reload")
        fleet.run("systemctl", "restart", "millrace-worker")
        code = "import os; os.system('ls /job || ls /var/lib/millrace || echo closed')"
        assert millrace(fleet, "run", "--", "python3", "-c", code) == "closed"
        assert "no-rooms" not in fleet.run("journalctl", "--unit=millrace-worker")
        fleet.run("mv", "/root/drop-in", drop_in)

    play(fleet)
    assert "ENVIRONMENTS" not in fleet.run("cat", "/etc/millrace/common.env")
    assert fleet.try_run("test", "-L", drop_in).returncode == 1
