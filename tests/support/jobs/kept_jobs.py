# SPDX-License-Identifier: Apache-2.0
"""Submits jobs to a kept process that runs each job's input as Python."""

import urllib.parse

from run_jobs import KEY

# Executes each job's input, and answers with the variable `result`.
SERVER = """
import json, mmap, os, socket, subprocess, sys, threading, time
jobs = socket.socket(fileno=int(os.environ["MILLRACE_JOBS_FD"]))
me, served = os.urandom(8).hex().encode(), 0
while (message := socket.recv_fds(jobs, 1 << 16, 253))[0]:
    job = json.loads(message[0])
    files, result, last = dict(zip(job["files"], message[1])), me, b""
    exec(os.read(files["input"], 1 << 20))
    jobs.sendall(b"%d%s\\n" % (len(result), last) + result)
    served += 1
    for fd in files.values():
        os.close(fd)
"""


def post(fleet, code="", *more, key=KEY, **params):
    query = [("arg", one) for one in [*fleet.python, "-c", SERVER, *more]] + list(({"process": "t"} | params).items())
    return fleet.call("POST", f"/jobs/run?{urllib.parse.urlencode(query)}", data=code + "\n", headers=key)


def submit(fleet, *arguments, **more):
    answer = post(fleet, *arguments, **more)
    assert answer.status_code == 202, answer.text
    return answer.json()["id"]
