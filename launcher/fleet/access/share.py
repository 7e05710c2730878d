# SPDX-License-Identifier: Apache-2.0
"""`up --share`: the gateway, RabbitMQ and Redis listen on the network, with TLS and passwords.

    DIR/token        for `join` (token_file.py)
    DIR/owner-key    the admin key of the user who starts the fleet
    DIR/curlrc       that key and the authority, for `curl -K`

The secrets and the ports outlast a restart, so that joined workers reconnect. The owner has the same sender name as in
a fleet that is not shared, so a folder can switch and keep its sweeps.
"""

import argparse
import contextlib
import fcntl
import hmac
import ipaddress
import os
import re
import shlex
import socket
import struct
from pathlib import Path
from typing import NamedTuple

from fleet import layout, process
from fleet.access import authority, exposure, in_place, listening, lists, program_access, token_file
from fleet.access.program_access import write_private
from fleet.access.token_file import Token, ports_of
from fleet.folder import Folder, Refused, free_port, reserve

OWN_SERVERS = "the token is for the fleet's own RabbitMQ and Redis"
OPEN_PORT = "that port would be on the network without TLS or a key"
CONFLICTS = {
    "MILLRACE_AMQP_URL": OWN_SERVERS,
    "MILLRACE_REDIS_URL": OWN_SERVERS,
    "MILLRACE_REDIS_READ_URL": OWN_SERVERS,
    "MILLRACE_METRICS_PORT": OPEN_PORT,
    "MILLRACE_PROBE_PORT": OPEN_PORT,
    "MILLRACE_INSECURE": "a shared fleet always requires keys",
    "MILLRACE_PROGRAM_KEY_FILE": "all calls need a key then, so list these keys in MILLRACE_API_KEY_FILE",
    "MILLRACE_TLS_CERT_FILE": "joined workers trust only the fleet's own authority",
}
# The settings that do not depend on the machine, and so hold for joined workers too.
FLEET_WIDE = [f"MILLRACE_{name}" for name in (
    "QUEUE_TYPE", "HEARTBEAT_SECONDS", "INLINE_MAX", "RETENTION_SECONDS", "KEPT_MAX", "SIDE_MAX", "RESULT_MAX",
    "ATTEMPTS_MAX", "LOSSES_MAX", "TIMEOUT_MAX_SECONDS", "TIMEOUT_SECONDS", "PACKAGES_MAX", "PACKAGES_UNPACKED_MAX",
    "PACKAGES_FILES_MAX", "OUTPUT_MAX", "OUTPUT_LIVE_MAX", "LEASE_SECONDS", "BACKOFF_BASE_SECONDS",
    "BACKOFF_CAP_SECONDS", "UNFIT_SECONDS", "MEMORY_MAX", "POOLS", "DURABILITY", "IN_PLACE_OWNER",
    "IN_PLACE_LEASE_SECONDS")]
SECRETS = ("invitations", "password", "owner-key", "program-key", "curlrc", "worker-key", "tls/authority.pem",
           "redis/password.conf", "rabbitmq/.erlang.cookie", "token")
HOST_NAME = re.compile(r"\w[\w-]{0,62}(\.[\w-]{1,63})*", re.ASCII)
ALL_IPV4, ALL = "0.0.0.0", "::"  # noqa: S104 - the purpose of --share
RECENT_ADDRESSES_MAX = 16
SIOCGIFADDR = 0x8915


class Listener(NamedTuple):
    """A port with TLS, for other machines."""

    address: str
    port: int
    certificate: authority.Certificate


def add_arguments(up: argparse.ArgumentParser) -> None:
    up.add_argument("--share", nargs="?", const=[], type=_hosts, metavar="HOST,..",
                    help="let other machines join, which reach this one by these names (default: its addresses)")
    up.add_argument("--new-token", action="store_true", help="replace the token and all its secrets")


def _hosts(text: str) -> list[str]:
    hosts = [word.strip("[]").lower() for word in text.replace(",", " ").split()]
    for host in hosts:
        if host in (ALL_IPV4, ALL) or not (_is_address(host) or HOST_NAME.fullmatch(host)):
            raise argparse.ArgumentTypeError(f"{host!r} is not a host name or address that other machines can use; "
                                             "give it without https:// and port")
    return hosts


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return "%" not in host


