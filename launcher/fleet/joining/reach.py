# SPDX-License-Identifier: Apache-2.0
"""Finds the host name under which a shared fleet is reachable, or the reason why there is none.

All ports of all hosts are tried at once, each in a thread, because a name lookup has no timeout. The password goes only
to a server that has shown the fleet's certificate. Like the workers, this uses no proxy.
"""

import email.utils
import http.client
import ipaddress
import json
import socket
import ssl
import threading
import time
from typing import Any

from fleet.access.token_file import COPY_AGAIN, Token, ports_of
from fleet.folder import Refused

SECONDS = 6
PREFERENCE_SECONDS = 1  # how long a host that answers waits for those before it
CLOCK_SECONDS = 60  # a larger difference gets a warning
CLOCK_ERRORS = (9, 10)  # of OpenSSL: not yet valid, expired
NAME_ERRORS = (62, 64)  # host name mismatch, IP address mismatch
FORM_ERRORS = range(78, 95)  # of the strict verification of Python 3.13 and later, such as a missing key identifier
OLD_TOKEN = f"the token is old (after --new-token), or from another fleet; {COPY_AGAIN}"


class OldTokenError(Refused):
    """Waiting does not help."""


class UnreachableError(Refused):
    """Waiting may help. has_foreign: a server has refused the token, but it may belong to another fleet."""

    def __init__(self, text: str, has_foreign: bool = False) -> None:
        super().__init__(text)
        self.has_foreign = has_foreign


class Probe(threading.Thread):
    """Tries one port. `failure` is the cause so far, and "" once it has succeeded."""

    def __init__(self, token: Token, host: str, server: str) -> None:
        super().__init__(daemon=True)
        self.host, self.server, self.port = host, server, ports_of(token.port)[server]
        self.failure = "the name server does not answer"
        self.version = ""  # this and the warnings: only of the gateway
        self.warnings: list[str] = []
        self.named_address = ""  # if the host is a name that leads to another machine
        self.is_unknown = False  # the name does not resolve
        self.is_foreign = False  # the server has another authority or password
        self._token = token
        self._loopback = ""  # the address of a name that leads to this machine

    def run(self) -> None:
        try:
            with self._connect() as connection:
                if self.server == "the gateway":
                    self._ask_gateway(connection)
                elif self.server == "Redis":
                    self._log_in(connection)
            self.failure = ""
        except TimeoutError:
            pass
        except (OSError, ValueError, KeyError, http.client.HTTPException, OldTokenError) as error:
            self.is_unknown, self.is_foreign = isinstance(error, socket.gaierror), _is_foreign(error)
            self.failure = self._explain(error)

    def _connect(self) -> ssl.SSLSocket:
        address = str(socket.getaddrinfo(self.host, self.port, type=socket.SOCK_STREAM)[0][4][0])
        if self.host not in (address, "localhost"):
            if ipaddress.ip_address(address).is_loopback:
                self._loopback = address
            else:
                self.named_address = address
        self.failure = "no answer; the host is off, or a firewall drops the packets"
        context = ssl.create_default_context(cadata=self._token.authority)
        with socket.create_connection((self.host, self.port), SECONDS + 1) as plain:
            self.failure = "connected, but the server does not answer; it may be stopped or overloaded"
            return context.wrap_socket(plain, server_hostname=self.host)

    def _ask_gateway(self, connection: ssl.SSLSocket) -> None:
        certificate: Any = connection.getpeercert()
        if ("URI", self._token.settings_uri()) not in certificate["subjectAltName"]:
            self.warnings.append(f"the fleet's settings or lists have changed since this token was made; {COPY_AGAIN}")
        client = http.client.HTTPConnection(self.host, self.port)
        client.sock = connection
        client.request("GET", "/healthz")
        with client.getresponse() as answer:
            self.version = json.load(answer)["version"]
            ahead = time.time() - email.utils.parsedate_to_datetime(answer.getheader("Date", "")).timestamp()
        if abs(ahead) > CLOCK_SECONDS:
            self.warnings.append(f"this machine's clock is {abs(ahead):.0f} s {'ahead of' if ahead > 0 else 'behind'} "
                                 "the fleet's; have both synchronised")

    def _log_in(self, connection: ssl.SSLSocket) -> None:
        connection.sendall(f"AUTH {self._token.password}\r\n".encode())
        answer = connection.recv(256).decode(errors="replace").strip()
        if answer.startswith("-WRONGPASS"):
            raise OldTokenError(OLD_TOKEN)
        if answer != "+OK":
            raise ValueError(answer or "the server has closed the connection")

    def _explain(self, error: Exception) -> str:
        if isinstance(error, ssl.SSLCertVerificationError):
            if error.verify_code in CLOCK_ERRORS:
                now = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime())
                return f"its {error.verify_message}, so the clock of one machine is wrong; here it is {now}"
            if error.verify_code in NAME_ERRORS:
                return f"the fleet's certificate lacks this name; restart the fleet with --share={self.host}"
            if error.verify_code in FORM_ERRORS:
                return (f"this Python refuses the fleet's certificate ({error.verify_message}); restart the fleet "
                        f"with this version of Millrace, and {COPY_AGAIN}")
            return OLD_TOKEN
        by_address = f"name the fleet's address: join https://ADDRESS:{self._token.port}"
        if isinstance(error, socket.gaierror):
            return f"the name is unknown on this machine; {by_address}"
        if isinstance(error, ConnectionRefusedError) and self._loopback:
            return (f"connection refused, and here this name means {self._loopback}, this machine; if the fleet runs "
                    f"elsewhere, {by_address}")
        if isinstance(error, ConnectionRefusedError):
            return "connection refused; the fleet is not running with --share, or a firewall rejects the port"
        if isinstance(error, ssl.SSLError):
            overload = ", or a machine is overloaded; --idle keeps trying" * isinstance(error, ssl.SSLEOFError)
            return f"no TLS ({error.reason}); the fleet runs without --share, or another program has the port{overload}"
        return getattr(error, "strerror", None) or str(error)


