# SPDX-License-Identifier: Apache-2.0
"""The current programs continue a released version's scenarios (user_steps.py and delivery_steps.py)."""

import hashlib
import json
import os
import shutil
from pathlib import Path

import pytest

import collected
import delivery_steps
import pool_fleet
import recording
import user_steps
import stored
import versions
from harness import REPOSITORY, eventually
from lost_jobs import hurry
from queue_tools import audit, dead, purge
from receiver import Receiver

RERUN = """
import os, millrace

def fit(seed):
    import pear
    return f"{seed} {pear.NAME} {os.environ['UNIT']}"

fits = millrace.Executor(variables={"UNIT": "t"}).attach("fits")
print([(*call.arguments, type(call.exception()).__name__) for call in fits.failures()])
print([getattr(result, "text", result) for result in fits.rerun(fit)])
"""
ATTACH = """
import millrace, os

with millrace.Executor(collect="out") as fleet:
    try:
        list(fleet.attach("calls"))
    except FileExistsError:
        os.remove("out/python-3")
    print(*fleet.attach("calls"))
"""
READ_CALLS = delivery_steps.EXECUTOR + """
def outcome(call):
    try:
        value = call.result(timeout=300)
    except Exception as error:
        value = type(error).__name__
    return call.refresh().state, value, call.error

print(json.dumps({name: outcome(fleet.call(id)) for name, id in json.loads(sys.argv[1]).items()}))
"""
REPEAT_CALLS = delivery_steps.EXECUTOR + """
for key, *arguments in ("returned", 6, 2), ("raised", 1, 0), ("will return", 10, 2):
    print(fleet.options(idempotency_key=key).spawn(tasks.divide, *arguments).id)
"""


def since(number):
    """For each version that has the scenario. Only the last release is in `core`."""
    *earlier, last = (one for one in versions.versions() if one.is_since(number))
    return pytest.mark.parametrize("version", [*(pytest.param(one, marks=pytest.mark.not_core) for one in earlier),
                                               last], ids=lambda version: f"v{version.name}")


def read(version, *names):
    return recording.read_json(os.path.join(version.folder, *names))


@pytest.fixture
def user(make_fleet, standing_servers, version, tmp_path):
    standing_servers.empty()
    fleet = make_fleet(standing_servers, MILLRACE_INLINE_MAX=read(version, "about.json")["inline_max"],
                       **stored.settings(version.folder))
    return user_steps.User(fleet, tmp_path, REPOSITORY)


def assert_same_answers(fleet, version, scenario, apart_from=()):
    eventually(lambda: not fleet.servers.store().hexists("run_id", "step"), 60, what="the end of the migration")
    old = {path: answer for path, answer in read(version, scenario, "answers.json").items() if path not in apart_from}
    new = stored.answers(fleet, os.path.join(version.folder, scenario))
    assert not list(stored.differences(old, new))


def need_recorded_python(about):
    if about["abi"] != user_steps.ABI:
        pytest.skip(f"the recorded pickles and packages need {about['abi']}, and this Python is {user_steps.ABI}")


def load(fleet, version, scenario):
    recording.load(fleet.servers, fleet.blob_dir, os.path.join(version.folder, scenario))


@since(3)
def test_an_unfinished_sweep_continues_and_is_retried_with_a_new_program(user, version):
    fleet = user.fleet
    load(fleet, version, "sweep")
    stored.start_gateways(fleet, version.folder)
    assert_same_answers(fleet, version, "sweep")
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    eventually(lambda: fleet.call("GET", "/groups/fits").json()["jobs"]["completed"] == 3, 60)
    (user.folder / "fit.sh").write_text("printf 'fixed '\n" + user_steps.FIT)
    user.millrace("retry", "fits", "--with", "fit.sh")
    assert user.millrace("results", "fits", "--wait", "--csv").splitlines() == [
        "seed,state,output,error", "007,completed,007 kg,", "bad,completed,fixed bad kg,",
        "endless,completed,fixed endless kg,", "two words,completed,two words kg,", "{out},completed,{out} kg,"]
    fleet.assert_adds_up()


@since(3)
def test_the_gateway_answers_as_the_version_did_about_a_named_map_and_packages(user, version):
    load(user.fleet, version, "python")
    stored.start_gateways(user.fleet, version.folder)
    assert_same_answers(user.fleet, version, "python")


