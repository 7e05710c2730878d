# SPDX-License-Identifier: Apache-2.0
"""The packer's commands: PYTHON -I -S ZIP COMMAND ..

inspect PREFIX [ENV]  Standard input is the body of GET /environments. Refuses packages that the fleet cannot run or
                      that are beyond its limits. Prints {"env": the chosen environment, "id": that of the last archive
                      if no file has changed since, else null, "editable": [modules to send with the program],
                      "layers": [the virtual environments below PREFIX], "notices": [lines for the user]}.
pack PREFIX FILE      Writes the archive and remembers its id. Prints lines {"done": BYTES, "total": BYTES}, and then
                      {"id": SHA-256, "size": BYTES}.

A refusal is a message on standard error and the exit status 1.
"""
from __future__ import annotations

import json
import os
import sys

from . import Refusal, cache, fleet
from .contents import Contents
from .glibc import least_glibc
from .notices import notices

USAGE = "usage: inspect PREFIX [ENV] | pack PREFIX FILE"


def main(words: list[str]) -> int:
    try:
        if words[:1] == ["inspect"] and len(words) in (2, 3):
            inspect(*words[1:])
        elif words[:1] == ["pack"] and len(words) == 3:
            pack(*words[1:])
        else:
            raise Refusal(USAGE)
    except Refusal as refusal:
        print(refusal, file=sys.stderr)
        return 1
    except OSError as error:
        place = f"{error.filename}: " if error.filename else ""
        print(f"cannot pack {words[1]}: {place}{error.strerror or error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def inspect(prefix: str, env: str | None = None) -> None:
    document = fleet.parse(sys.stdin.buffer.read())
    contents = Contents(prefix, with_layers=True)
    packed = cache.recall(contents)
    chosen = fleet.choose(document, env, packed["glibc"] if packed else least_glibc(contents))
    fleet.check_limits(document, packed or contents.estimate())
    _print({"env": chosen, "id": packed["id"] if packed else None, "editable": contents.editable,
            "layers": contents.prefixes[1:], "notices": notices(contents)})


def pack(prefix: str, path: str) -> None:
    from .archive import write_contents  # inspect is faster without its imports

    contents = Contents(prefix, with_layers=True)
    with open(path, "wb") as file:
        packed = write_contents(contents, file, lambda done, total: _print({"done": done, "total": total}))
    cache.remember(contents, packed)
    _print({"id": packed["id"], "size": packed["size"]})


def _print(line: dict[str, object]) -> None:
    """Paths are printed as the bytes that they have on the disk."""
    sys.stdout.buffer.write(os.fsencode(json.dumps(line, ensure_ascii=False)) + b"\n")
    sys.stdout.buffer.flush()
