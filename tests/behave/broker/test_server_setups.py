# SPDX-License-Identifier: Apache-2.0
"""Real-world server setups: a Redis user with few permissions, Redis without persistence, a queue whose leader does not
respond, names with several addresses, URLs with options, gateways on IPv4 and IPv6."""

import contextlib
import re
import socket
import subprocess
import time
import urllib.parse

import pytest
import requests

from harness import eventually, refused
from queue_tools import dead, send


@pytest.fixture
def fleet(make_fleet, standing_servers):
    """A fleet with nothing started. The servers are emptied of jobs, but otherwise stay as the last test left them."""
    standing_servers.empty()
    return make_fleet(standing_servers)


def readyz(fleet):
    return fleet.call("GET", "/readyz").json()


def as_user(servers, name, password):
    """Returns the broker's and Redis's URL with this login."""
    login = f"{urllib.parse.quote(name, safe='')}:{urllib.parse.quote(password, safe='')}@"
    return servers.amqp_url.replace("guest:guest@", login), servers.redis_url.replace("://", "://" + login)


# ---- Redis ------------------------------------------------------------------------------


def test_redis_user_without_channels_gets_an_error_that_names_the_missing_permissions(fleet, standing_servers):
    store = standing_servers.store()
    store.execute_command("ACL", "SETUSER", "mill", "reset", "on", ">pw", "~*", "+@all")
    gateway = fleet.start_gateway(wait=False, MILLRACE_REDIS_URL=as_user(standing_servers, "mill", "pw")[1])
    reason = eventually(lambda: gateway.events("store-down"))[0]["reason"]
    assert "ACL SETUSER its-name +publish &millrace:*" in reason
    refused(fleet.call("PUT", "/enqueue?iterations=1", data=b"x"), 503, "store-down")
    store.execute_command("ACL", "SETUSER", "mill", *reason.split("its-name ")[1].split())
    gateway.wait_ready()
    fleet.start_worker()
    job = fleet.submit("spin", seconds=1)
    assert fleet.call("GET", f"/jobs/{job}?wait=30").json()["state"] == "completed"


@pytest.mark.not_core
def test_redis_that_begins_to_evict_causes_a_warning_and_gets_no_job_when_nearly_full(fleet, standing_servers):
    store, gateway = standing_servers.store(), fleet.start_gateway()
    try:
        store.config_set("maxmemory", "10gb", "maxmemory-policy", "allkeys-lru")
        eventually(lambda: readyz(fleet).get("warnings") == ["store-evicts"], deadline=30)
        job = fleet.submit_hash(b"x")
        store.setrange("filler", 50_000_000, "x")  # so that 5 % are more than the use varies
        store.config_set("maxmemory", int(store.info("memory")["used_memory"] * 1.05))
        eventually(lambda: readyz(fleet)["warnings"] == ["store-evicts", "store-nearly-full"], deadline=30)
        refused(fleet.call("PUT", "/enqueue?iterations=1", data=b"y"), 503, "store-full", "noeviction")
        assert fleet.job(job)["state"] == "pending"
        store.config_set("maxmemory-policy", "noeviction")
        eventually(lambda: readyz(fleet)["warnings"] == ["store-nearly-full"], deadline=30)
        fleet.submit_hash(b"y")
    finally:
        store.config_set("maxmemory", 0, "maxmemory-policy", "noeviction")
        store.delete("filler")
    assert len(gateway.events("store-evicts")) == 1


