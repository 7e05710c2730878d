# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the compatibility tests."""

import pytest


@pytest.fixture
def servers(bare_servers):
    """Servers without queues, so that a test can declare them as the released version did."""
    return bare_servers
