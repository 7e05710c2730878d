# SPDX-License-Identifier: Apache-2.0
"""A fleet with a builder and its two indexes on loopback, for the tests of builds."""

import hashlib
import io
import json
import os
import shutil
import tarfile

import pytest

from wheels import Index, make_wheel

UV = shutil.which("uv") and os.path.realpath(shutil.which("uv"))
PYTHON = "/usr/bin/python3"
PASSWORD, ENCODED_PASSWORD = "s3cret/w0rd", "s3cret%2Fw0rd"
needs_uv = pytest.mark.skipif(not UV, reason="uv is not installed")


def key(name):
    return {"Authorization": f"Bearer {name}"}


def wheel(folder, name, version="1.0", **more):
    return make_wheel(folder, name, version, {f"{name}.py": "def main(): print('hi')\n"}, **more)


def start_gateway(servers, make_fleet, folder, **settings):
    """ann and bob may build, eve may not. fleet.private needs a password, and is listed before fleet.public."""
    greet = wheel(folder, "greet", requires=["words", "colour; extra == 'fancy'"], scripts={"hi": "greet:main"})
    public = Index([greet, wheel(folder, "words"), wheel(folder, "words", "2.0"), wheel(folder, "words", "3.0rc1"),
                    wheel(folder, "colour"), wheel(folder, "inhouse", "9.0")])
    private = Index([wheel(folder, "inhouse")], login=f"builder:{PASSWORD}")
    (folder / "shown").mkdir()
    (folder / "environments.json").write_text(json.dumps({
        "wheels": {"uv": UV, "keys": ["ann", "bob"], "folders": [str(folder / "shown")],
                   "indexes": [private.url.replace("//", f"//builder:{ENCODED_PASSWORD}@"), public.url],
                   "environment": {"UV_HTTP_RETRIES": "0"}},
        "python3": {"interpreter": PYTHON, "modules": ["json"], "environment": {"UV_OFFLINE": "1"}},
        "sh": {"interpreter": "/bin/sh"}}))
    (folder / "keys").write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:submit\n"
                                         for name in ("ann", "bob", "eve")))
    fleet = make_fleet(servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                       MILLRACE_PROGRAM_KEY_FILE=folder / "keys", MILLRACE_BACKOFF_BASE_SECONDS=1, **settings)
    fleet.public, fleet.private, fleet.files = public, private, folder
    fleet.start_gateway()
    return fleet


def encode(fleet, text, encoding="utf-8"):
    """HOST stands for the public index's address, so even a list that is wrongly accepted reaches no other host."""
    return text.replace("HOST", f"127.0.0.1:{fleet.public.port}").encode(encoding)


def submit(fleet, text, build="requirements", sender="ann", **params):
    data = encode(fleet, text) if isinstance(text, str) else text
    return fleet.call("POST", "/jobs/run", params={"build": build, **params}, data=data, headers=key(sender))


def run(fleet, text, *arguments, **more):
    answer = submit(fleet, text, *arguments, **more)
    assert answer.status_code == 202, answer.text
    return fleet.wait_end(answer.json()["id"], 120)


def archive_of(fleet, record):
    """The files of a completed build's archive, by their names."""
    assert record["state"] == "completed", record
    with tarfile.open(fileobj=io.BytesIO(fleet.result(record["id"]).content)) as tar:
        return {member.name: tar.extractfile(member).read() for member in tar}


def built(fleet, text, *arguments, **more):
    """The versions in the archive that a build makes, by the names of the distributions."""
    return json.loads(archive_of(fleet, run(fleet, text, *arguments, **more))["manifest.json"])["distributions"]


def fails(fleet, text, *words, **more):
    """Checks that the build fails in its first attempt, with these words in its cause."""
    record = run(fleet, text, **more)
    assert (record["state"], record["attempt"]) == ("failed", 1), record
    assert [word for word in words if word not in record["error"]["cause"]] == [], record
    return record
