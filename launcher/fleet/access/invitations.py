# SPDX-License-Identifier: Apache-2.0
"""The colleagues of a shared fleet, and their lines for the gateway's key file.

    DIR/invitations      a line for each: NAME KEY [ENVIRONMENT,..]

`invite` writes it, and the supervisor follows it (keys.py). Only the gateway learns of an invitation. The workers' list
of environments stays as it is, so they need no new token, and those without a sandbox still serve only their one owner.
"""

import hashlib
import os
import re
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from fleet import layout
from fleet.access import opening, token_file
from fleet.access.builder import PLAIN_INDEX
from fleet.access.program_access import ENVIRONMENTS, SENDER, write_private
from fleet.access.token_file import Token
from fleet.folder import Folder

FILE = "invitations"
PREFIX = "millrace-invitation-"  # the clients recognise it, as they do a token
NAME = "[A-Za-z0-9][A-Za-z0-9._@-]{0,63}"  # the characters of `millrace key new`
LINE = re.compile(rf"^({NAME}) ({PREFIX}\w+) ?((?:[\w.-]+(?:,[\w.-]+)*)?)$", re.MULTILINE | re.ASCII)
MARK = " # by millrace invite"  # ends our lines of the key file


class Guest(NamedTuple):
    key: str
    environments: str  # from --env


def read(folder: Folder) -> dict[str, Guest]:
    """By name."""
    try:
        text = Path(folder.file(FILE)).read_text("ascii", "replace")
    except FileNotFoundError:
        return {}
    return {name: Guest(key, environments) for name, key, environments in LINE.findall(text)}


def write(folder: Folder, guests: dict[str, Guest]) -> None:
    write_private(folder.file(FILE), "".join(" ".join([name, *guest]).strip() + "\n" for name, guest in guests.items()))


def token_of(folder: Folder) -> Token:
    return token_file.decode(Path(folder.file("token")).read_bytes(), folder.file("token"))


def conflict(name: str, token: Token, key_file: str) -> str | None:
    """Why a colleague cannot have this name. Jobs and rights belong to a name, whichever key it comes with."""
    if name in (SENDER, token.settings.get("MILLRACE_IN_PLACE_OWNER", "").strip()):
        return f"{name} is the name of the fleet's owner"
    lists = [entry.get("keys") for entry in token.environments.values() if "interpreter" in entry]
    if lists and all(keys == [name] for keys in lists):
        return f"all environments are for {name} alone, so workers with --one-owner would run its jobs unsandboxed"
    named = re.compile(rf"[\s\ufeff]*([0-9a-fA-F]{{64}}\s+\*?)?{re.escape(name)}[:\s]")
    if any(named.match(line) and not line.endswith(MARK) for line in key_file.splitlines()):
        return f"the key file already has a key named {name}"
    return None


def announce_revocation(folder: Folder, say: Callable[[str], None]) -> None:
    """Before --new-token, which replaces the authority that they trust."""
    if guests := read(folder):
        say(f"--new-token revokes the invitations of {', '.join(guests)}; `{layout.COMMAND} invite NAME` renews one")


class GuestKeys:
    """For the supervisor, once it has written the token."""

    def __init__(self, folder: Folder) -> None:
        self._folder, self._token = folder, token_of(folder)
        found = {} if ENVIRONMENTS in os.environ else self._token.environments  # an own list has its own "keys"
        self._of_owner = {name for name, entry in found.items() if opening.is_open(entry)}
        self._granted = [name for name, entry in found.items()
                         if all(map(PLAIN_INDEX.fullmatch, entry.get("indexes", ())))]

    def read(self) -> dict[str, Guest]:
        return read(self._folder)

    def lines(self, guests: dict[str, Guest], key_file: str, notify: Callable[[str], None]) -> str:
        """What to append to the text of the key file."""
        text = ""
        for name, guest in guests.items():
            if reason := conflict(name, self._token, key_file):
                notify(f"warning: the invitation of {name} is suspended: {reason}")
                continue
            granted = ",".join(one for one in [*self._granted, *guest.environments.split(",")]
                               if one and one not in self._of_owner)
            digest = hashlib.sha256(guest.key.encode()).hexdigest()
            text += f"{name}:{digest}:submit:commands=none{granted and ':environments='}{granted}{MARK}\n"
        return text
