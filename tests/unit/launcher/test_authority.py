# SPDX-License-Identifier: Apache-2.0
"""The certificates of `up --tls` and `--share` satisfy Python 3.13 and Apple's rules, and earlier copies stay valid."""

import os
import shutil
import subprocess
import time
import types
from pathlib import Path

import pytest
from certificates import Authority

from fleet.access.authority import FleetCertificates
from fleet.folder import Folder

DAY = 86400
# OpenSSL 1.1.1 adds no key identifiers by itself. This makes a later one behave so: a later line overrides these.
WITHOUT_DEFAULTS = r"""#!/bin/sh
NONE='subjectKeyIdentifier=none\nauthorityKeyIdentifier=none'
for word; do
    case $word in *.ext) sed -i -e "1i $NONE" -e "/^.extensions/a $NONE" "$word";; esac
done
exec {} "$@"
"""


def verify(certificate, authority, *options):
    """Returns openssl's error, or an empty string if it accepts the certificate."""
    done = subprocess.run(["openssl", "verify", *options, "-purpose", "sslserver", "-verify_ip", "127.0.0.1",
                           "-CAfile", authority, certificate.path], capture_output=True, text=True, check=False)
    return done.stdout + done.stderr if done.returncode else ""


def test_a_new_authority_passes_strict_verification_and_is_kept(tmp_path):
    first = Authority(tmp_path)
    content = Path(first.path).read_bytes()
    assert verify(first.issue("gateway"), first.path, "-x509_strict") == ""
    assert Path(Authority(tmp_path).path).read_bytes() == content


def test_an_authority_without_key_usage_is_replaced_and_its_copies_stay_valid(tmp_path):
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                    "-keyout", "authority.key", "-out", "authority.pem", "-days", "3650", "-subj", "/CN=authority"],
                   cwd=tmp_path, check=True, capture_output=True)  # as release 0.2.0 does
    copy = shutil.copy(tmp_path / "authority.pem", tmp_path / "copy.pem")
    certificate = Authority(tmp_path).issue("gateway")
    assert verify(certificate, certificate.authority, "-x509_strict") == ""
    assert verify(certificate, copy) == ""
    assert "key usage" in verify(certificate, copy, "-x509_strict")


def test_the_key_identifiers_do_not_depend_on_the_defaults_of_openssl(tmp_path, monkeypatch):
    (tmp_path / "openssl").write_text(WITHOUT_DEFAULTS.format(shutil.which("openssl")))
    (tmp_path / "openssl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    certificate = Authority(tmp_path).issue("gateway")
    assert verify(certificate, certificate.authority, "-x509_strict") == ""


def test_an_authority_without_a_key_identifier_gets_one_and_its_copies_stay_valid(tmp_path):
    extensions = ("basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign", "subjectKeyIdentifier=none",
                  "authorityKeyIdentifier=none")
    subprocess.run(["openssl", "req", "-x509", "-config", os.devnull, "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", "authority.key", "-out", "authority.pem",
                    "-subj", "/CN=authority", *(f"-addext={one}" for one in extensions)],
                   cwd=tmp_path, check=True, capture_output=True)
    copy = shutil.copy(tmp_path / "authority.pem", tmp_path / "copy.pem")
    certificate = Authority(tmp_path).issue("gateway")
    assert verify(certificate, certificate.authority, "-x509_strict") == verify(certificate, copy) == ""


def test_the_gateway_has_a_certificate_by_apples_rules_and_the_servers_one_that_lasts(tmp_path):
    def verify_after(days, certificate):
        return verify(certificate, certificate.authority, "-attime", str(int(time.time()) + days * DAY))

    issued = FleetCertificates(Folder(tmp_path), [])
    assert b"Server Authentication" in subprocess.check_output(["openssl", "x509", "-text", "-in", issued.gateway.path])
    assert "expired" in verify_after(810, issued.gateway)
    assert "not yet valid" in verify_after(-15, issued.gateway)
    assert verify_after(-13, issued.gateway) == verify_after(-13, issued.issue_for_servers()) == ""  # a slow clock
    assert verify_after(700, issued.gateway) == verify_after(3600, issued.issue_for_servers()) == ""


def test_a_token_accepts_any_new_name_and_a_browser_only_a_new_address(tmp_path):
    FleetCertificates(Folder(tmp_path), ["DNS:desk.example", "IP:192.0.2.1"])
    token, browser = (shutil.copy(tmp_path / "tls" / name, tmp_path) for name in ("authority.pem", "browser.pem"))
    moved = FleetCertificates(Folder(tmp_path), ["DNS:desk.example", "IP:198.51.100.1", "URI:urn:millrace:1"]).gateway
    assert verify(moved, token, "-x509_strict") == verify(moved, browser, "-x509_strict") == ""
    renamed = FleetCertificates(Folder(tmp_path), ["DNS:bank.example"]).gateway
    assert verify(renamed, token, "-x509_strict") == ""
    assert "permitted subtree violation" in verify(renamed, browser)


@pytest.mark.parametrize("days", [366, -1])
def test_a_renewal_that_fails_warns_once_and_is_repeated_until_it_succeeds(tmp_path, monkeypatch, days):
    def renewed():
        issued.renew_if_due(said.append)
        return Path(issued.gateway.path).read_bytes()

    issued, said = FleetCertificates(Folder(tmp_path), []), []
    first = renewed()
    monkeypatch.setattr("fleet.access.authority.time", types.SimpleNamespace(time=lambda: time.time() + days * DAY))
    away = (tmp_path / "tls/authority.key").rename(tmp_path / "away")
    assert renewed() == renewed() == first
    away.rename(tmp_path / "tls/authority.key")
    assert first != renewed() == renewed()
    assert ["cannot renew" in line for line in said] == [True]


@pytest.mark.parametrize("name", ["authority.pem", "authority.key"])
def test_an_authority_that_a_power_cut_has_emptied_is_made_again(tmp_path, name):
    FleetCertificates(Folder(tmp_path), [])
    (tmp_path / "tls" / name).write_bytes(b"")
    issued = FleetCertificates(Folder(tmp_path), []).gateway
    subprocess.run(["openssl", "verify", "-CAfile", issued.authority, issued.path], check=True)
