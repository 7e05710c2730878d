# SPDX-License-Identifier: Apache-2.0
"""Refuses a start of `up` that lacks keys, TLS, storage or the retention of the last one that became ready.

It restores nothing itself, since flags such as --share and --in-place give access to the machine. Secrets in the
daemons' settings are left out.
"""

import argparse
import os
import re
import shlex
from pathlib import Path
from typing import Any

from fleet import flags, layout, pools, settings
from fleet.folder import Refused
from fleet.scaler import STABILISATION_SECONDS

Start = dict[str, str]  # by "--flag" its value, which is "" if it takes none; by "MILLRACE_NAME" that of a setting

KEY = "last_start"  # in state.json
HIDDEN = "***"
SOURCES = ("", "environment", "file", "web-identity", "container", "instance", "none")  # of credentials
NOT_KEPT = ("data", "detach", "drop_settings", "new_token", "run")
DEFAULTS = {"port": flags.DEFAULT_PORT, "memory": 0, "stabilise": STABILISATION_SECONDS, "pools": ""}
KEPT_AS_FLAGS = ("MILLRACE_PORT", "MILLRACE_SLOTS", "MILLRACE_MEMORY_TOTAL", pools.SETTING)
TLS = ("--share", "--tls", "MILLRACE_TLS_CERT_FILE")
# What a start must not lose by mistake, besides TLS, and what may take its place.
GUARDED = {
    "--share": ("MILLRACE_API_KEY_FILE",),
    "MILLRACE_API_KEY_FILE": (),
    "MILLRACE_PROGRAM_KEY_FILE": ("MILLRACE_API_KEY_FILE",),
    **dict.fromkeys(("MILLRACE_BUCKETS_FILE", "MILLRACE_BLOB_BUCKET", "MILLRACE_BLOB_DIR", "MILLRACE_AMQP_URL",
                     "MILLRACE_REDIS_URL", "MILLRACE_RETENTION_SECONDS", "MILLRACE_UNFETCHED_SECONDS"), ()),
    **dict.fromkeys(("--network", "--folder"), ("MILLRACE_ENVIRONMENTS_FILE",)),  # the waiting calls need them
}


def of(options: argparse.Namespace) -> Start:
    """options: as parsed, before any size is derived from the machine."""
    given = vars(options) | ({"pools": os.environ.get(pools.SETTING)} if options.pools is None else {})
    start = {f"--{name.replace('_', '-')}": _flag_value(name, value) for name, value in given.items()
             if name not in NOT_KEPT and value is not False and value not in (None, DEFAULTS.get(name))}
    return start | {name: _setting_value(os.environ[name].strip(), unit) for name, unit in settings.units().items()
                    if name in os.environ and name not in KEPT_AS_FLAGS}


def refuse_dropped(last: Start, options: argparse.Namespace) -> None:
    """options.start is this start."""
    if options.drop_settings or not (dropped := _dropped(last, options.start)):
        return
    secret = [name for name, value in last.items() if HIDDEN in value]
    first = f", export {' and '.join(secret)} (passwords are not stored), and run" if secret else ""
    raise Refused(f"this start lacks what the last one had: {' '.join(_word(name, last[name]) for name in dropped)}\n"
                  f"If you mean that, add --drop-settings once. To repeat the last start{first}:\n"
                  f"    {_restoring_line(last, options)}")


def _dropped(last: Start, now: Start) -> list[str]:
    had, has = ({name for name, value in start.items() if value or name.startswith("--")} for start in (last, now))
    lost = {name for name in had - has if name in GUARDED and has.isdisjoint(GUARDED[name])}
    if has.isdisjoint(TLS):
        lost |= had.intersection(TLS)
    bucket = "MILLRACE_BLOB_BUCKET"
    if bucket in had and last[bucket].rstrip("/") != now.get(bucket, "").rstrip("/"):  # the results are in that one
        lost.add(bucket)
    return sorted(lost)


def _restoring_line(last: Start, options: argparse.Namespace) -> str:
    """For the user's present shell. If a secret is not exported there, it starts nothing."""
    program = layout.COMMAND if layout.IS_RUN_SCRIPT or layout.IS_ON_PATH else shlex.quote(layout.program("millrace"))
    data = [] if options.data == layout.DEFAULT_DATA else [_word("--data", options.data)]
    checks = [f': "${{{name}:?}}" &&' for name, value in last.items() if HIDDEN in value]
    unset = [f"-u {name}" for name in (*options.start, *KEPT_AS_FLAGS) if name in os.environ and name not in last]
    words = [_word(name, value) for name, value in last.items() if HIDDEN not in value]
    return " ".join([*checks, *["env"] * bool(unset), *unset,
                     *(word for word in words if not word.startswith("--")), program, "up", *data,
                     *(word for word in words if word.startswith("--")), *["--detach"] * options.detach])


def _word(name: str, value: str) -> str:
    if not name.startswith("--"):
        return f"{name}={shlex.quote(value)}"
    if name == "--folder":
        return " ".join(f"{name} {shlex.quote(folder)}" for folder in value.split("\0"))
    return f"{name}{'=' if name == '--share' else ' '}{shlex.quote(value)}" if value else name


def _flag_value(name: str, value: Any) -> str:
    if name == "workers":
        return "..".join(map(str, dict.fromkeys(value)))
    if name == "folder":
        return "\0".join(value)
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
