# SPDX-License-Identifier: Apache-2.0
"""Runs in the guest. A connection sends a script, and gets its exit status, stdout and stderr as JSON.

It asks for no login, since only the test's own network namespace reaches the guest.
"""

import json
import socketserver
import subprocess

ADDRESS = ("192.0.2.2", 26022)


class Script(socketserver.StreamRequestHandler):
    def handle(self):
        done = subprocess.run(["sh", "-ec", self.rfile.read()], stdin=subprocess.DEVNULL, capture_output=True,
                              encoding="utf-8", errors="replace", check=False)
        self.wfile.write(json.dumps([done.returncode, done.stdout, done.stderr]).encode())


if __name__ == "__main__":
    socketserver.ThreadingTCPServer(ADDRESS, Script).serve_forever()
