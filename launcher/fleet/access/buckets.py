# SPDX-License-Identifier: Apache-2.0
"""What the workers of a local fleet need for buckets: the gateway's address, and no credentials.

    DIR/cache/       the workers' cache of blobs, with MILLRACE_BLOB_BUCKET; DIR/blobs is then the gateway's alone
    DIR/worker-key   their key for /blobs, if the gateway also requires keys
"""

import os
import re
import socket
import subprocess
import urllib.parse
from collections.abc import Mapping

from fleet import modes
from fleet.access.program_access import write_private
from fleet.folder import Folder

TMPDIR = "/var/tmp"  # noqa: S108 - workers stage objects in private folders there; /tmp may be in memory


def is_blob_store(gateway: Mapping[str, str]) -> bool:
    return bool(gateway.get("MILLRACE_BLOB_BUCKET", "").strip())


def worker_environment(gateway: Mapping[str, str], url: str, folder: Folder, key: str | None) -> dict[str, str]:
    """Derives the workers' environment from the gateway's. `key` is one with the role worker, if keys are required."""
    env = {name: value for name, value in gateway.items() if not name.startswith("AWS_") or name == "AWS_CA_BUNDLE"}
    if not is_blob_store(gateway) and not gateway.get("MILLRACE_BUCKETS_FILE"):
        return env
    defaults = {"TMPDIR": TMPDIR} if os.access(TMPDIR, os.W_OK) else {}
    if certificate := gateway.get("MILLRACE_TLS_CERT_FILE", "").strip():
        url = _certified_url(url, certificate)
        defaults["MILLRACE_TLS_GATEWAY_CA_FILE"] = certificate  # libcurl accepts it without its issuer
    defaults["MILLRACE_GATEWAY_URL"] = gateway.get("MILLRACE_BLOB_URL") or url
    if is_blob_store(gateway):
        env["MILLRACE_BLOB_DIR"] = folder.file("cache")
        modes.make_private_folder(folder.file("cache"))
        defaults["MILLRACE_BLOB_URL"] = gateway.get("MILLRACE_GATEWAY_URL") or url
        if key:
            write_private(folder.file("worker-key"), key + "\n")
            defaults["MILLRACE_BLOB_KEY_FILE"] = folder.file("worker-key")
    return env | {name: value for name, value in defaults.items() if not env.get(name)}


def _certified_url(url: str, certificate: str) -> str:
    """`url` with a host name that the certificate has, preferably one of this machine."""
    listed = subprocess.run(["openssl", "x509", "-in", certificate, "-noout", "-ext", "subjectAltName"], check=False,
                            capture_output=True, text=True, stdin=subprocess.DEVNULL).stdout
    address = urllib.parse.urlsplit(url)
    names = re.findall(r"DNS:([\w.-]+)", listed)
    if not names or address.hostname in names + re.findall(r"IP Address:([\d.]+)", listed):
        return url
    name = next((name for name in ("localhost", socket.gethostname()) if name in names), names[0])
    return f"https://{name}:{address.port}"
