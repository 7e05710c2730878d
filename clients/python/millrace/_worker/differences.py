# SPDX-License-Identifier: Apache-2.0
"""Finds on the worker how a spawned call differs from a local one. Often nobody reads its result, so the checks of
the client (lookups.py) would never run. The first 200 bytes of a message become the job's error."""
from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from typing import Any

from .watching import FileUse

KEEP = ("Return the data, or write below a folder of `millrace up --folder` by its absolute path. For scratch files, "
        "use the module tempfile, or pass collect=False.")


def find(head: dict[str, Any], observed: dict[str, Any], states: Iterable[Any]) -> Iterator[str]:
    """states: the module variables and environment variables that differ, as named_calling.py has them."""
    use, origin = observed["files"], head["origin"]
    if not head["discards"]:
        outside = [path for path, _ in observed["outside"] if not os.path.isabs(path) or _is_the_users(path, head)]
        if names := [*use.created, *use.changed, *outside]:
            yield f"the call wrote or removed {', '.join(names)} on the worker, and that is lost. {KEEP}"
    if origin["accepts_differences"]:
        return
    for places, names in states:
        for name in sorted(names):
            yield (f"the call has read the environment variable {name}, which the worker lacks or has with another "
                   f"value. Send it with Executor(variables={{{name!r}: os.environ[{name!r}]}}).")
        if places:
            yield (f"the worker has other values in {', '.join(sorted(map('.'.join, places)))}, because it imports the "
                   "modules anew. Set them in Executor(initializer=), or pass them as arguments.")
    folders = tuple(name for name in head["unsent"] if name.endswith("/") and name != "/")
    if missed := sorted(path for path in _missed(use, observed["missed_before"])
                        if path in head["unsent"] or f"{path}/".startswith(folders)):
        yield (f"the call did not find {', '.join(missed)}, which was not sent. Send that with Executor(files=), or "
               "share its folder with `millrace up --folder`.")


def _missed(use: FileUse, before: Iterable[str]) -> set[str]:
    own = [path for path, is_own in use.missing if is_own]
    return {path.removeprefix(use.folder + "/") for path in (*own, *before)}


def _is_the_users(path: str, head: dict[str, Any]) -> bool:
    """Other files in /tmp are for scratch."""
    origin = head["origin"]
    own = {origin["folder"], os.path.dirname(origin["main_file"]), *origin["imported"], *head["targets"]}
    return f"{path}/".startswith(tuple(one + "/" for one in own - {"", "/", "/tmp", "/dev/shm"}))
