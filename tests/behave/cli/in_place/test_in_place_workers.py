# SPDX-License-Identifier: Apache-2.0
"""Which worker runs a job in place, and when it may start again (docs/internals/in-place.md)."""

import re
import sys

import pytest

import lacking
from harness import eventually, refused
from in_place import OTHER, OWNER, Shell, start_gateway, start_willing

# The first attempt runs until it is killed or the file `go` appears. It fails if another attempt has the lock.
ALONE = """exec 9> lock; flock -n 9 || exit 1
echo $MILLRACE_ATTEMPT >> starts
while [ $MILLRACE_ATTEMPT = 1 -a ! -e go ]; do sleep 0.1; done"""
# The same, but it outlasts SIGTERM. Its make is in another session, and its trap prints more than a pipe holds.
STUBBORN = """exec 9> lock; flock -n 9 || exit 1
echo $MILLRACE_ATTEMPT >> starts
[ $MILLRACE_ATTEMPT = 1 ] || exit 0
trap 'printf %200000s && echo TERM >> trapped' TERM
setsid make -f - <<< 'half:; echo a > half; sleep 600' &
while :; do sleep 600; done"""


@pytest.fixture
def fleet(servers, make_fleet, tmp_path):
    fleet = start_gateway(servers, make_fleet, tmp_path, MILLRACE_LEASE_SECONDS=3, MILLRACE_GRACE_SECONDS=0)
    yield fleet
    assert not fleet.events("store-script-failed")


@pytest.fixture
def sh(fleet, tmp_path):
    return Shell(fleet, tmp_path / "study")


def start_run(sh):
    job = sh.detach(ALONE)
    eventually(lambda: sh.words("starts"), 60)
    return job


def assert_completes(sh, job, starts):
    for verb in "results --wait", "status":
        said = sh(f"millrace {verb} {job['group']}").stderr
        assert sh.words("starts") == starts
        assert ("more than once" in said and "only" in said) == (len(starts) > 1), said


def test_without_a_willing_worker_the_client_says_so_and_the_job_waits(sh, fleet):
    fleet.start_worker()
    for words in "-- touch ::: go", "--param cores={1} -- true {1} ::: 1":
        assert "no live worker runs jobs in place" in sh(f"millrace sweep -d --in-place {words}").stderr
    job = sh.detach(ALONE)
    sh.await_why(job, "lacks the flag --in-place")
    assert sh("millrace run -- echo others run").stdout == "others run\n"
    start_willing(fleet, MILLRACE_SLOTS=2)
    assert_completes(sh, job, ["1"])


@pytest.mark.not_core
@pytest.mark.parametrize(("settings", "text"), [({"MILLRACE_IN_PLACE_OWNER": "bob"}, "MILLRACE_IN_PLACE_OWNER"),
                                                ({"MILLRACE_IN_PLACE_DIR": "/nonexistent"}, "private file")])
def test_a_worker_of_another_owner_or_home_leaves_the_job(sh, fleet, settings, text):
    start_willing(fleet, **settings)
    job = sh.detach(f"touch go; {ALONE}")
    sh.await_why(job, text)
    start_willing(fleet)
    assert_completes(sh, job, ["1"])


@pytest.mark.not_core
def test_a_sweep_says_once_which_worker_takes_none_of_its_runs(sh, fleet):
    start_willing(fleet, MILLRACE_SLOTS=1)
    start_willing(fleet, MILLRACE_IN_PLACE_DIR="/nonexistent")
    (sh.folder / "job.sh").write_text("until [ -e go ]; do sleep 0.1; done")
    sh("""millrace sweep --in-place --name idle -- bash job.sh ::: 1 2 3 4 2> said &
          until grep -q lacks said && millrace status idle 2> status && grep -q lacks status; do sleep 0.1; done
          touch go; wait $!""")
    said, status = ((sh.folder / name).read_text() for name in ("said", "status"))
    sentence = r"ob [0-9a-f-]{36} waits for a free slot of a worker that fits: \S+ lacks the job's private file"
    assert len(re.findall(sentence, said)) == 1 and "MILLRACE_IN_PLACE_DIR" in said
    assert re.search(sentence, status) and "It waits" not in status


@pytest.mark.not_core
@pytest.mark.parametrize(("change", "text", "repair"), [
    ("cd ..; mv study real; cp -a real study", "is another folder", "cd ..; rm -r study; mv real study"),
    ("chmod 640 ../state/*/*/*/voucher", "mode 0600", "chmod 600 ../state/*/*/*/voucher")], ids=["folder", "mode"])
