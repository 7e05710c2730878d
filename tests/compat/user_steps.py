# SPDX-License-Identifier: Apache-2.0
"""Steps of record.py for what versions 3 to 5 added. Each scenario is a recording of its own, in a folder of the
version's, so that a machine without an S3 server or with another Python can load the others. test_scenarios.py
continues them.

    sweep    an unfinished sweep with a variable
    python   a named map with failed calls, and a pending job; both have packages and a variable
    bucket   jobs that read and write objects, in a fleet whose blobs are in the bucket too
    pools    since 4: jobs that have grown, and jobs that wait in the queues of pools
    data     since 4: a completed and a pending sweep with large data
    files    since 4: files that each client has collected, their ledger, and newer ones that wait in the fleet
    spares   since 5: pending jobs with spare copies in Redis and in blobs
    unfetched  since 5: results and failed runs that wait for their owner, before and after their regular time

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

import collected
import pool_fleet  # type: ignore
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
NEEDS_MIB = '[ "$MILLRACE_MEMORY_MIB" -ge "$1" ] || { echo out of memory >&2; exit 1; }; echo "$MILLRACE_MEMORY_MIB"\n'
PROGRAM_MAX = 8192  # small, so that DATA counts as large
DATA = {"table.txt": "a row of the table\n" * 500,
        **{f"frames/{number}.txt": f"frame {number}\n" * 400 for number in range(3)}}
WRITING_CALLS = """
import millrace, pathlib

def write(name, text):
    return pathlib.Path(name).write_text(text)

with millrace.Executor(env="python3", collect="out") as fleet:
    list(fleet.map(write, ["python-1", "python-2", "python-3"], ["first"] * 3))
with millrace.Executor(env="python3", collect="out") as fleet:
    fleet.map(write, ["python-3", "python-2", "c-2", "new"], ["second"] * 4, name="calls", detach=True, retain="7d")
"""
INLINE_MAX_OF_SPARES = 32768  # a message must have over 16 KiB for its copy to be a blob
UNFETCHED = {"MILLRACE_UNFETCHED_SECONDS": 30 * 86400}
REPORT = 'echo "began $1" >&2; [ "$1" != "$BAD" ] && seq -f "$1 %g" "$2"\n'
ROWS = {"small": 2, "large": 200, "bad": 3}  # of each run's result; the large one is a blob


class User:
    """dora in her folder, with the client of the fleet's version and the Python package in `sources`."""

    def __init__(self, fleet: Any, folder: Path, sources: str) -> None:
        self.fleet, self.folder, self._sources = fleet, folder, sources

    def _run(self, *words: str, status: int = 0) -> str:
        env = {"PATH": os.defpath, "HOME": str(self.folder), "MILLRACE_URL": self.fleet.gateways[1].url,
               "MILLRACE_API_KEY": stored.key_of("dora"),
               "PYTHONPATH": os.path.join(self._sources, "clients", "python")}
        ended = subprocess.run(words, env=env, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True,
                               text=True, timeout=600)
        assert ended.returncode == status, ended.stdout + ended.stderr
        return ended.stdout.strip()

    def millrace(self, *words: str, status: int = 0) -> str:
        return self._run(os.path.join(self.fleet.build, "millrace"), *words, status=status)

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


def _drop_program(fleet: Any, program: str) -> None:
    """An Executor's program has 1.5 MB, with a copy of cloudpickle. A rerun sends its own."""
    for file in Path(fleet.blob_dir).rglob(program[:8] + "-*"):
        file.unlink()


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
    _drop_program(fleet, params["program"])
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


def record_pools(user: User, draft: str) -> None:
    """Only `default` has had a worker. One job has grown and completed there. Another has outgrown that pool, and must
    grow once more. Two have not started."""
    def submit(mib: int, *params: str) -> str:
        return user.millrace("submit", "--env", "sh", "--with", "needs.sh", *(f"--param={one}" for one in params),
                             "--", "sh", "needs.sh", str(mib))

    fleet = user.fleet
    stored.start_gateways(fleet, draft, MILLRACE_POOLS=pool_fleet.POOLS)
    worker = pool_fleet.start_worker(fleet)
    (user.folder / "needs.sh").write_text(NEEDS_MIB)
    jobs = {"grown": submit(128, "memory=64M", "memory_max=2G"),
            "growing": submit(1024, "memory=128M", "memory_max=2G"),
            "by size": submit(0, "memory=600M", "memory_max=2G", "priority=low"),
            "by name": submit(0, "memory=64M", "memory_max=128M", "pool=arm")}
    user.millrace("wait", jobs["grown"])
    eventually(lambda: fleet.job(jobs["growing"])["pool"] == "large", 60)
    eventually(lambda: fleet.stats()["pools"]["large"]["ready"] == 2, 60, what="the grown job's new message")
    worker.stop()
    _save(fleet, os.path.join(draft, "pools"), named=jobs, pools=pool_fleet.POOLS,
          questions=[["dora", "GET", "/jobs?pool=large&state=pending"], ["dora", "GET", "/jobs/counts?pool=arm"],
                     ["erik", "POST", "/jobs/run?env=sh&arg=true&pool=large"]])


