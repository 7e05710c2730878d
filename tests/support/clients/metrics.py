# SPDX-License-Identifier: Apache-2.0
"""Reads a gateway's /metrics."""


def scrape(fleet, prefix, gateway=None):
    """Returns the series that start with the prefix: the rest of each name, without a final `"}`, and its value."""
    lines = (line.rsplit(" ", 1) for line in fleet.call("GET", "/metrics", gateway).text.splitlines())
    return {name.removeprefix(prefix).removesuffix('"}'): float(n) for name, n in lines if name.startswith(prefix)}
