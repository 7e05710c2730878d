# SPDX-License-Identifier: Apache-2.0
"""Tells the user of `up` how this start differs from the last one that became ready, and which line repeats that.

It restores nothing itself, since flags such as --share and --in-place give access to the machine. Secrets in the
daemons' settings are left out, and no hash is kept, so a new password is no difference.
"""

import argparse
import contextlib
import os
import re
import shlex
import sys
import time
from pathlib import Path
from typing import Any

from fleet import flags, layout, pools, process, settings
from fleet.folder import Folder
from fleet.scaler import STABILISATION_SECONDS

Start = dict[str, str]  # by "--flag" its value, which is "" if it takes none; by "MILLRACE_NAME" that of a setting

KEY = "last_start"  # in state.json
HIDDEN = "***"
SOURCES = ("", "environment", "file", "web-identity", "container", "instance", "none")  # of credentials
NOT_KEPT = ("data", "detach", "new_token", "run")
DEFAULTS = {"port": flags.DEFAULT_PORT, "memory": 0, "stabilise": STABILISATION_SECONDS, "pools": ""}
KEPT_AS_FLAGS = ("MILLRACE_PORT", "MILLRACE_SLOTS", "MILLRACE_MEMORY_TOTAL", pools.SETTING)


def of(options: argparse.Namespace) -> Start:
    """options: as parsed, before any size is derived from the machine."""
    given = vars(options) | ({"pools": os.environ.get(pools.SETTING)} if options.pools is None else {})
    start = {f"--{name.replace('_', '-')}": _flag_value(name, value) for name, value in given.items()
             if name not in NOT_KEPT and value is not False and value not in (None, DEFAULTS.get(name))}
    return start | {name: _setting_value(os.environ[name].strip(), unit) for name, unit in settings.units().items()
                    if name in os.environ and name not in KEPT_AS_FLAGS}


def warn_of_changes(now: Start, options: argparse.Namespace) -> None:
    """Also writes to the log, since nobody may watch this start, and the next one is compared with it."""
    folder = Folder(options.data)
    folder.refuse_planted()
    state = folder.read()
    pid, started = state.get("supervisor", (0, None))
    is_running = started is not None and process.start_time_of(pid) == started
    if is_running or state.get(KEY, now) == now:
        return
    text = describe(state[KEY], now, options)
    print(text, file=sys.stderr, flush=True)
    with contextlib.suppress(OSError), open(folder.open_log(), "ab") as log:
        log.write(os.fsencode(f"{time.strftime('%Y-%m-%d %H:%M:%S')} {text}\n"))


def describe(last: Start, now: Start, options: argparse.Namespace) -> str:
    changed = [name for name in last | now if last.get(name) != now.get(name)]
    lines = ["warning: this start differs from the last one."]
    for title, start in ("only then", last), ("only now", now):
        if words := [_word(name, start[name]) for name in changed if name in start]:
            lines.append(f"    {title}: {' '.join(words)}")
    secret = [name for name, value in last.items() if HIDDEN in value]
    first = f", export {' and '.join(secret)} (passwords are not stored), and run" if secret else ""
    return "\n".join([*lines, f"To restore the last start{first}:", f"    {_restoring_line(last, now, options)}"])


def _restoring_line(last: Start, now: Start, options: argparse.Namespace) -> str:
    """For the user's present shell. If a secret is not exported there, it stops before `down`."""
    program = layout.COMMAND if layout.IS_RUN_SCRIPT or layout.IS_ON_PATH else shlex.quote(layout.program("millrace"))
    data = [] if options.data == layout.DEFAULT_DATA else [_word("--data", options.data)]
    checks = [f': "${{{name}:?}}" &&' for name, value in last.items() if HIDDEN in value]
    unset = [f"-u {name}" for name in (*now, *KEPT_AS_FLAGS) if name in os.environ and name not in last]
    words = [_word(name, value) for name, value in last.items() if HIDDEN not in value]
    return " ".join([*checks, program, "down", *data, "&&", *["env"] * bool(unset), *unset,
                     *(word for word in words if not word.startswith("--")), program, "up", *data,
                     *(word for word in words if word.startswith("--")), *["--detach"] * options.detach])


def _word(name: str, value: str) -> str:
    if not name.startswith("--"):
        return f"{name}={shlex.quote(value)}"
    return f"{name}{'=' if name == '--share' else ' '}{shlex.quote(value)}" if value else name


def _flag_value(name: str, value: Any) -> str:
    if name == "workers":
        return "..".join(map(str, dict.fromkeys(value)))
    if name == "share":
        return ",".join(value)
    if name == "memory":
        return next(f"{value >> bits}{unit}" for unit, bits in (("G", 30), ("M", 20), ("", 0)) if not value % 2**bits)
    return "" if value is True else str(value).removesuffix(".0")


def _setting_value(value: str, unit: str) -> str:
    """Without secrets, and valid in any working directory."""
    if unit == "source" and value not in SOURCES and not value.startswith("file:"):
        return HIDDEN  # it may be the key itself, and is printed before the gateway refuses it
    if unit == "url" or "://" in value:
        return HIDDEN if "?" in value else re.sub(r"(?s)^(\w+://)?.*@", rf"\1{HIDDEN}@", value)
    if unit == "source" and value.startswith("file:"):
        return f"file:{Path(value.removeprefix('file:')).absolute()}"
    return str(Path(value).absolute()) if unit == "path" and value else value
