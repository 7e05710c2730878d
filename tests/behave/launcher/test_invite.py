# SPDX-License-Identifier: Apache-2.0
"""`millrace invite`, on hosts without a route out. test_join.py has the main path. The last test restarts the fleet."""

import base64
import json

import pytest

from harness import eventually
from lab import CHECKOUT, HOME, open_lab

DATA = ".millrace/fleet"
UP = "millrace up --workers 0 --detach --share"
JOIN = "millrace join --slots 1"
PEEK = f"sh -c 'test -r {HOME}/keys && echo bare || echo sandboxed'"
CLIENTS = ("millrace --patience 0 ls",
           """python3 -c 'import millrace; millrace.Client(patience=0).call("GET", "/jobs")'""")


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    with open_lab(["desk", "laptop"], tmp_path_factory.mktemp("lab")) as lab:
        desk, laptop = lab.machines
        laptop.env.update(PYTHONPATH=f"{CHECKOUT}/clients/python", MILLRACE_API_KEY="@ann.invitation")
        desk.write("commands", json.dumps({"count": {"argv": ["/usr/bin/wc"]}}))
        desk.sh("millrace key new ci --append keys > ci.key")
        assert "up --share" in failure(desk, "millrace invite ann")
        desk.sh(UP, MILLRACE_API_KEY_FILE=f"{HOME}/keys", MILLRACE_COMMANDS_FILE=f"{HOME}/commands")
        invite(lab, "ann")
        yield lab


def invite(lab, name):
    """Returns the colleague's variable."""
    desk, laptop = lab.machines
    desk.sh(f"millrace invite {name}")
    laptop.write(f"{name}.invitation", (desk.home / f"{name}.invitation").read_text())
    return {"MILLRACE_API_KEY": f"@{name}.invitation"}


def failure(host, line, **env):
    done = host.try_sh(line, **env)
    assert done.returncode, done
    assert "millrace-invitation-" not in done.stderr
    return done.stderr


def both_fail(host, words, **env):
    for client in CLIENTS:
        assert words in failure(host, client, **env).splitlines()[-1]


def test_a_worker_without_a_sandbox_serves_only_the_owner(lab):
    desk, laptop = lab.machines
    bare = desk.start(f"python3 {CHECKOUT}/tests/support/machines/lacking.py namespaces,landlock {JOIN} "
                      "--one-owner --in-place")
    bare.wait_for("joined https")
    token, bob = desk.sh(f"cat {DATA}/token"), invite(lab, "bob")
    laptop.sh(f"millrace sweep --name peek --detach --go-without -- {PEEK} {{1}} ::: 1 2 3", **bob)
    eventually(lambda: "lacks a sandbox" in laptop.sh("millrace why peek", **bob))
    assert desk.sh(f"millrace run --go-without -- {PEEK}") == "bare\n"
    assert "owner" in failure(laptop, "millrace run --in-place -- true", **bob)
    safe = desk.start(JOIN)
    assert laptop.sh("millrace results peek --wait", **bob) == "sandboxed\n" * 3
    assert laptop.sh("python3 -c 'import millrace; print(millrace.Executor().submit(abs, -3).result())'") == "3\n"
    assert "never sent" in failure(laptop, """python3 -c 'import millrace
millrace.Executor().submit(open, "ann.invitation").result()'""")
    assert desk.sh(f"cat {DATA}/token") == token
    for worker in bare, safe:
        worker.terminate()
        worker.exit_status()


def test_a_colleague_runs_no_listed_command_and_sees_no_other_job(lab):
    desk, laptop = lab.machines
    line = "millrace submit command command=count -f /etc/hosts"
    job = desk.sh(f"{line} --key @ci.key")
    assert "may not run listed commands" in failure(laptop, line)
    batch = """millrace.Client().submit_many([{"kind": "command", "params": {"command": "count"}, "input": "a"}])"""
    assert "may not run listed commands" in failure(laptop, f"python3 -c 'import millrace; {batch}'")
    assert "404" in failure(laptop, f"millrace status {job}")
    assert "ask the operator" in failure(desk, "millrace run --key @ci.key --env python3 -- true")


@pytest.mark.parametrize(("arguments", "words"), [
    ("local", "fleet's owner"), ("ci", "already has a key"), ("local-worker", "already has a key"), ("a:b", "letters"),
    ("eve --env r", "no environment 'r'"), ("eve --revoke", "has no invitation"), ("--revoke", "name the colleague")])
def test_a_wrong_command_is_refused(lab, arguments, words):
    assert words in failure(lab.machines[0], f"millrace invite {arguments}")


def test_a_file_that_cannot_be_written_leaves_no_invitation(lab):
    desk, _ = lab.machines
    assert "Permission denied" in failure(desk, "cd /home; millrace invite eve")
    assert "eve" not in desk.sh("millrace invite")
    assert (desk.home / "ann.invitation").stat().st_mode & 0o777 == 0o600


