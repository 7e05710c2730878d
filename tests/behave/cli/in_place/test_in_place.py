# SPDX-License-Identifier: Apache-2.0
"""What a run in place gets, and who may start one (docs/guide/in-place.md)."""

import csv
import json
import os
import subprocess

import pytest

from cli import JOB, LOCAL, PROGRAM, REFUSED, USAGE, Client
from harness import refused, seconds_to_start
from in_place import OTHER, OWNER, Shell, start_gateway, start_willing


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("in-place"))
    start_willing(fleet, MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture
def sh(fleet, tmp_path):
    yield Shell(fleet, tmp_path / "my study")
    assert not fleet.events("store-script-failed")


def fail(sh):
    job = sh.detach("echo $MILLRACE_ATTEMPT >> starts; test -e fixed")
    assert sh.fleet.wait_end(job["id"])["state"] == "failed"
    return job


def test_a_run_has_the_folder_variables_functions_and_umask_of_its_client(sh):
    done = sh(r"""export ODD=$'a\n\xff'; umask 027
                  save() { printf %s "$ODD$SET$MILLRACE_API_KEY" > "$1"; }; export -f save
                  millrace sweep --in-place --set SET=b -- save ::: 'x y' '{out}'""")
    assert {(file.name, file.read_bytes(), file.stat().st_mode & 0o777) for file in sh.folder.iterdir()} == {
        (name, b"a\n\xffb", 0o640) for name in ("x y", "{out}")}
    assert done.stderr.endswith("2 of 2 done.\n")
    assert "millrace:" not in done.stderr
    assert not sh.vouchers()


@pytest.mark.not_core(but=["pipe"])
@pytest.mark.parametrize(("line", "output"), [
    pytest.param("echo abc | $RUN -- rev", "cba\n", id="pipe"),
    ("seq 500000 | $RUN -- wc -l", "500000\n"),
    ("echo abc > a; $RUN --file a -- cp {in} {out}", "abc\n"),
    ("$RUN -- python3 -c 'import socket; socket.create_server((\"127.0.0.1\", 0))'", ""),
    ("$RUN -- sh -c '(sleep 1; echo late) > a &'; cat a", "late\n"),
    ("$RUN -- sh -c 'ulimit -f'", "unlimited\n"),
    ("$RUN -- sh -c '(sleep 7; echo late > a) > /dev/null 2>&1 &' 2> said; cat a", "late\n"),
    ("ulimit -Ss 20000 -Sn 777; $RUN -- sh -c 'ulimit -s; ulimit -n'", "20000\n777\n"),
    ("echo 'a=(x \"$1\"); echo $0 ${a[1]}' > s; chmod +x s; $RUN -- ./s 'y z'", "./s y z\n"),
    ("echo 'int main(void) {}' | cc -fsanitize=address -xc -; $RUN -- ./a.out", ""),
    ("HOSTNAME=chosen $RUN -- printenv HOSTNAME", "chosen\n"),
    ("unset OMP_NUM_THREADS; $RUN --param cores=2 -- printenv OMP_NUM_THREADS", "2\n"),
    ("OMP_NUM_THREADS=7 $RUN -- printenv OMP_NUM_THREADS", "7\n")])
def test_a_single_run(sh, line, output):
    done = sh(f"RUN='millrace run --in-place'; {line}")
    assert (done.stdout, done.stderr) == (output, "")
    assert not sh.vouchers()


@pytest.mark.not_core
def test_the_time_for_variables_grows_in_proportion(sh):
    def seconds(count):
        env = {**sh.env, **{f"V{i}": "" for i in range(count)}}
        with subprocess.Popen([PROGRAM, "run", "--in-place", "--env", "refused", "--", "true"], env=env) as client:
            return sum(os.wait4(client.pid, 0)[2][:2])

    assert seconds(60000) < 12 * min(seconds(10000) for _ in range(3)) + 10 * seconds(0)


def test_an_array_has_the_variables_of_slurm(sh):
    (sh.folder / "job").write_text('cd "$SLURM_SUBMIT_DIR"; touch id-$SLURM_JOB_ID array-$SLURM_ARRAY_JOB_ID\n'
                                   '[ "$SLURM_JOBID" = "$SLURM_JOB_ID" ] || exit 1\n'
                                   "echo $# $SLURM_ARRAY_TASK_ID $SLURM_ARRAY_TASK_{COUNT,MIN,MAX,STEP} "
                                   "$SLURM_CPUS_PER_TASK")
    done = sh("millrace sweep --in-place --array 0-11:5 --param cores=2 -- bash -u job")
    assert done.stdout.splitlines() == [f"0 {task} 3 0 10 5 2" for task in (0, 5, 10)]
    assert [len(list(sh.folder.glob(pattern))) for pattern in ("id-*", "array-*")] == [3, 1]
    assert "millrace:" not in done.stderr


def test_variables_stay_in_a_private_file_until_no_retry_is_possible(sh, fleet):
    sh.env["PASSWORD"] = "correct-horse"
    job = fail(sh)
    sh("millrace prune")
    voucher, = sh.vouchers()
    assert (voucher.stat().st_mode & 0o777, b"correct-horse" in voucher.read_bytes()) == (0o600, True)
    store = fleet.servers.store()
    assert "correct-horse" not in str([store.get(f"in:{job['id']}"), store.hgetall(f"job:{job['id']}"), *fleet.logs()])
    assert sh(f"cp {voucher} .; millrace run --with . -- ls").stdout.split() == ["job.sh", "starts"]
    sh(f"touch fixed; millrace retry {job['group']}; millrace results {job['group']} --wait")
    assert sh.words("starts") == ["1", "2"]
    assert not sh.vouchers()


@pytest.mark.not_core
def test_forgetting_the_failed_jobs_removes_the_file(sh):
    sh(f"millrace forget --group {fail(sh)['group']}")
    assert not sh.vouchers()


@pytest.mark.not_core
def test_only_a_run_in_place_may_ask_for_core_files(sh):
    line = "bash -ec 'ulimit -c; ulimit -Sc hard; ulimit -c'"
    assert sh(f"millrace run --in-place -- {line}").stdout == "0\n" + sh("ulimit -Hc").stdout
    assert sh(f"millrace run -- {line}").stdout == "0\n0\n"


def test_other_jobs_keep_their_sandbox(sh):
    sh('millrace run --in-place -- touch a; millrace run --go-without -- cat "$PWD/a"', JOB)


@pytest.mark.parametrize("headers", [OTHER, {}], ids=["other key", "no key"])
def test_only_the_owner_starts_a_job(sh, fleet, headers):
    job = fail(sh)
    for path in ("/jobs/run?env=in+place&arg=true", f"/jobs/{job['id']}/retry", f"/jobs/retry?group={job['group']}",
                 f"/jobs/retry?job={job['id']}&timeout=5"):
        refused(fleet.call("POST", path, headers=headers), 403, "not-allowed", "owner")
    schedule = {"cron": "* * * * *", "job": {"kind": "run", "params": {"env": "in place", "arg": ["true"]}}}
    refused(fleet.call("POST", "/schedules", json=schedule, headers=headers), 403, "not-allowed")
    said = sh("millrace --key two sweep --in-place -- true ::: 1", REFUSED).stderr
    assert "403" in said and "leave out --in-place, and send your files with --with" in said
    assert (sh.words("starts"), len(sh.vouchers())) == (["1"], 1)


@pytest.mark.parametrize(("value", "numbers", "body", "code"), [
    ("only", "", b"", "command-failed"), ("other", "", b"", "not-allowed"), ("only", ".1.2", b"", "not-allowed"),
    ("only", "", b"input", "not-allowed")])
def test_a_worker_runs_only_what_was_signed(sh, value, numbers, body, code):
    message = json.loads(sh.fleet.servers.store().get(f"in:{fail(sh)['id']}"))
    seal, = json.loads(message["params"])["set"]
    job = sh.fleet.call("POST", "/jobs/run", headers=OWNER, data=body,
                        params={"env": "in place", "arg": ["bash", "job.sh", value], "set": seal + numbers}).json()
    assert sh.fleet.wait_end(job["id"])["error"]["code"] == code
    assert len(sh.words("starts")) == 1 + (code != "not-allowed")


@pytest.mark.not_core
def test_a_retried_run_is_named_once(sh):
    sh("millrace sweep --in-place --name again --array 1-1 -- sh -c 'echo {index}; test -e flag'", JOB)
    sh("touch flag; millrace retry again")
    assert "1 run started more than once" in sh("millrace wait again").stderr


@pytest.mark.not_core(but=["default"])
@pytest.mark.parametrize(("option", "starts"), [("", 1), ("--param attempts=2", 2)], ids=["default", "asked"])
def test_a_time_limit_is_retried_only_on_request(sh, option, starts):
    done = sh(f"millrace sweep --in-place --param timeout=1 --json {option} -- sleep ::: 600", JOB)
    run = json.loads(done.stdout)
    assert (run["error"]["code"], run["starts"]) == ("timeout", starts)
    assert ("more than once" in done.stderr) == bool(option)
    assert "--with" not in done.stderr


@pytest.mark.not_core
def test_a_trap_runs_at_the_time_limit_and_cannot_make_it_a_success(sh, fleet):
    job = sh.detach("trap 'echo TERM > trapped; exit 0' TERM; sleep 600", "--param timeout=3")
    assert fleet.wait_end(job["id"])["error"]["code"] == "timeout"
    assert sh.words("trapped") == ["TERM"]


@pytest.mark.not_core
def test_a_monitor_that_holds_a_finished_run_is_named_and_ended(sh, fleet):
    monitor = "exec 9> lock; flock 9; while :; do echo load; sleep 0.5; done &"
    error = fleet.wait_end(sh.detach(monitor, f"--param timeout={seconds_to_start()}")["id"])["error"]
    assert error["code"] == "timeout" and error["cause"].startswith("the program had ended, but")
    sh("flock -w 30 lock true")


@pytest.mark.not_core
def test_memory_grows_only_on_request(sh, fleet):
    script = ("echo $MILLRACE_ATTEMPT >> starts\n"
              "[ ${MILLRACE_MEMORY_MIB:-0} = 128 ] || python3 -c 'import time; a = b\"x\" * 10 ** 8; time.sleep(600)'")
    assert fleet.wait_end(sh.detach(script, "--param memory=64M")["id"], 120)["state"] == "failed"
    assert fleet.wait_end(sh.detach(script, "--param memory=64M --param memory_max=128M")["id"], 120)["starts"] == 2
    assert sh.words("starts") == ["1", "1", "2"]


@pytest.mark.not_core
def test_another_senders_text_does_not_steer_a_terminal(sh):
    odd = "a\x9b2J\u202eb"
    words = ["--in-place", "--", "sh", "-c", 'echo "$1"; echo "$1" >&2; [ $2 = 0 ]', "sh", ":::", odd, ":::", "0", "1"]
    client = Client(sh.fleet.gateways[0].url, MILLRACE_API_KEY="one", XDG_STATE_HOME=sh.fleet.state)
    group = client.out("sweep", "--detach", *words, input="")
    good, bad = csv.DictReader(client.run("results", group, "--wait", "--csv", status=JOB).stdout.splitlines())
    assert (good["arg1"], good["output"]) == (odd, odd)
    assert "a??2J???b" in bad["error"]
    group = client.out("sweep", "--detach", *words[:-1], input="")
    assert client.on_terminal("results", group, "--wait", "--csv").endswith(b"a??2J???b,0,completed,a??2J???b,\n")
    assert client.on_terminal("results", group, "--tag").startswith(b"a??2J???b 0\t")
    for options in ["-n"], ["-n", "--json"]:
        assert client.on_terminal("sweep", *options, *words).isascii()
    client.run("prune")


def test_the_seal_does_not_count_towards_the_limit_of_a_command_line(sh):
    line = "sh -c 'test -e fixed' "  # each word counts with 5 more bytes
    most = "x" * (4096 - len("sh-ctest -e fixed") - 4 * 5)
    group = sh(f"millrace sweep --in-place --detach --array 999999999 -- {line}{most}").stdout.strip()
    sh(f"millrace wait {group}", JOB)
    sh(f"touch fixed; millrace retry {group} --param cores=2; millrace wait {group}")
    sh(f"millrace run --in-place -- {line}{most}")
    refusal = sh(f"millrace run --in-place -- {line}{most}x 2>&1 || true").stdout
    assert "4096" in refusal.replace(",", "")
    assert "set:" not in refusal


def test_a_retry_changes_limits_but_no_variables(sh):
    group = fail(sh)["group"]
    assert "keep their variables" in sh(f"millrace retry {group} --set A=private-value", REFUSED).stderr
    sh(f"touch fixed; millrace retry {group} --param cores=2; millrace wait {group}")
    assert sh.words("starts") == ["1", "2"]
    assert not sh.vouchers()


@pytest.mark.not_core
@pytest.mark.parametrize(("words", "status", "text"), [
    ("--with . -- true", USAGE, "leave out --with"), ("--collect . -- true", USAGE, "leave out --collect"),
    ("--param set=A=b -- true", USAGE, "use --set"), ("--file s3://a/b -- true", USAGE, "local file"),
    ("--file none -- true", LOCAL, "No such file"), ("--param reuse=1 -- true", REFUSED, "leave out reuse"),
    ("--param process=a -- true", REFUSED, "leave out process"), ("-- ls {state}", REFUSED, "leave out {state}"),
    ("-- no-such-tool", JOB, "not in your PATH"), ("-- A=/b printenv A", JOB, "Write `env` before it"),
    ("--param timeout=1 --param attempts=2 -- sleep 600", JOB, "(2 starts)")])
def test_errors_name_their_remedy(sh, words, status, text):
    assert text in sh(f"millrace run --in-place {words}", status).stderr
    assert len(sh.vouchers()) == (status == JOB)
