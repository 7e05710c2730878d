# SPDX-License-Identifier: Apache-2.0
"""Commands that print something, and helpers that read a job's output."""

import json

JSON = {"Accept": "application/json"}
WAIT = "while [ ! -e {gate} ]; do sleep 0.02; done; "


def shell(text, **fields):
    """Returns a command entry that runs a shell script. The parameter {gate} names the file that WAIT waits for."""
    if "{gate}" in text:
        fields["parameters"] = {"gate": {"pattern": ".*", "default": "/"}}
    return {"argv": ["/bin/sh", "-c", text], "input": "none", **fields}


COMMANDS = {
    "steps": shell("echo one; echo two >&2; " + WAIT + "echo three"),
    "wild": shell(r"exec >&2; printf '\033[2J<b>\302'; " + WAIT + r"printf '\251\302\2331m\377\r\nend\000'; exit 1"),
    "again": shell("echo {gate}; exit 3", retry=[3]),
    "flood": shell("head -c 300000000 /dev/zero | tr '\\0' 'x' >&2; echo end >&2"),
    "binary": shell(r"printf 'text\000more'; echo said >&2"),
    "silent": shell("exit 0"),
    "say": shell("printf %s {gate} >&2; [ {gate} = good ]"),
    "forever": shell("echo here; exec sleep 600"),
}


def write_commands(folder):
    """Writes COMMANDS as a commands file and returns its path."""
    path = folder / "commands.json"
    path.write_text(json.dumps(COMMANDS))
    return path


def submit(fleet, command, gate=None):
    return fleet.submit("command", command=command, **({"gate": gate} if gate else {}))


def output(fleet, job, **query):
    """Returns the output in its plain form, as bytes."""
    answer = fleet.call("GET", f"/jobs/{job}/output", params=query)
    assert answer.status_code == 200, answer.text
    return answer.content


def pieces(fleet, job, **query):
    """Returns the output in its JSON form."""
    answer = fleet.call("GET", f"/jobs/{job}/output", params=query, headers=JSON)
    assert answer.status_code == 200, answer.text
    return answer.json()


def is_archived(fleet, job):
    """True once the job's output has left Redis."""
    return not fleet.servers.store().exists(f"said:{job}")
