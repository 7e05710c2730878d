# SPDX-License-Identifier: Apache-2.0
"""Which tests the argument of ./run test chooses: those of a folder, or those with a pattern in their name."""

import os
import re
from dataclasses import dataclass
from pathlib import Path

TESTS = Path(__file__).resolve().parents[2] / "tests"
TEST_DEFINITION = re.compile(r"^static void (\w+)\(", re.MULTILINE)
# Folders of the source whose tests are in a folder without this prefix, such as common/store.
SOURCE_PREFIX = re.compile(r"^(tests/|common/|clients/|api/(?=page))")


@dataclass(frozen=True)
class Choice:
    """Without a pattern and a folder: all tests."""

    pattern: str = ""
    folder: str = ""  # relative to tests/

    @classmethod
    def of(cls, word: str) -> "Choice":
        name = SOURCE_PREFIX.sub("", os.path.normpath(word))
        for folder in (f"behave/{name}", name) if word else ():
            path = (TESTS / folder).resolve()
            if TESTS in path.parents and any([*path.rglob("test_*"), *path.glob("*.c")]):
                return cls(folder=str(path.relative_to(TESTS)))
        return cls(pattern=word)

    @property
    def is_all(self) -> bool:
        return not self.pattern and not self.folder

    def places(self, of_run: tuple[str, ...]) -> tuple[str, ...]:
        """The files and folders of tests/ that are both in a run's places and in the chosen folder."""
        inner = (place if Path(place).is_relative_to(self.folder) else self.folder for place in of_run
                 if Path(place).is_relative_to(self.folder) or Path(self.folder).is_relative_to(place))
        return tuple(dict.fromkeys(inner))

    def may_have_packages_tests(self) -> bool:
        """If not, the run need not install what the part packages needs."""
        return any(TESTS / "deploy" in path.parents or 'part("packages")' in path.read_text(encoding="utf-8")
                   for path in (TESTS / self.folder).rglob("test_*.py"))

    def has_c_test(self, program: str) -> bool:
        """A C test belongs to its own folder, and to each area whose headers it includes."""
        if not self.folder and self.pattern in program:
            return True
        name = re.sub("^replay_", "fuzz_", program.replace("-", "_"))
        return any(map(self._has_source, TESTS.rglob(f"{name}.c")))

    def _has_source(self, source: Path) -> bool:
        text = source.read_text(encoding="utf-8")
        if not self.folder:
            return any(self.pattern in test for test in TEST_DEFINITION.findall(text))
        area = re.escape(self.folder.removeprefix("behave/"))
        return TESTS / self.folder in source.parents or bool(re.search(f'#include "(common/)?{area}/', text))
