# SPDX-License-Identifier: Apache-2.0
"""Reads the JUnit files of ctest and pytest. Each single test becomes one Outcome, also each case of a C program."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Literal
from xml.etree import ElementTree

NAME_MAX = 200  # the name of a test includes its parameters, which may be a megabyte of input
MESSAGE_HEAD, MESSAGE_TAIL = 200, 700  # of a failure's message; a program's output has the cause at its end
TAP_LINE = re.compile(r"^(not ok|ok) \d+ (?:- |# (SKIP) )(.*)$", re.MULTILINE)


@dataclass(frozen=True)
class Outcome:
    file: str
    test: str
    verdict: Literal["passed", "failed", "skipped"]
    reason: str = ""  # of a skip or a failure, in one line
    seconds: float = 0.0
    cpu_seconds: float = 0.0
    variant: str = ""  # the build or the servers, unless they are the usual ones

    @property
    def name(self) -> str:
        name = "::".join(filter(None, (self.file, self.test)))
        return f"{self.variant}: {name}" if self.variant else name


def of_ctest(junit: Path, programs: list[str]) -> Iterator[Outcome]:
    entries = {entry.get("name"): entry for entry in _test_cases(junit)}
    for program in programs:
        if program in entries:
            yield from _of_program(program, entries[program])
        else:
            yield Outcome(program, "", "failed", "did not run")


def _of_program(program: str, entry: ElementTree.Element) -> list[Outcome]:
    cases = list(_of_tap(program, entry.findtext("system-out") or ""))
    if entry.get("status") != "run" and not any(case.verdict == "failed" for case in cases):
        failure = entry.find("failure")
        message = failure.get("message") if failure is not None else None
        cases.append(Outcome(program, "", "failed", str(message or entry.get("status"))))
    if not cases:  # a program without cases of its own, such as a replayed corpus
        cases.append(Outcome(program, "", "passed"))
    # ctest times only the whole program, so its first case carries that time.
    return [replace(cases[0], seconds=float(entry.get("time", 0))), *cases[1:]]


def _of_tap(program: str, output: str) -> Iterator[Outcome]:
    """cmocka writes "not ok 3 # SKIP name" for a skipped case; the line before it may give the reason."""
    for line in TAP_LINE.finditer(output):
        verdict, skip, case = line.groups()
        if skip:
            before = output[:line.start()].splitlines()[-1:]
            has_reason = before and not TAP_LINE.match(before[0])
            yield Outcome(program, case, "skipped", before[0] if has_reason else "no reason given")
        else:
            yield Outcome(program, case, "passed" if verdict == "ok" else "failed")


def of_pytest(junit: Path) -> Iterator[Outcome]:
    for case in _test_cases(junit):
        cpu = case.find("properties/property[@name='cpu_seconds']")
        outcome = Outcome(case.get("classname", "").removeprefix("tests."),
                          case.get("name", "").rsplit("@", 1)[0][:NAME_MAX],  # xdist appends @ and the group
                          "passed", seconds=float(case.get("time", 0)),
                          cpu_seconds=0.0 if cpu is None else float(cpu.get("value", 0)))
        skipped = case.find("skipped")
        if failures := [*case.findall("failure"), *case.findall("error")]:
            yield replace(outcome, verdict="failed", reason=_one_line(failures[0].get("message", "")))
        elif skipped is not None:
            yield replace(outcome, verdict="skipped", reason=skipped.get("message", ""))
        else:
            yield outcome


def _one_line(message: str) -> str:
    line = " ".join(message.split())
    return line if len(line) <= MESSAGE_HEAD + MESSAGE_TAIL else f"{line[:MESSAGE_HEAD]} .. {line[-MESSAGE_TAIL:]}"


def _test_cases(junit: Path) -> list[ElementTree.Element]:
    return list(ElementTree.parse(junit).getroot().iter("testcase")) if junit.exists() else []
