# SPDX-License-Identifier: Apache-2.0
"""Records of jobs in any state and of any age, and what demand.lua makes of them at a fixed time."""

import itertools
import json

from store_scripts import KIND, Answer, function_of, load_library, pack

NOW = 1_800_000_000_000
RUNNING, COMPLETED = 10 ** 13, 10 ** 13
HORIZON = 240
BUILTIN = ["matrix", "hash", "spin", "image"]
OLD = 200  # seconds: before the arrivals that count

# A variant of the library whose last argument is the time.
GIVEN_TIME = ("this_call = {epoch = arguments[1]}", """local ms = table.remove(arguments) + 0
    this_call = {epoch = arguments[1], is_clock_stopped = true, ms = ms, us = ms * 1000}""")


class Records:
    """Writes only what the script reads. Times are seconds before the script's time. New records are of `kind`."""

    def __init__(self, client):
        self.r, self.now, self.kind = client, NOW, KIND
        self._numbers = itertools.count()
        client.set("epoch", "1")

    def _add(self, count, age, seconds, fields, index):
        if seconds is not None:
            fields["estimate"] = round(seconds * 1e6)
        ids = [f"j{next(self._numbers)}" for _ in range(count)]
        with self.r.pipeline(transaction=False) as pipe:
            for job in ids:
                own = {name: value.format(job) if isinstance(value, str) else value for name, value in fields.items()}
                pipe.hset(f"job:{job}", mapping={"created": self.ms(age), **own})
                pipe.zadd(index[0], {job: index[1]})
            pipe.execute()
        return ids

    def ms(self, age):
        return self.now - round(1000 * age)

    def waiting(self, count, seconds=None, age=OLD, **fields):
        """seconds: the estimate by a formula."""
        return self._add(count, age, seconds, {"params0": "x", **fields}, (f"ix:{self.kind}", self.ms(age)))

    def bundled(self, count, age=OLD):
        return self._add(count, age, None, {}, (f"ix:{self.kind}", self.ms(age)))

    def running(self, count, seconds=None, elapsed=0, age=OLD, **fields):
        fields = {"owner": "slot-{}", "fence": 1, **fields}
        return self._add(count, age, seconds, fields, (f"ix:{self.kind}", RUNNING + self.ms(elapsed)))

    def completed(self, count, seconds=None, age=OLD, **fields):
        return self._add(count, age, seconds, {"params0": "x", **fields},
                         (f"listed:{self.kind}", COMPLETED + self.ms(age)))

    def history(self, name, seconds, runs=100):
        self.r.set(f"work:length:{name}", f"{runs} {runs} {runs * seconds}")

    def beat(self, name, profile):
        self.ask("beat", name=name, json=profile, samples="", slots="[]", profile=profile, busy=0)

    def worker(self, **beat):
        profile = json.dumps({"kinds": [KIND], "slots": 4, **beat})
        self.beat("w", profile)
        self.r.persist("worker:w")
        for key in "workers", "work:census:seen":
            self.r.zadd(key, {"w": 2**50})

    def run(self, script, *arguments):
        load_library(self.r, *GIVEN_TIME)
        return self.r.execute_command("FCALL", function_of(script, *GIVEN_TIME), 0, "1", *arguments, self.now)

    def ask(self, script, /, **request):
        return Answer(self.run(script, pack(request)))

    def demand(self, ready=0, horizon=HORIZON, declared_slots=0, in_pod=False):
        size = {"size": {"slots": declared_slots}} if declared_slots else {}
        queue = {"ready": ready, "bundles": True, "in_pod": in_pod, **size}
        return json.loads(self.ask("demand", horizon=horizon, queues=json.dumps({KIND: queue})).data)[KIND]

    def builtin(self, horizon=HORIZON, in_pod=False, entry="builtin"):
        queues = dict.fromkeys(BUILTIN, {"ready": 0, "bundles": True, "in_pod": in_pod})
        return json.loads(self.ask("demand", horizon=horizon, queues=json.dumps(queues)).data)[entry]

    def slots(self, **more):
        return self.demand(**more)["slots"]