@since(3)
def test_a_pending_job_and_the_rerun_of_a_named_map_get_the_stored_packages(user, version):
    about = read(version, "python", "about.json")
    need_recorded_python(about)
    load(user.fleet, version, "python")
    stored.start_gateways(user.fleet, version.folder)
    user.fleet.start_worker(MILLRACE_KINDS="run")
    assert user.millrace("result", "--wait", about["pending"]) == "pear g"
    assert user.python("-c", RERUN).splitlines() == [
        "[(3, 'ZeroDivisionError'), (4, 'JobFailed'), (5, 'JobFailed')]",
        "['2 pear kg', '3 pear kg', '6 pear kg', '3 pear t', '4 pear t', '5 pear t']"]
    user.fleet.assert_adds_up()


@since(3)
def test_jobs_with_objects_and_blobs_in_a_bucket_complete(garage, user, version):
    fleet, pending = user.fleet, read(version, "bucket", "about.json")["pending"]
    load(fleet, version, "bucket")
    recording.load_bucket(garage, user_steps.BUCKET, read(version, "bucket", "bucket.json"))
    programs = user_steps.start_bucket_gateways(user, garage, version.folder)
    assert_same_answers(fleet, version, "bucket")
    programs.start_worker(MILLRACE_KINDS="command,run", MILLRACE_GATEWAY_URL=fleet.gateways[0].url)
    user.millrace("wait", *pending.values())
    assert garage.get(user_steps.BUCKET, "data/late") == b"AN OBJECT\n"
    assert fleet.result(pending["blobs"]).content == user_steps.LARGE.upper()
    fleet.assert_adds_up()


@since(4)
def test_jobs_stay_in_their_pools_and_grow_from_the_size_that_they_had_reached(user, version):
    fleet, about = user.fleet, read(version, "pools", "about.json")
    pool_fleet.purge_pools(fleet.servers)
    load(fleet, version, "pools")
    stored.start_gateways(fleet, version.folder, MILLRACE_POOLS=about["pools"])
    assert_same_answers(fleet, version, "pools")
    for pool in "large", "arm":
        pool_fleet.start_worker(fleet, pool)
    for name, pool, mib in ("growing", "large", 1024), ("by size", "large", 600), ("by name", "arm", 64):
        job = about["named"][name]
        assert (pool_fleet.completed_in(fleet, job), fleet.result(job).text) == (pool, f"{mib}\n")
    assert fleet.job(about["named"]["growing"])["grown_from"] == [128 << 20, 256 << 20, 512 << 20]
    assert fleet.call("GET", "/audit").json()["ok"]
    fleet.assert_adds_up()


@since(4)
def test_a_pending_run_gets_all_stored_data(user, version):
    load(user.fleet, version, "data")
    stored.start_gateways(user.fleet, version.folder)
    assert_same_answers(user.fleet, version, "data")
    user.fleet.start_worker(MILLRACE_KINDS="run")
    for name in "early", "late":
        user.millrace("results", name, "--wait", "--collect", "out")
    line = hashlib.sha256("".join(user_steps.DATA.values()).encode()).hexdigest() + "  -\n"
    assert collected.texts(user.folder) == {"early": line, "late": line}
    user.fleet.assert_adds_up()


def load_files(user, version, edited):
    """Returns the local files, of which the user has edited one."""
    load(user.fleet, version, "files")
    stored.start_gateways(user.fleet, version.folder)
    collected.load(user.folder, read(version, "files", "about.json")["collected"])
    (user.folder / "out" / edited).write_text("edited")
    return collected.texts(user.folder)


@since(4)
def test_the_files_of_a_sweep_open_and_replace_none_of_another_command_line(user, version):
    before = load_files(user, version, edited="c-3")
    assert_same_answers(user.fleet, version, "files")
    printed = user.millrace("results", "runs", "--collect", "out", status=1)
    assert printed == "wrote c-3\nwrote c-1\nwrote python-1\nwrote new"
    written = dict.fromkeys(["c-3.run-1", "c-1.run-2", "python-1.run-3", "new"], "second")
    assert collected.texts(user.folder) == before | written


@since(4)
def test_the_files_of_a_named_map_replace_what_either_client_had_collected_but_no_edit(user, version):
    need_recorded_python(read(version, "files", "about.json"))
    before = load_files(user, version, edited="python-3")
    assert user.python("-c", ATTACH) == "6 6 6 6"
    written = dict.fromkeys(["python-3", "python-3.run-1", "python-2", "c-2", "new"], "second")
    assert collected.texts(user.folder) == before | written


