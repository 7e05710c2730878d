# SPDX-License-Identifier: Apache-2.0
"""What `millrace sweep --dry-run` plans, without a fleet."""

import json
import socket

from cli import Client


def offline_client():
    """For a fixture. Nothing listens at its gateway's port, so a call would end the client with another status."""
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield Client(f"http://127.0.0.1:{unused.getsockname()[1]}")


def planned(client, *words, **more):
    more.setdefault("input", "")
    return [json.loads(line) for line in client.run("sweep", "--dry-run", "--json", *words, **more).stdout.splitlines()]


def lines(client, *words, **more):
    return [run["arg"] for run in planned(client, *words, **more)]
