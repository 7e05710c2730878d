# SPDX-License-Identifier: Apache-2.0
"""A certificate authority for local fleets and tests. It calls the program `openssl`."""

import os
import secrets
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from fleet import disk
from fleet.folder import Folder, Refused

DAYS = 3650
GATEWAY_DAYS = 800  # Apple's systems refuse a server's certificate of more than 825 days
RENEWAL_SECONDS = 365 * 86400
FOR_BROWSERS = "browser.pem"

# All extensions are written out, since the defaults depend on OpenSSL's version and on the system's openssl.cnf.
# Python 3.13 and later demand the key identifiers and the authority's keyUsage. Apple demands serverAuth.
CONFIG = """\
[req]
distinguished_name=subject
[subject]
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
        self._folder, self._name = os.fspath(folder), name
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
        config = self._write_config(name, f"{OF_ISSUED}subjectAltName={names}")
        request = _openssl("req", "-new", "-config", config, *(["-key", key] if key else _new_key(issued.key)),
                           "-subj", f"/CN={name}")
        disk.replace(issued.path, _openssl("x509", "-req", "-CA", self.path, "-CAkey", self._key, "-days", str(days),
                                           "-set_serial", str(secrets.randbits(128)), "-extfile", config,
                                           "-extensions", "extensions", stdin=request))
        return issued

    def write_limited(self, file: str, hosts: list[str]) -> None:
        """Writes a form of this authority that is valid for no other host names than these, such as "DNS:desk"."""
        permitted = ",".join(f"permitted;{host}" for host in hosts)
        self._self_sign(self._file(file), ["-key", self._key], f"nameConstraints=critical,{permitted}")

    def _has_all_extensions(self) -> bool:
        text = _openssl("x509", "-in", self.path, "-noout", "-text")
        return all(extension in text for extension in SHOWN_BY_AUTHORITY)

    def _self_sign(self, path: str, key_options: list[str], extension: str = "") -> None:
        config = self._write_config(self._name, OF_AUTHORITY + extension)
        signed = _openssl("req", "-new", "-x509", "-config", config, "-extensions", "extensions", *key_options,
                          "-days", str(DAYS), "-subj", f"/CN={self._name}")
        disk.sync(self._key)
        disk.replace(path, signed)

    def _write_config(self, name: str, extensions: str) -> str:
        path = self._file(f"{name}.ext")
        Path(path).write_text(f"{CONFIG}{extensions}\n", "ascii")
        return path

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


def _new_key(path: str) -> list[str]:
    return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", path]


def _openssl(*arguments: str, stdin: bytes = b"") -> bytes:
    done = subprocess.run(["openssl", *arguments], check=False, capture_output=True, input=stdin)
    if done.returncode:
        raise Refused(f"no certificate: {done.stderr.decode(errors='replace').strip()}")
    return done.stdout