def test_a_job_waits_until_its_folder_and_file_are_right(sh, change, text, repair):
    job = sh.detach(f"touch go; {ALONE}")
    sh(change)
    start_willing(sh.fleet)
    sh.await_why(job, text)
    sh(repair)
    assert_completes(sh, job, ["1"])


@pytest.mark.not_core
def test_a_host_without_a_sandbox_runs_only_jobs_in_place(sh, fleet):
    start_willing(fleet, within=[sys.executable, lacking.__file__, "namespaces,landlock"], MILLRACE_ONE_OWNER=0)
    sh.await_why({"id": sh("millrace submit -- echo a").stdout.strip()}, "lacks a sandbox")
    assert sh("millrace run --in-place -- echo b").stdout == "b\n"


@pytest.mark.not_core
def test_only_the_owner_replays_a_dead_message(sh, fleet):
    job = sh.detach(f"touch go; {ALONE}")
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        channel.basic_nack(eventually(lambda: channel.basic_get("millrace.run")[0]).delivery_tag, requeue=False)

    def replay(headers):
        eventually(lambda: fleet.call("GET", "/dead").json().get("dead"), 60)
        return fleet.call("POST", f"/dead/{job['id']}/replay", headers=headers)

    for headers in OTHER, {}:
        refused(replay(headers), 403, "not-allowed", "owner")
    assert replay(OWNER).status_code == 202
    start_willing(fleet)
    assert_completes(sh, job, ["1"])


@pytest.mark.not_core
def test_a_404_removes_the_private_file_only_for_the_same_fleet_and_key(sh, fleet):
    first, second = (sh.detach("true") for _ in range(2))
    sh(f"millrace cancel {first['id']} {second['id']}; millrace prune")
    store, gateway = fleet.servers.store(), fleet.gateways[0]
    store.delete(f"set:{first['group']}")  # as by its expiry
    sh("millrace --key two prune")
    assert len(sh.vouchers()) == 2
    sh("millrace prune")
    assert len(sh.vouchers()) == 1
    gateway.kill9()  # it would restore the groups
    store.flushall()  # as with another data folder
    gateway.start()
    gateway.wait_ready()
    eventually(lambda: fleet.call("GET", f"/groups/{second['group']}").status_code == 404, 60)
    sh("millrace prune")
    assert len(sh.vouchers()) == 1


@pytest.mark.not_core
def test_the_allocation_is_the_workers(sh, fleet):
    start_willing(fleet, SLURM_JOB_ID=2, SLURM_CPUS_PER_TASK=64, SLURM_ARRAY_TASK_ID=9)
    line = "SLURM_JOB_ID=1 SLURM_NTASKS=5 millrace run --in-place -- env | grep ^SLURM | sort"
    assert sh(line).stdout.split() == ["SLURM_CPUS_PER_TASK=1", "SLURM_JOB_ID=2"]


@pytest.mark.not_core
@pytest.mark.parametrize("gpus", ["2,3", ""])
def test_the_gpus_are_the_workers(sh, fleet, gpus):
    start_willing(fleet, CUDA_VISIBLE_DEVICES=gpus)
    assert sh("CUDA_VISIBLE_DEVICES=2 millrace run --in-place -- printenv CUDA_VISIBLE_DEVICES").stdout == f"{gpus}\n"


@pytest.mark.not_core(but=["kill9"])
@pytest.mark.parametrize("end", ["sigterm", "kill9"])
def test_a_job_starts_again_when_its_run_is_known_to_have_ended(sh, fleet, end):
    first = start_willing(fleet, MILLRACE_IN_PLACE_LEASE_SECONDS="1d")
    job = start_run(sh)
    start_willing(fleet)
    getattr(first, end)()
    assert_completes(sh, job, ["1", "2"])


@pytest.mark.not_core(but=["cancel"])
@pytest.mark.parametrize("end", ["cancel", "sigterm", "kill9", "sigstop"])
def test_a_run_may_clean_up_and_is_killed_before_the_next_starts(sh, fleet, end):
    first = start_willing(fleet, MILLRACE_SLOTS=1, MILLRACE_HEARTBEAT_SECONDS=2,
                          MILLRACE_IN_PLACE_LEASE_SECONDS=10 if end == "sigstop" else "1d")
    job = sh.detach(STUBBORN)
    eventually(lambda: sh.words("half"), 60)
    if end == "cancel":
        sh(f"millrace cancel {job['id']}; millrace run --in-place -- flock -n lock true")
    else:
        start_willing(fleet)
        getattr(first, end)()
        assert_completes(sh, job, ["1", "2"])
    assert (sh.words("half"), sh.words("trapped")) == ([], ["TERM"])


