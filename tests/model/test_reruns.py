# SPDX-License-Identifier: Apache-2.0
"""The rules of reruns.py are sufficient, and each is needed."""

import pytest
from reruns import RULES, find_violation


def test_all_rules__keep_the_properties():
    assert find_violation() is None


@pytest.mark.parametrize("rule", RULES)
def test_without_a_rule__a_property_is_violated(rule):
    assert find_violation(rule)
