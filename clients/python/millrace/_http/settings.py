# SPDX-License-Identifier: Apache-2.0
"""Reads a fleet's URLs, key and proxy from arguments or the environment, as the `millrace` program does."""
from __future__ import annotations

import base64
import os
import re
import socket
import ssl
from typing import NamedTuple
from urllib.parse import unquote_to_bytes, urlsplit

from ..packer.encoding import as_utf8
from .invitation import check_file, read_invitation

DEFAULT_URL = "http://127.0.0.1:8080"
GATEWAYS_MAX = 16
PORTS = {"http": 80, "https": 443}


class Proxy(NamedTuple):
    host: str
    port: int
    headers: dict[str, str]  # the proxy's credentials; not sent to the gateway


def http_proxy() -> Proxy | None:
    """Parses MILLRACE_PROXY. HTTPS_PROXY and the like are ignored, because most fleets are on the local network."""
    text = os.environ.get("MILLRACE_PROXY")
    if not text:
        return None
    parts = urlsplit(text)
    has_form = re.fullmatch(r"http://[^/?#\s]+:[0-9]+/?", text) and int(text.rstrip("/").rpartition(":")[2]) < 65536
    if not (has_form and parts.hostname and parts.port):
        raise ValueError("MILLRACE_PROXY must be http://HOST:PORT or http://USER:PASSWORD@HOST:PORT")
    login = base64.b64encode(unquote_to_bytes(f"{parts.username}:{parts.password or ''}")).decode()
    return Proxy(parts.hostname, parts.port, {"Proxy-Authorization": f"Basic {login}"} if parts.username else {})


class Access(NamedTuple):
    urls: list[str]
    key: str
    trust: ssl.SSLContext | None
    is_invited: bool = False  # then the URLs are names of one gateway
    is_key_found: bool = False  # in the file of `millrace up`, and not given by the user


def find_access(url: str | None, key: str | None, ca_file: str | None) -> Access:
    """Arguments come first, then variables, then an invitation or the files of this user's fleet on this machine."""
    url, key = url or os.environ.get("MILLRACE_URL"), key or os.environ.get("MILLRACE_API_KEY")
    text = _read_key(key or "")
    path = key[1:] if key and key.startswith("@") else ""
    if path:
        check_file(path, text, bool(url))
    if invitation := read_invitation(text, path):
        urls = _addresses(url or invitation.urls)
        if any(urlsplit(one).scheme != "https" for one in urls):
            raise ValueError("an invitation needs HTTPS, and has its fleet's address; unset MILLRACE_URL and omit "
                             "url=, or give one with https://")
        return Access(urls, invitation.key, invitation.trust, is_invited=True)
    urls = _addresses(url or DEFAULT_URL)
    if _local_file(urls, "pem"):  # the fleet is shared
        urls = [urls[0].replace("http://", "https://")]
    found = "" if key else _read_key(_key_of_this_machine(urls))
    return Access(urls, text or found, _trust(ca_file, urls), is_key_found=bool(found))


def _addresses(text: str) -> list[str]:
    """Splits the text at commas and whitespace, and validates each gateway URL."""
    found = [word.rstrip("/") for word in re.split(r"[,\s]+", text) if word]
    for word in found:
        parts = urlsplit(word)
        if parts.scheme not in PORTS or not parts.hostname or parts.query or parts.fragment:
            raise ValueError(f"{word!r} is not the URL of a gateway, such as http://HOST:PORT")
    if not 1 <= len(found) <= GATEWAYS_MAX:
        raise ValueError(f"{text!r} names {len(found)} gateways; 1 to {GATEWAYS_MAX} are possible")
    return found


def _read_key(key: str) -> str:
    """'@FILE' means the first non-blank line of that file."""
    if key.startswith("@"):
        key = _first_line(key[1:])
    elif key.endswith(".invitation") and os.path.exists(key):
        raise ValueError(f"the key names a file; write @{key}")
    if re.search(r"[^!-~]", key):
        raise ValueError("the key contains whitespace or other characters that are not allowed")
    return key


def _key_of_this_machine(urls: list[str]) -> str:
    path = _local_file(urls, "key")
    return path and f"@{path}"


def _local_file(urls: list[str], extension: str) -> str:
    """Finds a file of `millrace up`. It is used only for a gateway on this machine, and only if it is private."""
    parts = urlsplit(urls[0])
    if len(urls) > 1 or parts.hostname not in ("127.0.0.1", "::1", "localhost") or parts.path:
        return ""
    if http_proxy() or not hasattr(os, "geteuid"):  # on Windows the file's owner cannot be checked
        return ""
    config = os.environ.get("XDG_CONFIG_HOME", "")
    folder = config if config.startswith("/") else os.path.expanduser("~/.config")
    port = parts.port or PORTS[parts.scheme]
    path, authority = (os.path.join(folder, "millrace", f"{port}.{end}") for end in (extension, "pem"))
    if _is_private(authority) and not _is_shared_here(port):
        return ""  # that fleet was killed, or runs on another host with this home
    return path if _is_private(path) else ""


def _is_private(path: str) -> bool:
    try:
        status = os.stat(path)
    except OSError:
        return False
    return status.st_uid == os.geteuid() and not status.st_mode & 0o077


def _is_shared_here(port: int) -> bool:
    """The supervisor of a shared fleet holds an abstract socket, which is visible only where its loopback is."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex(f"\0millrace-shared-{port}") == 0


def _trust(ca_file: str | None, urls: list[str]) -> ssl.SSLContext | None:
    """Returns a TLS context that trusts the system's CAs and those in the file; None if no URL is https."""
    if not any(url.startswith("https") for url in urls):
        return None
    context = ssl.create_default_context()
    file = ca_file or os.environ.get("MILLRACE_TLS_GATEWAY_CA_FILE") or os.environ.get("MILLRACE_TLS_CA_FILE")
    if file := file or _local_file(urls, "pem"):
        context.load_verify_locations(file)
    return context


def _first_line(path: str) -> str:
    with open(path, "rb") as file:
        raw = file.read(65536)
    text = as_utf8(raw).decode(errors="replace") if any(raw) else ""  # a power cut can leave a file of zeros
    return next((line.strip() for line in text.splitlines() if line.strip()), "")
