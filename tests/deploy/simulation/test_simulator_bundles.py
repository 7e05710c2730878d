# SPDX-License-Identifier: Apache-2.0
"""Bundles in hpa/simulator: which jobs share a message, and how a ScaledObject counts them."""
import dataclasses

import pytest

from paper import KIND, Run, settings

from simulator.settings import Bundles

BUNDLES = Bundles((KIND,), work=0.005, jobs=256, read_for=5.0, tiny=0.0001, confirm=0.002)
TINY = 2 ** -18  # seconds; 4 us
WARM = 30.0      # the first pod runs by then


def fleet(jobs, bundles=BUNDLES, **scale):
    return Run(dataclasses.replace(settings(nodes=8, scale={"max": 8, **scale}), bundles=bundles), jobs)


def during_a_long_job(small, **changes):
    """Submits the jobs at WARM, while the only worker is busy with a job of 100 s."""
    run = fleet([(0, 100)] + [(WARM, seconds) for seconds in small], **{"max": 1, **changes})
    run.to(WARM + 20)
    return run


@pytest.mark.parametrize("small, sizes", [
    ([TINY], [1]),
    ([TINY] * 10, [1, 9]),
    ([TINY] * 600, [1, 256, 256, 87]),
    ([0.002] * 6, [1, 2, 2, 1]),
], ids=["alone", "during a confirm", "full by count", "full by work"])
def test_the_first_job_is_published_at_once_and_later_ones_are_bundled(small, sizes):
    run = during_a_long_job(small)
    assert [len(bundle.jobs) for bundle in run.queue.bundles] == sizes and not run.queue.ready
    run.to(200)
    tally = run.cluster.tally
    assert tally.completed == len(tally.waits) == 1 + len(small)
    assert tally.used == pytest.approx(100 + sum(small))


@pytest.mark.parametrize("seconds, kinds", [(0.006, (KIND,)), (TINY, ("hash",))], ids=["too long", "another kind"])
def test_long_jobs_and_other_kinds_are_not_bundled(seconds, kinds):
    run = during_a_long_job([seconds] * 10, bundles=dataclasses.replace(BUNDLES, kinds=kinds))
    assert len(run.queue.ready) == 10 and not run.queue.bundles


def test_jobs_of_a_paused_kind_are_not_bundled():
    run = fleet([(WARM, TINY)] * 10, min=1)
    run.cluster.crews[KIND].pause(True)
    run.to(WARM + 1)
    assert run.running and len(run.queue.ready) == 10 and not run.queue.bundles


def test_a_bundle_counts_as_one_message():
    run = during_a_long_job([TINY] * 600)
    assert run.queue.as_reported() == run.queue.counted() == (4, 1)
    assert run.queue.backlog() == 600


def test_a_stream_of_small_jobs_keeps_its_worker():
    flow = [(number * 0.005, 0.005) for number in range(20_000)]
    run = fleet(flow)
    run.until(lambda: run.cluster.tally.completed == len(flow))
    assert "no job for more than" not in run.story()


def test_without_workers_only_tiny_jobs_are_bundled():
    run = fleet([(0, TINY)] * 150 + [(0.5, 0.001)])
    run.to(1)
    assert len(run.queue.ready) == 1 and [len(bundle.jobs) for bundle in run.queue.bundles] == [1, 149]
    run.until(lambda: run.cluster.tally.completed == 151)


def test_bundles_and_single_jobs_take_turns():
    run = during_a_long_job([0.005] * 3 + [1.0] * 3)
    run.until(lambda: run.cluster.tally.completed == 4)
    assert (len(run.queue.bundles), len(run.queue.ready)) == (1, 1)


def test_an_interrupted_bundle_is_requeued():
    run = fleet([(WARM, 0.002)] * 3, min=1)
    run.until(lambda: run.cluster.tally.completed == 1)
    run.to(WARM + 0.003)
    run.cluster.crews[KIND].end(run.running[0], grace=0.0)
    run.to(WARM + 1)
    assert run.cluster.tally.kills == 2 and run.queue.counted() == (1, 0) and not run.queue.ready
