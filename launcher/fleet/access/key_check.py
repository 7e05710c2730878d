# SPDX-License-Identifier: Apache-2.0
"""Asks a shared fleet's gateway whether a change of its keys has taken effect."""

import contextlib
import http.client
import json
import os
import ssl
import time
from http import HTTPStatus

from fleet.access.token_file import Token
from fleet.folder import Folder, Refused

ANSWER_SECONDS = 10
RELOAD_SECONDS = 30
POLL_SECONDS = 0.2
FAULTS = OSError, http.client.HTTPException


class KeyCheck:
    """Make it before the change. `host` is None if the gateway is not shared, or does not answer."""

    def __init__(self, folder: Folder, token: Token, may_be_shared: bool) -> None:
        self._port, self._trust = token.port, ssl.create_default_context(cadata=token.authority)
        self._log = folder.file("log", "gateway.log")
        self._log_size = os.path.getsize(self._log) if os.path.exists(self._log) else 0
        self.host = next(filter(self._answers, ["127.0.0.1", *token.hosts]), None) if may_be_shared else None

    def await_accepted(self, key: str, wanted: list[str]) -> list[str]:
        """Returns the environments that the key may use, once they include `wanted`. Raises Refused."""
        deadline = time.monotonic() + RELOAD_SECONDS
        while True:
            status, body = self._ask(key)
            if status == HTTPStatus.OK:
                allowed = [one["name"] for one in json.loads(body)["environments"] if one["allowed"]]
                if set(wanted) <= set(allowed):
                    return allowed
            if reason := self._refusal():
                raise Refused(f"the gateway refuses its copy of your key file, so mend yours ({reason})")
            self._pause(deadline)

    def await_rejected(self, key: str) -> None:
        """Raises Refused."""
        deadline = time.monotonic() + RELOAD_SECONDS
        while self._ask(key)[0] != HTTPStatus.UNAUTHORIZED:
            self._pause(deadline)

    def _pause(self, deadline: float) -> None:
        if time.monotonic() > deadline:
            raise Refused(f"the gateway has not confirmed it within {RELOAD_SECONDS} s; see `millrace health`")
        time.sleep(POLL_SECONDS)

    def _refusal(self) -> str | None:
        """The reason if the gateway's last reload since the change has failed."""
        reason = None
        with contextlib.suppress(OSError), open(self._log, "rb") as log:
            log.seek(self._log_size)
            for line in log:
                with contextlib.suppress(ValueError, KeyError, TypeError):  # a library's line, or half of one
                    if (fields := json.loads(line))["event"] in ("keys-read", "keys-refused"):
                        reason = fields.get("reason")
        return reason

    def _answers(self, host: str) -> bool:
        return self._get(host, "/healthz", {})[0] is not None

    def _ask(self, key: str) -> tuple[int | None, bytes]:
        return self._get(str(self.host), "/environments", {"Authorization": f"Bearer {key}"})

    def _get(self, host: str, path: str, headers: dict[str, str]) -> tuple[int | None, bytes]:
        connection = http.client.HTTPSConnection(host, self._port, timeout=ANSWER_SECONDS, context=self._trust)
        with contextlib.suppress(*FAULTS), contextlib.closing(connection):
            connection.request("GET", path, headers=headers)
            answer = connection.getresponse()
            return answer.status, answer.read()
        return None, b""
