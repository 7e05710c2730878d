# SPDX-License-Identifier: Apache-2.0
"""Reads a requirements.txt. Only names, extras, version specifiers, markers and hashes pass: uv would fetch any URL,
and run the build script of any folder."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from packer.encoding import as_utf8

from .errors import BuildError

OWN_ENVIRONMENT = "send a virtual environment (--packages .venv)"
FREEZE = "list your packages with `pip list --format=freeze`"
NAME = r"[A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?"
SPECIFIER = r"(===|==|~=|!=|<=|>=|<|>) ?([A-Za-z0-9][A-Za-z0-9.*+!_-]*)"
SPECIFIERS = rf"{SPECIFIER}(?: ?, ?{SPECIFIER})*(?: ?,)?"
MARKER = r"""(?:[a-z_.()<>=!~ ]|'[\w.*+!,() -]*'|"[\w.*+!,() -]*")+"""
REQUIREMENT = re.compile(rf"(?P<name>{NAME}) ?(?:\[ ?(?:{NAME}(?: ?, ?{NAME})*)? ?\])? ?"
                         rf"(?:{SPECIFIERS}|\( ?{SPECIFIERS} ?\))? ?(?:;{MARKER})?", re.ASCII)
HASH = re.compile(r" --hash[= ](\w+:[0-9a-fA-F]+)(?= |$)", re.ASCII)
FILE_NAME = re.compile(r".*\.(whl|zip|tar|tgz|tbz|txz|tlz|tar\.\w+|txt)", re.IGNORECASE)
OPTION = re.compile(r"(--[\w-]*|-\w?)[= ]?(.*)")
CONDA_LINE = re.compile(r"@EXPLICIT|[\w.:-]+(=\d[\w.*+!]*(=\S+)?| \d\S*( \S+){0,2})")  # of `conda list`
CONSTRAINT = "--constraint"
LINE_MAX = 1 << 18  # characters; a package with hundreds of wheels has as many hashes
SHOWN_MAX = 60  # the remedy must fit into a cause of 200 bytes


@dataclass
class Project:
    """One of the user's own, whose code is sent with the program. own_code.py checks these texts."""

    name: str
    version: str  # "": unknown
    folder: str = "."  # relative to the list
    scripts: dict[str, object] = field(default_factory=dict)


@dataclass
class Request:
    """What to install. Every text in `requirements`, `constraints`, `overrides` and `options` is validated."""

    requirements: list[str] = field(default_factory=list)
    constraints: list[str] = field(default_factory=list)
    overrides: list[str] = field(default_factory=list)
    options: list[str] = field(default_factory=list)  # of `uv pip install`
    indexes: list[str] = field(default_factory=list)  # URLs that the list names, to be searched first
    explicit: list[str] = field(default_factory=list)  # URLs that are searched only for `sources`
    sources: dict[str, str] = field(default_factory=dict)  # by name_of a requirement: the URL of its index
    unlisted: dict[str, str] = field(default_factory=dict)  # likewise, of a lock: a listed index may be its mirror
    projects: list[Project] = field(default_factory=list)


def name_of(requirement: str) -> str:
    """Returns the normalized name (PEP 503)."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement, maxsplit=1)[0]).lower()


def marker_of(requirement: str) -> str:
    return HASH.sub("", requirement).partition(";")[2].strip()


def decode(data: bytes) -> str:
    """Bytes that are not UTF-8 can only be in comments."""
    return as_utf8(data).decode(errors="replace").replace("\r\n", "\n")


def quote(text: str) -> str:
    """Returns the text for a message, without the credentials, path and query of a URL, which may hold a token."""
    text = re.sub(r"://(?=[^/]*[:@]).*@", "://***@", text[:LINE_MAX], flags=re.DOTALL).partition("?")[0]
    text = re.sub(r"(://[^/\s]*/)\S+", r"\1...", text)
    return repr(text if len(text) <= SHOWN_MAX else text[:SHOWN_MAX] + "...")


def validate(text: str) -> str:
    """Returns the requirement with its hashes, as a line for uv."""
    line = " ".join(text.split())
    requirement = HASH.sub("", line)
    match = REQUIREMENT.fullmatch(requirement)
    if match and not FILE_NAME.fullmatch(match["name"]):
        return " --hash=".join([requirement, *HASH.findall(line)])
    if " @ file:" in line:  # `pip freeze` prints the folder in which conda's package was built
        raise BuildError(f"{quote(name_of(line))} is a URL or a path, which the fleet does not install: with conda, "
                         f"{FREEZE}; else {OWN_ENVIRONMENT}")
    if CONDA_LINE.fullmatch(line):
        raise BuildError(f"{quote(line)} is not a requirement: write it as in pandas==2.2.3, or {FREEZE}")
    if match or line.startswith(".") or re.search(r"[/\\@]", line):
        raise BuildError(f"{quote(line)} is a URL or a path, which the fleet does not install: "
                         f"{OWN_ENVIRONMENT}, or ask the operator for an index")
    raise BuildError(f"{quote(line)} is not a requirement: write a name and perhaps a version, as in pandas==2.2.3")


def parse(text: str) -> Request:
    request = Request()
    for line in _logical_lines(text):
        if line.startswith(CONSTRAINT + " "):
            _add_line(request, request.constraints, line[len(CONSTRAINT) + 1:])
        elif line != CONSTRAINT:
            _add_line(request, request.requirements, line)
    return request


def _logical_lines(text: str) -> Iterator[str]:
    """Joins continuation lines, and drops comments, blank lines and repeated blanks."""
    joined = ""
    for physical in [*text.splitlines(), ""]:
        line = re.split(r"(?:^|\s)#", physical, maxsplit=1)[0].rstrip().lstrip("\ufeff")
        if joined.startswith(CONSTRAINT):
            line = line.removeprefix(CONSTRAINT)  # clients put it before each line of a constraints file
        joined += line.removesuffix("\\")
        if len(joined) > LINE_MAX:
            raise BuildError(f"a line of the list has more than {LINE_MAX} characters: send a requirements.txt")
        if not line.endswith("\\"):
            if joined.strip():
                yield " ".join(joined.split())
            joined = ""


def _add_line(request: Request, lines: list[str], line: str) -> None:
    option = OPTION.fullmatch(line)
    if not option:
        lines.append(validate(line))
        return
    name, value = option[1], option[2].strip("'\"")
    if name in ("-i", "--index-url"):
        request.indexes.append(value)
    elif name == "--extra-index-url":
        request.indexes.insert(0, value)  # uv searches these first
    elif name in ("--pre", "--require-hashes"):
        request.options.append("--prerelease=allow" if name == "--pre" else name)
    elif name in ("-e", "--editable"):
        raise BuildError(f"{quote(line)} is an editable install: remove it and send the code with the program "
                         f"(--with), or {OWN_ENVIRONMENT}")
    elif name in ("-r", "--requirement", "-c", CONSTRAINT):
        raise BuildError(f"{quote(line)} names a file that the fleet does not have: put its lines into the list")
    elif name not in ("--only-binary", "--prefer-binary", "--trusted-host"):  # these change nothing here
        raise BuildError(f"{quote(line)} is refused; the fleet installs only wheels from the operator's indexes: "
                         f"remove it, or {OWN_ENVIRONMENT}")