def record_data(user: User, draft: str) -> None:
    """Each run writes the checksum of all data into a file. None has been collected."""
    def sweep(name: str) -> None:
        user.millrace("sweep", "--name", name, "--detach", "--retain", "7d", "--env", "sh", "--with", "table.txt",
                      "--with", "frames", "--with", "sum.sh", "--collect", "out", "--", "sh", "sum.sh", "{1}",
                      ":::", name)

    fleet = user.fleet
    stored.start_gateways(fleet, draft, MILLRACE_PROGRAM_MAX=PROGRAM_MAX)
    worker = fleet.start_worker(MILLRACE_KINDS="run")
    (user.folder / "frames").mkdir()
    for name, text in {**DATA, "sum.sh": 'cat table.txt frames/* | sha256sum > "$1"\n'}.items():
        (user.folder / name).write_text(text)
    sweep("early")
    user.millrace("wait", "early")
    worker.stop()
    sweep("late")
    parts = stored.listed(fleet)["jobs"][0]["params"]["data"]
    assert len(parts) == 2, parts
    _save(fleet, os.path.join(draft, "data"),
          questions=[[sender, "GET", f"/data/{part}"] for part in parts for sender in ("dora", "bob")])


def record_files(user: User, draft: str) -> None:
    """Each client has collected three files. The sweep `runs` and the map `calls` have then written some of the same
    names, of either client."""
    def sweep(text: str, names: str, *options: str) -> None:
        user.millrace("sweep", *options, "--env", "sh", "--with", "write.sh", "--collect", "out", "--",
                      "sh", "write.sh", text, "{1}", ":::", *names.split())

    fleet = user.fleet
    stored.start_gateways(fleet, draft)
    worker = fleet.start_worker(MILLRACE_KINDS="run")
    (user.folder / "write.sh").write_text('printf "$1" > "$2"; echo "wrote $2"\n')
    sweep("first", "c-1 c-2 c-3")
    user.python("-c", WRITING_CALLS)
    sweep("second", "c-3 c-1 python-1 new", "--name", "runs", "--detach", "--retain", "7d")
    for name in "runs", "calls":
        user.millrace("wait", name)
    worker.stop()
    for job in stored.listed(fleet)["jobs"]:
        if job["params"]["env"] == "python3":
            _drop_program(fleet, job["params"]["program"])
    assert list(collected.texts(user.folder).values()) == ["first"] * 6
    _save(fleet, os.path.join(draft, "files"), abi=ABI, collected=collected.dump(user.folder))


def record_spares(user: User, draft: str) -> None:
    """The tiny jobs of the last request still share one entry. `inputs` has the input of each job."""
    fleet, inputs = user.fleet, {}
    stored.start_gateways(fleet, draft, MILLRACE_INLINE_MAX=INLINE_MAX_OF_SPARES)
    for text in "", "in Redis\n", "in a blob\n" * 1700:
        inputs[stored.call_as(fleet, "dora", "POST", "/jobs/hash?iterations=1", data=text).json()["id"]] = text
    tiny = {"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": "0-9"}
    answers = stored.call_as(fleet, "dora", "POST", "/jobs", data=json.dumps(tiny)).text.splitlines()
    inputs |= {json.loads(answer)["id"]: str(number) for number, answer in enumerate(answers)}
    _save(fleet, os.path.join(draft, "spares"), inputs=inputs)
    rows = {row["key"]: row["value"] for row in recording.read_json(os.path.join(draft, "spares", "store.json"))}
    assert {"redis", "disk"} <= rows["work:spares:sums"].keys()
    assert "work:spares:batches" in rows, "the shared entry was split before it was recorded: record again"


def record_unfetched(user: User, draft: str) -> None:
    """The sweep and the single job `old` are past their regular time, and those called `new` are not. Each sweep has a
    result in Redis, one in a blob, and a failed run."""
    def leave_results(name: str, **settings: Any) -> None:
        stored.start_gateways(fleet, draft, **UNFETCHED, **settings)
        worker = fleet.start_worker(**settings)
        user.millrace("sweep", "--name", name, "--detach", "--env", "sh", "--with", "report.sh", "--set", "BAD=bad",
                      "--", "sh", "report.sh", ":::", *ROWS, ":::+", *map(str, ROWS.values()))
        singles[name] = stored.call_as(fleet, "dora", "POST", "/jobs/command?command=upper", data=name).json()["id"]
        assert fleet.call("GET", f"/groups/{name}?wait=50").json()["jobs"]["failed"] == 1
        assert "kept_until" in fleet.wait_end(singles[name])
        worker.stop()

    fleet, store = user.fleet, user.fleet.servers.store()
    singles: Dict[str, str] = {}
    (user.folder / "report.sh").write_text(REPORT)
    leave_results("old", MILLRACE_RETENTION_SECONDS=120)  # the least
    eventually(lambda: store.hlen("work:surplus") == len(ROWS) + 2, 300, every=1, what="the end of the regular time")
    while fleet.gateways:
        fleet.gateways.pop().stop()
    leave_results("new")
    _save(fleet, os.path.join(draft, "unfetched"), singles=singles,
          questions=[["dora", "GET", f"/jobs/{job['id']}/output"] for job in stored.listed(fleet)["jobs"]])
