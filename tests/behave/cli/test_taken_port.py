# SPDX-License-Identifier: Apache-2.0
"""Another user listens on the port of a fleet that was killed. Both clients send it neither the key nor a function."""

import contextlib
import os
import pwd
import subprocess
import sys

import pytest

from cli import AWAY, REFUSED, Client
from fleet.access.program_access import offer_key
from python_client import millrace
from users import IS_ROOT

pytestmark = pytest.mark.skipif(not IS_ROOT, reason="only root can switch to another user")

COLLEAGUE, SERVICE, IMAGE = 4243, 999, 10001
# Prints its port, and then what it receives. With "never", it accepts no connection.
LISTENER = """
import os, signal, socket, sys
uid, host, accepts = sys.argv[1:]
os.setuid(int(uid))
server = socket.create_server((host, 0), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
print(server.getsockname()[1], flush=True)
if accepts == "never":
    signal.pause()
while True:
    with server.accept()[0] as connection:
        if request := connection.recv(65536):
            os.write(1, request)
            connection.sendall(b"HTTP/1.1 404 Not Found\\r\\nConnection: close\\r\\nContent-Length: 0\\r\\n\\r\\n")
"""


class Listener:
    def __init__(self, process):
        self._process = process
        self.port = int(process.stdout.readline())
        self.url = f"http://localhost:{self.port}"

    def received(self):
        self._process.kill()
        return self._process.stdout.read()


@pytest.fixture
def listen(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    with contextlib.ExitStack() as stack:
        def start(uid, host="127.0.0.1", accepts="always"):
            process = stack.enter_context(subprocess.Popen([sys.executable, "-c", LISTENER, str(uid), host, accepts],
                                                           stdout=subprocess.PIPE, text=True))
            stack.callback(process.kill)
            return Listener(process)

        yield start


def errors(listener, config, status, key=""):
    """Of both clients, which find a key in `config` unless they are given one."""
    offer_key(listener.port, {"XDG_CONFIG_HOME": str(config)}, "found-key")
    with pytest.raises(millrace.MillraceError) as raised, millrace.Client(listener.url, key) as client:
        client.submit("spin", seconds=0)
    command = Client(listener.url, XDG_CONFIG_HOME=str(config), MILLRACE_API_KEY=key)
    return str(raised.value), command.run("stats", status=status).stderr


@pytest.mark.not_core(but=["127.0.0.1-always"])
@pytest.mark.parametrize("accepts", ["always", "never"])
@pytest.mark.parametrize("host", ["127.0.0.1", "::1"])
def test_another_user_does_not_get_the_key_of_up(listen, tmp_path, host, accepts):
    listener = listen(COLLEAGUE, host, accepts)
    if host == "::1":
        listener.url = f"http://[::1]:{listener.port}"
    for text in errors(listener, tmp_path, AWAY):
        assert f"another user of this machine (uid {COLLEAGUE})" in text and "millrace up --port" in text
    assert not listener.received()


@pytest.mark.parametrize(("uid", "key"), [(SERVICE, ""), (COLLEAGUE, "given-key")])
def test_a_service_gets_that_key_and_a_colleague_the_one_that_is_given(listen, tmp_path, uid, key):
    listener = listen(uid)
    errors(listener, tmp_path, REFUSED, key)
    assert listener.received().count(f"Bearer {key or 'found-key'}") == 2


def test_no_pickle_is_asked_of_another_user(listen):
    listener = listen(COLLEAGUE)
    with pytest.raises(millrace.GatewayAway, match="another user"), millrace.Executor(listener.url, "given") as pool:
        pool.submit(pow, 2, 3).result()
    assert not listener.received()


@pytest.mark.not_core
@pytest.mark.parametrize("has_account", [False, True])
def test_a_container_of_our_image_is_asked_unless_a_user_has_its_uid(listen, monkeypatch, has_account):
    accounts = {IMAGE: pwd.struct_passwd(("ann", "x", IMAGE, IMAGE, "", "/", ""))} if has_account else {}
    monkeypatch.setattr(pwd, "getpwuid", {os.geteuid(): pwd.getpwuid(os.geteuid()), **accounts}.__getitem__)
    listener = listen(IMAGE)
    with pytest.raises(millrace.MillraceError), millrace.Executor(listener.url, "given") as pool:
        pool.submit(pow, 2, 3).result()
    assert ("Bearer given" in listener.received()) != has_account
