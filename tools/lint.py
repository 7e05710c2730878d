# SPDX-License-Identifier: Apache-2.0
"""./run lint [FILE..]: runs the linters on all files except the old ones.

tools/lint_old.txt lists the files that are older than the linters; they are checked only when
given as FILE. A finding is one line, FILE:LINE: what is wrong, and makes the exit status 1.

The findings of the slow linters are cached by the content of their input, in ~/.cache/millrace/lint.
All checkouts of a user share that folder, and it may be deleted at any time.
"""

import argparse
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
BUILD = ROOT / "build" / "release"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "millrace" / "lint"
PAGE = ROOT / "api" / "page"
CHART_TEMPLATES = ROOT / "deploy" / "helm" / "millrace" / "templates"
LUA_MODULES = ROOT / "common" / "store" / "lua" / "lib"
OLD = ROOT / "tools" / "lint_old.txt"
SUFFIXES = {".c": "C", ".h": "C", ".py": "Python", ".sh": "shell", ".yaml": "YAML", ".yml": "YAML", ".lua": "Lua"}
SHEBANG = re.compile(r"#!.*\b(?:(python3)|(?:ba|da)?sh)\b")
INCLUDE = re.compile(r'^\s*#\s*include\s+"([^"]+)"', re.MULTILINE)
LOCATION = re.compile(r"(.+?):\d+:")


class Command(NamedTuple):
    words: list[str]
    content: Callable[[], bytes] | None = None  # all that the linter reads; None: its findings are not cached


def main() -> int:
    parser = argparse.ArgumentParser(prog="./run lint", description="Runs the linters on all files but the old ones.")
    parser.add_argument("file", nargs="*", type=Path, help="check only these, even if they are old")
    chosen = [path.resolve() for path in parser.parse_args().file]
    for path in chosen:
        if not path.is_file() or not languages(path):
            parser.error(f"{path}: not a file that a linter checks")
    old = OLD.read_text().splitlines()
    found = findings(chosen or [path for path in all_files() if shown(path) not in old])
    if not chosen:
        found += [f"{shown(OLD)}:{number}: {name} does not exist: write its new name, or remove the line"
                  for number, name in enumerate(old, 1) if not (ROOT / name).is_file()]
    if not found:
        print("no findings")
        return 0
    print("\n".join(found), "\nclang-format -i FILE formats C; ./run lint FILE checks one file", sep="\n")
    return 1


def all_files() -> Iterator[Path]:
    """Every file that a linter checks, except what git ignores."""
    ignored = [line.strip("/") for line in (ROOT / ".gitignore").read_text().split()] + [".git"]
    for folder, inner, names in os.walk(ROOT):
        here = Path(folder)
        inner[:] = [name for name in inner if name not in ignored and shown(here / name) not in ignored]
        yield from (here / name for name in sorted(names) if languages(here / name))


def languages(path: Path) -> set[str]:
    """The languages of CHECKS that a file is written in."""
    if path.parent == CHART_TEMPLATES:  # not YAML until Helm has rendered them, which tests/deploy/chart does
        return set()
    name = "page" if path.parent == PAGE and path.suffix == ".js" else SUFFIXES.get(path.suffix)
    if not path.suffix:
        with path.open(errors="replace") as file:
            if script := SHEBANG.match(file.readline(100)):
                name = "Python" if script[1] else "shell"
    if name == "Python" and ROOT / "tests" not in path.parents:
        return {"Python", "typed Python"}
    return {name} if name else set()


def findings(paths: list[Path]) -> list[str]:
    CACHE.mkdir(parents=True, exist_ok=True)
    commands = [command for language, spread, words in CHECKS
                for command in spread(words, [path for path in paths if language in languages(path)])]
    wanted = {shown(path) for path in paths}
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        lines = [line for output in pool.map(run, commands) for line in output]
    return [line for line in dict.fromkeys(lines) if is_about(line, wanted)]


