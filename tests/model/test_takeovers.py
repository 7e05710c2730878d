# SPDX-License-Identifier: Apache-2.0
"""The rules for takeovers after an outage hold, and each is necessary."""

import pytest
from takeovers import RULES, find_violation


def test_only_the_job_of_a_dead_owner_is_taken_over():
    assert find_violation() is None


@pytest.mark.parametrize("rule", RULES)
def test_each_rule_is_necessary(rule):
    assert find_violation(without=rule)
