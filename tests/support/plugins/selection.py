# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that names, selects and orders the tests of a run, and decides which of them share a process.

    @pytest.mark.part(NAME)          the test belongs to this part of the suite (tools/suite/parts.py)
    @pytest.mark.long_form           the test also runs in the part `long`, where harness.LONG is true
    @pytest.mark.not_core            the test is left out of `core`
    @pytest.mark.not_core(but=IDS)   likewise, except for the sets of parameters with these ids

A test without the mark `part` belongs to `product`, or to `packages` if it is in tests/deploy. The tests of `product`
in the files that tests/core.txt lists also belong to `core`.
"""

import functools
import gc
import itertools
import os
from pathlib import Path

import pytest

from core_list import CoreList

PARTS = ("product", "packages", "systems", "cluster", "kernels", "long")
IN_OWN_FOLDER = ("cluster", "kernels")  # these parts look only in the folder of their name
LONGEST_ID = 200
TESTS = Path(__file__).parents[2]
DEPLOY = TESTS / "deploy"
CORE = CoreList((TESTS / "core.txt").read_text(encoding="utf-8"))
# Files and folders with a test or a shared fixture that takes minutes. They start first, so that no process is still
# busy with one of them when the others have ended.
FIRST = ("deploy/packaging/test_debian13.py", "deploy/packaging/test_package.py", "deploy/packaging/test_arm64.py",
         "deploy/packaging/test_images.py", "chaos", "docs", "behave/page/test_page_views.py", "model", "faults")


def pytest_addoption(parser):
    parser.addoption("--only", default="", help="only tests whose file or name contains this")
    parser.addoption("--part", action="append", choices=("core", *PARTS), help="only tests of these parts")


def pytest_configure(config):
    config.addinivalue_line("markers", "part(name): the part of the suite that the test belongs to")
    config.addinivalue_line("markers", "long_form: the test also runs in the part long")
    config.addinivalue_line("markers", "not_core(but): the test is left out of the part core, but for these ids")


def pytest_make_parametrize_id(val):
    """Shortens long inputs, which pytest would put whole into the test's name and so into every report."""
    is_long = isinstance(val, (str, bytes)) and len(val) > LONGEST_ID
    return f"{ascii(val[:LONGEST_ID // 4])}..{len(val)}" if is_long else None


def relative(path):
    return Path(os.path.relpath(path, TESTS))


def pytest_ignore_collect(collection_path, config):
    """The files that `core` does not need may import packages that ./run test does not install."""
    if config.getoption("part") == ["core"] and collection_path.match("test_*.py"):
        return not CORE.has_file(relative(collection_path)) or None
    return None


def report_error(item, message):
    """Fails the run with a collection error. xdist would drop the message of a UsageError."""
    item.ihook.pytest_collectreport(report=pytest.CollectReport(item.nodeid.partition("::")[0], "failed", message, []))


def check_core_list(items):
    """Otherwise a renamed test would leave `core` unnoticed."""
    for path, group in itertools.groupby(sorted(items, key=lambda item: item.path), lambda item: item.path):
        tests = list(group)
        if unknown := CORE.unknown(relative(path), [item.name for item in tests]):
            report_error(tests[0], f"{path.name} has no {', '.join(unknown)}: correct tests/core.txt")


def parameters_id(item):
    return item.callspec.id if hasattr(item, "callspec") else None


def check_core_marks(items):
    """Otherwise a changed parameter would leave `core` unnoticed."""
    known = {(item.parent, item.originalname, parameters_id(item)) for item in items}
    for (parent, name), item in {(item.parent, item.originalname): item for item in items}.items():
        ids = [one for mark in item.iter_markers("not_core") for one in mark.kwargs.get("but", ())]
        if unknown := [one for one in ids if (parent, name, one) not in known]:
            report_error(item, f"{name} has no parameters with the ids {unknown}: correct its mark not_core")


def is_core(item):
    return CORE.has_test(relative(item.path), item.name) and all(
        parameters_id(item) in mark.kwargs.get("but", ()) for mark in item.iter_markers("not_core"))


def parts_of(item):
    mark = item.get_closest_marker("part")
    part = mark.args[0] if mark else "packages" if DEPLOY in item.path.parents else "product"
    if part not in PARTS:
        report_error(item, f"{item.nodeid} would never run: its part {part!r} is not one of {PARTS}")
    if part in IN_OWN_FOLDER and TESTS / part not in item.path.parents:
        report_error(item, f"{item.nodeid} would never run: move it to tests/{part}")
    parts = {part, "long"} if item.get_closest_marker("long_form") else {part}
    return parts | {"core"} if part == "product" and is_core(item) else parts


@functools.cache
def rank(path):
    places = (path, *path.parents)
    return next((number for number, name in enumerate(FIRST) if TESTS / name in places), len(FIRST))


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    """Tests that share a module-scoped fixture stay in one process; the others go to any free process."""
    parts, pattern = set(config.getoption("part") or PARTS), config.getoption("only")
    if "core" in parts:
        check_core_list(items)
        check_core_marks(items)
    chosen = {item: None for item in items if parts & parts_of(item) and pattern in item.nodeid}
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = sorted(chosen, key=lambda item: rank(item.path))
    for item in items:
        scopes = {fixture.scope for fixtures in item._fixtureinfo.name2fixturedefs.values() for fixture in fixtures}
        if "module" in scopes:
            item.add_marker(pytest.mark.xdist_group(item.path.stem))


def pytest_collection_finish():
    gc.freeze()  # the garbage collector would visit the objects of all collected tests again and again
