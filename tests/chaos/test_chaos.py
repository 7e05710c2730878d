# SPDX-License-Identifier: Apache-2.0
"""Two minutes of chaos with a fixed seed. The part `long` adds a random seed, and planted bugs that chaos must find."""

import contextlib
import json
import os
import random
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import bucket_server
import network
import pika
import pytest
from brokers import Brokers
from check import EXCUSES, Check
from faults import choose_faults
from harness import BUILD, REPOSITORY
from ledger import Job, Ledger
from losses import Failover
from plan import Seed, plan
from power import CAN_CUT, cuts_power

CHAOS = os.path.join(REPOSITORY, "tests", "chaos")
FIXED_SEED = "13827"
PLANTED_SEED = "8"
UNCHANGED = ("millrace", "millrace-exec", "millrace-exec-image", "millrace-exec-command")  # no bug is planted in these
LOST = r"(stuck: \S+|failed: message-lost)"  # before and after a gateway has noticed that the job has no message


@dataclass(frozen=True)
class Bug:
    """A change to the sources, the faults and loads that expose it, and the problem that it causes."""

    faults: str
    loads: str
    problem: str  # a pattern for the last two columns of the file of findings
    changes: tuple  # (file, old text, new text), ..


# A gateway would repair a bug that loses messages.
NO_COPIES = ("api/queue/spares.c", "if (store_keeps_message(m))", "if (store_keeps_message(m) || *m->id)")

BUGS = {
    "ack-before-settle": Bug(
        "worker-killed", "spin", LOST + r"\tspin \S+ attempt=[1-9]",  # a job that had started has no message
        (("worker/slot/attempt.c", "    log_start(s);\n    if (s->worker->phase",
          "    log_start(s);\n    broker_ack(s->worker->broker, s->delivery);\n"
          "    s->delivery->generation = 0; /* no second ack */\n    if (s->worker->phase"), NO_COPIES)),
    "fence-ignored": Bug(
        "worker-frozen,worker-stopped,link-cut", "spin", r"completed twice\tspin",
        (("common/store/lua/lib/transition.lua", "if job.fence == fence then",
          "if job.fence == fence or state then"),)),
    "confirm-ignored": Bug(
        "link-half-open", "spin", LOST + r"\tspin \S+ attempt=0",  # a job never reaches a worker
        (("api/submit/commit.c", "s->is_confirmed = outcome == BROKER_CONFIRMED;",
          "s->is_confirmed = outcome != BROKER_RETURNED;"), NO_COPIES)),
    "replica-not-awaited": Bug(  # if the lost job's result had been pulled, only the count shows the loss
        "host-dies", "hashes", r"((gone|completed twice)\thash|too few hashes are counted\t)",
        (("common/store/wait.c", "&& !c->store->config.is_relaxed;", "&& c->store->config.is_relaxed;"),)),
    "removal-not-remembered": Bug(
        "store-killed", "removals", r"returned after its removal\t",
        (("common/store/lua/lib/job_lists.lua", "removed.add(kind, ids, scores, is_deleted)", ""),
         ("common/store/lua/lib/removed.lua", "'forgotten') == 1\n    end", "'forgotten') == 2\n    end"))),
    "outbox-not-relayed": Bug(
        "none", "tiles,followed", r"messages stay in the outbox\t",
        (("api/queue/relay.c", "if (r->ticker.is_closed ||", "if (!r->ticker.is_closed ||"),)),
    "tile-counted-twice": Bug(  # one that was lost and ran again: its product completes without another one
        "worker-killed-at-step", "tiles,spin", r"result: \d+\tmatrix",
        (("common/store/lua/lib/tiles.lua", "local is_new = t.seal(parent, number, fence) == 1",
          "local is_new = t.seal(parent, number, fence) == 1\n        call('HINCRBY', 'group:' .. parent, 'seen', "
          "call('HGET', 'job:' .. id, 'attempt') == '1' and 1 or 2)"),
         ("common/store/lua/lib/tiles.lua", "call('HLEN', 'sealed:' .. parent), tonumber(g[1])",
          "math.min(tonumber(g[1]), tonumber(call('HGET', 'group:' .. parent, 'seen') or 0)), tonumber(g[1])"))),
}


