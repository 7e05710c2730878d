# SPDX-License-Identifier: Apache-2.0
"""Daemons of release 0.5.0 know no warning about tables. The record keeps it, and a repeat finds its job."""

from old_daemons import released

YEARS = {"A": b"2021,2022\n1.5,2.5\n0.25,0.5\n", "B": b"1\n0\n"}


def test_warning_stays_beside_old_daemons(servers, make_fleet):
    def send(gateway, key=None, **params):
        answer = fleet.call("POST", "/matrix_multiplication", gateway=gateway, files=YEARS, params=params,
                            headers={"Idempotency-Key": key})
        assert answer.status_code == 202, answer.text
        return answer.json()

    fleet = make_fleet(servers)
    new = fleet.start_gateway()
    with released(fleet, 5):
        old = fleet.start_gateway()
        fleet.start_worker(MILLRACE_SLOTS=2)
    fleet.await_bundles()
    for params in {}, {"deadline": 600}, {"tile_m": 2, "tile_n": 1}:
        answer = send(new, **params)
        assert fleet.wait_end(answer["id"])["warning"] == answer["warning"]
        assert fleet.result(answer["id"]).json()["C"] == [[2021], [1.5], [0.25]]
    assert send(old, "old first")["id"] == send(new, "old first")["id"]
    assert send(new, "new first")["id"] == send(old, "new first")["id"]
