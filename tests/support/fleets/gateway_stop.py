# SPDX-License-Identifier: Apache-2.0
"""How long a gateway may run after SIGTERM, read from the sources."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def gateway_stop_seconds():
    usual_ms = re.search(r"#define STOP_MAX_MS (\d+)", (ROOT / "api/main.c").read_text())[1]
    longest_hold = re.search(r'"MILLRACE_HOLD_SECONDS", +0, (\d+)', (ROOT / "common/settings.def").read_text())[1]
    return max(int(usual_ms) / 1000, int(longest_hold))
