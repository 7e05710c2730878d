# SPDX-License-Identifier: Apache-2.0
"""Takes the client's time zone, LANG and LC_* to the processes on the workers.

They are in the input of each job. As variables of the job, they would rule out the preloaded interpreter, and could
not follow a program that changes them.
"""
from __future__ import annotations

import bisect
import functools
import locale
import os
import sys
import time
from collections.abc import Collection
from contextlib import suppress
from os import access  # as it is before watching.py wraps it
from typing import Any

from .state import is_library

Regional = tuple[tuple[str, str], ...]  # the variables

ZONES, LOCAL_ZONE = "/usr/share/zoneinfo", "/etc/localtime"
DAY = 86_400
PLAIN_LOCALE = "C.UTF-8"
CATEGORIES = ("ALL", "ADDRESS", "COLLATE", "CTYPE", "IDENTIFICATION", "MEASUREMENT", "MESSAGES", "MONETARY", "NAME",
              "NUMERIC", "PAPER", "TELEPHONE", "TIME")


def of_this_process(chosen: Collection[str]) -> Regional:
    """chosen: the names in Executor(variables=). LC_ALL and LC_TIME would override a LANG among them."""
    variables = {name: value for name, value in os.environ.items() if _is_of_locale(name)}
    if any(map(_is_of_locale, chosen)):
        variables = {}
    elif variables.get("LC_CTYPE") == "UTF-8":  # only macOS has this locale
        variables["LC_CTYPE"] = PLAIN_LOCALE
    given = os.environ.get("TZ", LOCAL_ZONE)
    name = _name_of(path) if (path := given.removeprefix(":")).startswith("/") else given
    variables["TZ"] = name or _rule(given, time.tzname)
    return tuple(sorted(variables.items()))


def _is_of_locale(name: str) -> bool:
    """Terminals pass other values through ssh under names such as LC_TERMINAL."""
    return name == "LANG" or name.startswith("LC_") and name[3:] in CATEGORIES


@functools.cache
def _name_of(path: str) -> str | None:
    """Finds the name of a zone's file, as cli/program/zone.c does. A container's mount of /etc/localtime follows the
    link, and so puts another zone under the name UTC."""
    from pathlib import Path  # a worker does not need it
    if (name := os.path.realpath(path).partition("/zoneinfo/")[2]) and "UTC" not in name:
        return name
    with suppress(OSError):
        if (zone := Path(path).read_bytes()).endswith(b"\nUTC0\n"):
            return "UTC"
        for other in sorted(Path(ZONES).glob("[A-Z]*/**/*")):
            if "UTC" not in other.name and other.is_file() and other.read_bytes() == zone:
                return other.relative_to(ZONES).as_posix()
    return None


@functools.lru_cache(1)
def _rule(*_key: object) -> str:
    """Describes a zone without a name, as on Windows, by its offsets in the next twelve months, in TZ's format."""
    def offset(when: int) -> int:
        return time.localtime(when).tm_gmtoff

    def zone(when: int) -> str:
        name, east = time.localtime(when).tm_zone, offset(when)
        clock = time.strftime("%H:%M", time.gmtime(abs(east)))
        return f"<{name if name.isascii() and name.isalpha() else 'LOCAL'}>{'-' * (east > 0)}{clock}"

    def date(when: int) -> str:
        day, week_later = (time.gmtime(when + offset(when - 1) + days * DAY) for days in (0, 7))
        week = (day.tm_mday + 6) // 7 if week_later.tm_mon == day.tm_mon else 5
        return f"M{day.tm_mon}.{week}.{(day.tm_wday + 1) % 7}/{day.tm_hour}:{day.tm_min:02}"

    def change_after(start: int) -> int:
        days = range(start, start + 5 * DAY)
        return start + bisect.bisect(days, False, key=lambda when: offset(when) != offset(start))

    now, changes = int(time.time()), []
    for start in range(now, now + 365 * DAY, 5 * DAY):
        if offset(start) != offset(start + 5 * DAY):
            changes.append(change_after(start))
    if len(changes) < 2:
        return zone(now)
    winter, summer = sorted(changes[:2], key=offset)
    return f"{zone(winter)}{zone(summer)},{date(summer)},{date(winter)}"


class Applier:
    """On a worker. What the job's own variables or its operator have set stays. In place of a locale that the worker
    lacks, child processes get PLAIN_LOCALE, as programs do; a call that switches to it raises."""

    def __init__(self) -> None:
        self._fixed = set(os.environ) - {"LANG"}  # every job has that
        self._applied: Regional = ()
        self._lacking: list[str] = []
        self._setlocale = locale.setlocale

    def apply(self, wanted: Regional) -> dict[str, str]:
        """Returns the variables that did not get the wanted value."""
        if wanted == self._applied:  # an initializer may have changed them since
            return {}
        for name in dict(self._applied).keys() - self._fixed:
            os.environ.pop(name, None)
        variables = {name: value for name, value in wanted if name not in self._fixed}
        zone = variables.get("TZ", "UTC").removeprefix(":")
        is_rule = "/" not in zone.partition(",")[0] and any(map(str.isdigit, zone))
        if zone != "UTC" and not is_rule and not access(f"{ZONES}/{zone}", os.R_OK):  # libc would take it for UTC
            sys.exit(f"the worker lacks the time zone {zone}; install tzdata there, or choose another, as with "
                     "Executor(variables={'TZ': 'UTC'})")
        plain = {name: PLAIN_LOCALE for name, value in variables.items()
                 if _is_of_locale(name) and not self._has_locale(value)}
        self._applied, self._lacking = wanted, sorted({variables[name] for name in plain})
        if plain:
            setattr(locale, "setlocale", self._checked_setlocale)
        os.environ.update(variables | plain)
        time.tzset()
        return plain

    def _has_locale(self, name: str) -> bool:
        before = self._setlocale(locale.LC_TIME)
        with suppress(locale.Error):
            self._setlocale(locale.LC_TIME, name)
            return bool(self._setlocale(locale.LC_TIME, before))
        return False

    def _checked_setlocale(self, category: int, *name: Any, **named: Any) -> str:
        if self._lacking and "" in (*name, *named.values()) and not is_library(sys._getframe(1).f_globals["__name__"]):
            raise locale.Error(f"the worker lacks the locale {self._lacking[0]}; install it there, or choose another, "
                               f"as with Executor(variables={{'LC_ALL': {PLAIN_LOCALE!r}}})")
        return self._setlocale(category, *name, **named)
