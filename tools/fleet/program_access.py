# SPDX-License-Identifier: Apache-2.0
"""Lets the user of this machine send programs to his fleet, and nobody else.

    DIR/environments.json            the Pythons of this machine
    DIR/program-keys                 the checksum of a key that is made for this run
    ~/.config/millrace/PORT.key      the key, where only this user can read it and his clients look for it

Every other user of the machine can reach the gateway, too. So this is done only where the fleet listens on loopback,
with servers of its own, whose passwords nobody else knows. Who sets MILLRACE_ENVIRONMENTS_FILE himself says himself who
may send programs.
"""

import hashlib
import json
import os
import secrets
import shutil
import subprocess
from collections.abc import Mapping

from fleet.folder import Folder

MODULES = ("numpy", "cloudpickle")  # what calls of functions need, if it is installed: loaded beforehand
OWNER = "local"  # the only key: so programs also run on a host with neither namespaces nor Landlock
PROBE_SECONDS = 20
PROBE = ("import importlib.util, json, sys; "
         "print(json.dumps([sys.executable, [name for name in sys.argv[1:] if importlib.util.find_spec(name)]]))")


def settings(folder: Folder, port: int, environ: Mapping[str, str]) -> dict[str, str]:
    """Of the daemons; writes what they and the clients read. Empty where the user has said how it is to be."""
    own = ("MILLRACE_ENVIRONMENTS_FILE", "MILLRACE_API_KEY_FILE", "MILLRACE_PROGRAM_KEY_FILE", "MILLRACE_AMQP_URL",
           "MILLRACE_REDIS_URL")
    listen = environ.get("MILLRACE_LISTEN", "127.0.0.1")
    if any(name in environ for name in own) or listen not in ("127.0.0.1", "::1", "localhost"):
        return {}
    found = environments()
    path = key_path(port, environ)
    if not found or not path:
        return {}
    key = secrets.token_hex(32)
    try:
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
        write_private(path, key + "\n")
    except OSError:
        return {}  # a home that cannot be written to: the fleet does without programs
    write_private(folder.file("environments.json"), json.dumps(found, indent=4) + "\n")
    write_private(folder.file("program-keys"), f"{OWNER}:{hashlib.sha256(key.encode()).hexdigest()}\n")
    return {"MILLRACE_ENVIRONMENTS_FILE": folder.file("environments.json"),
            "MILLRACE_PROGRAM_KEY_FILE": folder.file("program-keys")}


def key_path(port: int, environ: Mapping[str, str]) -> str | None:
    """Where the clients of this user look for the key of a gateway on this port; None if he has no home."""
    base = environ.get("XDG_CONFIG_HOME", "")
    if not base.startswith("/"):
        base = os.path.join(environ.get("HOME", ""), ".config")
    return os.path.join(base, "millrace", f"{port}.key") if base.startswith("/") else None


def write_private(path: str, text: str) -> None:
    """For this user alone, also if there was a file that others could read."""
    descriptor = os.open(path + ".new", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    os.fchmod(descriptor, 0o600)
    with open(descriptor, "w", encoding="utf-8") as file:
        file.write(text)
    os.replace(path + ".new", path)


def environments() -> dict[str, dict[str, str | list[str]]]:
    """The Python that the user gets by this name, and the system's if that is another one."""
    found: dict[str, dict[str, str | list[str]]] = {}
    seen = set()
    for name, program in (("python3", shutil.which("python3")), ("system-python3", "/usr/bin/python3")):
        real, modules = probe(program) if program else (None, [])
        # With the folder: a virtual environment links to the file of its base, but has other packages.
        if real and (place := (os.path.realpath(real), os.path.realpath(os.path.dirname(real)))) not in seen:
            seen.add(place)
            found[name] = {"interpreter": real, "modules": modules, "keys": [OWNER]}
    return found


def probe(program: str) -> tuple[str | None, list[str]]:
    """The interpreter itself, which may be called by a script, and which of the modules it has."""
    try:
        done = subprocess.run([program, "-c", PROBE, *MODULES], capture_output=True, text=True, timeout=PROBE_SECONDS,
                              check=True, stdin=subprocess.DEVNULL)
        real, modules = json.loads(done.stdout)
        return real, modules
    except (OSError, subprocess.SubprocessError, ValueError):
        return None, []


def forget(port: int, environ: Mapping[str, str]) -> None:
    """The key is worth nothing any more."""
    path = key_path(port, environ)
    try:
        if path:
            os.unlink(path)
    except OSError:
        pass
