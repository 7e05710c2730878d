# SPDX-License-Identifier: Apache-2.0
"""Sends programs and runs them as jobs of the kind run. The checks must pass in both sandboxes."""

import hashlib
import io
import json
import os
import tarfile
import urllib.parse

from harness import eventually

KEY = {"Authorization": "Bearer one"}
PYTHON = "/usr/bin/python3"


def start_gateway(standing_servers, make_standing_fleet, folder, **settings):
    scratch = folder / "scratch"
    scratch.mkdir()
    (folder / "shown").mkdir()
    (folder / "shown" / "model").write_text("weights")
    environments, keys = folder / "environments.json", folder / "keys"
    environments.write_text(json.dumps({
        "python3": {"interpreter": PYTHON, "environment": {"COLOUR": "green"}, "modules": ["json"]},
        "sh": {"interpreter": "/bin/sh", "folders": [str(folder / "shown")]},
        "small": {"interpreter": PYTHON, "memory_mib": 64},
        "open": {"interpreter": PYTHON, "network": True},
        "numpy": {"interpreter": PYTHON, "modules": ["numpy"]},
        "large": {"interpreter": PYTHON, "folders": [str(folder / "shown")]},
        "bob": {"interpreter": PYTHON, "keys": ["bob"], "modules": ["no_such"]}}))
    keys.write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=environments, TMPDIR=scratch,
                                MILLRACE_PROGRAM_KEY_FILE=keys, MILLRACE_BACKOFF_BASE_SECONDS=1, **settings)
    fleet.runs = lambda: sorted(name for name in os.listdir(scratch) if name.startswith("millrace-run-"))
    fleet.folder, fleet.scratch = folder, scratch
    fleet.start_gateway()
    return fleet


def send(fleet, **files):
    """Uploads these files as a program and returns its id. In a name, `_py` stands for `.py`, `____` for `/__` and
    `data__` for `data/`."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, text in files.items():
            info = tarfile.TarInfo(name.replace("_py", ".py").replace("____", "/__").replace("data__", "data/"))
            info.size, info.mode = len(text.encode()), 0o755
            tar.addfile(info, io.BytesIO(text.encode()))
    answer = fleet.call("PUT", "/programs", data=archive.getvalue(), headers=KEY)
    assert answer.status_code in (200, 201), answer.text
    return answer.json()["id"]


def submit(fleet, *arguments, data=b"", files=None, **params):
    query = [("arg", argument) for argument in arguments]
    for name, value in params.items():
        query += [(name, one) for one in (value if isinstance(value, list) else [value])]
    return fleet.call("POST", f"/jobs/run?{urllib.parse.urlencode(query)}", data=data, files=files, headers=KEY)


def run(fleet, *arguments, **more):
    answer = submit(fleet, *arguments, **more)
    assert answer.status_code == 202, answer.text
    return fleet.wait_end(answer.json()["id"])


def output(fleet, *arguments, **more):
    record = run(fleet, *arguments, **more)
    assert record["state"] == "completed", record
    return fleet.result(record["id"])


def python(fleet, text, **more):
    """Runs Python code as a job and returns what it prints."""
    return output(fleet, "python3", "-c", text, **more).text


def failed(fleet, code, *words, arguments, **more):
    """Runs a job, and checks that it fails with this error code and with these words in the detail."""
    record = run(fleet, *arguments, **more)
    assert record["state"] == "failed" and record["error"]["code"] == code, record
    for word in words:
        assert word in record["error"]["detail"], record
    return record


def check_a_script_runs_on_a_file(fleet):
    script = "import helper, sys; open(sys.argv[2], 'w').write(helper.upper(open(sys.argv[1]).read()))"
    program = send(fleet, fit_py=script, helper_py="def upper(text): return text.upper()")
    arguments = "python3", "fit.py", "{in}", "{out}"
    assert output(fleet, *arguments, program=program, data=b"pear").text == "PEAR"
    large = b"apple\n" * 200_000  # a blob
    assert output(fleet, *arguments, program=program, data=large).content == large.upper()
    changed = send(fleet, fit_py=script.replace("upper(", "lower("), helper_py="def lower(text): return text.lower()")
    assert changed != program
    assert output(fleet, *arguments, program=changed, data=b"PEAR").text == "pear"
    eventually(lambda: fleet.runs() == [])


def check_without_placeholders_the_program_uses_stdin_and_stdout(fleet):
    program = send(fleet, count_sh="#!/bin/sh\nwc -l\n")
    assert output(fleet, "./count_sh", program=program, data=b"a\nb\n").text.strip() == "2"
    assert output(fleet, "awk", "{print $1}", data=b"a b\n").text == "a\n"  # other braces stay
    assert output(fleet, "python3", "-c", "print('two')\nprint('lines')").text == "two\nlines\n"
    assert output(fleet, "sh", "-c", "echo $0", env="sh").text == "sh\n"


def check_program_continues_from_its_state(fleet):
    """{state} is replaced as an argument and within one, but not in the program's text; MILLRACE_STATE has the same
    path."""
    text = ("import os, sys\n"
            "state = sys.argv[1]\n"
            "assert os.environ['MILLRACE_STATE'] == state and sys.argv[2] == '--to=' + state + '/seen', sys.argv\n"
            "found = sorted(os.listdir(state))\n"
            "open(state + '/' + str(len(found)), 'w').close()\n"
            "print(found, f'{state}' == state)\n"
            "sys.exit(85 if len(found) < 2 else 0)\n")
    for option in [], ["-B"]:  # a warm interpreter, and a new one
        record = run(fleet, "python3", *option, "-c", text, "{state}", "--to={state}/seen")
        assert record["state"] == "completed" and record["errors"] == 0, record
        assert fleet.result(record["id"]).text == "['0', '1'] True\n"


def check_killed_fork_fails_only_its_job(fleet):
    failed(fleet, "command-failed", "signal 9", arguments=["python3", "-c", "import os; os.kill(os.getpid(), 9)"])
    code = "import os, time; os.fork(); os.fork(); x = b'x' * (120 << 20); time.sleep(60)"  # each is within its limit
    failed(fleet, "out-of-memory", arguments=["python3", "-c", code], env="large", attempts=1)
    failed(fleet, "timeout", arguments=["python3", "-c", "while True: pass"], timeout=1, attempts=1)
    assert python(fleet, "print(1)") == "1\n"


def check_program_has_a_network_only_if_its_environment_allows_it(fleet):
    port = urllib.parse.urlsplit(fleet.gateways[0].url).port
    code = f"import socket; socket.create_connection(('127.0.0.1', {port})); print('connected')"
    failed(fleet, "command-failed", "Permission denied", arguments=["python3", "-c", code])
    assert python(fleet, code, env="open") == "connected\n"


SERVE = """import os, socket
jobs = socket.socket(fileno=int(os.environ["MILLRACE_JOBS_FD"]))
served = 0
while socket.recv_fds(jobs, 65536, 253)[1]:
    served += 1
    result = f"{os.environ.get('A')} {served}".encode()
    jobs.sendall(b"%d\\n" % len(result) + result)
"""
