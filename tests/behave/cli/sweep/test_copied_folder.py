# SPDX-License-Identifier: Apache-2.0
"""Where a run's copy differs from the user's folder, the result is the same or the client warns. In both sandboxes."""

import os
import shutil
import subprocess
import uuid

import pytest

from cli import JOB, USAGE, Client
from collecting import tree
from harness import seconds_to_start
from lacking import LANDLOCK
from local_shell import KEY, SANDBOXES, no_workers, submit  # noqa: F401 (fixture)


@pytest.fixture(scope="module", params=SANDBOXES)
def sandbox(no_workers, request):  # noqa: F811 (fixture)
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    worker = no_workers.start_worker(within=SANDBOXES[request.param], MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    yield request.param
    worker.stop()


@pytest.fixture
def here(tmp_path, monkeypatch):
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    return tmp_path / "here"


@pytest.fixture
def client(no_workers, sandbox, here):  # noqa: F811 (fixture)
    return Client(no_workers.gateways[0].url, MILLRACE_API_KEY="one", XDG_STATE_HOME=here.parent / "state")


@pytest.fixture
def name():
    return f"c{uuid.uuid4().hex[:8]}"


@pytest.fixture
def sweep(client, here, name):
    def run(script, *values, options=(), **more):
        (here / "job.sh").write_text(script)
        return client.run("sweep", "--name", name, "--with", ".", "--collect", ".", *options, "--",
                          "bash", "job.sh", ":::", *values, **more)
    return run


# ---- times


@pytest.mark.not_core(but=["namespaces"])
def test_make__has_nothing_left_to_do_until_an_input_changes(client, sweep, here, name):
    (here / "Makefile").write_text("done: c\nc: a\na: b\nb: input\ndone a b c:\n\ttouch $@\n")
    for number, one in enumerate(["done", "a", "input"]):
        (here / one).touch()
        os.utime(one, (0, 1_600_000_000 + number))
    sweep("make $1", "done")
    assert subprocess.call(["make", "-q"]) == 0
    os.utime("input", ns=(0, os.stat("done").st_mtime_ns + 1))
    client.run("results", name, "--collect", ".")
    assert subprocess.call(["make", "-q"]) == 1


@pytest.mark.not_core
def test_large_data__has_its_place_among_recent_times(no_workers, sandbox, here):  # noqa: F811 (fixture)
    gateway = no_workers.start_gateway(MILLRACE_PROGRAM_MAX=100_000)
    client = Client(gateway.url, MILLRACE_API_KEY="one", XDG_STATE_HOME=here.parent / "state")
    for order in ["b", "a", "data", "d", "c"], ["c", "data", "a", "b", "d"]:  # the second finds the data cached
        times = {one: 1_600_000_000 + number for number, one in enumerate(order)}
        for one in order:
            (here / one).write_bytes(bytes(200_000 if one == "data" else 1))
            os.utime(one, (0, times[one]))
        client.run("run", "--with", ".", "--collect", ".", "--", "sh", "-c",
                   f'test "$(echo $(ls -tr; find . -mtime +30))" = "{" ".join(order)}"', input="")
        assert {one: os.stat(one).st_mtime for one in order} == times  # no copy counted as written
    gateway.stop()


@pytest.mark.not_core
def test_stale_index__that_is_large_data_is_refused(no_workers, here):  # noqa: F811 (fixture)
    gateway = no_workers.start_gateway(MILLRACE_PROGRAM_MAX=100_000)
    client = Client(gateway.url, MILLRACE_API_KEY="one", XDG_STATE_HOME=here.parent / "state")
    for one in "a.fa", "a.fa.bwt":
        (here / one).write_bytes(bytes(200_000))
    os.utime("a.fa.bwt", (0, 0))
    said = client.run("sweep", "--detach", "--with", ".", "--collect", ".", "--", "true", ":::", 1, 2,
                      status=USAGE).stderr
    assert said.count("a.fa.bwt is older than a.fa") == 1
    gateway.stop()


@pytest.mark.not_core
def test_comparing_times_of_large_data__sees_their_order(no_workers, sandbox, here):  # noqa: F811
    gateway = no_workers.start_gateway(MILLRACE_PROGRAM_MAX=100_000)
    client = Client(gateway.url, MILLRACE_API_KEY="one", XDG_STATE_HOME=here.parent / "state")
    for one in "ref.fa", "ref.mmi":
        (here / one).write_bytes(bytes(200_000))
    os.utime("ref.mmi", (0, 1_600_000_000))
    line = "if [ ref.fa -nt ref.mmi ]; then echo stale; else echo fresh; fi"
    (here / "job.sh").write_text(line)

    def run(*words):
        return client.run("run", "--with", ".", "--collect", ".", "--", *words, input="")

    for words in ("sh", "job.sh"), ("sh", "-c", line):
        assert run(*words).stdout == "stale\n"
    gateway.stop()


@pytest.mark.not_core
def test_reuse__survives_a_touch_that_keeps_the_order(client, here, name):
    for seconds in 1_600_000_000, 1_700_000_000:
        (here / "input").write_text(name)
        os.utime("input", (0, seconds))
        client.run("run", "--with", "input", "--collect", str(seconds), "--param", "reuse=1", "--",
                   "sh", "-c", "date +%s%N > made", input="")
    assert (here / "1600000000/made").read_text() == (here / "1700000000/made").read_text()


@pytest.mark.not_core
def test_exact_times__take_no_room_in_the_result(no_workers, sandbox):  # noqa: F811 (fixture)
    job = submit(no_workers, "sh", "-c", "touch $(seq 100)", collect=1).json()["id"]
    no_workers.wait_end(job)
    result = no_workers.result(job, headers=KEY).content
    assert len(result) < 110 * 512
    listed = subprocess.run(["tar", "t"], input=result, capture_output=True, check=True)
    assert b"100" in listed.stdout.split() and not listed.stderr


@pytest.mark.not_core
def test_run_and_retry__send_the_order_too(client, sweep, here, name):
    (here / "old").touch()
    os.utime("old", (0, 0))
    sweep("false", 1, status=JOB)
    (here / "job.sh").write_text("[ job.sh -nt old ]")
    client.run("retry", name, "--with", ".")
    client.run("results", name, "--wait")
    client.run("run", "--with", ".", "--collect", ".", "--", "bash", "job.sh", input="")


# ---- runs that fail


@pytest.mark.not_core(but=["namespaces"])
def test_log_of_a_failed_run__is_shown_and_no_file_is_collected(client, sweep, here, name):
    (here / "fit.csv").write_text("good")
    told = sweep("[ $1 = 0 ] || { echo half > fit.csv; { seq 2000; echo singular; } > run$1.log; }; false", 0, 1, 2,
                 status=JOB).stderr
    assert ": singular\n" in told
    assert told.count("before it failed") == told.count("wrote fit.csv, run1.log before") == 1
    assert ".log:\n1\n2\n" in client.out("logs", name)
    assert tree(here).keys() == {"job.sh", "fit.csv"} and tree(here)["fit.csv"] == "good"


@pytest.mark.not_core
def test_failed_run__shows_the_ends_of_few_text_files_without_secrets(client, sweep, name):
    sweep("{ seq 99999; echo $TOKEN; } > a.log; echo row | tee {1..9}.csv .hidden > /dev/null; printf 'x\\0' > image;"
          "ln -s job.sh link.log; mkfifo pipe.log; false", 1, options=["--set", "TOKEN=very-secret-text"], status=JOB)
    shown = client.out("logs", name)
    assert (shown.count("the failed run wrote"), shown.count(".csv:\nrow")) == (4, 3)
    assert shown.endswith("99999\n${TOKEN}") and len(shown) < 34000


@pytest.mark.not_core
@pytest.mark.parametrize(("script", "cause"), [
    ("echo 1 > a.log; printf why >&2; false", "why"), ("echo 1 > a.csv; echo why; false", "sh exited with status 1"),
    ("echo why > a.err; echo 1 > a.log; false", "why"), ("echo why > {out}/log; kill -SEGV $$", "sh was ended")])
def test_files__do_not_displace_the_reason_of_a_failure(client, script, cause):
    told = client.run("run", "--collect", ".", "--", "sh", "-c", script, input="", status=JOB).stderr
    assert told.startswith(f"millrace: {cause}") and " why\n" in told and "before it failed" in told


@pytest.mark.not_core
@pytest.mark.parametrize("cause", ["time limit", "out of memory"])
def test_run_that_is_ended_at_a_limit__shows_its_log(client, sweep, name, cause):
    limit, mib = (f"timeout={seconds_to_start()}", 0) if cause == "time limit" else ("memory=100M", 60)
    hold = f"python3 -c 'import signal; x = b\"x\" * ({mib} << 20); signal.pause()'"
    told = sweep(f"echo step 7 > log; {hold} | {hold}", 1, options=["-p", limit, "-p", "attempts=1"], status=JOB).stderr
    assert cause in told and "wrote log before it failed" in told
    assert client.out("logs", name).endswith("step 7")


# ---- /tmp and /dev/shm

LEFT = {
    "argument": ("mkdir $1; echo 1 > $1/x", "/tmp/tmp12345678", "/tmp/tmp12345678/x"),
    "script": ("echo 1 > /tmp/fit_$1.csv; touch $TMPDIR/other", "a", "/tmp/fit_a.csv"),
    "cd": ("cd /tmp; mktemp; echo 1 > $PWD/fit_$1", "a", "/tmp/fit_a"),
    "shm": ("echo 1 > /dev/shm/fit_$1", "a", "/dev/shm/fit_a"),
}
SCRATCH = {
    "bash": "mktemp; touch $(mktemp -d)/x $TMPDIR/mine ${TMPDIR:-/tmp}/too",
    "python3": "python3 -c 'import tempfile, multiprocessing as m, os; tempfile.mkstemp(\".csv\"); lock = m.Lock();"
               "from matplotlib import pyplot; pyplot.savefig(\"a.png\"); os._exit(0)' # /tmp /dev/shm",
    "Rscript": "{ Rscript -e 'cat(1, file = tempfile()); tools::pskill(Sys.getpid(), 9)'; } 2> /dev/null # /tmp",
    "java": "echo 'class A { public static void main(String[] a) throws Exception {"
            "java.io.File.createTempFile(\"abc\", null); Runtime.getRuntime().halt(0); } }' > A.java;"
            "java -Xmx64m A.java # /tmp",
}


@pytest.mark.not_core(but=["namespaces-script"])
@pytest.mark.parametrize("case", LEFT)
def test_results_in_temporary_folders__are_named_once(sandbox, sweep, case):
    script, value, path = LEFT[case]
    told = sweep(script + "; echo saved", value, value).stderr
    if sandbox == "namespaces":
        assert told.count("not kept") == told.count(f"1 file that was not kept: {path}; each run") == 1
    else:
        assert path in told and told.count("after an error: /tmp and /dev/shm are closed") == 1
    assert "--in-place" in told


@pytest.mark.not_core
def test_preloaded_python__has_its_file_in_dev_shm_named(sandbox, client):
    ended = client.run("run", "--", "python3", "-c", "open('/dev/shm/fit', 'w')", input="",
                       status=0 if sandbox == "namespaces" else JOB)
    assert "/dev/shm/fit" in ended.stderr and "$TMPDIR" in ended.stderr


@pytest.mark.not_core
@pytest.mark.parametrize("tool", SCRATCH)
def test_scratch_files__cause_no_warning(sweep, tool):
    if not shutil.which(tool):
        pytest.skip(f"needs {tool}")
    ended = sweep(SCRATCH[tool] + "\nfind $TMPDIR -type f | grep -c .", 1)
    assert "millrace:" not in ended.stderr


# ---- remedies

SOCKETS = {
    "python3": "python3 -c 'import socket; socket.socket()'",
    "Rscript": "Rscript -e 'parallel::makeCluster(2)'",
    "echo": "echo '[host:1] pmix_ifinit: socket() failed with errno=13' >&2; false",  # as mpirun 4 and 5 print it
}


@pytest.mark.not_core(but=["namespaces-fails-python3"])
@pytest.mark.parametrize("tool", SOCKETS)
@pytest.mark.parametrize(("form", "status"), [("%s", JOB), ("{ %s; } 2> log", JOB), ("%s; echo done", 0)],
                         ids=["fails", "logs", "goes_on"])
def test_refused_socket__has_the_remedy_in_place(sweep, tool, form, status):
    if not shutil.which(tool):
        pytest.skip(f"needs {tool}")
    assert '"network": true. Or use run or sweep --in-place' in sweep(form % SOCKETS[tool], 1, status=status).stderr


@pytest.mark.not_core
@pytest.mark.parametrize(("script", "status", "text"), [
    ("module load x", JOB, "lacks your PATH"), ("sh -c no-such-tool", JOB, "lacks your PATH"),
    ("mkdir /scratch/absent/out", JOB, "for output, relative paths"), ("gzip job.sh", 0, "such as job.sh.")])
def test_what_a_copy_cannot_do__has_the_remedy_in_place(sweep, here, script, status, text):
    assert any(text in line and "--in-place" in line for line in sweep(script, 1, status=status).stderr.splitlines())
    assert (here / "job.sh").exists()
