# SPDX-License-Identifier: Apache-2.0
"""A module of the user's own, which script.py imports."""
import functools

NOTHING = object()
REGISTRY = {}
FACTOR = 1


class Named:
    def __init__(self, name):
        self.name = name


UNSET = Named("unset")


def look_up(key, default=NOTHING):
    return REGISTRY.get(key, default)


def nothing():
    return NOTHING


def unset():
    return UNSET


def register(key):
    REGISTRY[key] = len(key)


def scale(number):
    return number * FACTOR


@functools.cache
def double(number):
    return 2 * number


def import_late(number):
    import late_indirect
    return late_indirect.change(number)