def own_hosts() -> list[str]:
    """The name is last: on other machines it may be unknown, or mean loopback."""
    found = []
    with socket.socket() as probe:
        for _, name in socket.if_nameindex():
            with contextlib.suppress(OSError):  # it has no IPv4 address
                request = fcntl.ioctl(probe, SIOCGIFADDR, struct.pack("40s", os.fsencode(name)))
                found.append(socket.inet_ntoa(request[20:24]))
    found += filter(HOST_NAME.fullmatch, [socket.gethostname()])
    return [host for host in found if not host.startswith("127.")]


def certificate_names(hosts: list[str]) -> list[str]:
    return [f"{'IP' if _is_address(host) else 'DNS'}:{host}" for host in hosts]


def _recent_addresses(folder: Folder, hosts: list[str]) -> list[str]:
    """Those of this start and earlier ones. At boot, a fleet may start before the machine has got its address."""
    recent = list(dict.fromkeys([*filter(_is_address, hosts), *folder.state.get("addresses", ())]))
    folder.state["addresses"] = recent[:RECENT_ADDRESSES_MAX]
    return recent


def forget_secrets(folder: Folder) -> None:
    """For --new-token. The start makes each of them anew, and gives RabbitMQ its new password."""
    for name in SECRETS:
        Path(folder.file(name)).unlink(missing_ok=True)


def _secret_places(folder: Folder, port: int | None) -> dict[str, str]:
    """port: None if the fleet writes no key for the clients."""
    places = {folder.file(name): "move the data folder, and name it with --data" for name in SECRETS[::-1]}
    if port is not None and (key := program_access.key_path(port, os.environ)):
        places[key] = "set XDG_CONFIG_HOME to another folder"
    return places


def refuse_readable(folder: Folder, port: int, environments: token_file.Entries) -> None:
    exposure.refuse_readable(_secret_places(folder, port), environments, folder.path)


def refuse_readable_unshared(folder: Folder, port: int, found: token_file.Entries) -> None:
    """For the user's own list of environments, or else the entries that were found, if they have a writable folder."""
    places = _secret_places(folder, port if program_access.is_automatic(os.environ) else None)
    places |= {path: remedy for path, remedy in in_place.secret_places().items() if os.path.exists(path)}
    opened = {name: entry for name, entry in found.items() if "writable" in entry}
    exposure.refuse_readable(places, lists.read(lists.ENVIRONMENTS, os.environ) or opened, folder.path)


