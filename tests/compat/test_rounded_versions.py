# SPDX-License-Identifier: Apache-2.0
"""Products of large integers that release 0.6.0 has completed or queued. It rounded them, and marked them `rounded`."""

import versions
from harness import BUILD

LARGE = 3037000499  # its square is odd, and has 63 bits
ROUNDED = {"A": [[LARGE], [1]], "B": [[LARGE]]}
EXACT = {"A": [[LARGE, 1 - LARGE], [2**40, 0]], "B": [[LARGE], [LARGE]]}  # but not if each product is a float64
MISREAD = {"A": [[2**53 + 1], [1]], "B": [[1]]}
TILED = {"tile_m": 1, "tile_n": 1}


def test_rounded_results_keep_their_mark_and_queued_products_are_exact_or_fail(fleet):
    def submit(operands, **params):
        return fleet.call("POST", "/matrix_multiplication", json=operands, params=params).json()["id"]

    fleet.build = versions.programs(versions.numbered(6))
    old, worker = fleet.start_gateway(), fleet.start_worker()
    long = {"A": [[LARGE]] * 2000, "B": [[LARGE]]}  # its result is in a blob
    completed = [submit(ROUNDED), submit(long), submit(ROUNDED, **TILED)]
    for job in completed:
        fleet.wait_state(job, "completed")
    worker.stop()
    ways = {}, TILED, {"delay": 1}
    exact = [submit(EXACT, **way) for way in ways]
    failing = [submit(operands, **way) for operands in (ROUNDED, MISREAD) for way in ways]
    cron = {"cron": "0 0 29 2 *", "job": {"kind": "matrix", "input": ROUNDED}}
    schedule = fleet.call("POST", "/schedules", json=cron).json()["id"]
    old.stop()
    fleet.gateways.remove(old)
    fleet.build = BUILD
    fleet.start_gateway()
    fleet.start_worker()

    assert fleet.job(completed[0])["verified"]["rounded"] is True
    assert [fleet.result(job).json()["rounded"] for job in completed] == [True] * 3
    for job in exact:
        fleet.wait_state(job, "completed")
        assert fleet.result(job).json()["C"] == [[LARGE], [float(2**40 * LARGE)]], fleet.job(job)
    for job in failing:
        error = fleet.wait_end(job)["error"]
        assert "submit it again" in error["detail"], error
    scheduled = fleet.call("POST", f"/schedules/{schedule}/run").json()["id"]
    fleet.wait_state(scheduled, "completed")
    assert fleet.result(scheduled).json() == {"C": [[LARGE**2], [LARGE]]}