def run(*words, **env):
    """Runs a program to its end, with stderr merged into stdout."""
    return subprocess.run(words, env={**os.environ, **env}, check=False, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True)


def chaos(build, folder, *options):
    return run(sys.executable, CHAOS, *options, MILLRACE_BUILD=str(build), TMPDIR=str(folder))


def findings(ended):
    """The text of the file whose path the run has printed."""
    named = re.search(r"^findings: (.*)$", ended.stdout, re.MULTILINE)
    return Path(named[1]).read_text(encoding="utf-8") if named else ""


def assert_no_problem(ended):
    assert ended.returncode == 0, ended.stdout[-20000:]
    assert re.search(r"^[1-9]\d* jobs, [1-9]\d* faults of \d+ kinds$", ended.stdout, re.MULTILINE), ended.stdout
    assert re.search(r"^\d+ jobs grew and completed, [1-9]", ended.stdout, re.MULTILINE), ended.stdout
    excused = re.findall(r"^excused: (\d+) x ", ended.stdout, re.MULTILINE)
    assert sum(map(int, excused)) == len(findings(ended).splitlines())
    assert not re.search(r"[0-9a-f]{8}-[0-9a-f]{4}-", ended.stdout), "ids belong into the file"


def test_the_fixed_seed_plans_the_main_faults():
    """Each new row of FAULTS changes all plans, and may need another seed. A deleted queue would add a minute."""
    faults = choose_faults(["root", "fuse"])
    first, second = ({each.fault for each in plan(Seed.read(FIXED_SEED), burst, faults)} for burst in (0, 1))
    assert first >= {"power-cut", "host-dies", "kept-process-killed", "joiner-drained", "joiner-cancelled",
                     "cache-cleaned"}
    assert first | second >= {"broker-memory-alarm", "broker-disk-alarm", "blob-folder-hangs"}
    assert "queue-deleted" not in first | second


def test_a_job_that_the_gateway_does_not_know_is_gone(fleet):
    """The planted bug that loses jobs may be found by their count alone."""
    check = Check(SimpleNamespace(urls=[fleet.start_gateway().url]), Ledger(), random.Random(0), None, 10)
    with contextlib.closing(check.client):
        assert check._verdict(Job(fleet.submit_hash(b"x"), "hash"))[0] == "stuck: pending"
        assert check._verdict(Job("00000000-0000-7000-8000-000000000000", "hash"))[0] == "gone"


@cuts_power
def test_a_power_cut_ends_a_pid_namespace_whose_processes_chaos_has_adopted():
    """Like the fork of a preloaded Python, the second sleep is in the namespace and its parent is not."""
    ended = run(sys.executable, "-c", """if True:
        import subprocess
        from harness import eventually
        from fleet.process import adopt_orphans, children_of
        from power import Disk
        adopt_orphans()
        parent = subprocess.Popen(["unshare", "--pid", "sh", "-c", "sleep 600 & sleep 600 & wait"])
        eventually(lambda: len(children_of(parent.pid)) == 2)
        with Disk(16) as disk:
            disk.cut(parent.pid)
        print(parent.wait())""", PYTHONPATH=os.pathsep.join(sys.path))
    assert ended.stdout == "-9\n"


def test_two_minutes_with_a_fixed_seed_find_no_problem(tmp_path):
    ended = chaos(BUILD, tmp_path, "--minutes", "2", "--seed", FIXED_SEED)
    assert_no_problem(ended)
    assert "\n| host-dies |" in ended.stdout and ("\n| power-cut |" in ended.stdout) == CAN_CUT


