# SPDX-License-Identifier: Apache-2.0
"""Lists a version's public interface: the names that other programs use, and the properties that must not change.

Most names come from tables in the source. The client prints its verbs and options. Query parameters are probed on a
running gateway: a parameter exists if the response to it differs from the response to an unknown name. The names to
probe come from the gateway's /openapi.json.
"""

import csv
import os
import re
import shlex
import subprocess
from typing import Any, Dict, Iterable, List, Optional

import requests

ROUTE = re.compile(r'^ *\{"([A-Z]+)", *"([^"]+)"', re.MULTILINE)
UNKNOWN = "no_such_name"
ID = "019b0000-0000-7000-8000-000000000000"
VALUES = ("~", "1", ID)  # a known parameter changes the response for at least one of these
# The parameters and bodies without which a request is rejected before its other parameters are read.
REQUIRED = {"PUT /enqueue": "iterations=1", "POST /jobs/hash": "iterations=1", "POST /jobs/spin": "seconds=0",
            "POST /jobs/command": "command=upper", "POST /jobs/matrix": "m=1&k=1&n=1", "POST /jobs/run": "arg=true"}
BODIES = {"PUT /enqueue": b"x", "POST /jobs/hash": b"x", "POST /jobs/command": b"x", "POST /jobs/matrix": bytes(16),
          "PUT /blobs": b"x"}

Interface = Dict[str, Dict[str, Any]]


def _read(tree: str, *names: str) -> str:
    with open(os.path.join(tree, *names), encoding="utf-8") as file:
        return file.read()


def _rows(tree: str, macro: str, *names: str) -> List[List[str]]:
    """The arguments of each `macro(...)` in a table."""
    rows = re.findall(rf"^{macro}\((.*)\)$", _read(tree, *names), re.MULTILINE)
    return list(csv.reader(rows, skipinitialspace=True, escapechar="\\"))


def _accepts(program: str, verb: str, name: str, option: Dict[str, Any]) -> bool:
    """True if the parser takes the option by its name and by its letter."""
    spellings = [f"--{name}"] + ([f"-{option['letter']}"] if option["letter"] else [])
    words = [word for spelling in spellings for word in [spelling] + (["1"] if option["value"] else [])]
    return subprocess.run([program, *verb.split(), *words, "--help"], check=False, capture_output=True).returncode == 0


def _verbs(programs: str, old: Dict[str, Dict[str, Any]]) -> Dict[str, Dict[str, Any]]:
    """Returns verb -> option -> its letter and whether it takes a value. The verb "" holds the global options. Parses
    the completion script for fish, which has one line per verb and option. It offers one spelling of each, so the
    options of `old` that it lacks are tried."""
    program = os.path.join(programs, "millrace")
    script = subprocess.run([program, "completion", "fish"], check=True, capture_output=True, text=True).stdout
    found: Dict[str, Dict[str, Any]] = {"": {}}
    for line in script.splitlines():
        words = shlex.split(line.replace("\\'", "")) if line.startswith("complete ") else []
        given = dict(zip(words, words[1:]))
        if given.get("-n") == "__fish_use_subcommand":
            found[given["-a"]] = {}
        elif "-l" in words:
            options = found.setdefault(given.get("-n", "").partition(" ")[2], {})
            options[given["-l"]] = {"letter": given.get("-s", ""), "value": "-r" in words or "-x" in words}
    for verb in old.keys() & found.keys():
        found[verb] |= {name: option for name, option in old[verb].items()
                        if name not in found[verb] and _accepts(program, verb, name, option)}
    return found


# ---- parameters ---------------------------------------------------------------------------


