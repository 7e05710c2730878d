# SPDX-License-Identifier: Apache-2.0
"""An HTTP server on a free port that receives callbacks."""

from __future__ import annotations

import http.server
import json
import threading
import time
from typing import Any


class Receiver:
    """Records each request. Responds with the statuses in `answers`, in order, and then with 204. Each response is
    delayed by `seconds`."""

    def __init__(self, *answers: int, headers: dict[str, str] | None = None, seconds: float = 0) -> None:
        self.requests: list[tuple[dict[str, str], bytes]] = []
        statuses = list(answers)
        received = self.requests

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:  # noqa: N802
                received.append((dict(self.headers), self.rfile.read(int(self.headers["Content-Length"]))))
                time.sleep(seconds)
                self.send_response(statuses.pop(0) if statuses else 204)
                for name, value in (headers or {}).items():
                    self.send_header(name, value)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, format: str, *args: Any) -> None:  # noqa: A002
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.port = self._server.server_address[1]
        self.url = f"http://127.0.0.1:{self.port}/done"
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def __enter__(self) -> Receiver:
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def bodies(self) -> list[Any]:
        """The parsed request bodies, one for each Millrace-Delivery id."""
        by_delivery = {headers["Millrace-Delivery"]: body for headers, body in self.requests}
        return [json.loads(body) for body in by_delivery.values()]
