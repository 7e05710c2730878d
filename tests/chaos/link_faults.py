# SPDX-License-Identifier: Apache-2.0
"""Faults of the connections between clients, gateways, workers and servers."""

import contextlib

from program_faults import exclusive


def links(testbed):
    return [link for member in testbed.members for link in member.links.values()]


@contextlib.contextmanager
def cut(testbed, rng):
    """Resets the link's connections at the start and at the end."""
    with exclusive(rng, links(testbed)) as link:
        link.cut()
        yield
        link.cut()


def degraded(name, value):
    """frozen: nothing passes. black_hole: what the program sends is dropped. lag_s: each chunk is delayed."""
    @contextlib.contextmanager
    def fault(testbed, rng):
        with exclusive(rng, links(testbed)) as link:
            link.set(name, value)
            yield
            link.set(name, type(value)())
            if name == "black_hole":
                link.cut()  # the stream now has a gap, so it cannot continue
    return fault
