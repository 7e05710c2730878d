# SPDX-License-Identifier: Apache-2.0
"""A certificate authority for local fleets and tests. It calls the program `openssl`."""

import os
import socket
import subprocess
from typing import NamedTuple

from fleet.folder import Folder, Refused

DAYS = 3650  # the certificates are never renewed


class Certificate(NamedTuple):
    """Paths of PEM files. `authority` is the issuer's certificate."""

    path: str
    key: str
    authority: str


class Authority:
    """Opens the authority in the folder, or creates one there."""

    def __init__(self, folder: str | os.PathLike[str], name: str = "authority") -> None:
        self._folder = os.fspath(folder)
        self.path, self._key = self._file(f"{name}.pem"), self._file(f"{name}.key")
        if not os.path.exists(self.path):
            self._self_sign(name, _new_key(self._key))
        elif b"Key Usage" not in _openssl("x509", "-in", self.path, "-noout", "-ext", "keyUsage"):
            # Made by release 0.2.0. The name and the key stay, so a client's copy of the old file remains valid.
            self._self_sign(name, ["-key", self._key])

    def issue(self, name: str, names: str, days: int = DAYS) -> Certificate:
        """Writes NAME.pem and NAME.key. `names` is the subjectAltName, such as "DNS:localhost,IP:127.0.0.1"."""
        path, key, request, extensions = (self._file(f"{name}.{end}") for end in ("pem", "key", "csr", "ext"))
        with open(extensions, "w", encoding="ascii") as file:
            file.write(f"subjectAltName={names}\n")
        _openssl("req", *_new_key(key), "-out", request, "-subj", f"/CN={name}")
        _openssl("x509", "-req", "-in", request, "-CA", self.path, "-CAkey", self._key, "-CAcreateserial",
                 "-days", str(days), "-extfile", extensions, "-out", path)
        return Certificate(path, key, self.path)

    def _self_sign(self, name: str, key_options: list[str]) -> None:
        """Python 3.13 and later refuse an authority without keyUsage."""
        _openssl("req", "-x509", *key_options, "-out", self.path + ".new", "-days", str(DAYS), "-subj", f"/CN={name}",
                 "-addext", "keyUsage=critical,keyCertSign,cRLSign")
        os.replace(self.path + ".new", self.path)

    def _file(self, name: str) -> str:
        return os.path.join(self._folder, name)


def certify_fleet(folder: Folder, names: list[str]) -> Certificate:
    """For these names and this machine's own. The authority stays, so that clients go on trusting it."""
    os.makedirs(folder.file("tls"), mode=0o700, exist_ok=True)
    names = ["DNS:localhost", f"DNS:{socket.gethostname()}", "IP:127.0.0.1", "IP:::1", *names]
    try:
        return Authority(folder.file("tls")).issue("gateway", ",".join(dict.fromkeys(names)))
    except subprocess.CalledProcessError as error:
        raise Refused(f"no certificate: {error.stderr.decode(errors='replace').strip()}") from None


def _new_key(path: str) -> list[str]:
    return ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", path]


def _openssl(*arguments: str) -> bytes:
    return subprocess.run(["openssl", *arguments], check=True, capture_output=True, stdin=subprocess.DEVNULL).stdout
