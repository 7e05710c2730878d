# SPDX-License-Identifier: Apache-2.0
"""Matches .gitignore rules as specified in gitignore(5). cli/program/ignore.c is the C counterpart.

Patterns and names are bytes, as for git. They are matched one path component ("part") at a time.
"""
from __future__ import annotations

import errno
import os
import re
import stat
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from .encoding import as_utf8

FILE_MAX = 1 << 20
# Hidden files that tools leave in packages. They are omitted without a warning.
LITTER = {".DS_Store", ".git", ".gitattributes", ".gitignore", ".gitkeep", ".ipynb_checkpoints", ".mypy_cache",
          ".pytest_cache", ".ruff_cache"}
CLASSES = {b"alnum": b"0-9A-Za-z", b"alpha": b"A-Za-z", b"blank": b"\t ", b"cntrl": b"\1-\37\177", b"digit": b"0-9",
           b"graph": b"!-~", b"lower": b"a-z", b"print": b" -~", b"punct": rb"!-/:-@\[-`{-~", b"space": b"\t\n\r ",
           b"upper": b"A-Z", b"xdigit": b"0-9A-Fa-f"}
MEMBER = rb"(?:\[:([^\]]*):\]|\\?(.)(?:-(?!\])\\?(.))?)"  # of a set: a class, a byte or a range
# The closing bracket is optional, so an unclosed set causes no backtracking.
TOKEN = rb"\[(?P<negated>[!^]?)(?P<members>%b(?:(?!\])%b)*)(?P<closed>\]?)|\*+|\\?." % (MEMBER, MEMBER)
NEVER = b"(?!)"


class Rule(NamedTuple):
    depth: int  # how many parts the absolute path of the .gitignore's folder has
    parts: tuple[re.Pattern[bytes] | None, ...]  # None: any number of parts
    is_for_folders: bool
    is_negated: bool


def read(folder: str | Path) -> list[Rule]:
    """Returns the rules of the folder's .gitignore, if any. Raises OSError or ValueError if it is unreadable."""
    file = Path(folder, ".gitignore")
    try:
        if not stat.S_ISREG(file.stat().st_mode):  # since Python 3.14, is_file() hides a PermissionError
            return []
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP):
            return []
        raise
    with file.open("rb") as stream:
        raw = stream.read(FILE_MAX + 1)
    if len(raw) > FILE_MAX or b"\0" in (text := as_utf8(raw)):
        raise ValueError(f"{file} is too large or has a NUL byte; save it as UTF-8 text. Nothing was sent: the files "
                         "that it leaves out may be secret")
    depth = len(_parts_of(folder))
    return [rule for line in text.splitlines() if (rule := _parse(line, depth))]


def repository_of(path: Path) -> Path | None:
    """Returns the nearest folder with a .git, from this absolute path upwards. The file system's root is none."""
    return next((one for one in (path, *path.parents) if one != one.parent and os.path.exists(one / ".git")), None)


def read_above(path: Path, top: Path) -> list[Rule]:
    """Returns the rules of the folders from top down to the parent of path. Raises as read() does."""
    return [rule for folder in reversed(path.parents) if folder.is_relative_to(top) for rule in read(folder)]


def is_ignored(rules: list[Rule], path: str | Path, is_folder: bool) -> bool:
    """rules: of folders above the path. The last one that matches decides. The folders themselves are not checked."""
    parts = _parts_of(path)
    for rule in reversed(rules):
        if (is_folder or not rule.is_for_folders) and _matches(rule.parts, parts[rule.depth:]):
            return not rule.is_negated
    return False


def _parts_of(path: str | Path) -> list[bytes]:
    return [part for part in os.fsencode(os.path.abspath(path)).split(os.sep.encode()) if part]


def _parse(line: bytes, depth: int) -> Rule | None:
    if line.startswith(b"#"):
        return None
    pattern = line.rstrip(b" ")
    if (len(pattern) - len(pattern.rstrip(b"\\"))) % 2:  # the first of the blanks is escaped
        pattern = line[:len(pattern) + 1]
    is_negated, is_for_folders = pattern.startswith(b"!"), pattern.endswith(b"/")
    pattern = pattern.removeprefix(b"!").removesuffix(b"/")
    if not pattern:
        return None
    parts: list[re.Pattern[bytes] | None] = []
    tokens: list[re.Match[bytes]] = []
    for token in [*re.finditer(TOKEN, pattern.removeprefix(b"/") if b"/" in pattern else b"**/" + pattern), None]:
        if token and token[0] not in (b"/", b"\\/"):
            tokens.append(token)
            continue
        parts.append(_compile(tokens))
        tokens = []
        if parts[-1] is None and not (token and token[0] == b"/"):  # only "**/" may match no part at all
            parts.append(re.compile(b".+", re.DOTALL))
    return Rule(depth, tuple(parts), is_for_folders, is_negated)


def _compile(part: list[re.Match[bytes]]) -> re.Pattern[bytes] | None:
    if len(part) == 1 and part[0][0].startswith(b"**"):
        return None
    runs = [b""]  # the pieces between the stars
    for token in part:
        if token[0].startswith(b"*"):
            runs.append(b"")
        elif token["members"] is not None:
            runs[-1] += _translate_set(token["members"], bool(token["negated"])) if token["closed"] else NEVER
        else:
            runs[-1] += {b"?": b".", b"[": NEVER, b"\\": NEVER}.get(token[0], re.escape(token[0][-1:]))
    # The first match of an inner run is as good as any later one, and a lookahead is never tried again.
    inner = b"".join(b"(?=(?P<r%d>.*?%b))(?P=r%d)" % (number, run, number) for number, run in enumerate(runs[1:-1]))
    return re.compile(runs[0] + inner + (b".*" + runs[-1] if len(runs) > 1 else b""), re.DOTALL)


def _translate_set(members: bytes, is_negated: bool) -> bytes:
    ranges = b""
    for name, first, last in re.findall(MEMBER, members):
        if not first and name not in CLASSES:
            return NEVER
        ranges += b"\\x%02x-\\x%02x" % (ord(first), ord(max(first, last))) if first else CLASSES[name]
    return b"[%b%b]" % (b"^" if is_negated else b"", ranges)


def _matches(pattern: Iterable[re.Pattern[bytes] | None], path: list[bytes]) -> bool:
    ends = {0}  # how many parts of the path the pattern may have consumed so far
    for part in pattern:
        if part is None:
            ends = set(range(min(ends), len(path) + 1))
        else:
            ends = {end + 1 for end in ends if end < len(path) and part.fullmatch(path[end])}
        if not ends:
            return False
    return len(path) in ends
