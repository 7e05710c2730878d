# SPDX-License-Identifier: Apache-2.0
"""Each linter of tools/lint.py finds the error planted for it, and the cache hides no finding."""
import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

LINT = Path(__file__).resolve().parents[3] / "tools" / "lint.py"
sys.path.insert(0, str(LINT.parent))

import lint as linters  # noqa: E402

pytestmark = pytest.mark.part("packages")  # tests of a tool, not of the product

LICENCE = "/* SPDX-License-Identifier: Apache-2.0 */\n"
GOOD = {
    "good.h": f"{LICENCE}int twice(int n);\n",
    "good.c": f'{LICENCE}#include "good.h"\n#include "bad.h"\n\nint twice(int n) {{ return 2 * n; }}\n',
    "good.sh": '#!/bin/sh\necho "$1"\n',
    "good.py": "def twice(n: int) -> int:\n    return 2 * n\n",
    "good.yaml": "one: 1\ntwo: 2\n",
}
BAD = {
    "bad.h": "static inline char narrow(int n) { return n; }\n",
    "bad.c": """#include "bad.h"
char last(void);
char last(void)
{
  char text[2] = {0};
    return text[2];
}
int same(int n);
int same(int n)
{
    return n == 1 || n == 1 ? narrow(n) : 0;
}
""",
    "bad.sh": "#!/bin/sh\necho $1\n",
    "script": "#!/bin/bash\ncd $1\n",
    "bad.py": "import os\n\n\ndef untyped(n):\n    return n\n",
    "bad.lua": "return is_end(misspelt)\n",
    "bad.yaml": "one: 1\none: 2\n",
}


def lint(*files, program=LINT):
    ended = subprocess.run([sys.executable, program, *files], capture_output=True, text=True, check=False)
    return ended.returncode, ended.stdout + ended.stderr


def written(folder, files):
    for name, text in files.items():
        (folder / name).write_text(text)
    return [folder / name for name in files]


def test_good_files__no_findings_even_if_they_include_a_bad_header(tmp_path):
    written(tmp_path, BAD)
    assert lint(*written(tmp_path, GOOD)) == (0, "no findings\n")


@pytest.fixture(scope="module")
def bad(tmp_path_factory):
    folder = tmp_path_factory.mktemp("bad")
    status, output = lint(*written(folder, BAD))
    assert status == 1
    return output.replace(f"{folder}/", "").splitlines()


@pytest.mark.parametrize("place, rule", [
    ("bad.h:1:", "-Wconversion"),
    ("bad.c:4:", "clang-format"),
    ("bad.lua:1:", "misspelt"),
    ("bad.c:6:", "arrayIndexOutOfBounds"),
    ("bad.c:11:", "misc-redundant-expression"),
    ("bad.sh:2:", "SC2086"),
    ("script:2:", "SC2164"),
    ("bad.py:1:", "F401"),
    ("bad.py:4:", "no-untyped-def"),
    ("bad.yaml:2:", "key-duplicates"),
])
def test_bad_files__each_linter_reports_its_finding(bad, place, rule):
    assert any(line.startswith(place) and rule in line for line in bad), "\n".join(bad)


def checkout(folder, *copied):
    """Creates a checkout with the linter, the good and bad files, and the `copied` paths. Returns its lint.py."""
    (folder / "tools").mkdir(parents=True)
    (folder / "build" / "release").mkdir(parents=True)
    for name in ".clang-format", ".clang-tidy", ".gitignore", "tools/lint.py", "tools/lint_old.txt", *copied:
        (shutil.copytree if (linters.ROOT / name).is_dir() else shutil.copy)(linters.ROOT / name, folder / name)
    written(folder, {**GOOD, **BAD})
    command = {"directory": str(folder), "file": f"{folder}/good.c", "command": f"cc -I{folder} -o good.o -c good.c"}
    (folder / "build" / "release" / "compile_commands.json").write_text(json.dumps([command]))
    return folder / "tools" / "lint.py"


def test_cache__is_shared_between_checkouts_until_an_included_file_differs(tmp_path, monkeypatch):
    def entries():
        return {path: path.stat().st_mtime_ns for path in (tmp_path / "cache" / "millrace" / "lint").iterdir()}

    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    first, second = tmp_path / "first", tmp_path / "second"
    assert lint(first / "good.c", program=checkout(first)) == (0, "no findings\n")
    before, program = entries(), checkout(second)
    assert lint(second / "good.c", program=program) == (0, "no findings\n")
    assert entries() == before != {}
    (second / "good.h").write_text(f"{GOOD['good.h']}#if 0\n#endif\n")  # the same after preprocessing
    assert lint(second / "good.c", program=program) == (0, "no findings\n")
    assert len(entries()) == 2 * len(before)
    (second / "good.h").write_text(LICENCE)
    status, output = lint(second / "good.c", program=program)
    assert status == 1 and "good.c:5:" in output and "-Wmissing-prototypes" in output


@pytest.mark.skipif(not shutil.which("npm"), reason="npm is not installed")
def test_bad_page_script__each_checker_reports_its_finding(tmp_path, monkeypatch):
    monkeypatch.setenv("CI", "true")  # makes Prettier print colours by default
    program = checkout(tmp_path, "tools/lint_page.sh", "api/page", "tests/page")
    (tmp_path / "api" / "page" / "bad.js").write_text("export var  n = (1).length;\n")
    status, output = lint(tmp_path / "api" / "page" / "bad.js", program=program)
    assert status == 1
    for finding in "TS2339", "no-var", "[warn] page/bad.js":
        assert finding in output, output


def test_list_of_old_files__a_missing_file_is_an_error(tmp_path, monkeypatch, capsys):
    old = tmp_path / "old"
    old.write_text("\n".join(["no/such.c", *map(linters.shown, linters.all_files())]))
    monkeypatch.setattr(linters, "OLD", old)
    monkeypatch.setattr(sys, "argv", ["lint"])
    assert linters.main() == 1
    assert f"{old}:1: no/such.c does not exist" in capsys.readouterr().out
