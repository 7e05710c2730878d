# SPDX-License-Identifier: Apache-2.0
"""The flags that several verbs have, and the types of the flags' values."""

import argparse
import math
import os
import re

from fleet import layout, machine
from fleet.settings import seconds_of

DEFAULT_PORT = 8080
WORKERS_MAX = 256
MEMORY_RANGE = range(64 << 20, (256 << 40) + 1)
SIZE = re.compile(r"((?:\d+\.?\d*|\.\d+)(?:e[+-]?\d{1,3})?) ?(?:([kmgt])i?)?b?")  # as in common/amount.h


def add_data(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--data", metavar="DIR", default=layout.DEFAULT_DATA,
                        help="where the servers keep their data and logs (default %(default)s)")


def add_size(parser: argparse.ArgumentParser, default_slots: int = 0) -> None:
    """--slots (None if not given) and --memory. Defaults are texts, so that argparse checks them too."""
    parser.add_argument("--slots", type=slots, metavar="N",
                        default=os.environ.get("MILLRACE_SLOTS"),
                        help=f"jobs that one worker runs at a time; 0: as many as CPUs (default {default_slots})")
    parser.add_argument("--memory", type=memory, metavar="SIZE", default=os.environ.get("MILLRACE_MEMORY_TOTAL", "0"),
                        help="memory that the jobs of one worker may ask for together")


def port(text: str) -> int:
    if not text.isdecimal() or int(text) > 65535:
        raise argparse.ArgumentTypeError(f"{text!r} is not a port: 0 to 65535")
    return int(text)


def slots(text: str) -> int:
    if not text.isdecimal() or int(text) > machine.SLOTS_MAX:
        raise argparse.ArgumentTypeError(f"{text!r} is not a number of slots: 0 to {machine.SLOTS_MAX}")
    return int(text)


def bytes_of(text: str) -> int | None:
    found = SIZE.fullmatch(text.strip().lower())
    size = float(found[1]) * (1 << 10 * "bkmgt".index(found[2] or "b")) if found else math.inf
    return math.ceil(size) if size < MEMORY_RANGE.stop else None


def memory(text: str) -> int:
    """Bytes; 0 stands for the default."""
    if (size := bytes_of(text)) is not None and (not size or size in MEMORY_RANGE):
        return size
    raise argparse.ArgumentTypeError(f"{text!r} is not a size from 64M to 256T, such as 24G")


def seconds(text: str) -> float:
    try:
        return seconds_of(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from None


def workers(text: str) -> tuple[int, int]:
    least, dots, most = text.partition("..")
    if not least.isdecimal() or (dots and not most.isdecimal()):
        raise argparse.ArgumentTypeError(f"{text!r} is not MIN..MAX, as in 0..4, or a number")
    bounds = int(least), int(most if dots else least)
    if not bounds[0] <= bounds[1] <= WORKERS_MAX:
        raise argparse.ArgumentTypeError(f"{text!r}: MIN at most MAX, and MAX from 0 to {WORKERS_MAX}")
    return bounds
