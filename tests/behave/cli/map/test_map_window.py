# SPDX-License-Identifier: Apache-2.0
"""How many files `millrace map` has in flight. The gateway is a stand-in whose jobs end when the test says so."""

import contextlib
import resource

import pytest

from harness import eventually
from map_runs import fill, folders, journal  # noqa: F401 (folders is a fixture)
from map_stand_in import GROUP, MAP, Gateway

FILES = 450


class Fleet(Gateway):
    """slots: how many jobs run. ended: how many have ended. most: how many may be live; further submits get a 429."""

    def __init__(self, slots):
        super().__init__(lambda *_: None)
        self.slots, self.ended, self.most, self.counts = slots, 0, FILES, 0
        self._server.socket.listen(1024)

    def live(self):
        return len(self.jobs) - self.ended

    def states(self):
        running = min(self.slots, self.live())
        return {"in-progress": running, "pending": self.live() - running}

    def _answer(self, method, path):
        if method == "GET" and path == f"/groups/{GROUP['id']}":
            self.counts += 1
            return 200, {**GROUP, "jobs": self.states()}
        if method == "POST" and path.startswith("/jobs/") and self.live() >= self.most:
            return 429, {"code": "over-limit", "detail": "not now"}
        status, body = super()._answer(method, path)
        if "ends" in body:
            after = body["next"] - len(body["ends"])
            ends = self.jobs[after:min(self.ended, after + 100)]
            body = {"ends": ends, "next": after + len(ends)}
        return status, body

    def settle_at(self, live):
        """The client counts the running jobs, and only then changes its window."""
        eventually(lambda: self.live() >= live)
        counts = self.counts
        eventually(lambda: self.counts >= counts + 2)
        assert self.live() == live


@pytest.fixture
def mapping(folders):  # noqa: F811 (the fixture)
    """Starts a map, which must complete all files when the block has ended."""
    @contextlib.contextmanager
    def start(fleet, *options, **more):
        fill(folders[0], FILES)
        process = fleet.client.start(*MAP, *options, *folders, **more)
        try:
            yield fleet
            fleet.ended = FILES
            errors = process.communicate(timeout=120)[1]
        finally:
            process.kill()
            fleet.close()
        assert process.returncode == 0 and len(journal(folders[1], "done")) == len(fleet.jobs) == FILES, errors
    return start


def test_window__grows_to_twice_the_slots(mapping):
    with mapping(Fleet(slots=100)) as fleet:
        eventually(lambda: fleet.live() == 200)


@pytest.mark.not_core
def test_window__follows_the_slots_that_the_map_gets(mapping):
    with mapping(Fleet(slots=10)) as fleet:
        fleet.settle_at(64)
        fleet.slots = 100
        fleet.settle_at(200)
        fleet.slots = 10
        counts = fleet.counts
        eventually(lambda: fleet.counts >= counts + 2)
        fleet.ended = 200
        eventually(lambda: fleet.live() >= 64)
        fleet.counts = 0
        eventually(lambda: fleet.counts)
        assert fleet.live() <= 150


class FarFleet(Fleet):
    """For each job that runs, two have ended, of which the client has not heard yet."""

    def states(self):
        running = min(self.slots, self.live() // 3)
        return {"in-progress": running, "pending": self.live() - 3 * running}


@pytest.mark.not_core
def test_jobs_shorter_than_their_round_trips__fill_the_slots(mapping):
    with mapping(FarFleet(slots=50)) as fleet:
        eventually(lambda: fleet.states()["in-progress"] == 50 and fleet.states()["pending"] >= 50)


@pytest.mark.not_core
def test_jobs__fixes_the_window(mapping):
    with mapping(Fleet(slots=100), "--jobs", 70) as fleet:
        eventually(lambda: fleet.live() == 70)
    assert not fleet.counts


@pytest.mark.not_core
def test_few_descriptors__limit_the_window(mapping):
    with mapping(Fleet(slots=400), preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))) as fleet:
        fleet.settle_at(104)


@pytest.mark.not_core
def test_limit_of_the_key__makes_the_window_grow_slowly(mapping):
    fleet = Fleet(slots=400)
    fleet.most = 80
    with mapping(fleet):
        fleet.settle_at(80)
        fleet.most, counts = FILES, fleet.counts
        eventually(lambda: fleet.counts >= counts + 2)
        live, steps = fleet.live(), fleet.counts - counts + 1
        assert live <= max(80 + 32, 80 * 1.125 ** steps)  # the 32 refused submits are repeated
