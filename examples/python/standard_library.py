#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A client that uses only Python's standard library."""
import json
import urllib.request
from typing import Any

URL = "http://127.0.0.1:8080"


def call(method: str, path: str, body: Any = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(URL + path, data, {"Content-Type": "application/json"}, method=method)
    with urllib.request.urlopen(request) as response:
        return json.load(response)


if __name__ == "__main__":
    job = call("POST", "/matrix_multiplication", {"A": [[1, 2]], "B": [[3], [4]]})
    print(call("GET", job["links"]["result"] + "?wait=30"))
