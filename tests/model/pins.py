# SPDX-License-Identifier: Apache-2.0
"""A separate model: which version of an input object a retried job reads (repin.lua, objects.lua).

The bucket keeps no versions, and a user may overwrite the object at any time. Every message that was ever published may
be delivered again. The properties: a job never reads its own output, never resumes from the checkpoint of another
version, and changes its version at most once for each retry. Redis keeps its data here.
"""

from typing import NamedTuple

RULES = {
    "spare_own_output": "a job that overwrites its input keeps its version",
    "spare_checkpoint": "`pin` keeps the version while the record has a checkpoint",
    "pin_once": "`pin` ends the permission that a retry gave",
}
FIRST, LAST, OUTPUT = 1, 3, 4  # versions


class World(NamedTuple):
    is_in_place: bool
    object: int = FIRST
    pinned: int = FIRST  # in the record
    messages: frozenset = frozenset({FIRST})  # the version that each names, or None
    checkpoint: int | None = None  # the version that it was computed from
    error: str = ""  # the code of a failed job
    repin: bool = False
    has_changed: bool = False  # since the last retry
    is_violated: bool = False


def retry(w, without):
    keeps = (w.is_in_place and without != "spare_own_output") or (w.checkpoint and w.error != "object-changed")
    w = w._replace(error="", has_changed=False)
    return w if keeps else w._replace(repin=True, checkpoint=None, messages=w.messages | {None})


def pin(w, without):
    if w.repin and (not w.checkpoint or without == "spare_checkpoint") and w.pinned != w.object:
        w = w._replace(pinned=w.object, has_changed=True, is_violated=w.has_changed)
    return w._replace(repin=w.repin and without == "pin_once", messages=w.messages | {w.pinned})


def attempts(w, version, without):
    """The worlds after an attempt that fails or is lost."""
    if version is None:
        w = pin(w, without)
        version = w.pinned
    if version != w.object:
        return [w._replace(error="object-changed")]
    if version == OUTPUT or w.checkpoint not in (None, version):
        return [w._replace(is_violated=True)]
    return [w._replace(checkpoint=checkpoint, error=error, object=written)
            for checkpoint in (w.checkpoint, version) for error in ("", "timeout")
            for written in (version, OUTPUT if w.is_in_place else version)]


def find_violation(without=None):
    """A reachable world that violates a property, or None."""
    todo = [World(is_in_place=False), World(is_in_place=True)]
    known = set(todo)
    while todo:
        w = todo.pop()
        if w.is_violated:
            return w
        following = [retry(w, without)] if w.error else [one for m in w.messages for one in attempts(w, m, without)]
        if w.object < LAST:
            following.append(w._replace(object=w.object + 1))
        todo += set(following) - known
        known.update(following)
    return None
