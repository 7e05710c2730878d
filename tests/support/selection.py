# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that names, selects and orders the tests of a run, and decides which of them share a process.

    @pytest.mark.part(NAME)   the test belongs to this part of the suite (tools/suite/parts.py)
    @pytest.mark.long_form    the test also runs in the part `long`, where harness.LONG is true

A test without a mark belongs to `product`, or to `packages` if it is in tests/deploy.
"""

from pathlib import Path

import pytest

PARTS = ("product", "packages", "systems", "long")
LONGEST_ID = 200
TESTS = Path(__file__).parents[1]
DEPLOY = TESTS / "deploy"
# Files and folders with a test or a shared fixture that takes minutes. They start first, so that no process is still
# busy with one of them when the others have ended.
FIRST = ("deploy/test_debian13.py", "deploy/test_package.py", "deploy/test_arm64.py", "deploy/test_images.py",
         "chaos", "docs", "behave/page/test_page_views.py", "model", "faults")


def pytest_addoption(parser):
    parser.addoption("--only", default="", help="only tests whose file or name contains this")
    parser.addoption("--part", action="append", choices=PARTS, help="only tests of this part; may be repeated")


def pytest_configure(config):
    config.addinivalue_line("markers", "part(name): the part of the suite that the test belongs to")
    config.addinivalue_line("markers", "long_form: the test also runs in the part long")


def pytest_make_parametrize_id(val):
    """Shortens long inputs, which pytest would put whole into the test's name and so into every report."""
    is_long = isinstance(val, (str, bytes)) and len(val) > LONGEST_ID
    return f"{ascii(val[:LONGEST_ID // 4])}..{len(val)}" if is_long else None


def parts_of(item):
    mark = item.get_closest_marker("part")
    part = mark.args[0] if mark else "packages" if DEPLOY in item.path.parents else "product"
    if part not in PARTS:
        raise pytest.UsageError(f"{item.nodeid} would never run: its part {part!r} is not one of {PARTS}")
    return {part, "long"} if item.get_closest_marker("long_form") else {part}


def rank(item):
    places = (item.path, *item.path.parents)
    return next((number for number, name in enumerate(FIRST) if TESTS / name in places), len(FIRST))


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    """Tests that share a module-scoped fixture stay in one process; the others go to any free process."""
    parts, pattern = set(config.getoption("part") or PARTS), config.getoption("only")
    chosen = {item: None for item in items if parts & parts_of(item) and pattern in item.nodeid}
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = sorted(chosen, key=rank)
    for item in items:
        scopes = {fixture.scope for fixtures in item._fixtureinfo.name2fixturedefs.values() for fixture in fixtures}
        if "module" in scopes:
            item.add_marker(pytest.mark.xdist_group(item.path.stem))
