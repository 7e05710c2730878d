# SPDX-License-Identifier: Apache-2.0
"""The builder of a local fleet (docs/operate/builder.md): the user's own uv, index, proxy and certificates."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from urllib.parse import quote

INDEX_VARIABLES = ("UV_DEFAULT_INDEX", "UV_INDEX_URL", "PIP_INDEX_URL")
PYPI = "https://pypi.org/simple"
INDEX = re.compile(r"(?:[\w.-]+=)?(https?://[^/?#]+[^@#]*)")  # uv allows NAME=URL; the daemons refuse other forms
# Any other URL may have the owner's credentials, in its login, path or query.
PLAIN_INDEX = re.compile(r"https?://[^/@?]+(/[a-z+_.-]{0,20})*")
PROXY_VARIABLES = ("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY")
CERTIFICATE_VARIABLES = ("SSL_CERT_FILE", "SSL_CERT_DIR")
PROBE_SECONDS = 20


def entry(environ: Mapping[str, str]) -> dict[str, Any] | None:
    """The builder's entry for the list of environments; None without uv, or if the user's index is not on the web."""
    index = INDEX.fullmatch(next((environ[name] for name in INDEX_VARIABLES if environ.get(name)), PYPI).strip())
    uv = find_uv(environ) if index else None
    if not index or not uv:
        return None
    return {"uv": uv, "indexes": [quote(index[1], safe=":/?[]@!$&'()*+,;=%")], **_network(environ)}


def adapted(listed: Mapping[str, Any], environ: Mapping[str, str]) -> dict[str, Any] | None:
    """Another machine's entry, with this one's uv, proxy and certificates; None without uv."""
    uv, own = shutil.which(listed["uv"]) or find_uv(environ), _network(environ)
    kept = {name: value for name, value in listed.get("environment", {}).items()
            if name not in CERTIFICATE_VARIABLES or os.path.exists(value)}
    return {**listed, "uv": uv, "environment": kept | own["environment"],
            "folders": listed.get("folders", []) + own["folders"]} if uv else None


def _network(environ: Mapping[str, str]) -> dict[str, Any]:
    certificates = {name: environ[name] for name in CERTIFICATE_VARIABLES if re.match("/.", environ.get(name, ""))}
    proxies = {name: value for name, value in environ.items() if name.upper() in PROXY_VARIABLES}
    return {"environment": proxies | certificates,
            "folders": [path for value in certificates.values() for path in _to_show(value)]}


def _to_show(certificates: str) -> list[str]:
    """Of a folder that has the user's own files, only those that may be certificates."""
    folder, home = Path(certificates), Path(os.path.expanduser("~"))
    if not any(own.resolve().is_relative_to(folder.resolve()) for own in (home, home / ".local")):
        return [certificates]
    return sorted(str(path) for pattern in ("*.pem", "*.crt", "*.[0-9]") for path in folder.glob(pattern)
                  if path.is_file())


def find_uv(environ: Mapping[str, str]) -> str | None:
    """The path of the real program: the one on PATH may be a version manager's wrapper, which fails in the sandbox."""
    program = shutil.which("uv", path=environ.get("PATH"))
    if not program:
        return None
    command = [program, "run", "--no-project", "--no-config", "--no-cache", "--offline", "--python", sys.executable,
               "--", sys.executable, "-I", "-c", "import os; print(os.environ['UV'])"]
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=PROBE_SECONDS, check=True, cwd="/",
                              env=environ, stdin=subprocess.DEVNULL).stdout.strip()
    except (OSError, subprocess.SubprocessError):
        return None


def describe(listed: Mapping[str, Any]) -> str:
    """One line for the user, without the credentials of the index, or a path that may have them."""
    index = re.sub(r"(?<=://)[^/]*@", "", listed["indexes"][0])
    if not PLAIN_INDEX.fullmatch(index):
        index = re.sub(r"(://[^/?]*).*", r"\1/***", index)
    return f"--packages requirements.txt is built by {listed['uv']} from {index}"
