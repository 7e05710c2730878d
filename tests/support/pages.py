# SPDX-License-Identifier: Apache-2.0
"""Parses a page of the manual into its fenced blocks, their commands, and the output shown for each.

A comment directly below a command, or at the end of a program, is its expected output:

    curl -T A.npy http://127.0.0.1:8080/blobs
    # {"id":"019...","size":800000128,...}

`...` matches anything within a line or, on a line of its own, any number of lines. `019...` matches any id, and a
number before a unit of time (`0.9 s`) any number. Standard error may be omitted. A last line `exit status N` gives the
command's exit status.

A block that cannot run has `<!-- not run: REASON -->` on the line before it.
A block that takes minutes has `<!-- not run in short tests: REASON -->`.
"""

import re
import subprocess
from dataclasses import dataclass, field

from harness import LONG

LANGUAGES = ("sh", "python")  # only blocks in these languages are run
PROGRESS = re.compile(r"^\d+ of \d+(, \d+ failed)?, [\d.]+/s.*\n", re.MULTILINE)  # printed every 10 s
FENCE = re.compile(r"^( *)```(\w*)$")
NOT_RUN = re.compile(r"^ *<!-- not run( in short tests)?: *(.*?) *-->$")
EXIT_STATUS = re.compile(r"exit status (\d+)")
SHORTHAND = re.compile(r"((?:019)?\.\.\.)|\d+(?:\.\d+)?(?= (?:s|ms|us|seconds)\b)")


@dataclass
class Block:
    language: str
    line: int  # the number of the block's first line in the page, from 1
    lines: list
    reason: str = None  # why it is not run; None if it is


@dataclass
class Command:
    """A complete shell command, or a whole Python program."""

    language: str
    line: int
    text: str
    prints: list = field(default_factory=list)  # the expected output lines; empty if the page shows none
    status: int = 0

    def is_as_shown(self, output):
        return not self.prints or re.fullmatch(pattern(self.prints), tidy(PROGRESS.sub("", output))) is not None


def blocks(text):
    """The fenced blocks of a page, in order."""
    found, opened, before = [], None, ""
    for number, line in enumerate(text.splitlines(), 1):
        fence = FENCE.match(line)
        if opened is None and fence:
            opened = Block(fence[2], number + 1, [], _reason(before))
            indent = len(fence[1])
        elif opened is not None and line.strip() == "```":
            found.append(opened)
            opened = None
        elif opened is not None:
            opened.lines.append(line[indent:])
        before = line
    assert opened is None, f"the block of line {opened.line} has no end"
    return found


def _reason(line):
    """Why the block below this line is skipped in this run, or None."""
    mark = NOT_RUN.match(line)
    return mark[2] if mark and not (mark[1] and LONG) else None


def commands(block):
    """The commands of a block, each with its expected output."""
    if block.language == "python":
        return [_with_output(Command("python", block.line, "\n".join(block.lines)), _comments_at_end(block.lines))]
    found, partial, comments = [], [], None
    for number, line in enumerate(block.lines, block.line):
        if not partial and line.startswith("#"):
            if comments is not None:
                comments.append(line)
        elif not partial and not line.strip():
            comments = None  # a comment after an empty line is not output
        else:
            partial.append(line)
            if _is_complete("\n".join(partial)):
                comments = []
                found.append((Command("sh", number - len(partial) + 1, "\n".join(partial)), comments))
                partial = []
    assert not partial, f"line {block.line}: the last command has no end: {partial}"
    return [_with_output(command, comments) for command, comments in found]


def _comments_at_end(lines):
    count = 0
    while count < len(lines) and lines[-count - 1].startswith("#"):
        count += 1
    return lines[len(lines) - count:]


def _with_output(command, comments):
    command.prints = [re.sub("^# ?", "", line) for line in comments]
    status = EXIT_STATUS.fullmatch(command.prints[-1]) if command.prints else None
    if status:
        command.status = int(status[1])
        command.prints.pop()
    return command


def _is_complete(text):
    """Whether the shell would run the text rather than prompt for another line."""
    if text.endswith("\\"):
        return False
    read = subprocess.run(["bash", "-n"], input=text + "\n", capture_output=True, text=True, check=False)
    return read.returncode == 0 and not read.stderr  # an open here-document is only a warning


def tidy(output):
    """Strips trailing spaces and ends each line with a newline."""
    return "".join(line.rstrip() + "\n" for line in output.rstrip().splitlines())


def pattern(prints):
    """The regular expression that the whole output must match."""
    return "".join("(?:.*\n)*" if line == "..." else _line_pattern(line.rstrip()) + "\n" for line in prints)


def _line_pattern(line):
    parts, end = [], 0
    for short in SHORTHAND.finditer(line):
        parts += re.escape(line[end:short.start()]), ".*" if short[1] else r"\d+(?:\.\d+)?"
        end = short.end()
    return "".join(parts) + re.escape(line[end:])
