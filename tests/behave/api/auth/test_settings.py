# SPDX-License-Identifier: Apache-2.0
"""Settings and keys: what a daemon refuses to start with, and whom a gateway answers."""
import hashlib
import json
import os
import socket
import subprocess

import pytest
import requests

from harness import BUILD, free_port
from refused_start import start_refused


@pytest.mark.parametrize("program", ["millrace-api", "millrace-worker"])
def test_unknown_and_malformed_settings_are_refused_by_name(program):
    assert "MILLRACE_PROT is no setting" in start_refused(program, MILLRACE_PROT="1")
    assert "MILLRACE_PORT" in start_refused(program, MILLRACE_PORT="eighty")
    assert "quorum|classic" in start_refused(program, MILLRACE_QUEUE_TYPE="stream")
    assert "MILLRACE_REDIS_URL" in start_refused(program, MILLRACE_REDIS_URL="http://127.0.0.1/")
    assert "write / as %2F" in start_refused(program, MILLRACE_REDIS_URL="redis://ann:xY/Qr=@127.0.0.1:1")
    assert "MILLRACE_AMQP_URL" in start_refused(program, MILLRACE_AMQP_URL="nonsense://x")


def test_unknown_kinds_are_refused():
    for kinds in ("hash,fortune", "hash fortune", "fortune", " hash ,\tfortune\r"):
        assert "names 'fortune'" in start_refused("millrace-worker", MILLRACE_KINDS=kinds)


def first_event(program, *names, **env):
    """What a daemon says first of these events. Its servers are sockets that never answer; it is killed then."""
    clean = {key: value for key, value in os.environ.items() if not key.startswith("MILLRACE_")}
    with socket.create_server(("127.0.0.1", 0)) as broker, socket.create_server(("127.0.0.1", 0)) as store:
        clean["MILLRACE_AMQP_URL"] = f"amqp://a:b@127.0.0.1:{broker.getsockname()[1]}/%2F"
        clean["MILLRACE_REDIS_URL"] = f"redis://127.0.0.1:{store.getsockname()[1]}/0"
        with subprocess.Popen([os.path.join(BUILD, program)], env={**clean, **env}, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE, text=True) as process:
            event = next(event for event in map(json.loads, process.stderr) if event["event"] in (*names, "cannot-start"))
            process.kill()
    return event


@pytest.mark.parametrize("kinds", ["hash,spin", "hash spin", " Hash ,\tspin,\r", "hash\nspin"])
def test_kinds_stand_between_commas_or_blanks(kinds):
    started = first_event("millrace-worker", "worker-started", MILLRACE_KINDS=kinds, MILLRACE_SLOTS="1")
    assert started.get("kinds") == 2, started


ANN = hashlib.sha256(b"secret").hexdigest()


@pytest.mark.parametrize("saved", [
    f"ann:{ANN}  -\n", f"ann: {ANN}\n", f"ann:{ANN} \n  \n", f"  ann:{ANN.upper()}\r\n\r\n# of ann\r\n", f"{ANN}  -\n",
    f"{ANN}  ann.key\n", f"ann:{ANN}\rbob:{ANN}"])
