# SPDX-License-Identifier: Apache-2.0
"""The fleet's limits on packages. The gateway checks them on the archive; a build checks them earlier, so that it
does not fill the worker's disk."""

import contextlib
import os
from dataclasses import dataclass
from pathlib import Path

from .errors import BuildError

REMEDY = "list fewer packages, or ask the operator to raise the limit"


@dataclass(frozen=True)
class Limits:
    packed_bytes: int
    unpacked_bytes: int
    files: int

    def check_unpacked(self, size: int, count: int) -> None:
        if size > self.unpacked_bytes:
            raise BuildError(f"the packages have more than {self.unpacked_bytes} bytes "
                             f"(MILLRACE_PACKAGES_UNPACKED_MAX): {REMEDY}")
        if count > self.files:
            raise BuildError(f"the packages have more than {self.files} files (MILLRACE_PACKAGES_FILES_MAX): {REMEDY}")

    def check_folder(self, folder: Path) -> None:
        """The folder may change meanwhile."""
        size = count = 0
        for parent, _, names in os.walk(folder):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    size += os.lstat(os.path.join(parent, name)).st_size
                    count += 1
        self.check_unpacked(size, count)

    def check_packed(self, size: int) -> None:
        if size > self.packed_bytes:
            raise BuildError(f"the packed packages have more than {self.packed_bytes} bytes "
                             f"(MILLRACE_PACKAGES_MAX): {REMEDY}")
