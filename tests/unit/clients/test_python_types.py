# SPDX-License-Identifier: Apache-2.0
"""A type checker finds the mistakes in an application's calls, and nothing else."""
import os
import re
import subprocess
import sys

import pytest

from harness import REPOSITORY

APPLICATION = """\
from millrace import Executor
def count(text: str) -> int: ...
async def fetch(url: str) -> bytes: ...
fleet = Executor()
number: int = fleet.spawn(count, "a").result()
data: bytes = fleet.options(priority="high", attempts=2).spawn(fetch, "a").result()
fleet.spawn(count, 1)  # wrong
fleet.spawn(count)  # wrong
text: str = fleet.spawn(count, "a").result()  # wrong
fleet.options(priority=9)  # wrong
fleet.options(retries=2)  # wrong
fleet.schedule("nightly", "0 3 * * *", count, 1)  # wrong
"""


@pytest.mark.not_core
def test_mypy_reports_the_wrong_lines(tmp_path):
    (tmp_path / "application.py").write_text(APPLICATION)
    checked = subprocess.run([sys.executable, "-m", "mypy", "--enable-incomplete-feature=Unpack", "application.py",
                              "--follow-imports=silent", "--disable-error-code=empty-body"], cwd=tmp_path, text=True,
                             env=os.environ | {"MYPYPATH": f"{REPOSITORY}/clients/python"}, stdout=subprocess.PIPE)
    wrong = {number for number, line in enumerate(APPLICATION.splitlines(), 1) if line.endswith("# wrong")}
    assert set(map(int, re.findall(r"^application.py:(\d+): error", checked.stdout, re.M))) == wrong, checked.stdout
