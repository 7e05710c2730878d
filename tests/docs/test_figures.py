# SPDX-License-Identifier: Apache-2.0
"""Measured figures are in docs/internals/measurements.md; the README repeats some of its rows."""
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]


def test_readme__begins_its_figures_with_the_measured_loads():
    figures = (ROOT / "README.md").read_text(encoding="utf-8").partition("## Figures")[2]
    table = re.search(r"^(?:\|.*\n)+", figures, re.MULTILINE)[0]
    assert f"## Load, size and cost\n\n{table}" in (ROOT / "docs/internals/measurements.md").read_text(encoding="utf-8")
