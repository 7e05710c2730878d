# SPDX-License-Identifier: Apache-2.0
"""The current programs continue a released version's sweep, named map and jobs in a bucket (user_steps.py)."""

import os

import pytest

import recording
import user_steps
import stored
import versions
from harness import REPOSITORY, eventually

pytestmark = pytest.mark.parametrize("version", [one for one in versions.versions() if one.is_since(3)],
                                     ids=lambda version: f"v{version.name}")

RERUN = """
import os, millrace

def fit(seed):
    import pear
    return f"{seed} {pear.NAME} {os.environ['UNIT']}"

fits = millrace.Executor(variables={"UNIT": "t"}).attach("fits")
print([(*call.arguments, type(call.exception()).__name__) for call in fits.failures()])
print([getattr(result, "text", result) for result in fits.rerun(fit)])
"""


def read(version, *names):
    return recording.read_json(os.path.join(version.folder, *names))


@pytest.fixture
def user(make_fleet, standing_servers, version, tmp_path):
    standing_servers.empty()
    fleet = make_fleet(standing_servers, MILLRACE_INLINE_MAX=read(version, "about.json")["inline_max"],
                       **stored.settings(version.folder))
    return user_steps.User(fleet, tmp_path, REPOSITORY)


def assert_same_answers(fleet, version, scenario):
    new = stored.answers(fleet, os.path.join(version.folder, scenario))
    assert not list(stored.differences(read(version, scenario, "answers.json"), new))


def load(fleet, version, scenario):
    recording.load(fleet.servers, fleet.blob_dir, os.path.join(version.folder, scenario))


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


def test_the_gateway_answers_as_the_version_did_about_a_named_map_and_packages(user, version):
    load(user.fleet, version, "python")
    stored.start_gateways(user.fleet, version.folder)
    assert_same_answers(user.fleet, version, "python")


def test_a_pending_job_and_the_rerun_of_a_named_map_get_the_stored_packages(user, version):
    about = read(version, "python", "about.json")
    if about["abi"] != user_steps.ABI:
        pytest.skip(f"the recorded pickles and packages need {about['abi']}, and this Python is {user_steps.ABI}")
    load(user.fleet, version, "python")
    stored.start_gateways(user.fleet, version.folder)
    user.fleet.start_worker(MILLRACE_KINDS="run")
    assert user.millrace("result", "--wait", about["pending"]) == "pear g"
    assert user.python("-c", RERUN).splitlines() == [
        "[(3, 'ZeroDivisionError'), (4, 'JobFailed'), (5, 'JobFailed')]",
        "['2 pear kg', '3 pear kg', '6 pear kg', '3 pear t', '4 pear t', '5 pear t']"]
    user.fleet.assert_adds_up()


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
