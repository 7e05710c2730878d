# SPDX-License-Identifier: Apache-2.0
"""Reads the text of `millrace invite`, which is given in place of a key (docs/reference/invitations.md)."""
from __future__ import annotations

import base64
import json
import logging
import ssl
from typing import NamedTuple

PREFIX = "millrace-invitation-"
DAMAGED = "the invitation is damaged or cut off; copy its file again, which has one line"


class Invitation(NamedTuple):
    key: str
    urls: str  # of one gateway, with commas between
    trust: ssl.SSLContext  # only the fleet's authority


def check_file(path: str, text: str, has_url: bool) -> None:
    """For the text of a key's file, which a failed copy may have cut off before the dot.

    Such a text may also be meant as it is, so this mostly warns. Raises ValueError if the file's name leaves no doubt.
    """
    is_named, is_bare_key = path.endswith(".invitation"), text.startswith(PREFIX) and "." not in text
    if is_named and not text:
        raise ValueError(f"{path}: the invitation is empty; copy its file again, which has one line")
    if is_named and (PREFIX.startswith(text) or (is_bare_key and not has_url)):
        raise ValueError(f"{path}: {DAMAGED}")
    log = logging.getLogger("millrace")  # with -W error, a warning would stop a program that works
    if not text:
        log.warning("millrace: %s: the file of the key is empty, so no key is sent; copy it again if it should have "
                    "one", path)
    elif is_bare_key and (is_named or not has_url):
        log.warning("millrace: %s: the invitation has no address, and may be cut off; copy its file again", path)


def read_invitation(text: str, path: str = "") -> Invitation | None:
    """Returns None for a plain key, also for that of an invitation. Raises ValueError."""
    key, dot, rest = text.partition(".")
    if not dot or not key.startswith(PREFIX):
        return None
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        fields = json.loads(base64.b64decode(rest, validate=True))
        trust.load_verify_locations(cadata=fields["authority"])
        return Invitation(key, str(fields["urls"]), trust)
    except (ValueError, KeyError, TypeError, RecursionError, ssl.SSLError):
        raise ValueError(f"{path}: {DAMAGED}" if path else DAMAGED) from None
