# SPDX-License-Identifier: Apache-2.0
"""The rules for output objects hold, and each is necessary."""

import pytest
from uploads import RULES, find_violation


def test_the_object_is_from_the_attempt_that_completed_the_job():
    assert find_violation(attempts=4) is None


@pytest.mark.parametrize("rule", RULES)
def test_each_rule_is_necessary(rule):
    assert find_violation(attempts=3, without=rule)
