# SPDX-License-Identifier: Apache-2.0
"""Lets the user who starts a local fleet, and no other user, send programs to it.

    DIR/environments.json            the Python interpreters of this machine, and a builder if it has uv
    DIR/program-key, program-keys    a key, which stays so that running clients outlast a restart, and its checksum
    ~/.config/millrace/PORT.key      the key, readable only by this user; the clients look for it there
    ~/.config/millrace/PORT.pem      likewise the authority of a shared fleet, for which share.py has these written

Other users of the machine can reach the gateway too. So the files are written only if the fleet listens on loopback and
runs its own servers, whose passwords are private. With the user's own MILLRACE_ENVIRONMENTS_FILE, only the key is made.
"""

import contextlib
import hashlib
import json
import os
import secrets
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path

from fleet import disk, modes
from fleet.access import builder
from fleet.folder import Folder

ENVIRONMENTS = "MILLRACE_ENVIRONMENTS_FILE"
MODULES = ("numpy", "cloudpickle")  # preloaded for function calls, if they are installed
SENDER = "local"  # with only one sender, programs also run on a host with neither namespaces nor Landlock
OWNER_RIGHTS = ":admin:idempotency=shared"  # the owner also calls without a key, and must find the same jobs both ways
OWNER_PREFIX = "millrace-owner-"  # the clients recognise it, as they do a token
PROBE_SECONDS = 20
PROBE = ("import importlib.util, json, sys; "
         "print(json.dumps([sys.executable, [name for name in sys.argv[1:] if importlib.util.find_spec(name)]]))")


def is_automatic(environ: Mapping[str, str]) -> bool:
    overrides = "MILLRACE_API_KEY_FILE", "MILLRACE_PROGRAM_KEY_FILE", "MILLRACE_AMQP_URL", "MILLRACE_REDIS_URL"
    listen = environ.get("MILLRACE_LISTEN", "127.0.0.1")
    return not any(name in environ for name in overrides) and listen in ("127.0.0.1", "::1", "localhost")


def kept_key(path: str) -> str:
    """Returns the key in this file, or else a new one, which it writes there."""
    key = not disk.is_blank(path) and Path(path).read_text("ascii").strip() or OWNER_PREFIX + secrets.token_hex(32)
    write_private(path, key + "\n")
    return key


def settings(folder: Folder, port: int, environ: Mapping[str, str], found: Mapping[str, object]) -> dict[str, str]:
    """Writes the files and returns the daemons' settings for them, or {} if access is not set up automatically.
    found: the entries, unless the user has a list."""
    if not is_automatic(environ):
        return {}
    own_list, key = environ.get(ENVIRONMENTS, "").strip(), kept_key(folder.file("program-key"))
    if not (own_list or found) or not offer_key(port, environ, key):
        return {}  # the fleet runs without sent programs
    write_private(folder.file("program-keys"), f"{SENDER}:{hashlib.sha256(key.encode()).hexdigest()}{OWNER_RIGHTS}\n")
    return {ENVIRONMENTS: own_list or write_entries(folder, found),
            "MILLRACE_PROGRAM_KEY_FILE": folder.file("program-keys")}


def entries(environ: Mapping[str, str]) -> dict[str, dict[str, str | list[str]]]:
    """The list of environments, with the builder."""
    found = environments()
    if found and (entry := builder.entry(environ)):
        found["builder"] = {**entry, "keys": [SENDER]}
    return found


def write_entries(folder: Folder, found: Mapping[str, object]) -> str:
    path: str = folder.file("environments.json")
    write_private(path, json.dumps(found, indent=4) + "\n")
    return path


def offer_key(port: int, environ: Mapping[str, str], key: str, authority: str | None = None) -> bool:
    """Writes the files that the clients look for. False if the home folder is not writable."""
    path = key_path(port, environ)
    if not path:
        return False
    try:
        modes.make_private_folder(os.path.dirname(path))
        if authority:
            write_private(path.removesuffix("key") + "pem", Path(authority).read_text("ascii"))
        write_private(path, key + "\n")
    except OSError:
        return False
    return True


def describe_builder(folder: Folder, environ: Mapping[str, str]) -> str | None:
    """One line about the builder that `settings` has listed; None if there is none."""
    if ENVIRONMENTS in environ or not is_automatic(environ):
        return None
    try:
        with open(folder.file("environments.json"), encoding="utf-8") as file:
            return builder.describe(json.load(file)["builder"])
    except (OSError, ValueError, KeyError):
        return None


def key_path(port: int, environ: Mapping[str, str]) -> str | None:
    """The file in which clients look for the key of a gateway on this port; None if the user has no home folder."""
    base = environ.get("XDG_CONFIG_HOME", "")
    if not base.startswith("/"):
        base = os.path.join(environ.get("HOME", ""), ".config")
    return os.path.join(base, "millrace", f"{port}.key") if base.startswith("/") else None


def write_private(path: str, text: str) -> None:
    """Writes a file that only this user can read, even if it replaces one that others could read."""
    disk.replace(path, text.encode(), is_private=True)


def environments() -> dict[str, dict[str, str | list[str]]]:
    """The python3 on the user's PATH, and the system's python3 if that is a different one."""
    found: dict[str, dict[str, str | list[str]]] = {}
    seen = set()
    for name, program in (("python3", shutil.which("python3")), ("system-python3", "/usr/bin/python3")):
        real, modules = probe(program) if program else (None, [])
        # Compare the folder too: a virtual environment links to its base interpreter, but has other packages.
        if real and (place := (os.path.realpath(real), os.path.realpath(os.path.dirname(real)))) not in seen:
            seen.add(place)
            found[name] = {"interpreter": real, "modules": modules, "keys": [SENDER]}
    return found


def probe(program: str) -> tuple[str | None, list[str]]:
    """Returns the path of the real interpreter (`program` may be a wrapper script), and which of MODULES it has."""
    try:
        done = subprocess.run([program, "-I", "-c", PROBE, *MODULES],  # jobs do not get the user's PYTHONPATH either
                              capture_output=True, text=True, timeout=PROBE_SECONDS,
                              check=True, stdin=subprocess.DEVNULL)
        real, modules = json.loads(done.stdout)
        return real, modules
    except (OSError, subprocess.SubprocessError, ValueError):
        return None, []


def forget(port: int, environ: Mapping[str, str]) -> None:
    """Deletes the clients' files when the fleet stops."""
    if path := key_path(port, environ):
        for extension in ".key", ".pem":
            with contextlib.suppress(OSError):
                Path(path).with_suffix(extension).unlink()


def forget_shared(port: int, environ: Mapping[str, str]) -> None:
    """Deletes what a killed shared fleet has left, beside which the clients would ignore a new key."""
    if (path := key_path(port, environ)) and os.path.exists(Path(path).with_suffix(".pem")):
        forget(port, environ)
