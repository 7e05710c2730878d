# SPDX-License-Identifier: Apache-2.0
"""The calls of /groups, as methods of one group."""

import time

from harness import patience

LIVE = ("pending", "in-progress", "retrying")
STATES = LIVE + ("completed", "failed", "cancelled")


class Group:
    """A group as its client sees it."""

    def __init__(self, fleet, name=None):
        self.fleet = fleet
        answer = fleet.call("POST", "/groups", params={"name": name} if name else {})
        assert answer.status_code == 201, answer.text
        self.made = answer.json()
        self.id = self.made["id"]
        assert answer.headers["Location"] == self.made["links"]["self"] == f"/groups/{self.id}"

    def hash(self, data=b"x", iterations=1, **more):
        return self.fleet.submit("hash", data, iterations=iterations, group=self.id, **more)

    def view(self, **params):
        answer = self.fleet.call("GET", f"/groups/{self.id}", params=params)
        assert answer.status_code == 200, answer.text
        view = answer.json()
        assert view["jobs"]["accepted"] == sum(view["jobs"][state] for state in STATES), view
        return view

    def jobs(self):
        """The states that some member is in, with how many."""
        return {state: count for state, count in self.view()["jobs"].items() if count and state != "accepted"}

    def ends(self, **params):
        answer = self.fleet.call("GET", f"/groups/{self.id}/ends", params=params)
        assert answer.status_code == 200, answer.text
        return answer.json()

    def follow(self, deadline=30):
        """Ids of all ends until the group has ended, by long poll from the beginning."""
        ids, after, end = [], 0, time.monotonic() + deadline * patience()
        while True:
            page = self.ends(after=after, wait=5)
            ids += [record["id"] for record in page["ends"]]
            after = page["next"]
            if page["state"] == "ended" and not page["ends"]:
                return ids
            assert time.monotonic() < end, page

    def close(self):
        answer = self.fleet.call("POST", f"/groups/{self.id}/close")
        assert answer.status_code == 200, answer.text
        return answer.json()

    def cancel(self):
        answer = self.fleet.call("DELETE", f"/groups/{self.id}")
        assert answer.status_code == 202, answer.text
        return answer.json()
