# SPDX-License-Identifier: Apache-2.0
"""Steps of record.py for what version 3 added. Each scenario is a recording of its own, in a folder of the version's,
so that a machine without an S3 server or with another Python can load the others. test_scenarios.py continues them.

    sweep    an unfinished sweep with a variable
    python   a named map with failed calls, and a pending job; both have packages and a variable
    bucket   jobs that read and write objects, in a fleet whose blobs are in the bucket too

All jobs are dora's. In about.json, `jobs` lists them, and `abi` names the Python that made the pickles and packages.
"""

import json
import os
import subprocess
import sys
import sysconfig
import time
from pathlib import Path
from typing import Any, Dict

import recording
import stored
from blob_bucket_fleet import BlobBucketFleet  # type: ignore
from harness import eventually  # type: ignore

ABI = sysconfig.get_config_var("SOABI")
BUCKET = "recorded"
LARGE = b"more than travels in a message. " * 33
FIT = 'echo "$2 $UNIT"\n'
BROKEN_FIT = 'case $2 in bad) echo "no such seed" >&2; exit 1;; endless) exec sleep 3600;; esac\n' + FIT
NAMED_MAP = """
import os, millrace

class Fit:
    def __init__(self, text):
        self.text = text

def fit(seed):
    import pear
    if seed == 5:
        os._exit(1)
    return Fit(f"{6 // (3 - seed)} {pear.NAME} {os.environ['UNIT']}")

with millrace.Executor(env="python3", packages="venv", variables={"UNIT": "kg"}, attempts=1) as fleet:
    fits = fleet.map(fit, range(6), name="fits", detach=True, chunksize=2, retain="7d")
assert [call.index for call in fits.failures()] == [3, 4, 5]
"""


class User:
    """dora in her folder, with the client of the fleet's version and the Python package in `sources`."""

    def __init__(self, fleet: Any, folder: Path, sources: str) -> None:
        self.fleet, self.folder, self._sources = fleet, folder, sources

    def _run(self, *words: str) -> str:
        env = {"PATH": os.defpath, "HOME": str(self.folder), "MILLRACE_URL": self.fleet.gateways[1].url,
               "MILLRACE_API_KEY": stored.key_of("dora"),
               "PYTHONPATH": os.path.join(self._sources, "clients", "python")}
        ended = subprocess.run(words, env=env, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True,
                               text=True, timeout=600)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        return ended.stdout.strip()

    def millrace(self, *words: str) -> str:
        return self._run(os.path.join(self.fleet.build, "millrace"), *words)

    def python(self, *words: str) -> str:
        return self._run(sys.executable, *words)


def start_bucket_gateways(user: User, s3: Any, version_folder: str) -> Any:
    """As stored.start_gateways(), with blobs and objects in BUCKET. Returns the BlobBucketFleet."""
    allowed = user.folder / "buckets.json"
    allowed.write_text(json.dumps([s3.entry(f"s3://{BUCKET}/data/", "write", keys=["dora"])]))
    programs = BlobBucketFleet(user.fleet, s3, BUCKET, MILLRACE_BUCKETS_FILE=allowed)
    programs.start_gateway()
    programs.start_gateway(MILLRACE_API_KEY_FILE=os.path.join(version_folder, "keys.txt"))
    return programs


def _save(fleet: Any, folder: str, **more: Any) -> None:
    """Saves the gateways' responses, kills them, and saves the data. No worker may be running. Only queues with
    messages are saved, since the version's main recording has the whole topology."""
    os.mkdir(folder)
    groups = {group["name"]: group["id"] for group in fleet.call("GET", "/groups").json()["groups"]}
    jobs = [{"id": job["id"]} for job in stored.listed(fleet)["jobs"]]
    recording.write_json(os.path.join(folder, "about.json"),
                         {"made_ms": int(time.time() * 1000), "groups": groups, "jobs": jobs, **more})
    recording.write_json(os.path.join(folder, "answers.json"), stored.answers(fleet, folder))
    for gateway in fleet.gateways:
        gateway.kill9()
    recording.dump_data(fleet.servers, fleet.blob_dir, folder)
    queues = recording.topology(fleet.servers)["queues"]
    messages = recording.take_messages(fleet.servers, queues)
    used = [queue for queue in queues if any(message["queue"] == queue["name"] for message in messages)]
    recording.write_json(os.path.join(folder, "broker.json"),
                         {"exchanges": [], "queues": used, "bindings": [], "messages": messages})


