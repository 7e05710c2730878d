# SPDX-License-Identifier: Apache-2.0
"""What has changed on purpose since the last release.

If a program that follows the manual notices a change, the change also needs an upgrade step in CHANGELOG.md.
"""

# Differences from its interface.json, in the words of the failing test (interface.breaks).
INTERFACE = [
    "setting MILLRACE_ONE_OWNER: its default was 1, is 0",
    "setting MILLRACE_UNFETCHED_SECONDS: its default was 0, is 2592000",
    "events: bundle-taken-apart is missing",
    "events: file-not-followed is missing",
    "events: store-not-durable is missing",
    "events: store-not-guarded is missing",
    "events: store-not-synced is missing",
]

# For its client.py and client.sh: a text that the program has once, and what it needs there today.
PROGRAMS: dict[str, dict[str, str]] = {}
