# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that deselects tests by their exact name. --deselect and -k would also match longer names."""


def pytest_addoption(parser):
    parser.addoption("--leave-out", action="append", default=[], help="[CLASS::]TEST, with all its parameters")


def pytest_collection_modifyitems(config, items):
    names = config.getoption("leave_out")
    items[:] = [item for item in items if item.nodeid.partition("::")[2].partition("[")[0] not in names]