def is_about(line: str, wanted: set[str]) -> bool:
    """Whether a line is about one of the files, rather than about an old header that one of them includes."""
    location = LOCATION.match(line)
    return not location or location[1] in wanted or not location[1].endswith((".c", ".h", ".def"))


def run(command: Command) -> list[str]:
    """Runs one linter. Returns its findings, or why the linter itself failed."""
    words, content = command
    cached = CACHE / digest(words, content()) if content else None
    if cached and cached.exists():
        return cached.read_text().splitlines()
    process = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    lines = (process.stdout + process.stderr).replace(f"{ROOT}/", "").splitlines()
    located = [line for line in lines if LOCATION.match(line)]
    if process.returncode < 0 or (process.returncode and not located):
        return [f"{words[0]} failed with status {process.returncode}", *lines]
    if cached:
        temporary = cached.with_suffix(f".{os.getpid()}")
        temporary.write_text("\n".join(located))
        temporary.rename(cached)
    return located


def digest(words: list[str], content: bytes) -> str:
    """The cache key. It changes with everything that the findings depend on, but not with the path of the checkout."""
    everything = repr(words).encode() + file_digest(Path(shutil.which(words[0]) or words[0])) + content
    return hashlib.sha256(everything.replace(bytes(ROOT), b"")).hexdigest()


@cache
def file_digest(path: Path) -> bytes:
    return hashlib.sha256(path.read_bytes()).digest()


@cache
def source_content(source: Path) -> bytes:
    """The hash of a C source, its compiler's flags and every file that it includes, comments and all."""
    words = [*compiler(source), "-M", "-MT", "", str(source)]
    rule = subprocess.run(words, capture_output=True, text=True, check=False).stdout.replace("\\\n", " ")
    names = [ROOT / ".clang-tidy", source, *map(Path, shlex.split(rule)[1:])]
    content = repr((words, names)).encode().replace(bytes(ROOT), b"") + b"".join(map(file_digest, names))
    return hashlib.sha256(content).digest()


def page_content() -> bytes:
    paths = sorted([*PAGE.glob("*.js"), *(ROOT / "tests" / "page").iterdir()])
    return b"\0".join(bytes(path) + b"\0" + path.read_bytes() for path in paths if path.is_file())


def compiler(source: Path) -> list[str]:
    """The build's compiler command for a source. A source outside the build gets the command of the first one."""
    commands = compile_commands()
    words = commands.get(str(source)) or next(iter(commands.values()))
    return words[:words.index("-o")]


@cache
def compile_commands() -> dict[str, list[str]]:
    commands = json.loads((BUILD / "compile_commands.json").read_text())
    return {command["file"]: shlex.split(command["command"]) for command in commands}


def shown(path: Path) -> str:
    return str(path.relative_to(ROOT) if path.is_relative_to(ROOT) else path)


def at_once(words: list[str], files: list[Path]) -> Iterator[Command]:
    if files:
        yield Command([*words, *map(shown, files)])


def by_folder(words: list[str], files: list[Path]) -> Iterator[Command]:
    """One command per folder, because modules in different folders may have the same name."""
    for folder in sorted({file.parent for file in files}):
        yield from at_once(words, [file for file in files if file.parent == folder])


def by_source(words: list[str], files: list[Path]) -> Iterator[Command]:
    for source in sources_of(files):
        yield Command([*words, shown(source)], partial(source_content, source))


def by_compiler(words: list[str], files: list[Path]) -> Iterator[Command]:
    for source in sources_of(files):
        yield Command([*compiler(source), *words, shown(source)], partial(source_content, source))


def with_lua_library(words: list[str], files: list[Path]) -> Iterator[Command]:
    """In the function library, a file sees the other modules and the names of lib.lua (common/store/embed.cmake)."""
    declared = re.findall(r"^local (?:function )?([\w, ]*\w)", (LUA_MODULES / "lib.lua").read_text(), re.MULTILINE)
    names = [*", ".join(declared).split(", "), *sorted(path.stem for path in LUA_MODULES.glob("*.lua"))]
    names.remove("this_call")  # files may write to it
    if files:
        yield Command([*words, *map(shown, files), "--read-globals", *names])


