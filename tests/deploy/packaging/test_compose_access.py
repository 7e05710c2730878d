# SPDX-License-Identifier: Apache-2.0
"""Who gets into the fleet of compose.yaml. Compose resolves the files, and the services' entry points start the real
programs. There is no engine, so the containers' paths and addresses are replaced by the test's."""

import hashlib
import os
import shutil
import subprocess

import pika
import pytest
import redis
import requests
import yaml

from fleet.process import Program
from harness import Running, Server, Servers, eventually, free_port
from manifests import ROOT

pytestmark = pytest.mark.skipif(not shutil.which("docker-compose"), reason="docker-compose is not installed")
BUCKETS = ("docker/buckets.yaml", "docker/blob-bucket.yaml")


def config(files, variables):
    options = [f"--file={file}" for file in ("compose.yaml", *files)]
    words = [shutil.which("docker-compose"), "--env-file=/dev/null", "--profile=*", *options, "config"]
    return subprocess.run(words, cwd=ROOT, env=variables, capture_output=True, text=True, check=False)


class Compose:
    """One `docker compose up`. Those with the same folder share the volume `secrets`."""

    def __init__(self, folder, *files, **variables):
        self.secrets = folder / "secrets"
        self.secrets.mkdir(exist_ok=True)
        done = config(files, variables)
        assert not done.returncode, done.stderr
        text = done.stdout.replace("$$", "$")
        for inside, here in (
            ("/run/millrace", self.secrets),
            ("/etc/millrace/keys.d", variables.get("PROGRAM_KEYS_DIR")),
            ("/etc/millrace/environments.json", ROOT / "docker/environments.json"),
            ("/opt/millrace/redis-repair", ROOT / "launcher/fleet/redis-repair"),
            (" /data ", f" {folder} "),
        ):
            text = text.replace(inside, str(here))
        project = yaml.safe_load(text)
        self.services, self.configs = project["services"], project["configs"]

    def env(self, service):
        return {name: value for name, value in self.services[service]["environment"].items() if value is not None}

    def run(self, service, **env):
        words, env = self.services[service]["entrypoint"], {"PATH": os.defpath, **self.env(service), **env}
        return subprocess.run(words, env=env, capture_output=True, text=True, check=False)

    def launch(self, service):
        """The arguments of Fleet.start_gateway or start_worker."""
        within = self.services[service]["entrypoint"][:-1]
        return {"within": within, "MILLRACE_AMQP_URL": "", "MILLRACE_REDIS_URL": "", **self.env(service)}


def start_store(compose, folder, port):
    store = compose.services["store"]
    argv = [*store["entrypoint"], *store["command"], "--dir", str(folder), "--bind", "127.0.0.1", "--port", str(port)]
    probe = f"{store['healthcheck']['test'][1].replace('ping', f'-p {port} ping')} | grep -q PONG"
    program = Program("redis", argv, {"PATH": os.environ["PATH"]}, str(folder / "redis.log"))
    return Server(program, lambda: not subprocess.call(["sh", "-c", probe]))


@pytest.fixture(scope="module")
def stack(tmp_path_factory):
    """Compose's servers, with .folder for Compose. The broker has data from when its password was a fixed one."""
    folder = tmp_path_factory.mktemp("compose")
    compose = Compose(folder)
    assert not compose.run("secrets").returncode
    servers = Servers(password="inside-only")
    servers.folder, servers.store_port = folder, free_port()
    store = start_store(compose, folder, servers.store_port)
    try:
        (folder / "rabbitmq.conf").write_text(compose.configs["broker"]["content"])
        servers.rabbitmq.program.env["RABBITMQ_CONFIG_FILE"] = str(folder / "rabbitmq.conf")
        servers.rabbitmq.sigterm()
        servers.rabbitmq.wait(120)
        servers.rabbitmq.start()
        servers.rabbitmq.wait_ready(180)
        store.wait_ready()
        for file in compose.secrets.iterdir():
            text = file.read_text().replace("broker:5672", f"127.0.0.1:{servers.amqp_port}")
            file.write_text(text.replace("store:6379", f"127.0.0.1:{servers.store_port}"))
        yield servers
    finally:
        store.process.kill()
        servers.close()


@pytest.fixture
def folder(stack, tmp_path):
    """With a copy of the volume."""
    shutil.copytree(stack.folder / "secrets", tmp_path / "secrets")
    return tmp_path


def test_the_servers_refuse_other_users_of_the_machine(stack):
    with pytest.raises(redis.AuthenticationError):
        redis.Redis("127.0.0.1", stack.store_port).ping()
    for login in ("millrace", "inside-only"), ("guest", "guest"):
        address = pika.ConnectionParameters("127.0.0.1", stack.amqp_port, credentials=pika.PlainCredentials(*login))
        with pytest.raises(pika.exceptions.ProbableAuthenticationError):
            pika.BlockingConnection(address)


