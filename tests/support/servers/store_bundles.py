# SPDX-License-Identifier: Apache-2.0
"""Calls the scripts for bundles as a gateway and a worker do."""

import json

from store_scripts import DAY, KIND


def born(job):
    extras = {name: value for name in ("idem", "digest", "group") if (value := getattr(job, name))}
    return json.dumps(extras) if extras else ""


class Bundle:
    """Jobs in one message that was published `age` ms ago."""

    def __init__(self, store, *jobs, age=0, sender=""):
        self.store, self.jobs, self.epoch, self.sent = store, jobs, store.epoch, store.now() - age
        self.sender = sender

    def create(self, options=""):
        jobs = [part for job in self.jobs
                for part in (job.id, job.created, 3, job.idem, job.digest, job.group or "", options)]
        return self.store.call("bundle_create", KIND, self.sender, *jobs)[1]

    def accept(self, *known):
        jobs = [part for job in self.jobs for part in (job.id, job.created, 3, born(job))]
        return self._call("accept", *jobs, *known)

    def finish(self, *known, result="r" * 64, turn=None):
        jobs = [part for job in self.jobs for part in (job.id, job.created, 3, born(job), result, "")]
        return self._call(f"finish {turn}" if turn else "finish", DAY, "w1", 1, "text/plain", 1, *jobs, *known)

    def _call(self, what, *more):
        """Returns the status codes and the fence, which a replay passes back."""
        word, *known = self.store.call("bundle", what, self.epoch, self.sent, KIND, self.sender, *more)
        assert word == "ok"
        return known
