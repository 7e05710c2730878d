# SPDX-License-Identifier: Apache-2.0
"""deploy/keys against a real API server. test_programs.py gives its key files to a real gateway."""

import base64
import hashlib
import itertools
import shutil
import subprocess

import pytest
import yaml

from api_server import pod_of
from manifests import ROOT, build

NUMBERS = itertools.count()
SECRET = "millrace-api-keys"


def checksum(key):
    return hashlib.sha256(key.encode()).hexdigest()


class Keys:
    """A new namespace with a secret, and deploy/keys for it."""

    def __init__(self, server):
        self.server, self.namespace = server, f"keys-{next(NUMBERS)}"
        server.kubectl("create", "namespace", self.namespace)
        self.store(keys=f"client:{checksum('admin key')}\n", client="admin key")

    def __call__(self, *words, **options):
        return self.server.run(ROOT / "deploy/keys", "-n", self.namespace, *words, **options)

    def store(self, **fields):
        data = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
        metadata = {"name": SECRET, "namespace": self.namespace}
        self.server.apply({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data})

    def fields(self):
        data = self.server.get(self.namespace, "secret", SECRET)["data"]
        return {name: base64.b64decode(text).decode() for name, text in data.items()}

    def refuses(self, *words):
        """Returns the error, after checking that nothing has changed."""
        before = self.fields()
        ended = self(*words, check=False)
        assert ended.returncode == 1
        assert not ended.stdout
        assert self.fields() == before
        return ended.stderr

    def add_gateway(self, component):
        """Creates the gateways' Deployment of the laptop overlay with a component, and returns it."""
        objects = yaml.safe_load_all(build("local", [ROOT / "k8s/components" / component]).stdout)
        named = {(one["kind"], one["metadata"]["name"]): one for one in objects}
        gateway = named["Deployment", "millrace-api"]
        gateway["metadata"]["namespace"] = self.namespace
        self.server.apply(gateway, *(one for one in named.values() if one["kind"] == "PriorityClass"))
        return gateway


@pytest.fixture
def keys(api_server):
    return Keys(api_server)


def before_kubectl(folder, command, server):
    """An environment in which each call of kubectl first runs a shell command, with $real for the real one."""
    program = folder / "kubectl"
    program.write_text(f'#!/bin/sh\nreal={shutil.which("kubectl")}\n{command}\nexec "$real" "$@"\n')
    program.chmod(0o755)
    return {"PATH": f"{folder}:{server.env['PATH']}"}


def test_a_key_is_added_listed_and_revoked(keys, tmp_path):
    before = keys.fields()
    env = before_kubectl(tmp_path, f'echo "$*" >>{tmp_path}/calls', keys.server)
    added = keys("add", "ann", "--expires", "2999-12-31", env=env)
    key = added.stdout.strip()
    assert len(key) == 48
    assert key not in added.stderr + (tmp_path / "calls").read_text()
    assert keys.fields() == before | {"keys": f"{before['keys']}ann:{checksum(key)}:submit:expires=2999-12-31\n"}
    rows = [row.split() for row in keys("list").stdout.splitlines()]
    assert rows == [["NAME", "ROLE", "OPTIONS"], ["client", "admin"], ["ann", "submit", "expires=2999-12-31"]]
    assert "has a key already" in keys.refuses("add", "ann")
    assert "no key is named an;" in keys.refuses("revoke", "an")
    keys("revoke", "ann")
    assert keys.fields() == before


def test_revoking_removes_every_line_of_the_key_and_no_other(keys):
    kept = f"# ann left\nanna:{checksum('a')}:submit\r\n\nroot:{checksum('b')}\n"
    one, other = checksum("c"), checksum("d")
    keys.store(keys=f"ann:{one.upper()}\n{kept}{other}  ann:submit\n{one}  -")
    keys("revoke", "ann")
    assert keys.fields()["keys"] == kept


@pytest.mark.parametrize(
    "words",
    [("keys", "add", "ann"), ("keys", "revoke", "old"), ("secrets", "--worker-key")],
    ids=["add", "revoke", "worker-key"],
)
def test_a_change_between_reading_and_writing_is_kept(keys, tmp_path, words):
    keys("add", "old")
    other = f"{ROOT}/deploy/keys -n {keys.namespace} add bob >{tmp_path}/bob"
    env = before_kubectl(tmp_path, f'[ "$3" != patch ] || [ -e {tmp_path}/bob ] || {other}', keys.server)
    place = ["-n", keys.namespace] if words[0] == "keys" else [keys.namespace]
    keys.server.run(ROOT / "deploy" / words[0], *words[1:], *place, env=env)
    lines = keys.fields()["keys"].splitlines()
    assert f"bob:{checksum((tmp_path / 'bob').read_text().strip())}:submit" in lines
    wanted = {"ann": ["old", "bob", "ann"], "old": ["bob"], "--worker-key": ["old", "bob", "millrace-worker"]}
    assert [line.split(":")[0] for line in lines[1:]] == wanted[words[-1]]


