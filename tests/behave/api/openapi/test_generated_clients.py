# SPDX-License-Identifier: Apache-2.0
"""TypeScript clients that are generated from GET /openapi.json send and read binary data unchanged.

The programs are in tests/typescript. The set-up of openapi-fetch is taken from the guide."""

import hashlib
import io
import json
import subprocess
import uuid
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import npm
import pages
from harness import REPOSITORY
from openapi_contract import Contract
from package_uploads import archive

DATA = bytes(range(256)) * 4  # no UTF-8
PIXELS = Image.frombytes("L", (32, 32), DATA)
GUIDE_FILES = {"js": "generate.js", "ts": "connect.ts"}


def node(folder, *arguments):
    done = subprocess.run(["node", *arguments], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("generated")
    files = {"MILLRACE_COMMANDS_FILE": json.dumps({"cat": {"argv": ["/bin/cat"]}}),
             "MILLRACE_ENVIRONMENTS_FILE": json.dumps({"python3": {"interpreter": "/usr/bin/python3"}}),
             "MILLRACE_PROGRAM_KEY_FILE": f"ann:{hashlib.sha256(b'one').hexdigest()}\n"}
    for name, text in files.items():
        (folder / name).write_text(text)
    fleet = make_standing_fleet(standing_servers, **{name: folder / name for name in files})
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="hash,matrix,image,command,run")
    return fleet


@pytest.fixture(scope="module")
def project(fleet, tmp_path_factory):
    """A folder with both clients, compiled with `strict`."""
    folder = tmp_path_factory.mktemp("typescript")
    npm.install_project(Path(REPOSITORY, "tests", "typescript"), folder)
    (folder / "openapi.json").write_bytes(fleet.call("GET", "/openapi.json").content)
    for block in pages.blocks(Path(REPOSITORY, "docs", "reference", "api.md").read_text(encoding="utf-8")):
        if block.language in GUIDE_FILES:
            (folder / GUIDE_FILES[block.language]).write_text("\n".join(block.lines))
    node(folder, "generate.js")
    node(folder, "node_modules/.bin/openapi-ts", "--input", "./openapi.json", "--output", "hey")
    node(folder, "node_modules/.bin/tsc")
    return folder


def make_files():
    png, npy = io.BytesIO(), io.BytesIO()
    PIXELS.save(png, "png")
    np.save(npy, np.array([[-1.5]]))
    return {"data": DATA, "png": png.getvalue(), "npy": npy.getvalue(), "numbers": np.array([-1.5, -1.5]).tobytes(),
            "packages": archive({"lib/sent": DATA})}


@pytest.mark.parametrize("program", ["with_hey_api", "with_openapi_fetch"])
def test_every_operation_with_a_binary_body_gets_the_bytes(fleet, project, program):
    given = {"url": fleet.gateways[0].url, "key": "one", "blobName": f"{uuid.uuid4()}-1",
             "files": {name: data.hex() for name, data in make_files().items()}}
    printed = json.loads(node(project, "main.js", program, json.dumps(given)))
    got = {call: bytes.fromhex(text) for call, text in printed.items()}

    calls = Contract(json.loads((project / "openapi.json").read_text())).calls()
    assert set(got) == {f"{method} {path}" for method, path, operation in calls
                        if any("json" not in media for media in operation.get("requestBody", {}).get("content", ()))}
    assert got.pop("PUT /enqueue") == got.pop("POST /jobs/hash") == hashlib.sha512(DATA).digest()
    assert got.pop("POST /jobs/matrix") == got.pop("POST /matrix_multiplication") == np.array([2.25]).tobytes()
    assert Image.open(io.BytesIO(got.pop("POST /jobs/image"))).tobytes() == PIXELS.tobytes()
    assert got == dict.fromkeys(got, DATA)