@pytest.mark.part("long")
def test_a_minute_with_losses_of_data_finds_only_what_they_excuse(tmp_path):
    ended = chaos(BUILD, tmp_path, "--minutes", "1", "--seed", FIXED_SEED, "--data-loss",
                  "--faults", "emptied,replay-cut,truncated,worker-ended,gateway-ended,link-cut")
    assert_no_problem(ended)
    assert "\n| store-" in ended.stdout


@pytest.mark.part("long")
def test_two_minutes_with_a_random_seed_find_no_problem(tmp_path, capsys):
    seed = os.environ.get("MILLRACE_TEST_SEED") or str(random.SystemRandom().randrange(10**9))
    with capsys.disabled():
        print(f"\nchaos: MILLRACE_TEST_SEED={seed} repeats this run", file=sys.stderr)
    assert_no_problem(chaos(BUILD, tmp_path, "--minutes", "2", "--seed", seed))


@pytest.mark.part("long")
def test_a_queue_that_was_declared_just_before_the_kill_has_a_leader_after_the_restart(tmp_path):
    with contextlib.closing(Brokers(str(tmp_path), str(tmp_path), 1)) as brokers:
        node, address = brokers.nodes[0], pika.ConnectionParameters("127.0.0.1", brokers.port)
        with node.crashing_before_it_saves_names(), pika.BlockingConnection(address) as connection:
            connection.channel().queue_declare("new", durable=True, arguments={"x-queue-type": "quorum"})
        brokers.restart(node)
        with pika.BlockingConnection(address) as connection:
            assert connection.channel().basic_get("new") == (None, None, None)


# ---- with Sentinel ------------------------------------------------------------------------


@pytest.mark.part("long")
def test_two_minutes_with_sentinel_find_no_problem(tmp_path):
    if reason := network.why_not_here():
        pytest.skip(f"no network namespaces here: {reason}")
    ended = chaos(BUILD, tmp_path, "--minutes", "2", "--seed", FIXED_SEED, "--sentinel")
    assert_no_problem(ended)
    assert "\n| redis-" in ended.stdout


def test_a_failover_excuses_only_the_writes_of_a_program_that_died_before_its_replay(tmp_path):
    def log(name, event, **fields):
        with open(tmp_path / name, "a", encoding="ascii") as file:
            print(json.dumps({"event": event, **fields}), file=file)

    def excused(verdict):
        return {job for job in ("replicated", "dies", "replays", "lives") for what, fault, explains in EXCUSES
                if (what, fault) == (verdict, failover.fault) and explains(failover, Job(job, "hash"), [])}

    workers = "dies", "replays", "lives"
    for name in *workers, "gateway":
        log(name, "job-completed", job_id="replicated")
    failover = Failover("old", tmp_path.iterdir())
    for name in workers:
        log(name, "job-completed", job_id=name)
    log("replays", "store-up", ip="new")
    failover.record_death("worker", tmp_path / "replays")
    assert not failover.dead

    log("dies", "store-up", ip="old")
    failover.record_death("worker", tmp_path / "dies")
    assert excused("failed: message-lost") == {"dies"} and not excused("gone") and not excused("handed out twice")
    failover.record_death("gateway", tmp_path / "gateway")
    assert excused("gone") == {"dies"}


# ---- with buckets -------------------------------------------------------------------------


@pytest.mark.part("long")
def test_two_minutes_with_buckets_find_no_problem(tmp_path):
    if reason := bucket_server.Garage.why_not_here():
        pytest.skip(reason)
    assert_no_problem(chaos(BUILD, tmp_path, "--minutes", "2", "--seed", FIXED_SEED, "--buckets"))


