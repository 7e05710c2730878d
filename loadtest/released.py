# SPDX-License-Identifier: Apache-2.0
"""Release 0.3.0, which some benchmarks compare with. It is built from the git history at first use."""

import os
import sys

from rig import REPOSITORY, Failed

sys.path.append(os.path.join(REPOSITORY, "tests", "compat"))

import versions  # noqa: E402

VERSION = versions.numbered(3)  # not the last release: the benchmarks show what 0.4.0 improved, and that it stays so
OPTIONS = ()  # CMake's defaults have the flags of build/release; the tests' build is not optimised


def build() -> str:
    """The folder with its programs, for `Rig(build=)` and `built`."""
    try:
        return versions.programs(VERSION, options=OPTIONS)
    except versions.NoHistory as error:
        raise Failed(str(error)) from None


def sources() -> str:
    """The folder from which `build` has built them."""
    return versions.tree(VERSION, OPTIONS)
