# SPDX-License-Identifier: Apache-2.0
"""The rules for jobs in place hold, and each is necessary."""

import pytest
from permits import RULES, find_violation


def test_two_attempts_never_run_at_once():
    assert find_violation() is None


@pytest.mark.parametrize("rule", RULES)
def test_each_rule_is_necessary(rule):
    assert find_violation(without=rule)
