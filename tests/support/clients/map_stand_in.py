# SPDX-License-Identifier: Apache-2.0
"""A stand-in gateway for `millrace map`."""

import http.server
import json
import re
import threading

from cli import Client

GROUP = {"id": "019aaaaa-0000-7000-8000-000000000001", "state": "open"}
RECORD = {"state": "completed", "worker": "w", "started": "2026-11-21T12:00:00.000Z", "run_seconds": 0.5}
MAP = ("map", "-k", "hash", "-p", "iterations=1")


class Gateway:
    """Every job is completed at once. refuse(method, path) -> (status, code), or None where all is well."""

    def __init__(self, refuse):
        gateway, self.refuse, self.jobs, self._lock = self, refuse, [], threading.Lock()
        self.result_type = "application/json"

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def _answer(self):
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                with gateway._lock:
                    status, body = gateway._answer(self.command, self.path)
                text = json.dumps(body).encode()
                self.send_response(status)
                is_result = status == 200 and self.path.endswith("/result")
                self.send_header("Content-Type", gateway.result_type if is_result else "application/json")
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            do_GET = do_POST = _answer

            def log_message(self, *_):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.daemon_threads = True
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        self.client = Client(f"http://127.0.0.1:{self._server.server_port}")

    def _answer(self, method, path):
        refusal = self.refuse(method, path)
        if refusal:
            return refusal[0], {"code": refusal[1], "detail": "not today"}
        if method == "POST" and path.startswith("/jobs/"):
            self.jobs.append({"id": f"019bbbbb-0000-7000-8000-{len(self.jobs):012}", **RECORD})
            return 202, {**self.jobs[-1], "state": "pending"}
        if path.endswith("/result"):
            return 200, {"value": "00"}
        if "/ends" in path:
            after = int(re.search(r"after=(\d+)", path).group(1))
            return 200, {"ends": self.jobs[after:], "next": len(self.jobs)}
        return 201 if path.startswith("/groups?") else 200, GROUP

    def close(self):
        self._server.shutdown()
        self._server.server_close()