@since(5)
@pytest.mark.parametrize("are_lost", [True, pytest.param(False, marks=pytest.mark.not_core)], ids=["lost", "kept"])
def test_jobs_run_from_their_spare_copies_and_leave_none_behind(user, version, are_lost):
    fleet, inputs = user.fleet, read(version, "spares", "about.json")["inputs"]
    load(fleet, version, "spares")
    if are_lost:
        purge(fleet.servers, "hash")
    stored.start_gateways(fleet, version.folder)
    assert_same_answers(fleet, version, "spares")
    assert audit(fleet)["without_copy"] == 0
    if are_lost:
        hurry(fleet, lambda: {line["job_id"] for line in fleet.events("message-lost")} == set(inputs))
    fleet.start_worker(MILLRACE_KINDS="hash", MILLRACE_INLINE_MAX=user_steps.INLINE_MAX_OF_SPARES)
    for job, text in inputs.items():
        assert fleet.wait_end(job)["state"] == "completed"
        assert fleet.result(job).json()["value"] == hashlib.sha512(text.encode()).hexdigest()
    eventually(lambda: not fleet.servers.store().keys("work:spares*") and not list(Path(fleet.blob_dir).glob("??/*")),
               30, every=0.3)
    fleet.assert_adds_up()


@since(5)
def test_unfetched_results_keep_their_time_and_failed_runs_can_be_retried(user, version):
    fleet, about = user.fleet, read(version, "unfetched", "about.json")
    load(fleet, version, "unfetched")
    stored.start_gateways(fleet, version.folder, **user_steps.UNFETCHED)
    assert_same_answers(fleet, version, "unfetched")
    fleet.start_worker(MILLRACE_KINDS="run")
    rows = [f"{value} {row + 1}" for value, count in user_steps.ROWS.items() for row in range(count)]
    for name, single in about["singles"].items():
        user.millrace("retry", name, "--set", "BAD=none")
        assert user.millrace("results", name, "--wait").splitlines() == rows
        assert fleet.result(single).text == name.upper()
    completed = stored.listed(fleet, "&state=completed")["jobs"]
    assert [round(fleet.servers.store().ttl(f"job:{job['id']}") / 86400) for job in completed] == [30] * 8
    fleet.assert_adds_up()


@since(5)
def test_only_what_is_past_its_regular_time_is_deleted_for_space(user, version):
    """The limit is for the inputs of failed jobs."""
    def failed(name):
        return stored.listed(fleet, f"&group={name}&state=failed")["jobs"]

    fleet = user.fleet
    load(fleet, version, "unfetched")
    stored.start_gateways(fleet, version.folder, **user_steps.UNFETCHED, MILLRACE_KEPT_MAX=1)
    eventually(lambda: fleet.call("GET", "/groups/old").json().get("evicted") == 1, 60, every=0.3)
    assert (len(failed("old")), len(failed("new"))) == (0, 1)
    assert len(stored.listed(fleet, "&state=completed")["jobs"]) == 6
    assert audit(fleet)["ok"]


def assert_results(fleet, about):
    for job, text in about["results"].items():
        eventually(lambda job=job: fleet.job(job), 120, every=0.2)  # some get their records from a worker
        assert fleet.wait_end(job, 120)["state"] == "completed"
        assert fleet.result(job).text == text


def assert_nothing_is_left(fleet):
    eventually(lambda: not sum(fleet.assert_adds_up()[state] for state in ("pending", "in-progress", "retrying")), 60)
    assert audit(fleet)["ok"]


@since(6)
def test_large_bundles_complete_and_dead_messages_are_replayed(user, version):
    fleet, about = user.fleet, read(version, "bundles", "about.json")
    load(fleet, version, "bundles")
    stored.start_gateways(fleet, version.folder, **delivery_steps.LARGE_BUNDLES)
    assert_same_answers(fleet, version, "bundles")
    assert fleet.call("DELETE", f"/jobs/{about['named']['busy']}").ok
    replays = [fleet.call("POST", f"/dead/{message['id']}/replay") for message in dead(fleet)["dead"]]
    assert sorted(answer.status_code for answer in replays) == [202, 202, 409]
    fleet.start_worker(MILLRACE_KINDS="hash,command", **delivery_steps.LARGE_BUNDLES)
    assert_results(fleet, about)
    assert fleet.call("GET", "/groups/large").json()["jobs"]["completed"] == len(delivery_steps.SIZES)
    assert dead(fleet)["count"] == 1
    assert_nothing_is_left(fleet)


