# SPDX-License-Identifier: Apache-2.0
"""Compiles sources to unchecked .pyc files (PEP 552), which stay valid although unpacking changes the files' times.

Each call starts a new interpreter. Calls from several threads thus use several cores, and the same sources give the
same bytes: what marshal writes depends on the strings that the process has interned before.
"""
from __future__ import annotations

import importlib.util
import marshal
import os
import subprocess
import sys

from . import Refusal

HEADER = importlib.util.MAGIC_NUMBER + (1).to_bytes(4, "little") + bytes(8)
COMPILER = """
import marshal, sys
del sys.path[0]
def compiled(name, source):
    try:
        return marshal.dumps(compile(source, name, "exec", dont_inherit=True, optimize=0))
    except (SyntaxError, ValueError, RecursionError):
        return None
sys.stdout.buffer.write(marshal.dumps([compiled(*one) for one in marshal.loads(sys.stdin.buffer.read())]))
"""


def compile_all(sources: dict[str, bytes]) -> dict[str, bytes]:
    """Maps the names and texts of .py files to those of their .pyc files. A source with a syntax error gets none."""
    if not sources:
        return {}
    variables = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
    variables["PYTHONHASHSEED"] = "0"  # before Python 3.11 it decides the order of a constant set
    # With -c, Python 3.13 imports linecache from the working directory. -I would ignore the seed.
    done = subprocess.run([sys.executable, "-S", "-B", "-c", COMPILER], input=marshal.dumps(list(sources.items())),
                          capture_output=True, env=variables, cwd="/", check=False)
    if done.returncode:
        cause = done.stderr.decode(errors="replace").strip().rpartition("\n")[2] or f"status {done.returncode}"
        raise Refusal(f"{sys.executable} failed to compile {next(iter(sources))} or a file after it: {cause}")
    return {_cache_name(name): HEADER + code for name, code in zip(sources, marshal.loads(done.stdout)) if code}


def _cache_name(name: str) -> str:
    """importlib's cache_from_source would follow PYTHONPYCACHEPREFIX."""
    folder, _, file = name.removesuffix(".py").rpartition("/")
    return f"{folder}/__pycache__/{file}.{sys.implementation.cache_tag}.pyc"
