# SPDX-License-Identifier: Apache-2.0
"""A certificate authority for local fleets and tests. It calls the program `openssl`."""

import os
import secrets
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import NamedTuple

from fleet import disk
from fleet.folder import Folder, Refused

DAYS = 3650
GATEWAY_DAYS = 800  # Apple's systems refuse a server's certificate of more than 825 days
BACKDATED_DAYS = 14  # for machines whose clock is behind; they count towards those 825
RENEWAL_SECONDS = 365 * 86400
FOR_BROWSERS = "browser.pem"

# All extensions are written out, since the defaults depend on OpenSSL's version and on the system's openssl.cnf.
# Python 3.13 and later demand the key identifiers and the authority's keyUsage. Apple demands serverAuth.
CONFIG = """\
[req]
distinguished_name=subject
[subject]
[ca]
default_ca=signing
[signing]
database=index
serial=serial
new_certs_dir=.
default_md=sha256
policy=policy
[policy]
commonName=supplied
[extensions]
subjectKeyIdentifier=hash
authorityKeyIdentifier=keyid:always
"""
OF_AUTHORITY = "basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign,cRLSign\n"
OF_ISSUED = "extendedKeyUsage=serverAuth,clientAuth\n"
SHOWN_BY_AUTHORITY = (b"Subject Key Identifier", b"Basic Constraints: critical", b"Key Usage")


class Certificate(NamedTuple):
    """Paths of PEM files. `authority` is the issuer's certificate."""

    path: str
    key: str
    authority: str


class Authority:
    """Opens the authority in the folder, or creates one there."""

    def __init__(self, folder: str | os.PathLike[str], name: str = "authority") -> None:
        self._folder, self._name = os.path.abspath(folder), name
        self.path, self._key = self._file(f"{name}.pem"), self._file(f"{name}.key")
        if disk.is_blank(self.path) or os.path.exists(self._key) and disk.is_blank(self._key):
            Path(self.path).unlink(missing_ok=True)  # it must never lie beside another key
            self._self_sign(self.path, _new_key(self._key))
        elif not self._has_all_extensions():
            # Made by an earlier release. The name and the key stay, so tokens and copies of the old file remain valid.
            self._self_sign(self.path, ["-key", self._key])

    def issue(self, name: str, names: str, days: int = DAYS, key: str = "") -> Certificate:
        """Writes NAME.pem, and NAME.key unless `key` is the path of a key.

        `names` is the subjectAltName, such as "DNS:localhost,IP:127.0.0.1".
        """
        issued = Certificate(self._file(f"{name}.pem"), key or self._file(f"{name}.key"), self.path)
        disk.replace(issued.path, self._sign(name, ["-key", key] if key else _new_key(issued.key),
                                             ["-cert", self.path], f"{OF_ISSUED}subjectAltName={names}", days))
        return issued

    def write_limited(self, file: str, hosts: list[str]) -> None:
        """Writes a form of this authority that is valid for no other host names than these, such as "DNS:desk"."""
        permitted = ",".join(f"permitted;{host}" for host in hosts)
        self._self_sign(self._file(file), ["-key", self._key], f"nameConstraints=critical,{permitted}")

    def _has_all_extensions(self) -> bool:
        text = _openssl("x509", "-in", self.path, "-noout", "-text")
        return all(extension in text for extension in SHOWN_BY_AUTHORITY)

    def _self_sign(self, path: str, key_options: list[str], extension: str = "") -> None:
        signed = self._sign(self._name, key_options, ["-selfsign"], OF_AUTHORITY + extension, DAYS)
        disk.sync(self._key)
        disk.replace(path, signed)

    def _sign(self, name: str, key_options: list[str], issuer_options: list[str], extensions: str, days: int) -> bytes:
        """Before OpenSSL 3.4, only `ca` takes a start date. It demands a database, which is not kept."""
        with tempfile.TemporaryDirectory(dir=self._folder) as scratch:
            config, request = os.path.join(scratch, "config.ext"), os.path.join(scratch, "request")
            Path(config).write_text(f"{CONFIG}{extensions}\n", "ascii")
            Path(scratch, "serial").write_text(f"{secrets.token_hex(16)}\n", "ascii")
            Path(scratch, "index").touch()
            _openssl("req", "-new", "-config", config, *key_options, "-subj", f"/CN={name}", "-out", request)
            return _openssl("ca", "-batch", "-notext", "-config", config, "-extensions", "extensions", "-in", request,
                            *issuer_options, "-keyfile", self._key, "-startdate", _date_in(-BACKDATED_DAYS),
                            "-enddate", _date_in(days), cwd=scratch)

    def _file(self, name: str) -> str:
        return os.path.join(self._folder, name)


class FleetCertificates:
    """Issues a fleet's certificates, for these names and this machine's own. They share one key.

    The authority stays and has no name constraints, so that tokens remain valid when the machine gets other names.
    A browser would then trust it for every website, and so gets a limited form.
    """

    def __init__(self, folder: Folder, names: list[str]) -> None:
        os.makedirs(folder.file("tls"), mode=0o700, exist_ok=True)
        names = list(dict.fromkeys(["DNS:localhost", f"DNS:{socket.gethostname()}", "IP:127.0.0.1", "IP:::1", *names]))
        self._authority, self._names = Authority(folder.file("tls")), ",".join(names)
        self._authority.write_limited(FOR_BROWSERS, [name for name in names if name.startswith("DNS:")])
        self.gateway = self._authority.issue("gateway", self._names, GATEWAY_DAYS)
        self._issued_at, self._has_warned = time.time(), False

    def issue_for_servers(self) -> Certificate:
        """No browser connects to RabbitMQ or Redis, so theirs can outlast the authority and needs no renewal."""
        return self._authority.issue("servers", self._names, key=self.gateway.key)

    def renew_if_due(self, say: Callable[[str], None]) -> None:
        """Also after the clock was set back. The gateway notices the new file by itself."""
        if 0 <= time.time() - self._issued_at < RENEWAL_SECONDS:
            return
        try:
            self._authority.issue("gateway", self._names, GATEWAY_DAYS, self.gateway.key)
            self._issued_at, self._has_warned = time.time(), False
        except (Refused, OSError) as error:
            if not self._has_warned:
                say(f"warning: cannot renew {self.gateway.path}, and will keep trying: {error}")
            self._has_warned = True


def _date_in(days: int) -> str:
    return (datetime.now(timezone.utc) + timedelta(days)).strftime("%Y%m%d%H%M%SZ")


def _new_key(path: str) -> list[str]:
    return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", path]


def _openssl(*arguments: str, cwd: str | None = None) -> bytes:
    done = subprocess.run(["openssl", *arguments], check=False, capture_output=True, input=b"", cwd=cwd)
    if done.returncode:
        raise Refused(f"no certificate: {done.stderr.decode(errors='replace').strip()}")
    return done.stdout
