# SPDX-License-Identifier: Apache-2.0
"""A job may have as many arguments as fit its 4,096 bytes. Beyond a limit, the refusal comes at once and names it."""

import json
import socket
import urllib.parse
import urllib.request

import pytest

from cli import REFUSED
from harness import refused
from in_place import OWNER, Shell, start_gateway, start_willing
from python_client import millrace

NUMBERS = [str(number) for number in range(1, 501)]


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("long-queries"))
    start_willing(fleet)
    return fleet


@pytest.fixture
def sh(fleet, tmp_path):
    shell = Shell(fleet, tmp_path / "study")
    shell("mkdir in; echo x > in/a")
    return shell


def status_of(fleet, request):
    with socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(fleet.gateways[0].url).port), 60) as client:
        client.sendall(request.encode())
        return client.recv(12)[9:]


@pytest.mark.not_core(but=["run"])
@pytest.mark.parametrize("line", [
    pytest.param("millrace run -- echo $(seq 500)", id="run"),
    "head -c 100000 /dev/zero | millrace run -- echo $(seq 500)",
    "millrace run --in-place -- echo $(seq 450); echo $(seq 451 500)",
    "millrace result -w $(millrace submit -- echo $(seq 500))",
    "millrace map in out -- echo $(seq 500) > /dev/null; cat out/a*"])
def test_the_command_runs_hundreds_of_arguments(sh, line):
    assert sh(line).stdout.split() == NUMBERS


@pytest.mark.not_core(but=["run --in-place"])
@pytest.mark.parametrize("verb", ["run", "run --in-place", "submit", "map in out"])
def test_the_command_names_the_limit_without_a_retry_and_leaves_no_private_file(sh, verb):
    for count in 400, 1000, 3000, 30_000:
        done = sh(f"millrace {verb} -- echo $(seq -f file%g.txt {count})", REFUSED)
        assert "4096 bytes" in done.stderr and "again" not in done.stderr and not sh.vouchers()


def test_the_python_package_runs_hundreds_of_arguments_and_names_the_limit(fleet):
    with millrace.Client(fleet.gateways[0].url, "one") as client:
        assert client.submit("run", arg=["echo", *NUMBERS]).result().decode().split() == NUMBERS
        for count in 1000, 30_000:
            with pytest.raises(millrace.Refused, match="4096 bytes"):
                client.submit("run", arg=[f"file{number}.txt" for number in range(count)])


def test_a_query_is_read_as_a_form_is(fleet):
    query = "arg=printf&arg=[%25s]&arg=a+b&arg=%2B%26%3d&arg=c=d&arg=&arg&%61rg=%zz&arg=?&"
    request = urllib.request.Request(f"{fleet.gateways[0].url}/jobs/run?{query}", headers=OWNER, method="POST")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:  # it does not requote
        job = json.load(answer)["id"]
    values = [value for _, value in urllib.parse.parse_qsl(query, keep_blank_values=True)]
    assert fleet.call("GET", f"/jobs/{job}/result?wait=50").text == "".join(f"[{value}]" for value in values[2:])
    refused(fleet.call("GET", "/jobs?limit=1&&state=failed"), 400, "bad-parameter", "no parameter ''")


def test_a_head_near_its_limit_gets_an_answer(fleet):
    statuses = {status_of(fleet, f"GET /healthz?{'a' * length} HTTP/1.1\r\nHost: localhost\r\n\r\n")
                for length in range(31_000, 32_720, 8)}
    assert statuses in ({b"200", b"431"}, {b"200", b"414"})  # libmicrohttpd 0.9, and 1.0
