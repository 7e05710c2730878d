# SPDX-License-Identifier: Apache-2.0
"""Reads the pages of GET /jobs."""


def page(fleet, **params):
    answer = fleet.call("GET", "/jobs", params=params)
    assert answer.status_code == 200, answer.text
    assert set(answer.json()) == {"jobs", "next"}
    return answer.json()


def start_times(fleet, jobs):
    """When each job started, or "" if it has not. One request reads them all, in a fleet with at most 1,000 jobs."""
    records = {record["id"]: record for record in page(fleet, limit=1000)["jobs"]}
    return [records[job].get("started", "") for job in jobs]


def listed(fleet, **params):
    """Ids over all pages."""
    ids, after = [], {}
    while True:
        answer = page(fleet, **params, **after)
        ids += [record["id"] for record in answer["jobs"]]
        if answer["next"] is None:
            return ids
        after = {"after": answer["next"]}
