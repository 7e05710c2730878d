# SPDX-License-Identifier: Apache-2.0
"""Matches .gitignore rules as specified in gitignore(5). cli/program/ignore.c is the C counterpart.

Patterns and names are bytes, as for git. A path is the tuple of its parts, from the top folder down.
"""
from __future__ import annotations

import re
import string
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from .encoding import as_utf8

Parts = tuple[bytes, ...]

FILE_MAX = 1 << 20
GRAPHIC = string.ascii_letters + string.digits + string.punctuation
CLASSES = {
    b"alnum": string.ascii_letters + string.digits, b"alpha": string.ascii_letters, b"blank": " \t",
    b"cntrl": "".join(map(chr, [*range(32), 127])), b"digit": string.digits, b"graph": GRAPHIC,
    b"lower": string.ascii_lowercase, b"print": GRAPHIC + " ", b"punct": string.punctuation,
    b"space": string.whitespace, b"upper": string.ascii_uppercase, b"xdigit": string.hexdigits,
}
TOKEN = re.compile(rb"\[(?P<negated>[!^]?+)(?P<members>\]?+(?:\[:[a-z]+:\]|\\.|[^\]\\])*+)\]|\*+|\\?.", re.DOTALL)
MEMBER = re.compile(rb"\[:(?P<name>[a-z]+):\]|\\?(?P<first>.)(?:-\\?(?P<last>.))?", re.DOTALL)
NEVER = b"(?!)"


class Rule(NamedTuple):
    base: Parts  # the folder of the .gitignore
    parts: tuple[re.Pattern[bytes] | None, ...]  # None: any number of parts
    is_for_folders: bool
    is_negated: bool


def read(file: Path, base: Parts) -> list[Rule]:
    """Returns the rules of a file, if it exists. Raises OSError or ValueError if it is unreadable, to protect
    secrets."""
    if not file.is_file():
        return []
    with file.open("rb") as stream:
        raw = stream.read(FILE_MAX + 1)
    if len(raw) > FILE_MAX or b"\0" in (text := as_utf8(raw)):
        raise ValueError(f"{file} is too large or has a NUL byte; save it as UTF-8 text. Nothing was sent: the files "
                         "that it leaves out may be secret")
    return [rule for line in text.splitlines() if (rule := _parse(line, base))]


def is_ignored(rules: list[Rule], path: Parts, is_folder: bool) -> bool:
    """The last rule that matches decides. The caller does not descend into ignored folders."""
    for rule in reversed(rules):
        if (is_folder or not rule.is_for_folders) and _matches(rule.parts, path[len(rule.base):]):
            return not rule.is_negated
    return False


def _parse(line: bytes, base: Parts) -> Rule | None:
    if line.startswith(b"#"):
        return None
    pattern = line.rstrip(b" ")
    if (len(pattern) - len(pattern.rstrip(b"\\"))) % 2:  # the first of the blanks is escaped
        pattern = line[:len(pattern) + 1]
    is_negated, is_for_folders = pattern.startswith(b"!"), pattern.endswith(b"/")
    pattern = pattern.removeprefix(b"!").removesuffix(b"/")
    if not pattern:
        return None
    tokens = TOKEN.finditer(pattern.removeprefix(b"/") if b"/" in pattern else b"**/" + pattern)
    groups: list[list[re.Match[bytes]]] = [[]]
    for token in tokens:
        if token[0] == b"/":
            groups.append([])
        else:
            groups[-1].append(token)
    parts = [_compile(group) for group in groups]
    if parts[-1] is None:  # a trailing ** matches a folder's contents, not the folder
        parts.append(re.compile(b".+", re.DOTALL))
    return Rule(base, tuple(parts), is_for_folders, is_negated)


def _compile(part: list[re.Match[bytes]]) -> re.Pattern[bytes] | None:
    if len(part) == 1 and part[0][0].startswith(b"**"):
        return None
    runs = [b""]  # the pieces between the stars
    for token in part:
        if token[0].startswith(b"*"):
            runs.append(b"")
        elif token["members"] is not None:
            runs[-1] += _translate_set(token["members"], bool(token["negated"]))
        else:
            runs[-1] += {b"?": b".", b"[": NEVER, b"\\": NEVER}.get(token[0], re.escape(token[0][-1:]))
    # The first match of an inner run is as good as any later one, so there is no need to backtrack.
    inner = b"".join(b"(?>.*?%b)" % run for run in runs[1:-1])
    return re.compile(runs[0] + inner + (b".*" + runs[-1] if len(runs) > 1 else b""), re.DOTALL)


def _translate_set(members: bytes, is_negated: bool) -> bytes:
    codes: set[int] = set()
    for member in MEMBER.finditer(members):
        if not member["name"]:
            first = ord(member["first"])
            codes.update([first], range(first, ord(member["last"] or member["first"]) + 1))
        elif member["name"] in CLASSES:
            codes.update(CLASSES[member["name"]].encode())
        else:
            return NEVER
    return b"[%b%b]" % (b"^" if is_negated else b"", b"".join(b"\\x%02x" % code for code in sorted(codes)))


def _matches(pattern: Iterable[re.Pattern[bytes] | None], path: Parts) -> bool:
    ends = {0}  # how many parts of the path the pattern may have consumed so far
    for part in pattern:
        if part is None:
            ends = set(range(min(ends), len(path) + 1))
        else:
            ends = {end + 1 for end in ends if end < len(path) and part.fullmatch(path[end])}
        if not ends:
            return False
    return len(path) in ends
