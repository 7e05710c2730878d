# SPDX-License-Identifier: Apache-2.0
"""The test runner, tools/suite, selects the tests of a part and reports every failure and skip."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import selection
from core_list import CoreList
from harness import REPOSITORY
from suite import line_coverage, outcomes, parts, report, skips
from suite.choice import Choice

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


def run_pytest(folder, text, part, *more):
    (folder / "test_examples.py").write_text(text)
    ended = subprocess.run([sys.executable, "-m", "pytest", "-p", "selection", "-p", "cpu_times", f"--part={part}",
                            "--junit-xml=junit.xml", *more], cwd=folder, capture_output=True, text=True, check=False,
                           env={"PYTHONPATH": os.pathsep.join(sys.path),
                                "PYTEST_DEBUG_TEMPROOT": str(folder),  # or it deletes the files of earlier runs
                                "PYTHONDONTWRITEBYTECODE": "1",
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


@pytest.mark.parametrize("part", ["lnog", "cluster"])
def test_pytest__a_misspelt_or_misplaced_part_is_an_error(tmp_path, part):
    ended, found = run_pytest(tmp_path, EXAMPLES.replace('part("long")', f'part("{part}")'), "product", "-n1")
    assert "test_is_long would never run" in ended.stdout
    assert found["examples"].verdict == "failed"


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
    whole = [run for run in runs if run.places in (("",), *zip(selection.IN_OWN_FOLDER))]
    assert {mark for run in whole for mark in run.marks} == {"core", *selection.PARTS}
    places = [*(place.partition("::")[0] for run in runs for place in run.places), *selection.CORE.places]
    assert [place for place in (*places, *selection.FIRST) if not (TESTS / place).exists()] == []


def test_core__has_tests_of_every_area_of_the_product():
    files = [path.relative_to(TESTS) for path in TESTS.glob("behave/**/test_*.py")]
    left_out = {path.parent for path in files} - {path.parent for path in files if selection.CORE.has_file(path)}
    assert left_out == {Path("behave/loadtest"), Path("behave/hosts")}  # benchmarks and deployment


def test_core__leaves_out_no_file_silently():
    files = [path.relative_to(TESTS) for path in TESTS.glob("**/test_*.py")]
    assert [path for path in files if not selection.CORE.mentions(path)] == [], "add these to tests/core.txt"


def test_core__names_single_tests_only_of_old_files():
    old = Path(REPOSITORY, "tools/lint_old.txt").read_text().split()
    assert [place for place, names in selection.CORE.places.items() if names and f"tests/{place}" not in old] == []


MARKED = """
import pytest
def test_new(): pass
@pytest.mark.not_core
def test_variant(): pass
@pytest.mark.not_core(but=["2"])
@pytest.mark.parametrize("number", [1, 2])
def test_some(number): pass
"""


def test_core__takes_what_no_mark_leaves_out_and_reports_a_stale_id(tmp_path):
    (tmp_path / "conftest.py").write_text("import selection\nselection.CORE = selection.CoreList('.')")
    assert set(run_pytest(tmp_path, MARKED, "core")[1]) == {"new", "some[2]"}
    ended, _ = run_pytest(tmp_path, MARKED.replace("[1, 2]", "[1, 3]"), "core")
    assert ended.returncode and "test_some has no parameters with the ids ['2']" in ended.stdout


LISTED = CoreList("# note\n\nunit\nnot unit/c.py\n"
                  "unit/a.py\n    not test_x\n    not test_y[1]\nb.py\n    test_x\n    test_y[a b]\n")


@pytest.mark.parametrize(("path", "expected"), [
    ("unit/other.py", ["test_x[0]", "test_xx", "test_y[1]", "test_y[a b]"]), ("unit/a.py", ["test_xx", "test_y[a b]"]),
    ("b.py", ["test_x[0]", "test_y[a b]"]), ("units.py", []), ("unit/c.py", [])])
def test_core__takes_the_tests_that_its_list_names(path, expected):
    tests = ["test_x[0]", "test_xx", "test_y[1]", "test_y[a b]"]
    assert [test for test in tests if LISTED.has_test(Path(path), test)] == expected


def test_core__finds_the_lines_that_name_no_test():
    assert LISTED.unknown(Path("unit/a.py"), ["test_x[0]", "test_y[2]"]) == ["not test_y[1]"]
    assert LISTED.unknown(Path("b.py"), ["test_xx", "test_y[a b]"]) == ["test_x"]


@pytest.mark.parametrize(("word", "folder"), [
    ("cli", "behave/cli"), ("./api/groups/", "behave/api/groups"), ("common/store", "behave/store"),
    ("clients/python", "behave/python"), ("api/page", "behave/page"), ("tests/behave/s3", "behave/s3"),
    ("compat", "compat"), ("fuzz", "fuzz"), ("data", ""), ("deploy/test_aws", ""), ("../..", ""), ("", "")])
def test_choice__a_word_is_a_folder_of_tests_or_a_pattern(word, folder):
    assert Choice.of(word) == Choice("" if folder else word, folder)


def test_choice__a_folder_narrows_the_places_of_a_run_and_has_its_c_tests():
    store = Choice.of("store")
    assert store.places(("",)) == store.places(("unit", "behave")) == ("behave/store",)
    assert store.places(("behave/store/test_a.py", "behave/stores")) == ("behave/store/test_a.py",)
    assert Choice().places(("unit", "model")) == ("unit", "model")
    programs = ["store-sets-driver", "test_cron", "replay_cron", "test_philox"]
    assert list(filter(store.has_c_test, programs)) == ["store-sets-driver"]
    assert list(filter(Choice.of("api/schedules").has_c_test, programs)) == ["test_cron", "replay_cron"]


def test_cost__counts_grandchildren_and_warns_only_above_the_budget(capsys):
    used = report.Stopwatch()
    with used.running():
        spin = "import time\nwhile time.process_time() < 0.2: pass"
        subprocess.run(["sh", "-c", '"$@"; true', "sh", sys.executable, "-c", spin], check=True)
    assert used.cpu_seconds >= 0.15
    report.cost("core", report.Stopwatch(7, 10), 10)
    assert capsys.readouterr().out.strip() == "core took 7 s, and 10 CPU seconds of a budget of 10"
    report.cost("core", report.Stopwatch(7, 11), 10)
    assert "over budget" in capsys.readouterr().out


def test_coverage__a_line_that_product_missed_does_not_raise_the_share():
    core = {"a.c": {"reached": [1, 4], "missed": [2, 3]}, "b.py": {"reached": [1], "missed": []}}
    assert line_coverage.summary(core, {"a.c": {"reached": [1, 2, 3], "missed": [4]}}) == [
        "C lines reached: 2 of 4 (50.0 %); of those that the last run of product reached: 1 of 3 (33.3 %)",
        "Python lines reached: 1 of 1 (100.0 %)"]
    assert "sources have changed" in line_coverage.summary(core, {"a.c": {"reached": [1, 2, 3], "missed": [5]}})[0]
