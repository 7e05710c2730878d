# SPDX-License-Identifier: Apache-2.0
"""Within `released(fleet)`, the fleet starts the gateways and workers of release 0.3.0."""

import contextlib

import pytest
import versions

from harness import BUILD


@contextlib.contextmanager
def released(fleet):
    try:
        fleet.build = versions.programs(versions.numbered(3))
    except versions.NoHistory as error:
        pytest.skip(str(error))
    yield
    fleet.build = BUILD
