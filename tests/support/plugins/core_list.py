# SPDX-License-Identifier: Apache-2.0
"""Reads tests/core.txt, the list of the files that ./run test runs. Its first lines describe the format."""

from pathlib import PurePath


class CoreList:
    """Paths are relative to tests/. A test's name is that of its function, with its parameters in brackets."""

    def __init__(self, text):
        self.places = {}  # for each file or folder, the indented lines below it; None if it is left out
        for line in text.splitlines():
            if not line.strip() or line.lstrip().startswith("#"):
                continue
            if line.startswith("not "):
                self.places[PurePath(line.removeprefix("not "))] = None
            elif not line.startswith(" "):
                names = self.places.setdefault(PurePath(line), set())
            else:
                names.add(line.strip())

    def _names(self, path):
        return next((self.places[place] for place in (path, *path.parents) if place in self.places), None)

    def mentions(self, path):
        return not self.places.keys().isdisjoint((path, *path.parents))

    def has_file(self, path):
        return self._names(path) is not None

    def has_test(self, path, test):
        names, forms = self._names(path), _forms(test)
        if names is None or names & {f"not {form}" for form in forms}:
            return False
        return bool(names & forms) or all(name.startswith("not ") for name in names)

    def unknown(self, path, tests):
        """The lines below a file that name none of its tests."""
        known = {form for test in tests for form in _forms(test)}
        return sorted(name for name in self.places.get(path) or () if name.removeprefix("not ") not in known)


def _forms(test):
    return {test, test.partition("[")[0]}
