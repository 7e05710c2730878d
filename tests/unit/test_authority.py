# SPDX-License-Identifier: Apache-2.0
"""The certificates of ./run up --tls pass the strict verification that Python 3.13 and later apply."""

import shutil
import subprocess
from pathlib import Path

from certificates import Authority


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