def whole_page(words: list[str], files: list[Path]) -> Iterator[Command]:
    """One command for all scripts of the page, because they import each other."""
    if files:
        yield Command(words, page_content)


def sources_of(files: list[Path]) -> list[Path]:
    """These sources, and for each header one that includes it, directly or through other headers."""
    sources = [file for file in files if file.suffix == ".c"]
    headers = [file for file in files if file.suffix == ".h"]
    includers: dict[Path, list[Path]] = {}
    for path in [*sources, *all_files()] if headers else []:
        if path.suffix in (".c", ".h"):
            for name in INCLUDE.findall(path.read_text()):
                for base in (path.parent, ROOT):
                    includers.setdefault(base / name, []).append(path)
    for header in headers:
        reached = [header]
        for step in reached:  # breadth-first: the list grows during the loop
            reached += [path for path in includers.get(step, []) if path not in reached]
        sources.append(next((path for path in reached if path.suffix == ".c"), header))
    return list(dict.fromkeys(sources))


# A row for each linter: what it checks, how the files are spread over commands, the command.
CHECKS: list[tuple[str, Callable[[list[str], list[Path]], Iterator[Command]], list[str]]] = [
    ("C", by_source, [
        "clang-tidy-22", f"--config-file={ROOT}/.clang-tidy", "--header-filter=.*", "--quiet", "-p", str(BUILD)]),
    # The warnings of gcc that find bugs and that the old sources rarely trigger.
    ("C", by_compiler, [
        "-Wshadow", "-Wconversion", "-Wsign-conversion", "-Wstrict-prototypes", "-Wmissing-prototypes", "-Wformat=2",
        "-Wlogical-op", "-Wduplicated-branches", "-Wnull-dereference", "-Wundef",
        "-Wno-error", "-fdiagnostics-plain-output", "-o", "/dev/null", "-c"]),
    # cppcheck 2.10 cannot parse the macros of common/log.h, and mistakes json_array_foreach for a function.
    ("C", by_source, [
        "cppcheck", "--quiet", "--template=gcc", "--language=c", "--std=c11", "--library=posix", "--library=gnu",
        "--enable=warning,performance,portability", "--suppress=readdirCalled", "--suppress=varFuncNullUB",
        "--inline-suppr", "-Ulog_event", "-ULOG_INT", "-ULOG_INT_IF", "-ULOG_TEXT", "-ULOG_BYTES", "-ULOG_JOB",
        '-DMILLRACE_VERSION=""', f"-I{ROOT}", "--include=/usr/include/jansson.h"]),
    ("C", at_once, ["clang-format", f"--style=file:{ROOT}/.clang-format", "--dry-run", "--ferror-limit=1"]),
    ("shell", at_once, ["shellcheck", "--format=gcc", "--external-sources", f"--source-path={ROOT}:SCRIPTDIR"]),
    # F811: a test's argument has the name of an imported fixture, which flake8 reports as a redefinition.
    ("Python", at_once, ["flake8", "--max-line-length=120", "--per-file-ignores=tests/*:F811"]),
    ("typed Python", by_folder, [
        "mypy", "--disallow-untyped-defs", "--disallow-incomplete-defs", "--follow-imports=silent",
        "--disable-error-code=import", "--enable-incomplete-feature=Unpack", "--scripts-are-modules",
        f"--cache-dir={CACHE}/mypy"]),
    ("Lua", with_lua_library, ["luacheck", "--formatter=plain", "--config=common/store/lua/.luacheckrc"]),
    ("page", whole_page, [f"{ROOT}/tools/lint_page.sh"]),
    ("YAML", at_once, ["yamllint", "--format=parsable", "-d", "{extends: relaxed, rules: {line-length: disable}}"]),
]

if __name__ == "__main__":
    sys.exit(main())
