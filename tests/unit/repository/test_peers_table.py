# SPDX-License-Identifier: Apache-2.0
"""The table of docs/internals/measurements.md: medians of the lines of ./run bench peers, a row and a column each."""
import json
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
TABLE = ROOT / "loadtest" / "peers" / "table.py"
PAGE = ROOT / "docs" / "internals" / "measurements.md"
HOST = {"bench": "peers", "measure": "host", "date": "2026-12-24", "cpu": "Z80", "cpus": 2, "memory_gb": 3.9,
        "others_share": 0.012, "stolen_share": 0}


def run(script, lines, *words):
    text = "built build/release\n" + "".join(json.dumps(line) + "\n" for line in lines)
    return subprocess.run([sys.executable, os.fspath(script), *words], input=text, capture_output=True, text=True,
                          check=False)


def rows_of(text):
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in text.splitlines() if line.startswith("|")]


def table(lines):
    return rows_of(run(TABLE, lines).stdout)


def measured(what, **fields):
    return {"bench": "peers", "measure": what, **fields}


def everything():
    """A line for each cell of the page that has a value, all of them 7."""
    sys.path.insert(0, os.fspath(TABLE.parent))
    import table as module
    fields = re.findall(r"{(\w+)", "".join(form for _, _, form in module.ROWS)) + ["worker_us", "executors_us"]
    return [HOST, *(measured(f"{what}_{side}", **dict.fromkeys(fields, 7))
                    for what in {what for _, what, _ in module.ROWS} for side, _ in module.SIDES)]


def copy_of_the_page(folder):
    """The script, and the page where it looks for it."""
    script, page = folder / "loadtest" / "peers" / "table.py", folder / "docs" / "internals" / "measurements.md"
    for path, source in ((script, TABLE), (page, PAGE)):
        path.parent.mkdir(parents=True)
        path.write_text(source.read_text())
    return script, page


def test_table__has_the_median_of_each_side():
    rows = table([measured("latency_millrace", p50_ms=p50, p99_ms=3) for p50 in (9, 1, 2)]
                 + [measured("latency_celery", p50_ms=4, p99_ms=5), {"bench": "peers", "summary": "latency", "value": 0},
                    measured("product_default_celery", outcome="lost")])
    latency = next(row for row in rows if row[0].startswith("submit to result"))
    assert latency[1:3] == ["2.00 / 3.00", "4.00 / 5.00"]
    default = next(row for row in rows if "default limits" in row[0])
    assert default[1:3] == ["-", "lost"]


def test_table__is_the_one_of_the_page():
    """Same rows in the same order, whatever the numbers."""
    written = PAGE.read_text().partition("--page -->\n")[2].partition("<!-- end -->")[0]
    assert [row[0] for row in rows_of(written)] == [row[0] for row in table([])]


def test_table__is_written_into_the_page_with_its_conditions(tmp_path):
    script, page = copy_of_the_page(tmp_path)
    assert run(script, everything(), "--page").returncode == 0
    text = page.read_text()
    assert "| tiny jobs accepted per second, 64 connections | 7 | 7 | 7 | 7 |" in text
    assert "Measured 2026-12-24 on 2 CPUs (Z80) with 4 GB of memory; rounds: 1." in text and "1.2%" in text
    assert "November 2026" not in text
    assert text.partition("<!-- end -->")[2] == PAGE.read_text().partition("<!-- end -->")[2]


def test_table__stays_when_something_was_not_measured(tmp_path):
    script, page = copy_of_the_page(tmp_path)
    ended = run(script, [line for line in everything() if line["measure"] != "product_celery"], "--page")
    assert ended.returncode == 1 and "not everything was measured" in ended.stderr
    assert page.read_text() == PAGE.read_text()
