# SPDX-License-Identifier: Apache-2.0
"""PUT /programs: who may upload, what is stored, and what is rejected."""

import gzip
import hashlib
import io
import json
import subprocess
import tarfile

import pytest

from harness import refused

SECRETS = {"ann": "one", "bob": "two"}
ANN = {"Authorization": "Bearer one"}
ENVIRONMENTS = {"python3": {"interpreter": "/usr/bin/python3", "keys": ["ann"]}, "sh": {"interpreter": "/bin/sh"}}


def tar(*entries, form=tarfile.PAX_FORMAT):
    """Builds an archive. An entry is (name, bytes) for a file, or (name, type, target) for anything else."""
    file = io.BytesIO()
    with tarfile.open(fileobj=file, mode="w", format=form) as archive:
        for name, what, *target in entries:
            info = tarfile.TarInfo(name)
            if isinstance(what, bytes) and not target and len(what) != 1:
                info.size = len(what)
                archive.addfile(info, io.BytesIO(what))
            else:
                info.type, info.linkname = what, target[0] if target else ""
                archive.addfile(info)
    return file.getvalue()


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("programs")
    environments, keys = folder / "environments.json", folder / "keys"
    environments.write_text(json.dumps(ENVIRONMENTS))
    keys.write_text("".join(f"{name}:{hashlib.sha256(key.encode()).hexdigest()}\n" for name, key in SECRETS.items()))
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=environments, MILLRACE_PROGRAM_MAX=1 << 20,
                                MILLRACE_PROGRAM_KEY_FILE=keys)
    fleet.start_gateway()
    return fleet


def send(fleet, data, query="", headers=None):
    return fleet.call("PUT", f"/programs{query}", data=data, headers=ANN | (headers or {}))


def stored(fleet, data, query="", status=201, **headers):
    answer = send(fleet, data, query, {name.replace("_", "-"): value for name, value in headers.items()})
    assert answer.status_code == status, answer.text
    return answer.json()


# ---- what is stored ----------------------------------------------------------------------


def test_a_program_is_stored_once_under_its_checksum(fleet):
    data = tar(("fit.py", b"print(1)\n"))
    sent = stored(fleet, data)
    assert sent == {"id": hashlib.sha256(data).hexdigest(), "size": len(data)}
    assert stored(fleet, data, status=200) == sent
    assert stored(fleet, gzip.compress(data), status=200, Content_Encoding="gzip") == sent
    for name in sent["id"], sent["id"].upper():
        assert fleet.call("GET", f"/programs/{name}").json() == sent
    refused(fleet.call("GET", f"/programs/{'0' * 64}"), 404, "not-found")
    refused(fleet.call("GET", "/programs/fit.py"), 404, "not-found")


def test_single_file_is_stored_as_a_tar(fleet):
    sent = stored(fleet, b"#!/bin/sh\necho\n", "?name=run.sh")
    assert sent["size"] % 512 == 0
    assert stored(fleet, iter([b"#!/bin/sh\n", b"echo\n"]), "?name=run.sh", status=200) == sent  # chunked: no length
    assert stored(fleet, b"#!/bin/sh\necho\n", "?name=go.sh")["id"] != sent["id"]
    assert stored(fleet, b"#!/bin/sh\necho\n", "?name=" + "l" * 200)["size"] > sent["size"]
    form = fleet.call("PUT", "/programs?name=run.sh", headers=ANN, files={"file": ("x", b"#!/bin/sh\necho\n")})
    assert form.json() == sent
    stored(fleet, b"", "?name=empty")


@pytest.mark.parametrize("form", [tarfile.PAX_FORMAT, tarfile.GNU_FORMAT, tarfile.USTAR_FORMAT])
def test_every_tar_format_is_accepted(fleet, form):
    deep = "/".join(["folder"] * (40 if form != tarfile.USTAR_FORMAT else 20))
    stored(fleet, tar((".", tarfile.DIRTYPE), ("./a", tarfile.DIRTYPE), ("a/b.py", b"one"), (f"{deep}/c.py", b"two"),
                      ("a/link", tarfile.SYMTYPE, "../folder"), ("twin", tarfile.LNKTYPE, "a/b.py"), form=form))