class Share:
    """1. The constructor refuses what cannot work. 2. `listeners`, for the servers. 3. `publish`, once they run."""

    def __init__(self, folder: Folder, hosts: list[str], port: int, found: token_file.Entries) -> None:
        for name, reason in CONFLICTS.items():
            if os.environ.get(name, "").strip() not in ("", "0"):
                raise Refused(f"--share does not work with {name}: {reason}. Unset it, or set up the machines as in "
                              "docs/operate/machines.md")
        self._folder = folder
        self._address = listening.address() or (ALL if any(":" in host for host in hosts) else ALL_IPV4)
        if not process.port_is_free(0, self._address):
            raise Refused(f"cannot listen on {self._address}; set MILLRACE_LISTEN to an address of this machine")
        self._own = own_hosts() if self._address in (ALL_IPV4, ALL) else [self._address]
        self._recent = _recent_addresses(folder, self._own)
        if not any(map(_is_address, self._own)):
            self._own += self._recent
        self._hosts = hosts or self._own
        self.port = folder.state["shared_port"] = self._choose_port(port)
        self._commands = lists.read(lists.COMMANDS, os.environ)
        self._environments = lists.read(lists.ENVIRONMENTS, os.environ) or found
        refuse_readable(folder, self.port, self._environments)
        in_place.refuse_readable(self._environments)

    def _choose_port(self, wanted: int) -> int:
        if wanted:
            if taken := self._taken(wanted):
                raise Refused(f"port {taken[0]} is not free, and --share needs {wanted} to {wanted + 2}; choose others "
                              "by --port (0: any free ones)")
            return wanted
        port: int = self._folder.state.get("shared_port") or free_port()
        while self._taken(port):
            port = free_port()
        return port

    def _taken(self, gateway: int) -> list[int]:
        return [port for port in ports_of(gateway).values() if port > 65535
                or port in self._folder.state["ports"].values() or not process.port_is_free(port, self._address)]

    def listeners(self, password: str) -> dict[str, Listener]:
        """Makes the token and the certificates. Returns the listener of each server of `ports_of`."""
        self.worker_key = hmac.new(password.encode(), b"worker", "sha256").hexdigest()
        token = Token(self._hosts, self.port, "", password, self.worker_key,
                      {name: os.environ[name] for name in FLEET_WIDE if name in os.environ},
                      self._environments, self._commands,
                      {name: lists.python_of(entry) for name, entry in self._environments.items()})
        names = certificate_names(self._hosts + self._own + self._recent)
        self.certificates = authority.FleetCertificates(self._folder, [*names, f"URI:{token.settings_uri()}"])
        certificate = self.certificates.issue_for_servers()
        self._token = token_file.encode(token._replace(authority=Path(certificate.authority).read_text("ascii")))
        return {name: Listener(self._address, port, certificate) for name, port in ports_of(self.port).items()}

    def publish(self) -> dict[str, str]:
        """Writes the token and the owner's files. Returns the daemons' settings."""
        file, certificate = self._folder.file, self.certificates.gateway
        self.owner_key = program_access.kept_key(file("owner-key"))
        write_private(file("token"), self._token)
        write_private(file("curlrc"), f'header = "Authorization: Bearer {self.owner_key}"\n'
                                      f'cacert = "{certificate.authority}"\nnoproxy = "*"\n')
        reserve(self.port, "shared")  # without this name, the clients ignore the next files
        program_access.offer_key(self.port, os.environ, self.owner_key, certificate.authority)
        settings = {"MILLRACE_LISTEN": self._address, "MILLRACE_TLS_CA_FILE": certificate.authority,
                    "MILLRACE_TLS_CERT_FILE": certificate.path, "MILLRACE_TLS_KEY_FILE": certificate.key,
                    "MILLRACE_API_KEY_FILE": os.environ.get("MILLRACE_API_KEY_FILE") or os.devnull}
        if self._environments and lists.ENVIRONMENTS not in os.environ:
            settings[lists.ENVIRONMENTS] = program_access.write_entries(self._folder, self._environments)
        return settings


def describe(folder: Folder, url: str) -> tuple[str, list[str]]:
    """Returns what the owner should know, and the variables without which the clients would not find the key."""
    token = token_file.decode(Path(folder.file("token")).read_bytes(), folder.file("token"))
    path, key, curlrc, ca, browser_ca = (shlex.quote(folder.file(name)) for name in (
        "token", "owner-key", "curlrc", "tls/authority.pem", f"tls/{authority.FOR_BROWSERS}"))
    is_found = (listening.address() in ("", ALL_IPV4, ALL) and not os.environ.get("MILLRACE_PROXY")
                and os.path.exists(program_access.key_path(token.port, os.environ) or ""))
    is_overridden = os.environ.get("MILLRACE_API_KEY") and not os.environ.get("MILLRACE_API_KEY_FILE")
    variables = [f"MILLRACE_API_KEY=@{key}"] if is_overridden or not is_found else []
    if not is_found or os.environ.get("MILLRACE_TLS_CA_FILE") or os.environ.get("MILLRACE_TLS_GATEWAY_CA_FILE"):
        variables.append(f"MILLRACE_TLS_GATEWAY_CA_FILE={ca}")
    return (f"shared as {', '.join(token.hosts)}, on ports {token.port} to {token.port + 2}. "
            "On another machine, with this file or a copy of it:\n"
            f"    {layout.COMMAND} join --token @{path}\n"
            "The token gives full control of the fleet: keep it private. --new-token replaces it.\n"
            f"for a colleague: {layout.COMMAND} invite NAME"
            f"{f' --data {shlex.quote(folder.path)}' * (folder.path != layout.DEFAULT_DATA)}\n"
            f"the page: {url}; trust {browser_ca}, and sign in with the key in {key}\n"
            f"by HTTP: curl -K {curlrc} {url}/stats"), variables