@since(6)
def test_long_jobs_whose_messages_have_moved_continue_from_their_checkpoints(user, version):
    fleet, about = user.fleet, read(version, "long", "about.json")
    load(fleet, version, "long")
    stored.start_gateways(fleet, version.folder)
    assert_same_answers(fleet, version, "long")
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    assert_results(fleet, about)
    for record in map(fleet.job, about["named"].values()):
        assert record["attempt"] == 2 and "resumed_from" in record, record
    assert_nothing_is_left(fleet)


@since(6)
def test_jobs_start_when_their_waits_end_and_cancelled_ones_never(user, version):
    fleet, about = user.fleet, read(version, "waits", "about.json")
    named = about["named"]
    load(fleet, version, "waits")
    stored.start_gateways(fleet, version.folder)
    # One job is only a message in millrace.due, and gets its record when a gateway has read that.
    recorded = read(version, "waits", "answers.json")["/jobs?limit=1000"]["jobs"]
    eventually(lambda: len(stored.listed(fleet)["jobs"]) >= len(recorded), 60)
    # The text of this 404 tells whether Redis was restarted, and the recorder had not done that.
    assert_same_answers(fleet, version, "waits", apart_from=[f"/jobs/{named['deleted']}/result"])
    recording.end_delays(fleet.servers, os.path.join(version.folder, "waits"))  # too early for some: they wait again
    fleet.start_worker(MILLRACE_SLOTS=2)
    assert fleet.wait_end(named["retrying"], 120)["attempt"] == 2
    fleet.wait_end(named["delayed"], 120)
    waiting = ("retrying later", "far", "after far")
    assert [fleet.job(named[name])["state"] for name in waiting] == ["retrying", "pending", "pending"]
    for name in waiting[:2]:
        assert fleet.call("DELETE", f"/jobs/{named[name]}").ok
    assert fleet.wait_end(named["after far"], 120)["error"]["code"] == "after-failed"
    assert_results(fleet, about)
    assert (fleet.job(named["deleted"]), fleet.job(named["cancelled"])["state"]) == (None, "cancelled")
    assert_nothing_is_left(fleet)


@since(6)
@pytest.mark.not_core
def test_a_callback_that_was_refused_is_sent_again(user, version):
    fleet, folder = user.fleet, shutil.copytree(Path(version.folder, "waits"), user.folder / "waits")
    with Receiver() as receiver:
        recording.replace_text(folder, delivery_steps.RECEIVER, receiver.url)
        recording.load(fleet.servers, fleet.blob_dir, folder)
        stored.start_gateways(fleet, version.folder, **delivery_steps.CALLBACKS)
        _, body = eventually(lambda: receiver.requests, 60)[0]
    record = json.loads(body)
    assert (record["id"], record["state"]) == (read(version, "waits", "about.json")["named"]["called"], "completed")


@since(6)
@pytest.mark.not_core
def test_the_gateway_answers_as_the_version_did_about_spawned_calls(user, version):
    load(user.fleet, version, "calls")
    stored.start_gateways(user.fleet, version.folder)
    assert_same_answers(user.fleet, version, "calls")


@since(6)
def test_spawned_calls_keep_their_values_exceptions_and_keys_and_waiting_ones_run(user, version):
    about = read(version, "calls", "about.json")
    need_recorded_python(about)
    load(user.fleet, version, "calls")
    stored.start_gateways(user.fleet, version.folder)
    (user.folder / "tasks.py").write_text(delivery_steps.TASKS)
    repeated = [about["named"][name] for name in ("returned", "raised", "will return")]
    assert user.python("-c", REPEAT_CALLS).split() == repeated
    user.fleet.start_worker(MILLRACE_KINDS="run")
    outcomes = json.loads(user.python("-c", READ_CALLS, json.dumps(about["named"])))
    assert {name: (state, value) for name, (state, value, _) in outcomes.items()} == {
        "returned": ("completed", 3), "after raised": ("completed", 4), "will return": ("completed", 5),
        "waiting": ("completed", 6), "raised": ("failed", "ZeroDivisionError"),
        "raised and read": ("failed", "ZeroDivisionError"), "own exception": ("failed", "Declined"),
        "will raise": ("failed", "Declined"), "no file": ("failed", "FileNotFoundError"),
        "no variable": ("failed", "KeyError"), "crashed": ("failed", "JobFailed"),
        "cancelled": ("cancelled", "JobCancelled")}
    *_, cause = outcomes["own exception"]
    assert "Declined: 4242" in cause and "not-for-the-log" not in cause
    assert_nothing_is_left(user.fleet)