@pytest.mark.not_core
def test_why_names_the_cause_of_each_worker(sh, fleet):
    job = sh.detach("true")
    sh("cd ..; mv study real; mkdir study")
    fleet.start_worker()
    for settings in {}, {}, {"MILLRACE_IN_PLACE_DIR": "/nonexistent"}:
        start_willing(fleet, **settings)

    def names_each_once():
        says = fleet.call("GET", f"/jobs/{job['id']}/why").json()["says"]
        assert [says.count(text) for text in ("the flag", "another folder", "private file")] == [1, 1, 1], says
        return True
    eventually(names_each_once, 60, every=0.1)


@pytest.mark.not_core
def test_the_workers_hard_limits_cap_those_of_the_client(sh, fleet):
    start_willing(fleet, within=["prlimit", "--stack=8388608:16777216"])
    assert sh("ulimit -Ss hard; millrace run --in-place -- sh -c 'ulimit -s'").stdout == "16384\n"


@pytest.mark.not_core
def test_the_advice_for_a_cancelled_sweep_works(sh, fleet):
    assert "the 1 run of" in sh("millrace sweep --in-place -d --name one -- touch ::: a").stderr
    said = sh("millrace cancel --group one; millrace retry one").stderr
    assert "--with" not in said
    start_willing(fleet)
    sh(f"millrace retry one {said.partition('such as')[2].strip()}; millrace wait one; test -e a")


@pytest.mark.not_core
def test_a_replacement_waits_for_the_run_that_it_replaces(sh, fleet):
    first = start_willing(fleet)
    job = start_run(sh)
    start_willing(fleet)
    first.sigstop()
    sh(f"millrace cancel {job['id']}; millrace retry {job['group']} --param timeout=1h")
    sh.await_why({"id": fleet.job(job["id"])["replaced_by"]}, "may still run in place")
    first.sigcont()
    assert_completes(sh, job, ["1", "2"])


@pytest.mark.not_core
def test_the_job_of_a_stopped_worker_is_not_taken_over(sh, fleet):
    first = start_willing(fleet, MILLRACE_HEARTBEAT_SECONDS=2)
    job = start_run(sh)
    start_willing(fleet, MILLRACE_IN_PLACE_LEASE_SECONDS=5)  # that of the first counts
    first.sigstop()
    sh.await_why(job, "The run may still go on")
    assert "The run may still go on" in sh(f"millrace why {job['group']}").stdout
    store, key = fleet.servers.store(), f"job:{job['id']}"
    eventually(lambda: int(store.hget(key, "awaited-at") or 0) > int(store.hget(key, "lease")) + 6000, 120)
    first.sigcont()
    sh("touch go")
    assert_completes(sh, job, ["1"])


@pytest.mark.not_core
@pytest.mark.parametrize("successor", ["another", "the same"])
def test_the_guard_ends_a_run_only_when_its_lease_is_not_renewed(sh, fleet, successor):
    first = start_willing(fleet, MILLRACE_HEARTBEAT_SECONDS=2, MILLRACE_IN_PLACE_LEASE_SECONDS=10)
    job = start_run(sh)
    eventually(lambda: fleet.job(job["id"])["run_seconds"] > 12, 60, every=0.5)
    sh("flock -n lock true", 1)
    first.sigstop()
    sh("flock lock true")
    if successor == "another":
        eventually(lambda: list(fleet.state.rglob("ended-*")))[0].unlink()  # as after a power cut
        start_willing(fleet)
    else:
        first.sigcont()
    assert_completes(sh, job, ["1", "2"])


@pytest.mark.not_core
def test_a_restart_of_redis_ends_no_run(private_servers, make_fleet, tmp_path):
    sh = Shell(start_gateway(private_servers, make_fleet, tmp_path), tmp_path / "study")
    start_willing(sh.fleet, MILLRACE_SLOTS=2)
    job = start_run(sh)
    private_servers.redis.restart()
    sh("millrace run --in-place -- touch go")
    assert_completes(sh, job, ["1"])


@pytest.mark.not_core
def test_a_disk_fault_passes_on_only_a_job_that_has_not_started(sh, fleet, tmp_path):
    (tmp_path / "disk/tmp").mkdir(parents=True)
    start_willing(fleet, TMPDIR=tmp_path / "disk/tmp")
    (tmp_path / "disk").rename(tmp_path / "away")
    job = sh.detach("echo once >> starts; echo > /dev/full")
    sh.await_why(job, "lacks a working disk")
    (tmp_path / "away").rename(tmp_path / "disk")
    assert fleet.wait_end(job["id"])["state"] == "failed" and sh.words("starts") == ["once"]