def test_both_clients_name_the_remedy(lab):
    _, laptop = lab.machines
    laptop.sh("fold -w 72 ann.invitation > wrapped")
    both_fail(laptop, "cut off", MILLRACE_API_KEY="@wrapped")
    both_fail(laptop, "write @ann.invitation", MILLRACE_API_KEY="ann.invitation")
    both_fail(laptop, "unset MILLRACE_URL", MILLRACE_URL="http://127.0.0.1:8080")
    both_fail(laptop, "whether the fleet runs", MILLRACE_URL="https://desk:9")
    both_fail(laptop, "MILLRACE_TLS_GATEWAY_CA_FILE", MILLRACE_URL="https://desk:8080", MILLRACE_API_KEY="plain")


def test_clients_skip_addresses_that_are_silent_or_have_a_wrong_certificate(lab):
    desk, laptop = lab.machines
    with open(laptop.root / "etc/hosts", "a") as hosts:
        hosts.write(f"{desk.address} stranger\n")
    both_fail(laptop, "--share=HOST", MILLRACE_URL="https://stranger:8080")
    key, rest = laptop.sh("cat ann.invitation").split(".")
    fields = json.loads(base64.b64decode(rest))
    assert fields["urls"] == f"https://{desk.address}:8080,https://desk:8080"
    fields["urls"] = f"https://{desk.address.rpartition('.')[0]}.77:8080,https://stranger:8080,https://desk:8080"
    for line in *CLIENTS, "millrace cancel --kind spin":
        laptop.sh(line, MILLRACE_API_KEY=f"{key}.{base64.b64encode(json.dumps(fields).encode()).decode()}")


def test_revoking_works_without_the_key_file_and_with_a_broken_one(lab):
    desk, laptop = lab.machines
    cy, di = invite(lab, "cy"), invite(lab, "di")
    desk.sh("mv keys good")
    eventually(lambda: "401" in desk.try_sh("millrace ls --key @ci.key").stderr)
    desk.sh("millrace invite cy --revoke && millrace ls")
    both_fail(laptop, "was revoked", **cy)
    desk.sh("echo nonsense > keys")
    desk.sh("millrace invite di --revoke && millrace ls")
    both_fail(laptop, "was revoked", **di)
    assert "mend yours" in failure(desk, "millrace invite eve")
    desk.sh("mv good keys")
    eventually(lambda: desk.try_sh("millrace invite di").returncode == 0)


def test_a_colleague_reads_only_the_parts_of_the_home_that_invite_prints(lab):
    desk, laptop = lab.machines
    desk.sh("mkdir -p .local/bin .local/lib .local/share mine; ln -s /usr/bin/python3 .local/bin; "
            "echo library > .local/lib/a; echo secret > .local/share/a")
    desk.sh("umask 0; PATH=$HOME/.local/bin:$PATH millrace up --detach --share --data mine --port 8090 --slots 1")
    said = desk.sh("umask 0; millrace invite fay --data mine")
    assert said.partition("parts of your home:")[2].split() == [f"{HOME}/.local/bin", f"{HOME}/.local/lib"]
    laptop.write("fay.invitation", (desk.home / "fay.invitation").read_text())
    assert laptop.sh(f"millrace run --key @fay.invitation -- sh -c 'cat {HOME}/.local/*/a'") == "library\n"
    assert desk.sh("find mine/* .config/millrace fay.invitation -maxdepth 0 -perm /077") == ""
    assert desk.sh("find mine/log mine/redis mine/rabbitmq ! -type l -perm /077") == ""
    desk.sh("millrace down --data mine; rm -r .local/bin")


def test_an_invitation_outlasts_a_restart_but_not_a_new_token(lab):
    desk, laptop = lab.machines
    boss, gone = invite(lab, "boss"), invite(lab, "gone")
    desk.sh("millrace down && millrace invite gone --revoke")
    assert "no shared fleet runs" in failure(desk, "millrace invite eve")
    desk.write("own", json.dumps({"sh": {"interpreter": "/bin/sh", "keys": ["boss"]}}))
    assert "boss is suspended" in desk.sh(f"{UP} --drop-settings", MILLRACE_ENVIRONMENTS_FILE=f"{HOME}/own")
    for who in boss, gone:
        assert "401" in failure(laptop, "millrace ls", **who)
    sweep = "millrace sweep --detach -- echo {1} ::: 1"
    assert "--env" in failure(laptop, sweep)
    assert "can send no programs" in desk.sh("millrace invite ann")
    desk.sh("millrace invite ann --env sh")
    laptop.sh(sweep)

    assert "revokes the invitations of ann" in desk.sh(f"millrace down && {UP} --new-token")
    assert desk.sh("millrace invite") == ""
    both_fail(laptop, "after --new-token")
    laptop.sh("millrace ls", **invite(lab, "ann"))
