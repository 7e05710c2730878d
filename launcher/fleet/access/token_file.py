# SPDX-License-Identifier: Apache-2.0
"""The token: all that a worker of another machine needs, as one word that survives copying and pasting.

    millrace-token-BASE64      JSON, compressed by zlib, whose checksum reveals damage

The clients recognise it by START within a file's first bytes, and never pack it (cli/program/secrets.c and
packer/fleet_secrets.py). So `decode` accepts only what they recognise. No message quotes a token.
"""

import base64
import hashlib
import json
import re
import zlib
from typing import Any, NamedTuple

from fleet.folder import Refused

PREFIX = "millrace-token-"
START = re.compile(PREFIX.encode() + rb"(?=[A-Za-z0-9+/]{24})")
HEAD_BYTES = 1024
FILE_BYTES_MAX = 128 << 10
FORMAT = 1
COPY_AGAIN = "copy the file `token` from the fleet's data folder again"

Entries = dict[str, dict[str, Any]]  # a list of environments or commands


class Token(NamedTuple):
    hosts: list[str]  # the preferred one first
    port: int  # of the gateway
    authority: str  # PEM
    password: str  # of RabbitMQ and Redis
    key: str  # with the role worker
    settings: dict[str, str]
    environments: Entries
    commands: Entries
    pythons: dict[str, str]  # by environment, such as "3.11 on x86_64"

    def settings_uri(self) -> str:
        """The fleet's certificate has this name too, from which `join` learns whether its copy is up to date."""
        text = json.dumps([self.settings, self.environments, self.commands])
        return f"urn:millrace:settings:{hashlib.sha256((self.password + text).encode()).hexdigest()[:32]}"


def ports_of(gateway: int) -> dict[str, int]:
    return {"the gateway": gateway, "RabbitMQ": gateway + 1, "Redis": gateway + 2}


def encode(token: Token) -> str:
    packed = zlib.compress(json.dumps({"format": FORMAT, **token._asdict()}).encode())
    text = f"{PREFIX}{base64.b64encode(packed).decode()}\n"
    if len(text) > FILE_BYTES_MAX:
        raise Refused("the lists of environments and commands are too long for a token; shorten them")
    return text


def decode(saved: bytes, source: str) -> Token:
    """Accepts UTF-16, wrapped lines, and text around the token. `source` names the file in messages."""
    if len(saved) > FILE_BYTES_MAX or not START.search(saved[:HEAD_BYTES].replace(b"\0", b"")):
        raise Refused(f"{source} {'is not a token' if saved.strip() else 'is empty'}; {COPY_AGAIN}")
    _, text, *others = START.split(saved.replace(b"\0", b""))
    if others:
        raise Refused(f"{source} has more than one token; {COPY_AGAIN}")
    digits = re.sub(rb"[^A-Za-z0-9+/]", b"", text)
    try:
        fields = json.loads(zlib.decompress(base64.b64decode(digits + b"A" * (-len(digits) % 4))))
        if fields["format"] != FORMAT:
            raise Refused(f"{source} is a token of another version of Millrace; install the fleet's version here")
        return Token(*(fields[name] for name in Token._fields))
    except (zlib.error, ValueError, KeyError, TypeError):
        raise Refused(f"{source} is damaged or cut off; {COPY_AGAIN}") from None