def test_each_fleet_has_its_own_password_and_keeps_it(stack, tmp_path):
    compose, passwords = Compose(tmp_path), set()
    for _ in range(2):
        assert not compose.run("secrets").returncode
        passwords.add((compose.secrets / "password").read_text())
    assert len(passwords) == 1
    assert (stack.folder / "secrets/password").read_text() not in passwords


@pytest.mark.skipif(not shutil.which("prometheus-redis-exporter"), reason="prometheus-redis-exporter is not installed")
def test_the_exporter_has_the_password(stack, folder):
    address = f"127.0.0.1:{free_port()}"
    env = Compose(folder).env("store-numbers") | {"REDIS_ADDR": f"redis://127.0.0.1:{stack.store_port}"}
    argv = [shutil.which("prometheus-redis-exporter"), f"--web.listen-address={address}"]
    exporter = Running(Program("exporter", argv, env, str(folder / "exporter.log")))
    try:
        eventually(lambda: "\nredis_up 1\n" in requests.get(f"http://{address}/metrics", timeout=60).text, deadline=60)
    finally:
        exporter.process.kill()


def start_gateway(fleet, compose):
    assert not compose.run("secrets").returncode
    return fleet.start_gateway(**compose.launch("api") | {"MILLRACE_METRICS_PORT": free_port()})


def test_built_in_kinds_need_no_key(stack, folder, make_fleet):
    fleet, compose = make_fleet(stack), Compose(folder)
    start_gateway(fleet, compose)
    fleet.start_worker(**compose.launch("worker"))
    assert fleet.wait_end(fleet.submit("hash", b"grain", iterations=1), deadline=60)["state"] == "completed"


def test_with_programs_every_call_needs_a_key_and_workers_have_one_for_blobs(stack, folder, make_fleet):
    hashes = [hashlib.sha256(key).hexdigest() for key in (b"mine", b"theirs")]
    (folder / "keys").write_text("me:{}\nworker:{}:worker\n".format(*hashes))
    fleet = make_fleet(stack)
    assert "--role worker" in Compose(folder, *BUCKETS, **with_bucket(folder)).run("secrets").stderr
    with_key = Compose(folder, *BUCKETS, **with_bucket(folder), WORKER_KEY="theirs")
    assert not with_key.run("secrets").returncode
    gateway = start_gateway(fleet, Compose(folder, PROGRAM_KEYS_DIR=folder))
    assert fleet.call("GET", "/jobs").status_code == 401
    assert fleet.call("GET", "/environments", headers={"Authorization": "Bearer mine"}).json()["environments"]

    (folder / "cache").mkdir()
    own = {"MILLRACE_BLOB_URL": gateway.url, "MILLRACE_GATEWAY_URL": "", "MILLRACE_BLOB_DIR": folder / "cache"}
    fleet.start_worker(**with_key.launch("worker") | own | {"TMPDIR": folder})
    key = {"Authorization": "Bearer mine"}
    job = fleet.submit("hash", bytes(2 << 20), headers=key, iterations=1)
    eventually(lambda: fleet.call("GET", f"/jobs/{job}", headers=key).json()["state"] == "completed", deadline=60)


def with_bucket(folder):
    return {"PROGRAM_KEYS_DIR": folder, "MILLRACE_BLOB_BUCKET": "s3://blobs/"}


def test_a_start_that_would_open_programs_or_their_results_is_refused(tmp_path):
    plain = Compose(tmp_path)
    for setting in "MILLRACE_COMMANDS_FILE", "MILLRACE_ENVIRONMENTS_FILE":  # of an override file
        assert "set PROGRAM_KEYS_DIR" in plain.run("api", **{setting: "/list.json"}).stderr
    assert not Compose(tmp_path, PROGRAM_KEYS_DIR=tmp_path).run("secrets").returncode
    for service in "secrets", "api":
        refused = plain.run(service)
        assert refused.returncode == 1
        assert "set PROGRAM_KEYS_DIR" in refused.stderr


@pytest.mark.parametrize(
    ("single", "variable", "setting", "name"),
    [
        ("PROGRAM_KEYS", "PROGRAM_KEYS_DIR", "MILLRACE_API_KEY_FILE", "keys"),
        ("BUCKETS_FILE", "BUCKETS_DIR", "MILLRACE_BUCKETS_FILE", "buckets.json"),
    ],
)
def test_the_gateways_get_a_folder_and_no_single_file(single, variable, setting, name):
    api = yaml.safe_load(config(BUCKETS[:1], {variable: "/srv/mine"}).stdout)["services"]["api"]
    (target,) = (one["target"] for one in api["volumes"] if one["source"] == "/srv/mine")
    assert api["environment"][setting] == f"{target}/{name}"
    assert api["environment"]["MILLRACE_PLAIN_HTTP"] == "1"
    refused = config(BUCKETS[:1], {single: "/srv/mine/file"})
    assert refused.returncode
    assert f"set {variable}" in refused.stderr
