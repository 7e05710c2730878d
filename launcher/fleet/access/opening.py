# SPDX-License-Identifier: Apache-2.0
"""`up --network` and `--folder`: open the environments that `up` lists, for the owner's key alone."""

import argparse
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from fleet.folder import Refused

OPEN = "-open"  # on a shared fleet, ends the name of the copy that has the network and the folders


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--network", action="store_true", help="your programs and functions may use the network")
    parser.add_argument("--folder", action="append", type=lambda path: os.path.abspath(path), metavar="DIR",
                        help="they may read and change this folder; may be repeated")


def fields(options: argparse.Namespace, is_listed_by_up: bool) -> dict[str, Any]:
    """Returns what the flags add to an environment's entry."""
    for folder in options.folder or ():
        if not os.path.isdir(folder):
            raise Refused(f"--folder {folder} is no folder; create it first")
        if outer := [one for one in options.folder if Path(one).resolve() in Path(folder).resolve().parents]:
            raise Refused(f"--folder {outer[0]} includes {folder}; leave that one out")
    added = {name: value for name, value in (("network", options.network), ("writable", options.folder)) if value}
    if added and not is_listed_by_up:
        raise Refused('--network and --folder apply to the environments that `up` lists itself. In your '
                      'MILLRACE_ENVIRONMENTS_FILE, give the entry "network": true or "writable": ["DIR"]')
    return added


def is_open(entry: Mapping[str, Any]) -> bool:
    return bool(entry.get("network") or entry.get("writable"))


def apply(found: Mapping[str, dict[str, Any]], added: Mapping[str, Any], is_shared: bool) -> dict[str, dict[str, Any]]:
    """On a shared fleet the old names stay closed, because colleagues' keys and waiting jobs have them. The open copies
    come first, because clients take the first that fits."""
    opened = {name: {**entry, **added} for name, entry in found.items() if added and "interpreter" in entry}
    return {**{name + OPEN: entry for name, entry in opened.items()}, **found} if is_shared else {**found, **opened}
