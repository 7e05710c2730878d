# SPDX-License-Identifier: Apache-2.0
"""The test runner, tools/suite, selects the tests of a part and reports every failure and skip."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import selection
from harness import REPOSITORY
from suite import outcomes, parts, report, skips

TESTS = Path(REPOSITORY, "tests")
EXAMPLES = """
import subprocess, sys, pytest
def test_passes():
    subprocess.run([sys.executable, "-c", "import time\\nwhile time.process_time() < 0.2: pass"], check=True)
def test_fails(): raise OSError("make:\\n" + "compiling\\n" * 1000 + "no space left")
def test_lacks_a_fixture(nothing): pass
def test_lacks_a_program(): pytest.skip("kubectl is not installed")
def test_lacks_a_listed_program(): pytest.skip("loki is not installed")
@pytest.mark.long_form
def test_has_a_long_form(): pass
@pytest.mark.part("long")
def test_is_long(): pass
"""
PROGRAMS = r"""
add_test(good printf "ok 1 - one\nno disk\nnot ok 2 # SKIP two\n")
add_test(bad sh -c "echo 'not ok 1 - one'; exit 1")
add_test(crash sh -c "echo 'ok 1 - one'; kill -9 $$")
add_test(silent true)
"""


def run_pytest(folder, text, part):
    (folder / "test_examples.py").write_text(text)
    ended = subprocess.run([sys.executable, "-m", "pytest", "-p", "selection", "-p", "cpu_times", f"--part={part}",
                            "--junit-xml=junit.xml"], cwd=folder, capture_output=True, text=True, check=False,
                           env={"PYTHONPATH": f"{TESTS}/support:{REPOSITORY}/tools", "PYTHONDONTWRITEBYTECODE": "1",
                                "PATH": os.defpath})
    return ended, {outcome.test.removeprefix("test_"): outcome for outcome in outcomes.of_pytest(folder / "junit.xml")}


def test_pytest__each_outcome_is_counted_and_strict_fails_an_unlisted_skip(tmp_path, capsys):
    _, found = run_pytest(tmp_path, EXAMPLES, "product")
    assert {name: (outcome.verdict, skips.judged(outcome).verdict) for name, outcome in found.items()} == {
        "passes": ("passed", "passed"), "has_a_long_form": ("passed", "passed"),
        "fails": ("failed", "failed"), "lacks_a_fixture": ("failed", "failed"),
        "lacks_a_program": ("skipped", "failed"), "lacks_a_listed_program": ("skipped", "skipped")}
    assert found["passes"].cpu_seconds >= 0.15  # includes its child; measured in ticks of 10 ms
    assert not report.total(list(found.values()))
    *lines, totals = capsys.readouterr().out.splitlines()
    assert totals == "2 passed, 2 failed, 2 skipped"
    failure, = (line for line in lines if line.startswith("FAILED   test_examples::test_fails: OSError: make: "))
    assert failure.endswith("no space left") and len(failure) < 1000


def test_pytest__the_part_long_has_its_own_tests_and_the_long_forms(tmp_path):
    assert set(run_pytest(tmp_path, EXAMPLES, "long")[1]) == {"has_a_long_form", "is_long"}


def test_pytest__a_misspelt_part_is_an_error(tmp_path):
    ended, _ = run_pytest(tmp_path, EXAMPLES.replace('part("long")', 'part("lnog")'), "product")
    assert ended.returncode == pytest.ExitCode.USAGE_ERROR and "test_is_long would never run" in ended.stderr


def test_ctest__a_program_that_dies_or_did_not_run_is_a_failure(tmp_path):
    (tmp_path / "CTestTestfile.cmake").write_text(PROGRAMS)
    subprocess.run(["ctest", "--output-junit", "junit.xml"], cwd=tmp_path, capture_output=True, check=False)
    found = list(outcomes.of_ctest(tmp_path / "junit.xml", ["good", "bad", "crash", "silent", "missing"]))
    assert [(outcome.name, outcome.verdict) for outcome in found] == [
        ("good::one", "passed"), ("good::two", "skipped"), ("bad::one", "failed"), ("crash::one", "passed"),
        ("crash", "failed"), ("silent", "passed"), ("missing", "failed")]
    assert found[1].reason == "no disk"


def test_a_run_in_which_nothing_passed_fails():
    assert not report.total([])
    assert not report.total([outcomes.Outcome("file", "test", "skipped")])


def test_parts__cover_every_mark_and_name_only_existing_paths():
    runs = [run for runs in (*parts.PARTS.values(), parts.QUICK) for run in runs]
    assert {mark for run in runs if run.places == ("",) for mark in run.marks} == set(selection.PARTS)
    assert [place for run in runs for place in run.places if not (TESTS / place).exists()] == []
