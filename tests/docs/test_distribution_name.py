# SPDX-License-Identifier: Apache-2.0
"""No page, message or script suggests fetching the client from an index. On PyPI `millrace` is another project, and
`millrace-fleet` is not published, so anyone could take that name."""
import os
import pathlib
import re

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
INSTALLER = r"\b(?:pip[\dx.]*|uv|poetry|pdm|pipenv|conda|(?:micro)?mamba)(?: +-\S+| +tool)* +(?:install|add|download)\b"
OTHER_ARGUMENTS = r"(?:(?: |\\\n)+[^\s`#;&|]+)*?(?: |\\\n)+"
# Not a path, a wheel's file name, or `NAME @ URL`.
BARE_NAME = r"""["']?millrace(?:[-_]fleet)?(?![\w/-]|\.\w|(?:\[[^]]*\])? *@)"""
FROM_AN_INDEX = re.compile(INSTALLER + OTHER_ARGUMENTS + BARE_NAME + r"|pypi\.org/project/millrace", re.IGNORECASE)


def files():
    """All files of the checkout, except this one and those that git ignores."""
    ignored = {line.strip("/") for line in (ROOT / ".gitignore").read_text().split()} | {".git"}
    for folder, inner, names in os.walk(ROOT):
        here = pathlib.Path(folder)
        inner[:] = [name for name in inner if not {name, str((here / name).relative_to(ROOT))} & ignored]
        yield from (here / name for name in names if (here / name).is_file() and not (here / name).samefile(__file__))


def test_no_file_suggests_installing_the_client_from_an_index():
    texts = {str(path.relative_to(ROOT)): path.read_text(encoding="utf-8", errors="replace") for path in files()}
    assert {"README.md", "run", "clients/python/millrace/errors.py", "cli/main.c"} <= set(texts)
    assert [f"{name}: {found[0]}" for name, text in texts.items() for found in FROM_AN_INDEX.finditer(text)] == []


@pytest.mark.parametrize("text, is_from_an_index", [
    ("pip install millrace", True),
    ("Run `pip3 install --user millrace`.", True),
    ("python3 -m pip install -U numpy \\\n    'millrace[functions]'", True),
    ("uv pip install millrace==0.3.0", True),
    ("uv add millrace-fleet", True),
    ('raise ImportError("try pip install millrace.")', True),
    ("https://pypi.org/project/millrace/", True),
    ("pip install ./clients/python", False),
    ("pip install millrace/clients/python", False),
    ("pip install millrace_fleet-0.3.0-py3-none-any.whl", False),
    ("pip install 'millrace-fleet[functions] @ git+file:///src/millrace#subdirectory=clients/python'", False),
    ("pip install numpy && millrace run -- python3 fit.py", False),
    ("`pip install numpy`, then millrace sends it", False),
    ("pip uninstall millrace", False),
    ("apt install millrace", False),
])
def test_the_pattern_finds_only_installations_from_an_index(text, is_from_an_index):
    assert bool(FROM_AN_INDEX.search(text)) == is_from_an_index
