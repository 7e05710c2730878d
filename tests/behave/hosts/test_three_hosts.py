# SPDX-License-Identifier: Apache-2.0
"""The playbook's three Redis nodes, on three hosts with systemd. Runs are expensive, so the tests share the hosts.
All but the last two leave three nodes with first_job.
tests/deploy/kubernetes/test_redis_node.py has the rules for the roles."""

import concurrent.futures
import contextlib
import os
import threading

import pytest
import requests

import backup_page
import host
import playbook
from harness import IS_SANITIZED, eventually
from playbook import REDIS_TLS, assert_completed, assert_refused, call, submit

pytestmark = pytest.mark.part("systems")

NODES = tuple(playbook.ADDRESSES)
LOG = "/var/log/redis/redis-server.log"
START_TIME = ("show", "--value", "--property=ExecMainStartTimestampMonotonic")
GUARD = {"min-replicas-to-write": "1", "min-replicas-max-lag": "2", "appendfsync": "everysec"}


@contextlib.contextmanager
def losing_nothing(site, tolerated=()):
    """Submits jobs during the block. All must be accepted and complete, and first_job must still be known.
    tolerated: exceptions of a submit that do not count."""
    jobs, ended = [site.first_job, submit(site)], threading.Event()

    def keep_submitting():
        while not ended.wait(0.25):
            with contextlib.suppress(*tolerated):
                jobs.append(submit(site))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(keep_submitting)
        try:
            yield
        finally:
            ended.set()
    load.result()
    assert_completed(site, *jobs, submit(site))


def redis(site, name, *words):
    node, password = site.hosts[name], f"REDISCLI_AUTH={site.secret('redis')}"
    return node.try_run("env", password, "redis-cli", *REDIS_TLS, "-h", node.address, *words).stdout.split()


def settled_primary(site, names=NODES):
    """Waits until one of these nodes is the primary and the others can replace it. All must have the guard."""
    def find():
        roles = {name: redis(site, name, "role") for name in names}
        primaries = [name for name in names if roles[name][:1] == ["master"]]
        assert len(primaries) == 1, roles
        for name in names:
            assert name in primaries or roles[name][1:4] == [playbook.ADDRESSES[primaries[0]], "6379", "connected"]
            site.hosts[name].run("redis-node", "ready")
        return primaries[0]

    primary = eventually(find, deadline=90, every=0.5, what="a primary with its replicas")
    for name in names:
        assert {setting: redis(site, name, "config", "get", setting)[1] for setting in GUARD} == GUARD
    return primary


def systemctl(site, name, *words):
    return site.hosts[name].run("systemctl", *words, "redis-server", timeout=300).strip()


def start_times(site):
    return {name: int(systemctl(site, name, *START_TIME)) for name in NODES}


def move_primary_from_head(site):
    if settled_primary(site) == "head":
        systemctl(site, "head", "restart")
    primary = settled_primary(site)
    assert primary != "head"
    return primary


def reinstall_redis(site, name):
    systemctl(site, name, "stop")
    site.hosts[name].run("sh", "-ec", """rm -rf /var/lib/redis/* /etc/systemd/system/redis-server.service.d
        sed -i '/BEGIN millrace/,/END millrace/d' /etc/redis/redis.conf; systemctl daemon-reload""")
    systemctl(site, name, "start")


def back_up_and_restore(site, names):
    """Runs the commands of the manual, up to the playbook. Returns the check for after the playbook."""
    (save,), (stop, restore_redis, restore_blobs) = map(backup_page.scripts, ("Back up hosts", "Restore hosts"))
    head, list_blobs = site.hosts["head"], "sha256sum /var/lib/millrace/blobs/??/*"
    saved = submit(site, os.urandom(1_000_000))
    assert_completed(site, saved)
    blobs = head.run("sh", "-c", list_blobs)
    head.run("bash", "-ec", f"cd /root; rm -f ./*.gz\n{save}")
    later = submit(site)
    assert_completed(site, later)
    archive = head.run("sh", "-c", "cd /root; tar -c ./*.gz | base64")
    for name in names:
        site.hosts[name].run("bash", "-ec", f"cd /root; base64 -d | tar -x\n{stop}", input=archive)
    for name in names:
        site.hosts[name].run("bash", "-ec", f"cd /root\n{restore_redis}")
    head.run("bash", "-ec", f"cd /root; rm /var/lib/millrace/blobs/??/*\n{restore_blobs}")
    assert head.run("sh", "-c", list_blobs) == blobs

    def check():
        assert_completed(site, site.first_job, saved, submit(site))
        assert call(site, "GET", f"/jobs/{later}").status_code == 404

    return check


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """A fleet that completed first_job on a single Redis, and then got three nodes."""
    reason = "a sanitized build is not installed" if IS_SANITIZED else host.why_not_here("ansible-playbook")
    if reason:
        pytest.skip(f"no host can be made: {reason}")
    with contextlib.closing(playbook.Site(tmp_path_factory.mktemp("site"))) as made:
        for name in NODES:
            made.boot(name)
        made.play(nodes=())
        grow(made)
        yield made


def grow(site):
    site.first_job = submit(site)
    assert_completed(site, site.first_job)
    site.hosts["head"].run("tee", "/etc/host.conf", input="multi off\n")
    site.hosts["head"].run("install", "-D", "/etc/hosts", "/etc/cloud/templates/hosts.debian.tmpl")
    with losing_nothing(site, tolerated=[requests.ConnectionError]):  # the only gateway restarts
        site.play()


