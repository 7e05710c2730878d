# SPDX-License-Identifier: Apache-2.0
"""./run test --coverage: which lines of the product a part reaches, by gcov for C and coverage.py for Python.

docs/internals/testing.md lists what cannot be measured.
"""

import json
import shutil
import subprocess
import sys
import sysconfig
from collections import defaultdict
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
PRESET = "coverage"
BUILD = REPOSITORY / "build" / PRESET
PYTHON_DATA = BUILD / "python-lines"
SETTINGS = PYTHON_DATA / "settings.ini"
C_FOLDERS = ("api", "cli", "common", "kinds", "worker")
PYTHON_FOLDERS = ("clients/python/millrace", "kinds", "launcher/fleet")
START = """\
try:
    import coverage
    coverage.process_startup()
except ImportError:  # another Python than Debian's
    pass
"""

Lines = dict[str, dict[str, list[int]]]  # for each source file, the numbers of its lines: "reached" and "missed"


def begin() -> dict[str, str]:
    """Deletes the counters of earlier runs. Returns the variables that the tests need."""
    for counters in BUILD.rglob("*.gcda"):
        counters.unlink()
    shutil.rmtree(PYTHON_DATA, ignore_errors=True)
    # Tests replace PYTHONPATH, so coverage.py is started from the user's site-packages.
    site = Path(sysconfig.get_path("purelib", "posix_user", {"userbase": str(PYTHON_DATA)}))
    site.mkdir(parents=True)
    (site / "usercustomize.py").write_text(START)
    included = ",".join(f"{REPOSITORY / folder}/*" for folder in PYTHON_FOLDERS)
    SETTINGS.write_text(f"[run]\ndata_file = {PYTHON_DATA}/data\nparallel = true\ninclude = {included}\n"
                        "disable_warnings = no-data-collected,trace-changed\n")
    # A program that runs as another user cannot write its counters, and would report that on stderr.
    return {"PYTHONUSERBASE": str(PYTHON_DATA), "COVERAGE_PROCESS_START": str(SETTINGS), "GCOV_ERROR_FILE": "/dev/null"}


def end(part: str) -> None:
    """Writes the part's lines into a file, and prints their totals."""
    lines = _c_lines() | _python_lines()
    path, of_product = BUILD / f"lines-{part}.json", BUILD / "lines-product.json"
    path.write_text(json.dumps(lines, sort_keys=True))
    is_compared = path != of_product and of_product.exists()
    print(*summary(lines, json.loads(of_product.read_text()) if is_compared else {}), sep="\n")
    print(f"{path} has the lines of each file\n", flush=True)


def summary(lines: Lines, of_product: Lines) -> list[str]:
    """A sentence for each language. It compares the lines with those of the part product, unless these are empty."""
    sentences = []
    for language in "C", "Python":
        reached, missed = _numbers(lines, language, "reached"), _numbers(lines, language, "missed")
        sentence = f"{language} lines reached: {_share(len(reached), len(reached | missed))}"
        wanted = _numbers(of_product, language, "reached")
        if wanted and wanted | _numbers(of_product, language, "missed") != reached | missed:
            sentence += "; the sources have changed since the last run of product"
        elif wanted:
            sentence += f"; of those that the last run of product reached: {_share(len(reached & wanted), len(wanted))}"
        sentences.append(sentence)
    return sentences


def _numbers(lines: Lines, language: str, which: str) -> set[tuple[str, int]]:
    return {(name, number) for name, file in lines.items() if name.endswith(".py") == (language == "Python")
            for number in file[which]}


def _share(count: int, total: int) -> str:
    return f"{count} of {total} ({100 * count / max(1, total):.1f} %)"


def _c_lines() -> Lines:
    """A source may be compiled into several programs. A line is reached if one of them has run it."""
    printed = subprocess.run(["gcov", "--json-format", "--stdout", *BUILD.rglob("*.gcno")], cwd=BUILD,
                             capture_output=True, text=True, check=True).stdout
    counts: dict[str, dict[int, int]] = defaultdict(lambda: defaultdict(int))
    for file in (file for unit in printed.splitlines() for file in json.loads(unit)["files"]):
        path = (BUILD / file["file"]).resolve()
        if any(path.is_relative_to(REPOSITORY / folder) for folder in C_FOLDERS):
            of_file = counts[str(path.relative_to(REPOSITORY))]
            for line in file["lines"]:
                of_file[line["line_number"]] += abs(line["count"])  # races between threads can make it negative
    return {name: {"reached": sorted(number for number, count in of_file.items() if count),
                   "missed": sorted(number for number, count in of_file.items() if not count)}
            for name, of_file in counts.items()}


def _python_lines() -> Lines:
    sources = [str(path) for folder in PYTHON_FOLDERS for path in (REPOSITORY / folder).rglob("*.py")]
    command, options = [sys.executable, "-m", "coverage"], ["--quiet", f"--rcfile={SETTINGS}"]
    report = PYTHON_DATA / "report.json"
    subprocess.run([*command, "combine", *options], check=False)  # fails if only C tests have run
    subprocess.run([*command, "json", *options, "-o", str(report), *sources], cwd=REPOSITORY, check=True)
    return {name: {"reached": file["executed_lines"], "missed": file["missing_lines"]}
            for name, file in json.loads(report.read_text())["files"].items()}
