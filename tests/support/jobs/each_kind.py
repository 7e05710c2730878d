# SPDX-License-Identifier: Apache-2.0
"""Runs one job of each kind through a whole fleet."""
import hashlib
import io
import json

from PIL import Image

from harness import kinds

BLACK = Image.new("RGB", (4, 2))


def png_of(image):
    file = io.BytesIO()
    image.save(file, "PNG")
    return file.getvalue()


JOBS = {  # kind: (function that submits the job, function that checks the response with its result)
    "matrix": (lambda fleet: fleet.submit_matrix([[1, 2], [3, 4]], [[5, 6], [7, 8]]),
               lambda answer: answer.json() == {"C": [[19, 22], [43, 50]]}),
    "hash": (lambda fleet: fleet.submit_hash(b"abc", 2),
             lambda answer: hashlib.sha512(hashlib.sha512(b"abc").digest()).hexdigest() in answer.text),
    "spin": (lambda fleet: fleet.submit("spin", seconds=0), lambda answer: answer.ok),
    "image": (lambda fleet: fleet.submit("image", png_of(BLACK), ops="rotate:90"),
              lambda answer: Image.open(io.BytesIO(answer.content)).size == (2, 4)),
    "command": (lambda fleet: fleet.submit("command", b"abc", command="upper"),
                lambda answer: answer.content == b"ABC"),
    "run": (lambda fleet: fleet.submit("run", b"abc", arg="rev", headers={"Authorization": "Bearer secret"}),
            lambda answer: answer.content == b"cba"),
}


def check_each_kind(make_fleet, servers, tmp_path, within=()):
    assert set(JOBS) == set(kinds())
    commands = tmp_path / "commands.json"
    commands.write_text(json.dumps({"upper": {"argv": ["/usr/bin/tr", "a-z", "A-Z"]}}))
    environments, keys = tmp_path / "environments.json", tmp_path / "keys"
    environments.write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    keys.write_text(hashlib.sha256(b"secret").hexdigest())
    fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=commands, MILLRACE_ENVIRONMENTS_FILE=environments,
                       MILLRACE_PROGRAM_KEY_FILE=keys)
    fleet.start_gateway(within=within)
    fleet.start_worker(within=within, MILLRACE_SLOTS=2)
    jobs = {kind: submit(fleet) for kind, (submit, _) in JOBS.items()}
    for kind, job in jobs.items():
        assert fleet.wait_end(job)["state"] == "completed", kind
        _, is_right = JOBS[kind]
        answer = fleet.result(job)
        assert is_right(answer), (kind, answer.content[:200])
    assert fleet.assert_adds_up()["completed"] == len(JOBS)
