# SPDX-License-Identifier: Apache-2.0
"""deploy/hosts/certificates.py: which certificates a run of the playbook replaces."""

import subprocess
import sys

import pytest

from harness import REPOSITORY

pytestmark = pytest.mark.part("packages")


def try_run(secrets, gateways):
    command = [sys.executable, f"{REPOSITORY}/deploy/hosts/certificates.py", secrets, gateways, "192.0.2.1"]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def replaced_by_a_run(secrets, gateways):
    def read():
        return {path.stem: path.read_bytes() for path in secrets.glob("tls/*.pem")}

    before, done = read(), try_run(secrets, gateways)
    assert not done.returncode, done.stderr
    return {name for name, content in read().items() if content != before.get(name)}


def test_only_what_is_outdated_is_replaced(tmp_path):
    secrets, everything = tmp_path / "secrets", {"authority", "browser", "gateway", "servers"}
    assert replaced_by_a_run(secrets, "head 192.0.2.1") == everything
    assert not any(path.stat().st_mode & 0o077 for path in [secrets, secrets / "tls", *secrets.glob("tls/*.key")])
    assert not replaced_by_a_run(secrets, "192.0.2.1 head head")

    assert replaced_by_a_run(secrets, "head 192.0.2.1 2001:db8::1") == {"browser", "gateway"}
    subprocess.run(["openssl", "verify", "-x509_strict", "-verify_ip", "2001:db8::1", "-CAfile", "authority.pem",
                    "gateway.pem"], cwd=secrets / "tls", check=True)
    (secrets / "tls/servers.key").unlink()
    assert replaced_by_a_run(secrets, "head 192.0.2.1 2001:db8::1") == {"servers"}
    (secrets / "tls/authority.pem").unlink()
    assert replaced_by_a_run(secrets, "head 192.0.2.1 2001:db8::1") == everything


def test_a_url_is_no_name(tmp_path):
    done = try_run(tmp_path, "https://head")
    assert done.returncode and "give a host name or an IP address" in done.stderr
