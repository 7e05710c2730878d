# SPDX-License-Identifier: Apache-2.0
"""The faults of the small models, hands.py and counts.py: a state has `spent`, its scenario `faults` and `limit`."""


def can(state, scenario, fault):
    return len(state.spent) < scenario.limit and state.spent.count(fault) < scenario.faults.get(fault, 0)


def pay(state, fault):
    return state._replace(spent=tuple(sorted(state.spent + (fault,))))
