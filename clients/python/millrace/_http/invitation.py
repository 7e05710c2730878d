# SPDX-License-Identifier: Apache-2.0
"""Reads the text of `millrace invite`, which is given in place of a key (docs/reference/invitations.md)."""
from __future__ import annotations

import base64
import json
import ssl
from typing import NamedTuple


class Invitation(NamedTuple):
    key: str
    urls: str  # of one gateway, with commas between
    trust: ssl.SSLContext  # only the fleet's authority


def read_invitation(text: str) -> Invitation | None:
    """Returns None for a plain key, also for that of an invitation. Raises ValueError."""
    key, dot, rest = text.partition(".")
    if not dot or not key.startswith("millrace-invitation-"):
        return None
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        fields = json.loads(base64.b64decode(rest, validate=True))
        trust.load_verify_locations(cadata=fields["authority"])
        return Invitation(key, str(fields["urls"]), trust)
    except (ValueError, KeyError, TypeError, ssl.SSLError):
        raise ValueError("the invitation is damaged or cut off; copy its file again, which has one line") from None
