# SPDX-License-Identifier: Apache-2.0
"""Measured figures are in docs/internals/measurements.md; the README repeats some of its rows."""
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]


def rows(text):
    """Returns first cell -> heading -> cell, for the rows of all tables whose second column is Millrace."""
    found = {}
    for table in re.findall(r"^\| \| Millrace .*\n(?:\|.*\n)+", text, re.MULTILINE):
        header, _, *lines = ([cell.strip() for cell in line[1:-1].split("|")] for line in table.splitlines())
        found |= {cells[0]: dict(zip(header[1:], cells[1:])) for cells in lines}
    return found


def last_number(cell):
    return float(cell.split()[-1].replace(",", ""))


def test_readme__figures_match_the_measurements():
    """Each row must also name the best peer."""
    readme = rows((ROOT / "README.md").read_text(encoding="utf-8"))
    measured = rows((ROOT / "docs" / "internals" / "measurements.md").read_text(encoding="utf-8"))
    assert len(readme) > 2
    for name, row in readme.items():
        peers = {peer: cell for peer, cell in measured[name].items() if peer != "Millrace" and cell != "-"}
        best = (max if "per second" in name else min)(peers.values(), key=last_number)
        assert row["Millrace"] == measured[name]["Millrace"], name
        assert row["best peer"] == peers[row["which"].removeprefix("Celery, ")] == best, name


def test_readme__begins_its_figures_with_the_measured_loads():
    figures = (ROOT / "README.md").read_text(encoding="utf-8").partition("## Figures")[2]
    table = re.search(r"^(?:\|.*\n)+", figures, re.MULTILINE)[0]
    assert f"## Load, size and cost\n\n{table}" in (ROOT / "docs/internals/measurements.md").read_text(encoding="utf-8")