class Search:
    """Starts the probes of all hosts of these tokens. has_joined: the fleet was last seen at the first host."""

    def __init__(self, *tokens: Token, has_joined: bool = False) -> None:
        self._started, self._has_joined = time.monotonic(), has_joined
        places = {(host, token.port): token for token in tokens for host in token.hosts}
        self._hosts = [[Probe(token, host, server) for server in ports_of(port)]
                       for (host, port), token in places.items()]
        for probes in self._hosts:
            for probe in probes:
                probe.start()

    def poll(self) -> "Probe | None":
        """The gateway's probe of the best host whose ports all work; None: not known yet. Raises Refused."""
        elapsed, is_pending = time.monotonic() - self._started, False
        for probes in self._hosts:
            is_running = any(probe.is_alive() for probe in probes)
            if not any(probe.failure for probe in probes):
                return None if is_pending and elapsed < PREFERENCE_SECONDS else probes[0]
            is_pending |= is_running
        if is_pending and elapsed < SECONDS:
            return None
        raise self._failure()

    def _failure(self) -> Refused:
        # Another fleet may have got an address of the token, or run on this machine. So the fleet's name counts most.
        stores = [probes[-1] for probes in self._hosts]
        foreign = {store.named_address or store.host for store in stores if store.is_foreign}
        trusted = [store for store in stores if store.named_address] or (stores[:1] if self._has_joined else stores)
        is_old = any((store.named_address or store.host) in foreign for store in trusted)
        # A name that does not lead to the fleet is no cause if another host of the token does.
        relevant = ([probes for probes in self._hosts
                     if any(not probe.failure or is_old and probe.is_foreign for probe in probes)]
                    or [probes for probes in self._hosts if not probes[0].is_unknown])
        lines = [line for probes in relevant or self._hosts for line in _describe(probes)]
        text = "\n    ".join(["cannot connect to the fleet:", *lines])
        return OldTokenError(text) if is_old else UnreachableError(text, bool(foreign))

    def wait(self) -> Probe:
        while not (found := self.poll()):
            time.sleep(0.02)
        return found


def _is_foreign(error: Exception) -> bool:
    if isinstance(error, ssl.SSLCertVerificationError):
        return error.verify_code not in (*CLOCK_ERRORS, *NAME_ERRORS, *FORM_ERRORS)
    return isinstance(error, OldTokenError)


def _describe(probes: list[Probe]) -> list[str]:
    """A line for each cause on one host."""
    ports: dict[str, list[str]] = {}
    for probe in probes:
        ports.setdefault(probe.failure, []).append(f"{probe.port} ({probe.server})")
    return [f"{probes[0].host}, port {', '.join(named)}: {cause}" for cause, named in ports.items() if cause]
