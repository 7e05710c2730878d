# SPDX-License-Identifier: Apache-2.0
"""Small jobs in hpa/simulator: which travel together, and what shipped and older ScaledObjects make of it."""
import dataclasses

import pytest

from paper import KIND, Run, settings

from simulator.settings import Bundles

BUNDLES = Bundles((KIND,), work=0.005, jobs=256, read_for=5.0, look=1.0, confirm=0.002)
TINY = 2 ** -18  # seconds; 4 us
WARM = 30.0      # the first pod runs by then


def fleet(jobs, bundles=BUNDLES, **scale):
    return Run(dataclasses.replace(settings(nodes=8, scale={"max": 8, **scale}), bundles=bundles), jobs)


def behind_a_long_job(small, **changes):
    """The only worker is busy from before these arrive, at WARM, until 100 s."""
    run = fleet([(0, 100)] + [(WARM, seconds) for seconds in small], **{"max": 1, **changes})
    run.to(WARM + 20)
    return run


@pytest.mark.parametrize("small, sizes", [
    ([TINY], [1]),
    ([TINY] * 10, [1, 9]),
    ([TINY] * 600, [1, 256, 256, 87]),
    ([0.002] * 6, [1, 2, 2, 1]),
], ids=["alone", "during a confirm", "full by count", "full by work"])
def test_a_job_alone_leaves_at_once_and_those_behind_it_together(small, sizes):
    run = behind_a_long_job(small)
    assert [len(bundle.jobs) for bundle in run.queue.bundles] == sizes and not run.queue.ready
    run.to(200)
    tally = run.cluster.tally
    assert tally.completed == len(tally.waits) == 1 + len(small)
    assert tally.used == pytest.approx(100 + sum(small))


@pytest.mark.parametrize("seconds, kinds", [(0.006, (KIND,)), (TINY, ("hash",))], ids=["too long", "another kind"])
def test_other_jobs_have_a_message_each(seconds, kinds):
    run = behind_a_long_job([seconds] * 10, bundles=dataclasses.replace(BUNDLES, kinds=kinds))
    assert len(run.queue.ready) == 10 and not run.queue.bundles


def test_so_have_those_of_a_paused_kind():
    run = fleet([(WARM, TINY)] * 10, min=1)
    run.cluster.crews[KIND].pause(True)
    run.to(WARM + 1)
    assert run.running and len(run.queue.ready) == 10 and not run.queue.bundles


@pytest.mark.parametrize("counts_bundles, bundles", [(True, 4), (False, 0)])
def test_a_bundle_counts_as_one_message_and_for_an_older_scaler_as_none(counts_bundles, bundles):
    run = behind_a_long_job([TINY] * 600, counts_bundles=counts_bundles)
    assert run.queue.as_reported() == run.queue.counted() == (bundles, 1)
    assert run.queue.backlog() == 600


def test_a_flow_of_small_jobs_keeps_its_worker_unless_the_scaler_is_older():
    flow = [(number * 0.005, 0.005) for number in range(20_000)]
    for counts_bundles in (True, False):
        run = fleet(flow, counts_bundles=counts_bundles)
        run.until(lambda: run.cluster.tally.completed == len(flow))
        assert ("no job for more than" in run.story()) != counts_bundles, run.story()


@pytest.mark.parametrize("counts_bundles", [True, False])
def test_from_zero_each_job_is_a_message_and_wakes_any_scaler(counts_bundles):
    run = fleet([(0, TINY)] * 100, counts_bundles=counts_bundles)
    run.to(1)
    assert len(run.queue.ready) == 100
    run.until(lambda: run.cluster.tally.completed == 100)


def test_bundles_that_the_last_worker_leaves_go_on_alone_and_wake_an_older_scaler():
    run = fleet([(0, 1)], counts_bundles=False)
    run.until(lambda: run.cluster.tally.completed == 1)
    gone = run.until(lambda: run.deployment.replicas == 0)
    run.submit([(gone + 1, TINY)] * 10)
    run.to(gone + 4.9)
    assert len(run.queue.bundles) == 2 and not run.queue.ready
    assert run.until(lambda: len(run.queue.ready) == 10) <= gone + 6 and not run.queue.bundles
    run.until(lambda: run.cluster.tally.completed == 11)


def test_bundles_and_single_jobs_take_turns():
    run = behind_a_long_job([0.005] * 3 + [1.0] * 3)
    run.until(lambda: run.cluster.tally.completed == 4)
    assert (len(run.queue.bundles), len(run.queue.ready)) == (1, 1)


def test_a_bundle_that_is_cut_short_goes_back_to_its_queue():
    run = fleet([(WARM, 0.002)] * 3, min=1)
    run.until(lambda: run.cluster.tally.completed == 1)
    run.to(WARM + 0.003)
    run.cluster.crews[KIND].end(run.running[0], grace=0.0)
    run.to(WARM + 1)
    assert run.cluster.tally.kills == 2 and run.queue.counted() == (1, 0) and not run.queue.ready