def test_archives_from_gnu_tar_and_git_are_accepted(fleet, tmp_path):
    (tmp_path / ("ä" * 60)).write_text("long in bytes")
    (tmp_path / "fit.py").write_text("print(1)\n")
    for arguments in (["tar", "-c", "."], ["tar", "--format=pax", "-c", "."], ["tar", "-c", "fit.py"]):
        stored(fleet, subprocess.run(arguments, cwd=tmp_path, check=True, capture_output=True).stdout)
    git = ["git", "-c", "user.name=x", "-c", "user.email=x@example.com"]
    for arguments in ["init", "-q"], ["add", "."], ["commit", "-qm", "x"]:
        subprocess.run(git + arguments, cwd=tmp_path, check=True)
    stored(fleet, subprocess.run(["git", "archive", "HEAD"], cwd=tmp_path, check=True, capture_output=True).stdout)


# ---- what is refused ---------------------------------------------------------------------


@pytest.mark.parametrize(("entry", "words"), [
    (("/etc/x", b"xx"), "absolute"),
    (("../x", b"xx"), "'..'"),
    (("a/../../x", b"xx"), "'..'"),
    (("link", tarfile.SYMTYPE, "/etc/passwd"), "leads out"),
    (("link", tarfile.SYMTYPE, "../x"), "leads out"),
    (("a/link", tarfile.SYMTYPE, "../../x"), "leads out"),
    (("a/link", tarfile.SYMTYPE, "b/../../../x"), "leads out"),
    (("twin", tarfile.LNKTYPE, "/etc/passwd"), "leads out"),
    (("twin", tarfile.LNKTYPE, "../x"), "leads out"),
    (("pipe", tarfile.FIFOTYPE), "neither a file"),
    (("null", tarfile.CHRTYPE), "neither a file"),
    (("disk", tarfile.BLKTYPE), "neither a file"),
], ids=lambda value: value if isinstance(value, str) else value[0].replace("/", "_"))
def test_escaping_path_or_special_file_is_rejected(fleet, entry, words):
    for form in tarfile.PAX_FORMAT, tarfile.GNU_FORMAT:
        refused(send(fleet, tar(("fit.py", b"xx"), entry, form=form)), 400, "bad-body", words)


def test_invalid_upload_is_rejected(fleet):
    whole = tar(("fit.py", b"x" * 5000))
    refused(send(fleet, b"print(1)\n" * 100), 400, "bad-body", "not a tar archive")
    refused(send(fleet, b"print(1)\n"), 400, "bad-body", "cut short")
    refused(send(fleet, whole[:2000]), 400, "bad-body", "cut short")
    refused(send(fleet, tar()), 400, "bad-body", "no files")
    refused(send(fleet, b""), 400, "bad-body")
    refused(send(fleet, bytes(2 << 20)), 413, "too-large", "MILLRACE_PROGRAM_MAX")
    refused(send(fleet, iter([bytes(2 << 20)]), "?name=x"), 413, "too-large", "MILLRACE_PROGRAM_MAX")
    for name in "a/b", "..", "":
        refused(send(fleet, b"x", f"?name={name}"), 400, "bad-parameter", "name must be")
    refused(send(fleet, b"x", "?nmae=x"), 400, "bad-parameter", "nmae")


def test_uploading_a_program_needs_a_key(fleet):
    data = tar(("fit.py", b"xx"))
    refused(fleet.call("PUT", "/programs", data=data), 401, "no-key", "even from this machine")
    refused(fleet.call("PUT", "/programs", data=data, headers={"Authorization": "Bearer three"}), 401, "no-key")
    assert fleet.call("GET", "/stats").status_code == 200  # all other calls are open
    plain = fleet.start_gateway(MILLRACE_ENVIRONMENTS_FILE="")
    refused(fleet.call("PUT", "/programs", plain, data=data, headers=ANN), 403, "no-programs",
            "MILLRACE_ENVIRONMENTS_FILE")
    assert fleet.call("GET", "/environments", plain).json()["environments"] == []
    keyless = fleet.start_gateway(MILLRACE_PROGRAM_KEY_FILE="")
    refused(fleet.call("PUT", "/programs", keyless, data=data, headers=ANN), 403, "no-programs",
            "MILLRACE_PROGRAM_KEY_FILE")


def test_environments_are_listed_in_file_order(fleet):
    listed = fleet.call("GET", "/environments").json()["environments"]
    assert [(one["name"], one["interpreter"], one["network"]) for one in listed] == [
        ("python3", "/usr/bin/python3", False), ("sh", "/bin/sh", False)]
