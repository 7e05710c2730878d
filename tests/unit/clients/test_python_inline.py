# SPDX-License-Identifier: Apache-2.0
"""MILLRACE_URL=inline: calls run in the test's process, without a fleet."""
import asyncio
import contextlib
import threading

import pytest

from python_client import millrace


@pytest.fixture
def fleet(monkeypatch):
    made = millrace.Executor()  # as at the import of an application
    monkeypatch.setenv("MILLRACE_URL", "inline")
    return made


def test_arguments_are_copies_and_must_be_picklable(fleet):
    numbers = [2, 1]
    call = fleet.spawn(lambda own: own.sort() or own, numbers)
    assert (fleet.call(call.id).result(), numbers, call.state, call.progress) == ([1, 2], [2, 1], "completed", 1)
    with pytest.raises(TypeError, match="pickle"):
        fleet.spawn(id, threading.Lock())
    with pytest.raises(millrace.UnknownCall):
        fleet.call("another")


def test_a_pipeline_stops_at_a_part_that_raised(fleet):
    good, bad = fleet.spawn(float, "1.5"), fleet.spawn(float, "12 EUR")
    assert fleet.spawn(sum, [good, good]).result() == 3 and bad.error.startswith("ValueError: could not")
    for waiting in fleet.spawn(sum, [good, bad]), fleet.options(after=bad).spawn(abs, 1):
        with pytest.raises(millrace.JobFailed, match="after-failed"):
            waiting.result()


def test_retries_hooks_and_keys_work_as_on_a_fleet():
    seen = []

    @contextlib.contextmanager
    def around(call):
        seen.append(call.attempt)
        yield

    async def flaky():
        await asyncio.sleep(0)
        return 1 // (millrace.current_call().attempt - 1)

    async def main():
        return await (await once.spawn_async(flaky))
    fleet = millrace.Executor("inline", initializer=seen.append, initargs=["start"], around=around)
    once = fleet.options(retry_on=ZeroDivisionError, idempotency_key="once")
    assert (asyncio.run(main()), once.spawn(flaky).result(), seen) == (1, 1, ["start", 1, 2])


def test_submit_and_map_run_too(fleet):
    with fleet:
        assert (fleet.submit(abs, -1).result(), list(fleet.map(abs, [-2]))) == (1, [2])
        with pytest.raises(millrace.MillraceError, match="inline"):
            fleet.map(abs, [1], name="named")


def test_what_a_fleet_refuses_is_refused(fleet):
    keyed = fleet.options(idempotency_key="of two tests")
    assert keyed.spawn(abs, -1).result() == 1
    with pytest.raises(millrace.Refused, match="key-reused"):
        keyed.spawn(abs, -2)
    millrace.inline.forget()
    assert keyed.spawn(abs, -2).result() == 2
    with pytest.raises(millrace.Refused, match="priority"):
        fleet.options(priority=9).spawn(abs, 1)
    with pytest.raises(millrace.MillraceError, match="no job on a fleet"):
        fleet.spawn(abs, 1).job.output()
