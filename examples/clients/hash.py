#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""hash.py FILE - hashes a file on a fleet: submits the job, waits for it and prints the result."""
import json
import os
import sys
import urllib.error
import urllib.request
from typing import Any, Optional

URL = os.environ.get("MILLRACE_URL", "http://127.0.0.1:8080")
KEY = os.environ.get("MILLRACE_API_KEY", "")


def call(method: str, path: str, body: Optional[bytes] = None) -> Any:
    headers = {"Authorization": f"Bearer {KEY}", "Content-Type": "application/octet-stream"}
    request = urllib.request.Request(URL + path, body, headers, method=method)
    try:
        with urllib.request.urlopen(request) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        sys.exit(error.read().decode())  # {"code":...,"detail":...}


def main() -> None:
    with open(sys.argv[1], "rb") as file:
        job = call("PUT", "/enqueue?iterations=1000", file.read())
    while job["state"] != "completed":
        job = call("GET", job["links"]["self"] + "?wait=50")  # answered when the job ends, or after 50 seconds
        if job["state"] in ("failed", "cancelled"):
            sys.exit(json.dumps(job))
    print(call("GET", job["links"]["result"])["value"])


if __name__ == "__main__":
    main()