def test_a_single_redis_becomes_three_with_its_data_after_the_programs_restart(site):
    head = site.hosts["head"]
    settled_primary(site)
    assert_completed(site, site.first_job, submit(site))
    for unit in ("millrace-api", "millrace-worker"):
        started = head.run("systemctl", *START_TIME, unit)
        assert int(started) < min(start_times(site).values())
    for name, address in playbook.ADDRESSES.items():
        assert address in head.run("getent", "ahosts", "millrace-redis")
        assert address in head.run("cat", "/etc/cloud/templates/hosts.debian.tmpl")
        assert redis(site, name, "-p", 26379, "sentinel", "ckquorum", "millrace")[:2] == ["OK", "3"]
        for port in (6379, 26379):
            assert "NOAUTH" in head.run("redis-cli", *REDIS_TLS, "-h", address, "-p", port, "ping")


def test_a_second_run_keeps_the_roles_and_changes_nothing(site):
    before = move_primary_from_head(site), start_times(site)
    assert site.play() == 0
    assert (settled_primary(site), start_times(site)) == before


@pytest.mark.parametrize(("nodes", "options", "message"), [
    ((), [], "Put the group millrace_redis back"),
    (NODES[:2], [], "must have three hosts"),
    (NODES, ["--extra-vars=address=head"], "its own address=IP"),
    (NODES, ["--extra-vars=redis_replicas=2"], "must be 1 or 3"),
    (NODES, ["--extra-vars=redis_replicas=1", "--limit=head,left"], "needs all three hosts")])
def test_a_wrong_inventory_is_refused_before_any_change(site, nodes, options, message):
    assert_refused(site.try_play(*options, nodes=nodes), message)


@pytest.mark.parametrize(("port", "message"), [(26379, "the Sentinel on left"), (6379, "192.0.2.2:6379")])
def test_a_blocked_port_fails_the_run(site, port, message):
    if settled_primary(site) != "head":  # so that the rule does not cut replication
        systemctl(site, settled_primary(site), "restart")
    rule = ("to", playbook.ADDRESSES["left"], "ipproto", "tcp", "dport", port, "prohibit")
    site.hosts["head"].run("ip", "rule", "add", *rule)
    try:
        assert_refused(site.try_play("--tags=redis"), f"head cannot reach {message}")
    finally:
        site.hosts["head"].run("ip", "rule", "del", *rule)


def test_a_killed_primary_is_replaced(site):
    killed = settled_primary(site)
    with losing_nothing(site):
        systemctl(site, killed, "kill", "--signal=KILL")
        assert settled_primary(site) != killed


def test_a_primary_hands_over_at_shutdown_and_a_new_host_joins(site):
    name = move_primary_from_head(site)
    with losing_nothing(site):
        before = site.hosts["head"].run("grep", "-c", "", LOG).strip()
        site.hosts[name].try_run("systemctl", "poweroff")
        assert settled_primary(site, set(NODES) - {name}) == "head"
        assert "Failover request received" in site.hosts["head"].run("tail", f"-n+{before}", LOG)
        site.boot(name)
        site.hosts[name].run("redis-cli", "set", "of-another-application", "1")
        assert_refused(site.try_play(), "has a Redis in use")
        site.hosts[name].run("redis-cli", "flushall")
        for node in site.hosts.values():  # the same run restarts the other two in turn
            node.run("tee", "--append", "/etc/redis/redis.conf", input="maxclients 5000\n")
        site.play("--tags=redis")
    settled_primary(site)
    assert [redis(site, each, "config", "get", "maxclients")[1] for each in NODES] == ["5000"] * 3


def test_a_reinstalled_first_node_and_a_new_password_keep_the_data(site):
    reinstall_redis(site, "head")
    (site.folder / "secrets" / "redis").unlink()
    site.play()
    assert settled_primary(site) != "head"
    assert_completed(site, site.first_job, submit(site))


def test_three_nodes_keep_their_data_when_tls_is_switched_off_and_on(site):
    move_primary_from_head(site)
    site.play("--extra-vars=tls=false")
    assert "NOAUTH" in site.hosts["head"].run("redis-cli", "-h", playbook.ADDRESSES["left"], "-p", 26379, "ping")
    site.play("--extra-vars=tls=true")
    settled_primary(site)
    assert_completed(site, site.first_job, submit(site))


def test_a_backup_of_three_nodes_is_restored(site):
    move_primary_from_head(site)
    check = back_up_and_restore(site, NODES)
    site.play()
    settled_primary(site)
    check()


def test_going_back_to_one_node_keeps_the_data_of_the_primary_and_its_backup_is_restored(site):
    move_primary_from_head(site)
    with losing_nothing(site):
        site.play("--tags=redis", "--extra-vars=redis_replicas=1")
    assert not any(redis(site, name, "-p", 26379, "ping") for name in NODES)
    assert redis(site, "head", "config", "get", "appendfsync")[1] == "always"
    for name in NODES[1:]:
        assert systemctl(site, name, "show", "--value", "--property=UnitFileState") == "disabled"
        systemctl(site, name, "start")
        assert not redis(site, name, "ping") and site.hosts[name].run("redis-cli", "dbsize").strip() == "0"

    assert_refused(site.try_play("--limit=head,left"), "has not upgraded right")

    check = back_up_and_restore(site, ["head"])
    site.play(nodes=())
    check()
    assert "millrace-redis" not in site.hosts["head"].run("cat", "/etc/hosts", "/etc/millrace/common.env")


def test_three_new_nodes_choose_a_primary(site):
    for name in NODES:
        reinstall_redis(site, name)
    site.play()
    settled_primary(site)
    assert_completed(site, submit(site))
