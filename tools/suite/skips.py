# SPDX-License-Identifier: Apache-2.0
"""The skips that ./run test --strict accepts. Any other skip means that the machine lacks something, and fails."""

from dataclasses import replace

from suite.outcomes import Outcome

# How the message of the skip begins, and why the test cannot run on every build server.
ACCEPTED = {
    "grafana is not installed": "neither Debian nor conda-forge has it",
    "loki is not installed": "neither Debian nor conda-forge has it",
    "alloy is not installed": "neither Debian nor conda-forge has it",
    "terraform finds no provider": "it takes 1 GB, so only the part systems installs it",
    "no writable memory cgroup v1": "with v2, a cgroup that has processes cannot limit a child",
    "no schemas:": "the schemas belong to other projects and are not in the repository",
}
# Tests of memory use and of the sandbox cannot run under a sanitizer. The same tests must run in the release build.
SANITIZED = ("asan", "tsan")


def judged(outcome: Outcome) -> Outcome:
    """The same outcome, or a failure in place of a skip that is not accepted."""
    if outcome.verdict != "skipped" or outcome.variant in SANITIZED or outcome.reason.startswith(tuple(ACCEPTED)):
        return outcome
    reason = f"{outcome.reason} (a skip that tools/suite/skips.py does not list)"
    return replace(outcome, verdict="failed", reason=reason)
