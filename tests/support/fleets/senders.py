# SPDX-License-Identifier: Apache-2.0
"""A fleet with several senders, each with its name as its key. The first gateway requires no key; the second does."""

import hashlib
import json

from harness import eventually

RIGHTS = {"ann": "", "bob": "", "carl": ":submit:weight=3", "dave": ":submit:slots=2", "eve": ":submit"}


def write_keys(fleet, **rights):
    draft = fleet.keys.with_suffix(".new")
    draft.write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}{more}\n"
                             for name, more in (RIGHTS | rights).items()))
    draft.replace(fleet.keys)


def with_senders(fleet, folder):
    fleet.keys = folder / "keys"
    write_keys(fleet)
    fleet.start_gateway()
    fleet.start_gateway(wait=False, MILLRACE_API_KEY_FILE=fleet.keys)
    eventually(lambda: fleet.call("GET", "/readyz", **as_sender(fleet, "ann")).json().get("accepts_by") == "broker",
               deadline=40, what="a gateway that accepts")  # the gateway declares its lanes first
    return fleet


def as_sender(fleet, sender):
    return {"gateway": fleet.gateways[1], "headers": {"Authorization": f"Bearer {sender}"}} if sender else {}


def submit(fleet, sender, kind, data=b"", **params):
    return fleet.submit(kind, data, **as_sender(fleet, sender), **params)


def submit_many(fleet, sender, count, kind="spin", **params):
    """Submits a batch and returns the ids."""
    line = json.dumps({"kind": kind, "params": params, "array": f"1-{count}"})
    answer = fleet.call("POST", "/jobs", data=line + "\n", **as_sender(fleet, sender))
    return [json.loads(each)["id"] for each in answer.text.splitlines()]


def start_lane_worker(fleet, slots=1, **env):
    """Starts a worker and waits until it is registered in the store as a consumer of lanes."""
    worker, store = fleet.start_worker(MILLRACE_SLOTS=slots, **env), fleet.servers.store()
    eventually(lambda: any(f"-{worker.pid}-" in name for name in store.zrange("lane-readers:spin", 0, -1)),
               what="a worker that serves lanes")
    return worker


def wait_for_lanes(fleet):
    eventually(lambda: fleet.servers.store().hget("lanes:spin", "stands"), deadline=20, what="declared lanes")


def await_lane_reports(fleet, kind):
    """Waits for five more reports of the only worker, whose answers tell it the lanes that are in use."""
    store, reports = fleet.servers.store(), set()

    def has_enough():
        reports.update(ms for _, ms in store.zrange(f"lane-readers:{kind}", -1, -1, withscores=True))
        return len(reports) > 5

    eventually(has_enough, deadline=60, what="five reports")


def completed(fleet, jobs):
    """Waits until the jobs have completed and returns their records."""
    records = [fleet.wait_end(job, 60) for job in jobs]
    assert [record for record in records if record["state"] != "completed"] == []
    return records
