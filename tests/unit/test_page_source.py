# SPDX-License-Identifier: Apache-2.0
"""The scripts of the page: types, a linter, one form."""

import re
import subprocess
from pathlib import Path

import pytest

from harness import REPOSITORY
from npm import install


@pytest.fixture(scope="module")
def checkers(tmp_path_factory):
    return install(tmp_path_factory.mktemp("page"))


@pytest.mark.parametrize("command", [
    ["tsc", "--project", "."], ["eslint", "--max-warnings", "0", "page"], ["prettier", "--check", "page/*.js"]],
    ids=["types", "linter", "form"])
def test_the_scripts_of_the_page(checkers, command):
    done = subprocess.run(["npx", "--no-install", *command], cwd=checkers, check=False, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_report_of_map_has_the_colours_of_the_page():
    report, page = (set(re.findall(r"(--[\w-]+): ?(#\w+)", Path(REPOSITORY, name).read_text(encoding="utf-8")))
                    for name in ("cli/map/run/report.c", "api/page/style.css"))
    assert report and report <= page