class Gateway:
    """Probes which query parameters a running gateway knows."""

    def __init__(self, url: str, key: str) -> None:
        self._url, self._session = url, requests.Session()
        self._session.headers["Authorization"] = f"Bearer {key}"
        self._ids = {"/jobs/*": self._create("/jobs/spin?seconds=0"), "/groups/*": self._create("/groups?name=x")}

    def _create(self, path: str) -> str:
        return str(self._session.post(self._url + path).json()["id"])

    def _probe(self, call: str, name: str, value: str) -> object:
        method, path = call.split(" ")
        for route, current in self._ids.items():
            path = path.replace(route, route[:-1] + current)
        query = "&".join(filter(None, (REQUIRED.get(call), f"{name}={value}")))
        url = f"{self._url}{path.replace('*', ID)}?{query}"
        with self._session.request(method, url, data=BODIES.get(call), timeout=60, stream=True) as answer:
            is_problem = answer.headers.get("Content-Type") == "application/problem+json"
            text = answer.text if is_problem else ""  # other responses may be endless streams
        return answer.status_code, re.sub(r"; did you mean '\w+'\?", "", text.replace(f"'{name}'", ""))

    def described(self) -> Dict[str, List[str]]:
        """Returns call -> its query parameters, as /openapi.json lists them."""
        paths = self._session.get(self._url + "/openapi.json").json()["paths"]
        return {f"{method.upper()} {path.replace('{id}', '*')}":
                sorted(each["name"] for each in call.get("parameters", ()) if each["in"] == "query")
                for path, calls in paths.items() for method, call in calls.items()}

    def known(self, call: str, names: Iterable[str]) -> List[str]:
        """Returns the names that are parameters of the call."""
        self._probe(call, UNKNOWN, "~")  # the first request may change the state of the job or group
        unknown = {value: self._probe(call, UNKNOWN, value) for value in VALUES}
        return [name for name in names if any(self._probe(call, name, value) != unknown[value] for value in VALUES)]


def _calls(tree: str) -> List[str]:
    """All routes, and one call for each kind instead of POST /jobs/*."""
    calls = [" ".join(route) for route in dict.fromkeys(ROUTE.findall(_read(tree, "api", "routes.c")))]
    calls.remove("POST /jobs/*")
    kinds = [row[0] for row in _rows(tree, "KIND", "kinds", "kinds.def")]
    return calls + [f"POST /jobs/{kind}" for kind in kinds if kind != "sample"]  # `sample` exists only in tests


# ---- the whole interface


def of(tree: str, programs: str, gateway: Gateway, old: Optional[Interface] = None) -> Interface:
    """Returns the interface of the sources in `tree`, the programs built from them, and a running gateway. Probes the
    parameters of `old` if it is given, otherwise those that the gateway describes."""
    names = old["calls"] if old else gateway.described()
    calls = {call: gateway.known(call, names.get(call, ())) for call in _calls(tree)}
    settings = _rows(tree, "SETTING", "common", "settings.def")
    return {
        "calls": calls,
        "settings": {row[3]: {"read by": row[0], "type": row[2], "least": row[4], "most": row[5], "default": row[6],
                              "unit": row[7]} for row in settings},
        "errors": {row[1]: {"status": row[2], "attempt": row[3]} for row in _rows(tree, "ERR", "common", "err.def")},
        "metrics": {row[2]: row[1] for row in _rows(tree, "METRIC", "common", "metrics.def")},
        "events": {row[2]: "" for row in _rows(tree, "EVENT", "common", "events.def")},
        "verbs": _verbs(programs, (old or {}).get("verbs", {})),
        "exit statuses": {row[1]: row[0] for row in _rows(tree, "EXIT", "cli", "exits.def")},
    }


def _setting_breaks(name: str, old: Dict[str, str], new: Dict[str, str]) -> Iterable[str]:
    if new["read by"] not in (old["read by"], "BOTH"):
        yield f"setting {name}: was read by {old['read by']}, is read by {new['read by']}"
    if not set(old["unit"].split("|")) <= set(new["unit"].split("|")):  # the unit of a choice lists its words
        yield f"setting {name}: its unit was {old['unit']}, is {new['unit']}"
    for what in ("type", "default"):
        if old[what] != new[what]:
            yield f"setting {name}: its {what} was {old[what]}, is {new[what]}"
    if int(new["least"]) > int(old["least"]) or int(new["most"]) < int(old["most"]):
        yield f"setting {name}: took {old['least']} to {old['most']}, takes {new['least']} to {new['most']}"


def _keeps(old: Dict[str, Any], new: Optional[Dict[str, Any]]) -> bool:
    """An option may gain a letter."""
    return new is not None and new["value"] == old["value"] and old["letter"] in ("", new["letter"])


def breaks(old: Interface, new: Interface) -> List[str]:
    """Returns one sentence for each thing that the new interface lacks or changes."""
    found: List[str] = []
    for table, rows in old.items():
        for name, row in rows.items():
            current = new[table].get(name)
            if current is None:
                found.append(f"{table}: {name} is missing")
            elif table == "settings":
                found += _setting_breaks(name, row, current)
            elif table == "calls":
                found += [f"{name}: the parameter {each} is missing" for each in row if each not in current]
            elif table == "verbs":
                found += [f"millrace {name}: --{each} was {row[each]}, is {current.get(each, 'missing')}"
                          for each in row if not _keeps(row[each], current.get(each))]
            elif current != row:
                found.append(f"{table}: {name} was {row}, is {current}")
    return found
