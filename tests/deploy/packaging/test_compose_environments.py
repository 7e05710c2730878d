# SPDX-License-Identifier: Apache-2.0
"""The list of environments that compose.yaml mounts is valid, and fits the image of its workers."""
import hashlib
import json

import yaml

from manifests import ROOT

LIST = ROOT / yaml.safe_load((ROOT / "compose.yaml").read_text())["x-environments"].split(":")[0]


def test_a_gateway_with_the_list_offers_python_and_a_builder(make_fleet, servers, tmp_path):
    (tmp_path / "keys").write_text(f"me:{hashlib.sha256(b'secret').hexdigest()}:submit\n")
    fleet = make_fleet(servers, MILLRACE_ENVIRONMENTS_FILE=LIST, MILLRACE_API_KEY_FILE=tmp_path / "keys")
    fleet.start_gateway()
    offered = fleet.call("GET", "/environments", headers={"Authorization": "Bearer secret"}).json()
    assert [one["name"] for one in offered["environments"]] == ["python3"]
    assert offered["packages"]["has_builder"]


def test_the_image_has_the_modules_and_the_uv_of_the_list():
    listed = json.loads(LIST.read_text())
    stage = (ROOT / "docker" / "Dockerfile.worker").read_text().split(" AS worker-python\n")[1].split("\nFROM ")[0]
    assert listed["builder"]["uv"] in stage.split()
    assert {f"python3-{name}" for name in listed["python3"]["modules"]} <= set(stage.split())
