# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the tests of released versions."""

import pytest


@pytest.fixture
def servers(bare_servers):
    """The queues have to be declared as the released version declared them."""
    return bare_servers
