# SPDX-License-Identifier: Apache-2.0
"""Within `released(fleet, number)`, the fleet starts the gateways and workers of a release."""

import contextlib

import pytest
import versions

from harness import BUILD


@contextlib.contextmanager
def released(fleet, number):
    try:
        fleet.build = versions.programs(versions.numbered(number))
    except versions.NoHistory as error:
        pytest.skip(str(error))
    yield
    fleet.build = BUILD
