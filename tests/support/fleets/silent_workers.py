# SPDX-License-Identifier: Apache-2.0
"""Pauses a worker, so that it is not listed although it has not exited."""

import contextlib

from harness import eventually


@contextlib.contextmanager
def silent(fleet, worker, is_listed=False):
    """Saves the 5 s until its beat expires. With is_listed, the beat stays until the yielded function is called."""
    store = fleet.servers.store()
    key, = eventually(lambda: store.keys(f"worker:*-{worker.pid}-*"))
    worker.sigstop()
    try:
        assert store.persist(key) if is_listed else store.delete(key)
        yield lambda: store.delete(key)
    finally:
        worker.sigcont()


def drain_while_it_falls_silent(fleet, worker, client, *arguments):
    """Returns the exit status, stdout and stderr of `millrace drain`."""
    with silent(fleet, worker, is_listed=True) as expire, client.start("drain", *arguments) as draining:
        try:
            eventually(lambda: fleet.events("host-drained"), deadline=60)
            expire()
            out, err = draining.communicate(timeout=120)
        finally:
            draining.kill()
    return draining.returncode, out, err
