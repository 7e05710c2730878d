# SPDX-License-Identifier: Apache-2.0
"""The rules for moving the message of a long job hold, and each is necessary."""

import pytest
from moves import RULES, find_violation


def test_a_move_loses_no_message_and_changes_no_takeover():
    assert find_violation() is None


@pytest.mark.parametrize("rule", RULES)
def test_each_rule_is_necessary(rule):
    assert find_violation(without=rule)
