# SPDX-License-Identifier: Apache-2.0
"""GET /history: a fleet's past hours. Every gateway returns the same history, and each job counts once."""
import datetime
import time

import pytest

from harness import eventually, refused
from store_scripts import KIND, make_pending, server, store  # noqa: F401  (some are fixtures)

GAUGES = ("pending", "in-progress", "retrying")
COUNTS = ("accepted", "completed", "failed")
STEPS = {1: 10, 2: 60, 6: 60, 7: 240, 24: 240}


# ---- the script history_append --------------------------------------------------------------

def entries(store, step=10):
    return [fields[b"fleet"].decode() for _, fields in store.r.xrange(f"history:{step}")]


def make_due(store):
    """Moves all entries one interval back, as if the last interval had ended."""
    for step in (10, 60):
        key = f"history:{step}"
        (at, fields), = store.r.xrevrange(key, count=1)
        before = store.r.xrange(key)[:-1]
        store.r.delete(key)
        for old, rest in before:
            store.r.xadd(key, rest, id=f"{int(old.split(b'-')[0]) - step * 1000}-0")
        store.r.xadd(key, fields, id=f"{int(at.split(b'-')[0]) - step * 1000}-0")


def test_entry__is_written_once_per_interval_however_many_calls_there_are(store):
    store.beat("w1", slots=4, busy=3)
    store.beat("w2", slots=2)
    make_pending(store), store.finish(store.leased(make_pending(store))), store.leased(make_pending(store))
    before = store.now() // 10_000
    for _ in range(5):
        assert 0 < store.ask("history_append").wait_ms <= 10_000
    if store.now() // 10_000 == before:
        assert entries(store) == entries(store, 60) == [f"2 6 3;{KIND} 1 1 0 3 1 0"]
    make_due(store)
    store.ask("history_append")
    assert len(entries(store)) >= 2
    store.ask("leave", worker="odd")


def test_failed_job__still_counts_as_failed_after_a_retry(store):
    job = make_pending(store)
    store.fail(store.leased(job), "permanent")
    assert store.ask("retry", id=job.id) == "ok"
    store.ask("history_append")
    assert entries(store)[0] == f"0 0 0;{KIND} 1 0 0 1 0 1"


def test_history__is_bounded(store):
    now = store.now() // 60_000 * 60_000
    for step, count in ((10, 3000), (60, 5000)):
        with store.r.pipeline(transaction=False) as pipe:
            for back in range(count, 0, -1):
                pipe.xadd(f"history:{step}", {"fleet": "0 0 0"}, id=f"{now - back * step * 1000}-0")
            pipe.execute()
    store.ask("history_append")
    assert store.r.xlen("history:10") < 600 and store.r.xlen("history:60") < 1700


def test_clock_that_was_set_back__does_not_stop_the_history(store):
    store.r.xadd("history:10", {"fleet": "9 9 9"}, id=f"{store.now() + 3_600_000}-0")
    store.ask("history_append")
    assert entries(store) == ["0 0 0"]


# ---- GET /history -----------------------------------------------------------------------------

