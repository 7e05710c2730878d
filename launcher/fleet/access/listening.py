# SPDX-License-Identifier: Apache-2.0
"""Who can reach the gateway's port, and who has it."""

import functools
import ipaddress
import os
import runpy
import socket
from collections.abc import Callable

from fleet import layout, settings
from fleet.folder import Refused


def address() -> str:
    """MILLRACE_LISTEN, or "" if that is not set."""
    return os.environ.get("MILLRACE_LISTEN", "").strip().replace("localhost", "127.0.0.1")


def refuse_unprotected(has_tls: bool) -> None:
    """The gateway's rules (check_exposure in api/services.c), with the flags of `up` as remedies."""
    try:
        parsed = ipaddress.ip_address(address() or "127.0.0.1")
    except ValueError:
        raise Refused(f"MILLRACE_LISTEN is {address()!r}; it takes an IP address or localhost") from None
    if (getattr(parsed, "ipv4_mapped", None) or parsed).is_loopback:
        return
    cause, has_keys = f"MILLRACE_LISTEN is {parsed}, which other machines can reach", _is_set("MILLRACE_API_KEY_FILE")
    if not has_keys and not settings.is_on("MILLRACE_INSECURE"):
        raise Refused(f"{cause}. Add --share, which makes keys and a certificate; or name your keys in "
                      "MILLRACE_API_KEY_FILE and add --tls; or set MILLRACE_INSECURE=1 if anyone may use this fleet")
    is_plain_meant = settings.is_on("MILLRACE_PLAIN_HTTP") or _is_set("MILLRACE_TRUSTED_PROXIES")
    if (has_keys or _is_set("MILLRACE_PROGRAM_KEY_FILE")) and not (has_tls or is_plain_meant):
        raise Refused(f"{cause}, and their keys would travel in clear. Add --tls; or set MILLRACE_PLAIN_HTTP=1 if the "
                      "network is private or a proxy adds TLS")


def _is_set(name: str) -> bool:
    return bool(os.environ.get(name, "").strip())


def other_user(connection: socket.socket) -> int | None:
    """The uid of another ordinary user who has the other end."""
    return _clients_check()(connection)


@functools.cache
def _clients_check() -> Callable[[socket.socket], int | None]:
    """Loaded without the rest of the client's package."""
    check: Callable[[socket.socket], int | None] = runpy.run_path(
        os.path.join(layout.PYTHON_CLIENT, "millrace", "_http", "listener.py"))["other_user"]
    return check