@pytest.mark.parametrize("form", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_key_file_is_read_however_it_was_saved(tmp_path, saved, form):
    (tmp_path / "keys").write_bytes(saved.encode(form))
    started = first_event("millrace-api", "gateway-started", MILLRACE_PORT="0", MILLRACE_API_KEY_FILE=str(tmp_path / "keys"))
    assert started["event"] == "gateway-started", started


def test_a_line_that_is_no_key_is_named(tmp_path):
    (tmp_path / "keys").write_text(f"ann:{ANN}\n\nbob:{ANN[1:]}\n")
    said = start_refused("millrace-api", MILLRACE_API_KEY_FILE=str(tmp_path / "keys"))
    assert "keys, line 3: not NAME:SHA256HEX" in said


def test_a_program_key_with_a_role_that_may_not_send_is_refused(tmp_path):
    (tmp_path / "keys").write_text(f"ann:{ANN}:read\n")
    env = {"MILLRACE_PORT": "0", "MILLRACE_PROGRAM_KEY_FILE": str(tmp_path / "keys")}
    assert "keys, line 1: every key of this file" in str(first_event("millrace-api", "gateway-started", **env))
    env["MILLRACE_API_KEY_FILE"] = env["MILLRACE_PROGRAM_KEY_FILE"]  # as in Kubernetes; roles are enforced then
    assert first_event("millrace-api", "gateway-started", **env)["event"] == "gateway-started"


def test_arguments_are_refused():
    ended = subprocess.run([os.path.join(BUILD, "millrace-api"), "--port=1"], capture_output=True, text=True, timeout=20)
    assert ended.returncode == 2 and "--port=1" in ended.stderr


def test_beyond_loopback_only_with_keys_or_a_word(tmp_path):
    assert "MILLRACE_API_KEY_FILE" in start_refused("millrace-api", MILLRACE_LISTEN="0.0.0.0")
    assert "MILLRACE_API_KEY_FILE" in start_refused("millrace-api", MILLRACE_LISTEN="::")
    assert "no IP address" in start_refused("millrace-api", MILLRACE_LISTEN="localhost.example.com")
    keys = tmp_path / "keys"
    assert "No such file" in start_refused("millrace-api", MILLRACE_API_KEY_FILE=str(keys))
    for content in ("", "# nothing\n", "name-without-hash\n", "name:abc\n", ":" + "0" * 64 + "\n"):
        keys.write_text(content)
        assert "MILLRACE_API_KEY_FILE" in start_refused("millrace-api", MILLRACE_API_KEY_FILE=str(keys))


@pytest.mark.parametrize("keys", [{"MILLRACE_API_KEY_FILE"}, {"MILLRACE_PROGRAM_KEY_FILE", "MILLRACE_INSECURE"}], ids=["api", "programs"])
def test_keys_beyond_loopback_need_tls_or_a_word(tmp_path, keys):
    (tmp_path / "keys").write_text(f"ann:{'0' * 64}:admin\n")
    env = {name: "1" if name == "MILLRACE_INSECURE" else str(tmp_path / "keys") for name in keys}
    env["MILLRACE_LISTEN"] = "192.0.2.1"  # no address of this host, so a start that is allowed ends at the bind
    said = start_refused("millrace-api", **env)
    assert "MILLRACE_TLS_CERT_FILE" in said and "MILLRACE_PLAIN_HTTP=1" in said
    for word in {"MILLRACE_PLAIN_HTTP": "1"}, {"MILLRACE_TRUSTED_PROXIES": "192.0.2.2"}:
        assert "cannot listen" in first_event("millrace-api", **env, **word)["reason"]


def test_keys_guard_every_call_but_the_probes(servers, make_fleet, tmp_path):
    keys = tmp_path / "keys"
    keys.write_text("# two people\nalice:%s\nbob:%s\n" % (hashlib.sha256(b"open sesame").hexdigest(),
                                                          hashlib.sha256(b"swordfish").hexdigest().upper()))
    fleet = make_fleet(servers)
    metrics_port = free_port()
    gateway = fleet.start_gateway(MILLRACE_API_KEY_FILE=keys, MILLRACE_METRICS_PORT=metrics_port)

    def status(method, path, key=None, **more):
        headers = {"Authorization": key} if key else {}
        return requests.request(method, gateway.url + path, headers=headers, timeout=60, **more).status_code

    assert status("GET", "/healthz") == status("GET", "/readyz") == 200
    for key in (None, "Bearer wrong", "Bearer ", "Basic open sesame", "open sesame", "Bearer open sesame "[:-2]):
        assert status("GET", "/stats", key) == 401
        assert status("GET", "/metrics", key) == 401
        assert status("PUT", "/enqueue?iterations=1", key, data=b"x") == 401
        assert status("PUT", "/enqueue?iterations=1", key, data=b"x" * 1000000) == 401
    assert status("GET", "/stats", "Bearer open sesame") == 200
    assert status("PUT", "/enqueue?iterations=1", "bearer swordfish", data=b"x") == 202
    open_metrics = requests.get(f"http://127.0.0.1:{metrics_port}/metrics", timeout=60)
    assert open_metrics.status_code == 200 and "millrace_jobs_accepted_total" in open_metrics.text
    for path, wanted in (("/healthz", 200), ("/readyz", 200), ("/stats", 404)):
        assert requests.get(f"http://127.0.0.1:{metrics_port}{path}", timeout=60).status_code == wanted


def test_a_worker_tries_its_key_at_the_start(servers, make_fleet, tmp_path):
    (tmp_path / "keys").write_text(f"ann:{ANN}\n")
    gateway = make_fleet(servers).start_gateway(MILLRACE_API_KEY_FILE=tmp_path / "keys")
    env = {"MILLRACE_BLOB_URL": gateway.url, "MILLRACE_BLOB_DIR": str(tmp_path / "cache"), "MILLRACE_KINDS": "hash"}
    assert "refuses calls without a key" in start_refused("millrace-worker", **env)
    env["MILLRACE_BLOB_KEY_FILE"] = str(tmp_path / "key")
    (tmp_path / "key").write_text("sesame\n")
    assert "refuses the key in MILLRACE_BLOB_KEY_FILE" in start_refused("millrace-worker", **env)
    (tmp_path / "key").write_text("\n")
    assert "there is no key in this file" in start_refused("millrace-worker", **env)
    for saved in ("secret", "secret \n", "\ufeffsecret\r\n", "\n  secret\nand a note\n"):
        (tmp_path / "key").write_bytes(saved.encode())
        assert first_event("millrace-worker", "worker-started", **env)["event"] == "worker-started", saved


def test_a_worker_tells_a_gateway_that_keeps_no_blobs(servers, make_fleet, tmp_path):
    gateway = make_fleet(servers).start_gateway(MILLRACE_BLOB_DIR="")
    said = start_refused("millrace-worker", MILLRACE_BLOB_URL=gateway.url, MILLRACE_BLOB_DIR=str(tmp_path))
    assert "keeps no blobs" in said


def test_a_taken_port_is_named(servers, make_fleet):
    gateway = make_fleet(servers).start_gateway()
    port = gateway.url.rsplit(":", 1)[1]
    assert f"port {port}" in start_refused("millrace-api", MILLRACE_PORT=port)