@pytest.mark.not_core
def test_nearly_full_redis_causes_a_warning_before_submits_fail(fleet, standing_servers):
    store = standing_servers.store()
    used = store.info("memory")["used_memory"]
    try:
        store.config_set("maxmemory-policy", "noeviction")
        for limit, warning in ((int(used * 1.07), "store-nearly-full"), (used // 2, "store-full")):
            store.config_set("maxmemory", limit)
            gateway = fleet.start_gateway()
            assert gateway.events("store-nearly-full")
            answer = fleet.call("GET", "/readyz", gateway)
            assert answer.status_code == 200 and answer.json()["warnings"] == [warning]
        refused(fleet.call("PUT", "/enqueue?iterations=1", gateway, data=b"x"), 503, "store-full")
    finally:
        store.config_set("maxmemory", 0)
    eventually(lambda: "warnings" not in fleet.call("GET", "/readyz", gateway).json(), deadline=30)


# ---- RabbitMQ ---------------------------------------------------------------------------


@contextlib.contextmanager
def suspended_leader(servers, queue):
    """Suspends the queue's leader, which then behaves as if it had lost its quorum."""
    process = f"whereis('%2F_{queue}')"
    servers.rabbitmq.ctl("eval", f"sys:suspend({process}).")
    try:
        yield
    finally:
        servers.rabbitmq.ctl("eval", f"sys:resume({process}).")


def slow_confirms(fleet):
    """The number of submits that have waited for the broker for more than a second."""
    text = fleet.call("GET", "/metrics").text
    buckets = dict(re.findall(r'^millrace_confirm_seconds_bucket{le="(.+)"} (\d+)$', text, re.MULTILINE))
    return int(buckets["+Inf"]) - int(buckets["1"])


@pytest.mark.not_core
def test_only_one_submit_waits_for_a_queue_that_does_not_confirm(fleet, standing_servers):
    fleet.start_gateway(MILLRACE_CONFIRM_DEADLINE_MS=5000)
    jobs = [fleet.submit_alone(b"%d" % i) for i in range(3)]
    with suspended_leader(standing_servers, "millrace.hash"):
        report = fleet.call("GET", "/audit").json()  # the broker reports such a queue as empty
        assert report["ok"] and report["kinds"]["hash"]["messages"] is None, report
        assert report["unchecked"] == ["messages of hash: their queue does not answer"]
        started, before = time.monotonic(), slow_confirms(fleet)
        for i in range(10):
            answer = fleet.call("PUT", "/enqueue?iterations=1&deadline=600", data=b"later %d" % i)
            assert (answer.status_code, answer.json()["held"]) == (202, "outbox")
            jobs.append(answer.json()["id"])
        # After the deadline of 5 s the gateway avoids the queue for 5 s; then one more submit may try it.
        assert 1 <= slow_confirms(fleet) - before <= 1 + (time.monotonic() - started) // 10
        assert readyz(fleet) == {"ready": True, "accepts_by": "outbox", "unconfirmed": ["hash"],
                                 "no_worker_for": ["hash"]}
        assert "held" not in fleet.call("POST", "/jobs/spin?seconds=0").json()
    eventually(lambda: readyz(fleet) == {"ready": True, "accepts_by": "broker", "no_worker_for": ["hash", "spin"]},
               deadline=30)
    fleet.start_worker()
    for job in jobs:
        assert fleet.wait_end(job, 60)["state"] == "completed"
    assert [event["event"] for event in fleet.events("queue-unconfirmed", "queue-confirmed", kind="hash")] == \
        ["queue-unconfirmed", "queue-confirmed"]


@pytest.mark.not_core
def test_unconfirmed_mark_expires_without_further_submits(fleet, standing_servers):
    fleet.start_gateway(MILLRACE_CONFIRM_DEADLINE_MS=500)
    with suspended_leader(standing_servers, "millrace.hash"):
        fleet.call("DELETE", f"/jobs/{fleet.submit_alone(b'x')}")  # empties the outbox, as another gateway might
        assert readyz(fleet)["unconfirmed"] == ["hash"]
    eventually(lambda: readyz(fleet)["accepts_by"] == "broker", deadline=60)


@pytest.mark.not_core
def test_unresponsive_dead_queue_is_not_reported_as_empty(fleet, standing_servers):
    fleet.start_gateway()
    with standing_servers.amqp() as connection:
        id = send(connection.channel(), "millrace.dead")
    with suspended_leader(standing_servers, "millrace.dead"):
        refused(fleet.call("GET", "/dead"), 503, "broker-away")
    found = eventually(lambda: dead(fleet), deadline=30)
    assert [letter["id"] for letter in found["dead"]] == [id] and found["count"] == 1


@pytest.mark.not_core
def test_amqp_url_accepts_what_other_clients_accept(fleet, standing_servers):
    """The URL has a non-ASCII user name, a password as long as a token, and options."""
    name, password = "jürgen@mill", "p/ä:" + "t0ken." * 500
    standing_servers.rabbitmq.ctl("add_user", name, password)
    standing_servers.rabbitmq.ctl("set_permissions", name, ".*", ".*", ".*")
    url = as_user(standing_servers, name, password)[0]
    fleet.start_gateway(MILLRACE_AMQP_URL=url + "?heartbeat=7&connection_timeout=3000&channel_max=100")
    assert f"{name}\t7" in standing_servers.rabbitmq.ctl("list_connections", "user", "timeout")


# ---- addresses --------------------------------------------------------------------------


@pytest.mark.not_core
def test_next_address_of_a_name_is_tried_when_one_does_not_respond(fleet, standing_servers, tmp_path):
    if subprocess.run(["unshare", "--mount", "true"], check=False, capture_output=True).returncode:
        pytest.skip("no mount namespace can be made here")
    hosts = tmp_path / "hosts"
    hosts.write_text("::1 servers.example\n127.0.0.1 servers.example\n")
    within = ["unshare", "--mount", "sh", "-c", f"mount --bind '{hosts}' /etc/hosts && exec \"$@\"", "sh"]
    urls = [url.replace("127.0.0.1", "servers.example")
            for url in (standing_servers.amqp_url + "?connection_timeout=1000", standing_servers.redis_url)]
    with contextlib.ExitStack() as stack:
        for port in (standing_servers.amqp_port, standing_servers.redis_port):
            stack.enter_context(socket.create_server(("::1", port), family=socket.AF_INET6))  # accepts, never responds
        gateway = fleet.start_gateway(within=within, MILLRACE_AMQP_URL=urls[0], MILLRACE_REDIS_URL=urls[1])
        assert gateway.events("broker-connection-lost", address="::1")
        assert gateway.events("store-up", ip="127.0.0.1")
    fleet.submit_hash(b"x")


def test_listen_on_all_addresses_covers_ipv4_and_ipv6_and_localhost_is_loopback(fleet):
    gateway = fleet.start_gateway(wait=False, MILLRACE_LISTEN="::", MILLRACE_INSECURE=1)
    port = gateway.url.rsplit(":", 1)[1]
    for host in ("127.0.0.1", "[::1]"):
        eventually(lambda host=host: requests.get(f"http://{host}:{port}/healthz", timeout=10).status_code == 200)
    assert gateway.events("open-to-anyone", address="::")
    assert fleet.start_gateway(MILLRACE_LISTEN="localhost").url.startswith("http://localhost:")
