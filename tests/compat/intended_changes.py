# SPDX-License-Identifier: Apache-2.0
"""What later versions have changed on purpose, so that the recordings and their client programs can stay as they are.

If a program that follows the manual notices a change, the change also needs an upgrade step in CHANGELOG.md.
"""

# Differences from a recorded interface.json, in the words of the failing test (interface.breaks).
INTERFACE = [
    # 0.2.0
    "setting MILLRACE_IDLE_SECONDS: its default was 60, is 75",
    # 0.7.0
    "setting MILLRACE_ONE_OWNER: its default was 1, is 0",
    "setting MILLRACE_UNFETCHED_SECONDS: its default was 0, is 2592000",
    "events: file-not-followed is missing",
    "events: store-not-durable is missing",
    "events: store-not-guarded is missing",
    "events: store-not-synced is missing",
]

# For each recorded client program: a text that it has once, and what it needs there today.
PROGRAMS = {
    "v1/client.sh": {
        "'millrace: 409 wrong-state: *'": "'millrace: 409 no-result: *'",  # 0.2.0
        '"status": "True"}]}}]}': '"status": "True"}]}}, {"kind": "Pod"}]}',  # 0.7.0
    },
    "v4/client.sh": {"all/log.txt": "all/log.run-1.txt"},  # 0.7.0
}