def test_keys_that_the_fleet_uses_are_replaced_but_not_revoked(keys):
    keys.server.run(ROOT / "deploy/secrets", "--worker-key", keys.namespace)
    assert "deploy/keys replace client" in keys.refuses("revoke", "client")
    assert "deploy/keys replace millrace-worker" in keys.refuses("revoke", "millrace-worker")
    client = keys("replace", "client").stdout.strip()
    replaced = keys("replace", "millrace-worker")
    worker = replaced.stdout.strip()
    assert "rollout restart" in replaced.stderr
    lines = f"client:{checksum(client)}:admin:idempotency=shared\nmillrace-worker:{checksum(worker)}:worker\n"
    assert keys.fields() == {"client": client, "worker": worker, "keys": lines}


def test_the_last_valid_admin_stays(keys):
    keys.store(keys=f"root:{checksum('a')}\nold:{checksum('b')}:admin:expires=2020-01-01\n")
    assert "last admin" in keys.refuses("revoke", "root")
    keys("add", "new", "--role", "admin")
    keys("revoke", "root")


@pytest.mark.parametrize(
    ("text", "verb", "error"),
    [
        (f"ann:{'0' * 64}:submit\n", "revoke", "last key"),
        (f"ann:{'0' * 64}:submit\nann:{'1' * 64}:read\n", "replace", "differ in their rights"),
        (f"ann:{'0' * 64}\nbob:123\n", "revoke", "line 2 "),
        (f"ann:{'0' * 64}:sumbit\n", "revoke", "line 1 "),
        ("a\0n\0n\0", "revoke", "not UTF-8"),
    ],
    ids=["last", "rights", "hash", "role", "utf-16"],
)
def test_a_change_that_could_not_work_is_refused(keys, text, verb, error):
    keys.store(keys=text)
    assert error in keys.refuses(verb, "ann")


@pytest.mark.parametrize(("old", "name", "new"), [
    ("ann lee:{}  ann.key # since May", "ann_lee", "ann lee:{}:admin:idempotency=shared # since May"),
    ("{}  ann:read rate=5/s\r", "ann", "ann:{}:read:rate=5/s"),
    ("{}  -", checksum("a")[:12], checksum("a")[:12] + ":{}:admin:idempotency=shared")],
    ids=["no role", "name last", "no name"])
def test_a_replaced_key_has_its_role_in_its_line(keys, old, name, new):
    other = f"root:{checksum('b')}\n"
    keys.store(keys=other + old.format(checksum("a")))
    key = keys("replace", name).stdout.strip()
    assert keys.fields()["keys"] == f"{other}{new.format(checksum(key))}\n"


def test_the_gateways_pods_are_told_of_a_change(keys):
    pod = pod_of(keys.add_gateway("python"))
    pod["metadata"]["namespace"] = keys.namespace
    keys.server.kubectl("-n", keys.namespace, "create", "serviceaccount", "default")
    keys.server.apply(pod)
    seen = []
    for words in (("add", "ann", "--role", "read"), ("revoke", "ann")):
        keys(*words)
        seen.append(keys.server.get(keys.namespace, "pod")[0]["metadata"]["annotations"])
    assert seen[0] != seen[1]


def test_a_user_who_may_only_read_gets_no_key(keys, tmp_path):
    env = before_kubectl(tmp_path, '[ "$3" != patch ] || set -- "$@" --as=nobody', keys.server)
    refused = keys("add", "ann", env=env, check=False)
    assert (refused.returncode, refused.stdout) == (1, "")
    assert "Forbidden" in refused.stderr


def test_the_namespace_is_found_if_there_is_only_one(api_server):
    def listed():
        return api_server.run(ROOT / "deploy/keys", "list", check=False)

    assert "neither the namespace" in listed().stderr
    api_server.run(ROOT / "deploy/secrets", "--keys", "default")
    assert "client" in listed().stdout
    api_server.run(ROOT / "deploy/secrets", "--keys")
    assert "both have keys" in listed().stderr


@pytest.mark.parametrize(
    ("words", "status"),
    [
        *(((*words.split(),), 2) for words in ("", "add", "list ann", "revoke ann --role read", "remove ann")),
        *((("add", name), 1) for name in ("a:b", "a b", "#a", "a\nb", "a" * 64)),
        (("add", "ann", "--role", "root"), 1),
        *((("add", "ann", "--expires", day), 1) for day in ("2999-02-29", "2999-13-01", "2020-01-01", "soon")),
    ],
)
def test_wrong_arguments_do_not_reach_the_cluster(stand_ins, tmp_path, words, status):
    env = {"PATH": f"{stand_ins}:/usr/bin:/bin", "STAND_IN_STATE": str(tmp_path)}
    ended = subprocess.run([ROOT / "deploy/keys", *words], env=env, capture_output=True, check=False, timeout=60)
    assert ended.returncode == status
    assert ended.stderr
    assert not (tmp_path / "calls").exists()
