# SPDX-License-Identifier: Apache-2.0
"""GET /groups, GET /groups/ID/states and GET /jobs/ID/states, which the web page uses to show groups and tiles."""
import uuid

import pytest

from harness import eventually, refused


def create_group(fleet, name):
    return fleet.call("POST", "/groups", params={"name": name}).json()["id"]


def read(fleet, path, **params):
    answer = fleet.call("GET", path, params=params)
    assert answer.status_code == 200 and answer.headers["Content-Type"] == "application/json", answer.text
    return answer.json()


def pages(fleet, limit):
    found, after = [], None
    while True:
        page = read(fleet, "/groups", limit=limit, **({"after": after} if after else {}))
        assert len(page["groups"]) <= limit
        found += page["groups"]
        after = page["next"]
        if not after:
            return found


def test_groups__are_listed_in_pages_newest_first_with_their_full_records(renewed_fleet):
    fleet = renewed_fleet
    assert read(fleet, "/groups") == {"groups": [], "next": None}
    created = [create_group(fleet, f'"{number}" <b>') for number in range(150)]
    fleet.submit("hash", b"x", iterations=1, group=created[3])
    listed = pages(fleet, 1000)
    assert sorted(group["id"] for group in listed) == sorted(created)
    assert [group["created"] for group in listed] == sorted((group["created"] for group in listed), reverse=True)
    assert pages(fleet, 7) == pages(fleet, 101) == listed
    assert len(read(fleet, "/groups")["groups"]) == 100
    assert next(group for group in listed if group["id"] == created[3]) == read(fleet, f"/groups/{created[3]}")


@pytest.mark.not_core
def test_states__have_one_letter_per_job_in_the_order_of_submission(renewed_fleet):
    fleet = renewed_fleet
    group = create_group(fleet, "letters")
    empty = {"id": group, "state": "open", "states": "", "left_out": 0}
    assert read(fleet, f"/groups/{group}/states") == empty
    cancelled, waiting = (fleet.submit("hash", b"x", iterations=1, group=group) for _ in range(2))
    running = fleet.submit("spin", seconds=60, group=group)
    failing = fleet.submit("spin", seconds=60, timeout=1, attempts=1, group=group)
    fleet.call("DELETE", f"/jobs/{cancelled}")
    fleet.start_worker(MILLRACE_KINDS="spin", MILLRACE_SLOTS=2)
    eventually(lambda: read(fleet, f"/groups/{group}/states")["states"] == "xpif")
    ids = read(fleet, f"/groups/{group}/states", ids="1:3")
    assert ids == {**empty, "states": "xpif", "ids": [waiting, running]}
    assert read(fleet, f"/groups/{group}/states", ids="3:90")["ids"] == [failing]
    assert read(fleet, f"/groups/{group}/states", ids="4:90")["ids"] == []


@pytest.mark.not_core
def test_states__of_a_large_group_fit_in_one_response(renewed_fleet):
    """The test writes the group's jobs directly into the store, in the form in which workers leave them."""
    fleet, store = renewed_fleet, renewed_fleet.servers.store()
    group, count = create_group(fleet, "large"), 110_000
    ids = [f"01900000-0000-7000-8000-{number:012x}" for number in range(count)]
    with store.pipeline(transaction=False) as pipe:
        for number, job in enumerate(ids[:-5000]):
            pipe.xadd(f"set-ends:{group}", {"id": job}, id=f"{number + 1}-0")
        pipe.hset(f"job:{ids[7]}", mapping={"state": "failed", "kind": "hash"})
        pipe.zadd(f"set-live:{group}", {job: 1 for job in ids[-5000:]})
        pipe.hset(f"set:{group}", "accepted", count)
        pipe.execute()
    answer = read(fleet, f"/groups/{group}/states")
    letters = answer["states"]
    assert len(letters) + answer["left_out"] == count and 100_000 <= len(letters) < 102_000
    assert letters[:9] == "-------f-" and letters.endswith("-" + "p" * 5000)


def test_states__of_a_tiled_product_list_its_tiles(renewed_fleet):
    fleet = renewed_fleet
    fleet.start_worker()
    operands = {name: {"random": {"rows": rows, "cols": cols, "seed": 1}}
                for name, rows, cols in (("A", 90, 9), ("B", 9, 80))}
    job = fleet.call("POST", "/matrix_multiplication?tile_m=45&tile_n=30", json=operands).json()["id"]
    assert fleet.wait_end(job)["state"] == "completed"
    answer = read(fleet, f"/jobs/{job}/states", ids="4:1000")
    tiles = answer.pop("ids")
    assert answer == {"id": job, "state": "completed", "states": "cccccc", "grid": [2, 3]}
    assert [fleet.job(tile)["member"] for tile in tiles] == [4, 5] and fleet.job(tiles[0])["parent"] == job
    whole = fleet.submit_hash(b"x")
    fleet.wait_end(whole)
    assert read(fleet, f"/jobs/{whole}/states") == {"id": whole, "state": "completed", "states": ""}


@pytest.mark.parametrize("path,status,code,word", [
    ("/groups?limit=0", 400, "bad-parameter", "limit"),
    ("/groups?limit=1001", 400, "bad-parameter", "limit"),
    ("/groups?after=1", 400, "bad-parameter", "after"),
    ("/groups?after=12-x", 400, "bad-parameter", "after"),
    ("/groups?state=open", 400, "bad-parameter", "state"),
    (f"/groups/{uuid.UUID(int=0)}/states", 404, "not-found", "no such group"),
    ("/groups/no-such/states", 404, "not-found", "no group called"),
    (f"/jobs/{uuid.UUID(int=0)}/states", 404, "not-found", "no such job"),
    ("/jobs/plants/states", 404, "not-found", "UUID"),
    *((f"/{what}/{uuid.UUID(int=0)}/states?ids={ids}", 400, "bad-parameter", "ids")
      for what in ("groups", "jobs") for ids in ("", "1", ":", "1:", "2:2", "3:1", "-1:3", "0:1001", "0:1x")),
])
def test_invalid_parameter_or_id__is_refused(standing_fleet, path, status, code, word):
    refused(standing_fleet.call("GET", path), status, code, word)
