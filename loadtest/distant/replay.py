# SPDX-License-Identifier: Apache-2.0
"""The floor of Lua scripts: their commands, recorded with MONITOR, and run again by scripts that compute nothing."""

import collections
import contextlib
import re
import time
from collections.abc import Callable, Iterator
from typing import Any

import redis

Command = list[bytes]
Call = list[Command]  # the commands of one run of a script
QUOTED = re.compile(rb'"((?:[^"\\]|\\.)*)"')
END = b"end-of-recording"


def record(port: int, action: Callable[[], None]) -> list[Call]:
    """Returns the runs of scripts during the action."""
    monitor: Any = redis.Connection("127.0.0.1", port)
    monitor.send_command("MONITOR")
    monitor.read_response()
    action()
    redis.Redis("127.0.0.1", port).echo(END)
    calls: list[Call] = [[]]
    while END not in (line := monitor.read_response()):
        if line.split(b"]")[0].endswith(b" lua"):
            calls[-1].append([word.decode("unicode_escape").encode("latin-1") for word in QUOTED.findall(line)])
        else:
            calls.append([])
    monitor.disconnect()
    return [call for call in calls if call]


def commands_by_key(calls: list[Call]) -> dict[str, float]:
    """The commands of an average call, by the first word of their key."""
    counts = collections.Counter(command[:2][-1].split(b":")[0].decode() for call in calls for command in call)
    return {key: round(count / len(calls), 1) for key, count in counts.most_common()}


def _script_for(calls: list[Call]) -> tuple[str, list[tuple[int, int]]]:
    """The calls have commands of the same names and lengths. Returns a script for them, and the places of the words
    that differ among them, which are its arguments."""
    lines, places = ["local call = redis.call"], []
    for row, command in enumerate(calls[0]):
        words = []
        for column, word in enumerate(command):
            if all(call[row][column] == word for call in calls):
                words.append("'" + "".join(f"\\{byte:03}" for byte in word) + "'")
            else:
                places.append((row, column))
                words.append(f"ARGV[{len(places)}]")
        lines.append(f"call({', '.join(words)})")
    return "\n".join(lines), places


def _requests_for(port: int, calls: list[Call]) -> list[list[Any]]:
    def shape(call: Call) -> tuple[tuple[bytes, int], ...]:
        return tuple((command[0], len(command)) for command in call)

    store, scripts = redis.Redis("127.0.0.1", port), {}
    for each in set(map(shape, calls)):
        text, places = _script_for([call for call in calls if shape(call) == each])
        scripts[each] = store.script_load(text), places
    return [["EVALSHA", scripts[shape(call)][0], 0, *(call[row][column] for row, column in scripts[shape(call)][1])]
            for call in calls]


@contextlib.contextmanager
def replaying(port: int, calls: list[Call], clients: int) -> Iterator[Callable[[float], None]]:
    """Yields a function that sends the calls from that many connections, spread evenly over the given seconds."""
    requests = _requests_for(port, calls)
    connections: list[Any] = [redis.Connection("127.0.0.1", port) for _ in range(clients)]

    def replay(seconds: float) -> None:
        start = time.monotonic()
        for number, request in enumerate(requests):
            connections[number % clients].send_command(*request)
            connections[number % clients].read_response()
            time.sleep(max(0, start + seconds * (number + 1) / len(requests) - time.monotonic()))

    for connection in connections:
        connection.connect()
    yield replay
    for connection in connections:
        connection.disconnect()
