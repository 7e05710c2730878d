# SPDX-License-Identifier: Apache-2.0
"""The settings of the gateway and the workers of `up`, and the keys and certificates that they name."""

import argparse
import os
import secrets
from collections.abc import Sequence

from fleet import layout, scaler, settings
from fleet.access import buckets, in_place, invitations, listening, lists, program_access, share
from fleet.access.authority import FleetCertificates
from fleet.access.keys import KeyMirror
from fleet.folder import Folder
from fleet.process import Program
from fleet.servers import RabbitMQ, Redis


class Daemons:
    def __init__(self, folder: Folder, options: argparse.Namespace, host: str) -> None:
        """host: the gateway's address for clients on this machine."""
        self.keys: KeyMirror | None = None  # if the gateway requires keys
        self.certificates: FleetCertificates | None = None  # with --tls or --share
        self._folder = folder
        self._options = options
        self._host = host
        self._offered: dict[str, str] = {}  # settings that let this user send programs

    def prepare(self, servers: Sequence[RabbitMQ | Redis], shared: share.Share | None,
                url: str) -> tuple[Program, Program]:
        """Writes the files, and returns the gateway and a worker."""
        env = self._environment(servers, shared)
        gateway = Program("gateway", [layout.program("millrace-api")], env, self._folder.file("log", "gateway.log"))
        env = buckets.worker_environment(env, url, self._folder, self.keys.worker_key if self.keys else None)
        return gateway, Program("worker", [layout.program("millrace-worker")], env, "")

    def clean_up(self) -> None:
        """Deletes the user's key file, also after a `prepare` that has failed."""
        if self._offered:
            program_access.forget(self._options.port, os.environ)

    def _environment(self, servers: Sequence[RabbitMQ | Redis], shared: share.Share | None) -> dict[str, str]:
        """The user's, with the fleet's settings on top."""
        env = settings.inherited()
        for server in servers:
            env["MILLRACE_AMQP_URL" if isinstance(server, RabbitMQ) else "MILLRACE_REDIS_URL"] = server.url
        env.setdefault("MILLRACE_BLOB_DIR", self._folder.file("blobs"))
        env.setdefault("MILLRACE_SCALE_HORIZON_SECONDS", str(scaler.HORIZON_SECONDS))
        env["MILLRACE_PORT"] = str(self._options.port)
        env.update(self._options.worker_settings)
        if shared:
            self._offered = shared.publish()
            self.certificates = shared.certificates
            own_keys = [shared.worker_key, shared.owner_key]
        else:
            if self._options.tls:
                others = share.own_hosts() if listening.address() in (share.ALL_IPV4, share.ALL) else []
                self.certificates = FleetCertificates(self._folder, share.certificate_names([self._host, *others]))
                env["MILLRACE_TLS_CERT_FILE"], env["MILLRACE_TLS_KEY_FILE"] = self.certificates.gateway[:2]
            program_access.forget_shared(self._options.port, os.environ)
            self._offered = program_access.settings(self._folder, self._options.port, os.environ,
                                                    self._options.environments)
            own_keys = [secrets.token_hex(32)] if buckets.is_blob_store(env) else []
        env.update(self._offered)
        has_flag = self._options.in_place
        in_place.configure(env, has_flag, lists.read(lists.ENVIRONMENTS, env) if has_flag else {})
        if not shared and (has_flag or os.path.exists(self._folder.file("token"))):  # the next --share accepts it again
            share.refuse_readable(self._folder, self._options.port, lists.read(lists.ENVIRONMENTS, env))
        if env.get("MILLRACE_API_KEY_FILE"):
            self.keys = KeyMirror(env["MILLRACE_API_KEY_FILE"], self._folder.file("gateway-keys"), *own_keys,
                                  guests=invitations.GuestKeys(self._folder) if shared else None)
            env["MILLRACE_API_KEY_FILE"] = self.keys.path
        return env
