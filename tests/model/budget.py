# SPDX-License-Identifier: Apache-2.0
"""The fault budget of the small models with their own state. A state has `spent`; its scenario has `faults` and
`limit`."""


def can(state, scenario, fault):
    return len(state.spent) < scenario.limit and state.spent.count(fault) < scenario.faults.get(fault, 0)


def pay(state, fault):
    return state._replace(spent=tuple(sorted(state.spent + (fault,))))