def record_sweep(user: User, draft: str) -> None:
    """One run has completed, one has failed, one was interrupted and would never end, and two have not started."""
    fleet = user.fleet
    stored.start_gateways(fleet, draft)
    (user.folder / "fit.sh").write_text(BROKEN_FIT)
    user.millrace("sweep", "--name", "fits", "--detach", "--retain", "7d", "--env", "sh", "--with", "fit.sh",
                  "--set", "UNIT=kg", "--param", "attempts=1", "--", "sh", "fit.sh", "--seed", "{1}",
                  ":::", "007", "bad", "endless", "two words", "{out}")
    worker = fleet.start_worker(MILLRACE_KINDS="run")
    wanted = {"completed": 1, "failed": 1, "in-progress": 1, "pending": 2}
    eventually(lambda: wanted.items() <= fleet.call("GET", "/groups/fits").json()["jobs"].items(), 60)
    worker.stop_without_grace()
    _save(fleet, os.path.join(draft, "sweep"), questions=[["dora", "GET", "/jobs/counts?group=fits"]])


def record_python(user: User, draft: str) -> None:
    """Of the map's three jobs, one has returned, one has a call that raised, and one has lost its process."""
    fleet = user.fleet
    stored.start_gateways(fleet, draft)
    worker = fleet.start_worker(MILLRACE_KINDS="run")
    user.python("-m", "venv", "--without-pip", "venv")
    (next(user.folder.glob("venv/lib/*/site-packages")) / "pear.py").write_text('NAME = "pear"\n')
    user.python("-c", NAMED_MAP)
    params = stored.listed(fleet)["jobs"][0]["params"]
    worker.stop()
    pending = user.millrace("submit", "--env", "python3", "--packages", "venv", "--set", "UNIT=g", "--",
                            "python3", "-c", "import os, pear; print(pear.NAME, os.environ['UNIT'])")
    # The map's program has 1.5 MB, with a copy of cloudpickle. A rerun sends its own.
    for file in Path(fleet.blob_dir).rglob(params["program"][:8] + "-*"):
        file.unlink()
    _save(fleet, os.path.join(draft, "python"), abi=ABI, pending=pending,
          questions=[["dora", "GET", "/jobs/counts?group=fits"],
                     *([sender, "GET", f"/packages/{params['packages']}"] for sender in ("dora", "bob"))])


def _submit_to_bucket(user: User, output: str) -> Dict[str, str]:
    """Submits a job from object to object, and a program whose input and result are blobs."""
    return {"objects": user.millrace("submit", "command", "command=upper", f"input=s3://{BUCKET}/data/in",
                                     f"output=s3://{BUCKET}/data/{output}"),
            "blobs": user.millrace("submit", "--env", "sh", "--with", "upper.sh", "--file", "large", "--",
                                   "sh", "upper.sh")}


def record_bucket(user: User, draft: str, s3: Any) -> None:
    """The same two jobs are there twice: completed, and pending."""
    fleet, folder = user.fleet, os.path.join(draft, "bucket")
    recording.load_bucket(s3, BUCKET, {"data/in": "an object\n"})
    worker = start_bucket_gateways(user, s3, draft).start_worker(MILLRACE_GATEWAY_URL=fleet.gateways[0].url)
    (user.folder / "upper.sh").write_text("tr a-z A-Z\n")
    (user.folder / "large").write_bytes(LARGE)
    user.millrace("wait", *_submit_to_bucket(user, "early").values())
    worker.stop()
    pending = _submit_to_bucket(user, "late")
    program = fleet.job(pending["blobs"])["params"]["program"]
    _save(fleet, folder, pending=pending,
          questions=[[sender, "GET", f"/programs/{program}"] for sender in ("dora", "bob")])
    recording.write_json(os.path.join(folder, "bucket.json"), recording.dump_bucket(s3, BUCKET))