def test_the_checks_of_buckets_find_foreign_objects_and_open_uploads(garage, monkeypatch):
    monkeypatch.setattr(bucket_server, "ABORT_SECONDS", 0)
    buckets = bucket_server.Buckets(garage)
    job = Job("id", "run", lambda data: data.startswith(b"attempt"), output="out/a")
    assert buckets.verdict(job, {}) == "no output object"
    etag = garage.put(buckets.data, job.output, b"attempt 2")
    record = {"written": {"object": buckets.address(job.output), "size": 9, "etag": etag}}
    assert buckets.verdict(job, record) == "" and buckets.leftovers("", False) == []

    garage.put(buckets.data, job.output, b"attempt 1")
    garage.call("create_multipart_upload", Bucket=buckets.blobs, Key="open")
    assert buckets.verdict(job, record) == "object of another attempt"
    assert [(finding.what, finding.detail) for finding in buckets.leftovers("", False)] == [
        ("a multipart upload is left", f"{buckets.blobs}/open"), ("object replaced after its job ended", job.output)]
    garage.put(buckets.data, job.output, b"garbage")
    assert buckets.verdict(job, record) == "wrong result"

    uploads = [garage.call("create_multipart_upload", Bucket=buckets.data, Key=key) for key in ("a", "b")]
    garage.call("upload_part", Bucket=buckets.data, Key="b", UploadId=uploads[1]["UploadId"], PartNumber=1, Body=b"1")
    assert {finding.detail: finding.excuse for finding in buckets.leftovers("", gateway_died=True)} == {
        f"{buckets.data}/a": "gateway-killed", f"{buckets.data}/b": ""}


# ---- planted bugs -------------------------------------------------------------------------


def changed(source, bug):
    """Returns path -> new text for the files under `source` that the bug changes."""
    texts = {}
    for name, old, new in bug.changes:
        path = Path(source, name)
        text = texts.get(path) or path.read_text(encoding="utf-8")
        assert text.count(old) == 1, f"{name} has changed: {old!r} must occur exactly once; update BUGS"
        texts[path] = text.replace(old, new)
    return texts


@pytest.mark.parametrize("name", BUGS)
def test_each_planted_bug_still_applies_to_the_sources(name):
    assert changed(REPOSITORY, BUGS[name])


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    """A copy of the sources with a configured build folder. Each bug recompiles only what it and the last one touch."""
    source = tmp_path_factory.mktemp("planted") / "source"
    shutil.copytree(REPOSITORY, source, ignore=shutil.ignore_patterns("build", ".git"), symlinks=True)
    ended = run("cmake", "-G", "Ninja", "-S", source, "-B", source / "build", "-DCMAKE_BUILD_TYPE=Debug")
    assert ended.returncode == 0, ended.stdout[-4000:]
    for name in UNCHANGED:
        (source / "build" / name).symlink_to(Path(BUILD, name))
    return source


@contextlib.contextmanager
def planted(source, bug):
    """The build folder of the copy, whose gateway and worker have the bug."""
    texts = changed(source, bug)
    originals = {path: path.read_text(encoding="utf-8") for path in texts}
    try:
        for path, text in texts.items():
            path.write_text(text, encoding="utf-8")
        ended = run("cmake", "--build", source / "build", "--target", "chaos-api", "chaos-worker")
        assert ended.returncode == 0, ended.stdout[-4000:]
        yield source / "build"
    finally:
        for path, text in originals.items():
            path.write_text(text, encoding="utf-8")


@pytest.mark.part("long")
@pytest.mark.timeout(3600)  # the first one compiles the gateway and the worker
@pytest.mark.parametrize("name", BUGS)
def test_a_planted_bug_is_found_by_the_problem_that_it_causes(name, copy, tmp_path):
    """A run ends with the first burst that has a problem, usually one of the first three."""
    bug = BUGS[name]
    with planted(copy, bug) as build:
        ended = chaos(build, tmp_path, "--minutes", "10", "--seed", PLANTED_SEED, "--faults", bug.faults,
                      "--loads", bug.loads)
    print(ended.stdout[-20000:])
    assert ended.returncode == 1 and "\nagain: ./run chaos" in ended.stdout
    assert re.search(rf"^\d+\tproblem\t{bug.problem}", findings(ended), re.MULTILINE), findings(ended)[:4000]
    if "\tstuck: " in findings(ended):
        assert re.search(r"^    millrace\.\S+ \d+ \d+ [1-9]\d* running$", ended.stdout, re.MULTILINE)
