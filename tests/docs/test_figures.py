# SPDX-License-Identifier: Apache-2.0
"""Measured figures are in docs/internals/peers.md; the README repeats some of its rows."""
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]


def first_table(text):
    """Returns first cell -> the other cells for each row. The header's key is ""."""
    table = text[text.index("\n| "):].partition("\n\n")[0]
    rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines() if line]
    return {cells[0]: cells[1:] for cells in rows}


def test_readme__figures_match_the_peers_page():
    readme = first_table((ROOT / "README.md").read_text(encoding="utf-8").partition("\n## Figures\n")[2])
    peers = first_table((ROOT / "docs" / "internals" / "peers.md").read_text(encoding="utf-8"))
    assert len(readme) > 2
    for name, cells in readme.items():
        in_peers = peers[name][:len(cells)]
        assert cells == in_peers, f"README.md: {name!r}: docs/internals/peers.md has {in_peers}"