def read(fleet, gateway=None, **params):
    answer = fleet.call("GET", "/history", gateway, params=params)
    assert answer.status_code == 200 and answer.headers["Content-Type"] == "application/json", answer.text
    past = answer.json()
    hours, series = params.get("hours", 1), past["series"]
    assert past["step"] == STEPS[hours]
    lists = [series[name] for name in ("workers", "slots", "busy")]
    lists += [kind[name] for kind in series["kinds"].values() for name in GAUGES + COUNTS]
    assert {len(numbers) for numbers in lists} == {hours * 3600 // past["step"]}
    return past


def write(fleet, texts):
    """Writes one entry per minute; None leaves a gap. The last entry falls on the latest boundary that all interval
    lengths share, and that time (ms) is returned. The gateway may add entries of its own."""
    end = int(time.time() * 1000) // 240_000 * 240_000
    with fleet.servers.store().pipeline() as pipe:
        pipe.delete("history:60")
        for back, text in zip(range(len(texts) - 1, -1, -1), texts):
            if text:
                pipe.xadd("history:60", {"fleet": text}, id=f"{end - back * 60_000}-0")
        pipe.execute()
    return end


def seconds(text):
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def test_intervals__have_means_of_gauges_and_differences_of_counters(renewed_fleet):
    end = write(renewed_fleet, [
        "1 2 0;hash 5 0 0 100 50 1", "1 2 1;hash 4 1 0 100 50 1", "1 2 2;hash 3 2 0 110 55 1;spin 1 0 0 1 0 0", None,
        "3 6 4;hash 2 4 0 120 60 2;spin 0 0 1 1 0 0", "3 6 4;hash 2 4 0 120 62 3;spin 0 0 0 1 1 0"])
    past = read(renewed_fleet, hours=2)
    series, jobs = past["series"], past["series"]["kinds"]
    at = round((end / 1000 - seconds(past["from"])) / 60)
    assert series["workers"][at - 7:at] == [None, 1, 1, 1, None, 3, 3]
    assert jobs["hash"]["pending"][at - 6:at] == [5, 4, 3, None, 2, 2]
    assert jobs["hash"]["accepted"][at - 6:at] == [None, 0, 10, None, None, 0]
    assert jobs["hash"]["completed"][at - 6:at] == [None, 0, 5, None, None, 2]
    assert jobs["hash"]["failed"][at - 6:at] == [None, 0, 0, None, None, 1]
    assert jobs["spin"]["accepted"][at - 6:at] == [None, 0, 1, None, None, 0]
    assert jobs["matrix"]["pending"][at - 6:at] == [0, 0, 0, None, 0, 0]


def test_day__has_intervals_of_four_minutes(renewed_fleet):
    four = [f"2 4 {busy};hash {busy} 0 0 {busy * 10} 0 0" for busy in (1, 2, 4, 4)]
    end = write(renewed_fleet, ["1 1 1;hash 0 0 0 7 0 0", *four])
    past = read(renewed_fleet, hours=24)
    at = round((end / 1000 - seconds(past["from"])) / 240)
    assert past["series"]["busy"][at - 2:at] == [1, 2.8]
    assert past["series"]["kinds"]["hash"]["accepted"][at - 2:at] == [None, 33]


def test_counters_that_went_backwards__give_no_negative_count(renewed_fleet):
    """This happens when Redis loses its last second of writes."""
    end = write(renewed_fleet, ["0 0 0;hash 0 0 0 9 9 0", "0 0 0;hash 0 0 0 8 8 0"])
    past = read(renewed_fleet, hours=6)
    assert past["series"]["kinds"]["hash"]["accepted"][round((end / 1000 - seconds(past["from"])) / 60) - 1] == 0


@pytest.mark.not_core
def test_history__is_the_same_at_every_gateway_and_survives_their_restart(renewed_fleet):
    fleet = renewed_fleet
    fleet.start_worker(MILLRACE_SLOTS=2)
    other = fleet.start_gateway()

    def wait_for_next_interval():
        """Returns just after the next interval has begun."""
        before = fleet.servers.store().xlen("history:10")
        eventually(lambda: fleet.servers.store().xlen("history:10") > before, deadline=15)

    wait_for_next_interval()
    for _ in range(20):
        fleet.wait_end(fleet.submit_hash(b"x", gateway=other))
    wait_for_next_interval()

    def hashes(gateway):
        past = read(fleet, gateway)
        return past, sum(count or 0 for count in past["series"]["kinds"]["hash"]["completed"])

    past, count = eventually(lambda: (got := hashes(other)) and got[1] == 20 and got)
    assert past["series"]["workers"][-1] == 1 and past["series"]["slots"][-1] == 2
    assert hashes(fleet.gateways[0]) == (past, count)
    other.kill9()
    other.start()
    other.wait_ready()
    wait_for_next_interval()
    assert hashes(other)[1] == hashes(fleet.gateways[0])[1] == 20


@pytest.mark.parametrize("query", ["hours=0", "hours=25", "hours=x", "hours=", "days=1", "hours=1&hours=2"])
def test_invalid_hours__return_400(standing_fleet, query):
    refused(standing_fleet.call("GET", f"/history?{query}"), 400, "bad-parameter", query.split("=", maxsplit=1)[0])


# ---- GET /history/times -----------------------------------------------------------------------

def test_copies_of_the_histograms__are_bounded(store):
    now = store.now() // 600_000 * 600_000
    for step in 60, 600:
        for back in range(300, 0, -1):
            store.r.xadd(f"history:hist:{step}", {"at": 0}, id=f"{now - back * step * 1000}-0")
    store.beat("w1", samples='[["run:hash",3,7]]')
    store.ask("history_append")
    assert [store.r.xlen(f"history:hist:{step}") for step in (60, 600)] == [62, 146]
    assert store.r.xrevrange("history:hist:60", count=1)[0][1][b"run:hash|3"] == b"7"


def test_times__are_those_of_the_period(renewed_fleet):
    fleet, store = renewed_fleet, renewed_fleet.servers.store()
    now = int(time.time() * 1000)
    with store.pipeline() as pipe:  # 1 job ran 2 hours ago, 10 ran 40 minutes ago, and 100 just now
        pipe.delete("history:hist:60", "history:hist:600")
        for step, minutes, jobs in (600, 180, 0), (600, 50, 1), (60, 50, 1), (60, 30, 11), (60, 10, 11):
            at = now - minutes * 60_000
            pipe.xadd(f"history:hist:{step}", {"at": at, "run:spin|12": jobs, "wait:spin|0": 5}, id=f"{at}-0")
        pipe.hset("hist", mapping={"run:spin|12": 111, "run:spin|15": 2}).execute()
    for query, minutes, jobs in ("period=15m", 10, 100), ("", 50, 110), ("period=21600", 180, 111):
        times = fleet.call("GET", f"/history/times?{query}").json()
        assert times["kinds"]["spin"] == {"wait": [0] * 16, "run": [0] * 12 + [jobs, 0, 0, 2]}
        assert times["bounds"][12] == 30 and len(times["bounds"]) == 15
        assert round(datetime.datetime.fromisoformat(times["from"]).timestamp() * 1000) == now - minutes * 60_000
    refused(fleet.call("GET", "/history/times?period=25h"), 400, "bad-parameter", "period")
