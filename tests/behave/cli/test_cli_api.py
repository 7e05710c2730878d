# SPDX-License-Identifier: Apache-2.0
"""The client's verbs for groups, schedules, blobs, accounts and the fleet's history, and what `ls` shows."""

import hashlib
import json
import re

import pytest
from callers import Caller, KeyFile, start_fleet
from cli import AWAY, JOB, LOCAL, REFUSED, USAGE, Client
from fleet.folder import free_port
from harness import eventually

NEVER_SOON = "0 0 29 2 *"
DIVIDE = "/usr/bin/python3", "-c", "import sys; print(6 // int(sys.argv[1]))"
CAUSE = "ZeroDivisionError: integer division or modulo by zero"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("cli") / "keys")
    keys.write(keys.line("root", "admin"), *(keys.line(name, "submit") for name in ("ann", "bob", "cleo")))
    return start_fleet(keys, standing_servers, make_standing_fleet)


def client_of(fleet, name):
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY=f"key-of-{name}")


@pytest.fixture
def ann(fleet):
    return client_of(fleet, "ann")


def rows(table):
    """Parses a table into a dict for each row. Cells are at least two blanks apart."""
    heads, *lines = [re.split(r"  +", line.strip()) for line in table.splitlines()]
    return [dict(zip(heads, line, strict=True)) for line in lines]


def fields(text):
    return dict(re.split(r"  +", line, maxsplit=1) for line in text.split("\n\n")[0].splitlines())


# ---- groups ----


def test_a_group_is_created_filled_closed_and_listed(ann):
    group = ann.out("group", "new", "pages", "--description", "two of them", "--retain", "2h", "--on-fail", "3")
    for _ in range(2):
        ann.run("submit", "hash", "iterations=1", "-g", "pages")
    shown = fields(ann.out("group", "show", "pages"))
    assert shown.items() >= {"id": group, "state": "open", "retain": "2h", "on fail": "3", "sender": "ann"}.items()
    assert " of 2 done" in ann.out("group", "close", "pages")
    assert "409" in ann.run("submit", "hash", "iterations=1", "-g", "pages", status=REFUSED).stderr
    ann.run("wait", "pages")
    row, = rows(ann.out("group", "ls", "--name", "pages"))
    assert row.items() >= {"ID": group, "STATE": "ended", "DONE": "2", "DESCRIPTION": "two of them"}.items()
    assert ann.json("group", "ls", "--name", "pages") == ann.json("group", "show", group)


def test_group_ls_follows_its_limit_and_shows_only_what_the_key_may_see(fleet):
    bob = client_of(fleet, "bob")
    groups = [bob.out("group", "new") for _ in range(3)]
    listed = bob.run("group", "ls", "-l", 2)
    assert len(rows(listed.stdout)) == 2 and "stopped at the limit of 2" in listed.stderr
    assert sorted(row["ID"] for row in rows(bob.out("group", "ls"))) == sorted(groups)
    assert "404" in client_of(fleet, "ann").run("group", "close", groups[0], status=REFUSED).stderr


def test_group_new_is_repeatable_and_refuses_bad_settings(ann):
    line = "group", "new", "once", "--idempotency-key", "once"
    assert ann.out(*line) == ann.out(*line)
    assert "cannot be the name" in ann.run("group", "new", "a/b", status=USAGE).stderr
    assert "on_fail" in ann.run("group", "new", "--on-fail", "never", status=REFUSED).stderr
    assert "callback" in ann.run("group", "new", "--callback", "no url", status=REFUSED).stderr


@pytest.mark.not_core
@pytest.mark.parametrize("first", [0, 1, 7])
def test_a_named_array_is_a_closed_group_with_its_results_in_order(ann, first):
    numbers = range(first, first + 12)
    jobs = ann.out("submit", "--array", f"{first}-{numbers[-1]}", "--name", "row", "--retain", "3h",
                   "--", "echo", "n{index}")
    assert ann.out("results", "row", "--wait").split() == [f"n{number}" for number in numbers]
    assert ann.out("results", "row", "--csv").split()[:2] == ["index,state,output,error",
                                                              f"{first},completed,n{first},"]
    assert [ann.json("status", job)["index"] for job in jobs.split()] == list(range(1, 13))
    group = ann.json("group", "show", "row")
    assert (group["state"], group["size"], group["retain_seconds"]) == ("ended", 12, 3 * 3600)
    assert group["description"] == "echo n{index}"


def test_a_named_array_that_is_refused_hides_no_earlier_one(ann):
    ann.run("submit", "hash", "iterations={index}", "--array", "1-2", "--name", "kept")
    ann.run("submit", "hash", "iterations=many", "--array", "1-3", "--name", "kept", status=REFUSED)
    assert ann.out("wait", "kept") == "2 of 2 done."


@pytest.mark.parametrize("words, advice", [
    ("--name x", "group new"), ("--array 1-2 --name x --group y", "group new"),
    ("--array 1-2 --retain 1h", "add --name"),
    ("--array 1-2 --name x --idempotency-key k", "group new"), ("--array 1-2 --name x index=3", "itself"),
    ("--blob b --file f", "one input")])
def test_options_of_submit_that_contradict_each_other_are_refused(ann, words, advice):
    assert advice in ann.run("submit", "hash", *words.split(), status=USAGE).stderr


# ---- ls and counts ----


@pytest.fixture(scope="module")
def divisions(fleet):
    """The group "divisions" of ann: the jobs for 0, which fails, 1 and 2."""
    ann = client_of(fleet, "ann")
    jobs = ann.out("submit", "--array", "0-2", "--name", "divisions", "--", *DIVIDE, "{index}").split()
    ann.run("wait", "divisions", status=JOB)
    return jobs


def test_ls_shows_the_command_the_sender_the_group_and_the_cause(fleet, divisions):
    listed = {row["ID"]: row for row in rows(client_of(fleet, "root").out("ls"))}
    command = "/usr/bin/python3 -c 'import sys; print(6 // int(sys.argv[1]))'"
    assert [[listed[job][head] for head in ("SENDER", "GROUP", "COMMAND", "CAUSE")] for job in divisions[:2]] == [
        ["ann", "divisions", f"{command} 0", CAUSE], ["ann", "divisions", f"{command} 1", "-"]]


def test_counts_groups_failures_by_the_cause_that_ls_filters_by(ann, divisions):
    states, causes = ann.out("counts", "-g", "divisions").split("\n\n")
    assert fields(states).items() >= {"completed": "2", "failed": "1"}.items()
    assert rows(causes) == [{"JOBS": "1", "CODE": "command-failed", "EXAMPLE": divisions[0], "CAUSE": CAUSE}]
    assert ann.json("ls", "-g", "divisions", "--cause", CAUSE)["id"] == divisions[0]
    assert ann.json("counts", "--cause", "another")["states"]["failed"] == 0


def test_ls_and_counts_show_calls_that_raised(ann):
    job = ann.out("submit", "--", "sh", "-c", "echo raised 2 KeyError: 7 >&3")
    ann.run("wait", job)
    row, = rows(ann.out("ls", "--raised"))
    assert (row["ID"], row["CAUSE"]) == (job, "2 calls raised KeyError: 7")
    assert "2 Python calls raised an exception" in ann.out("counts")


def test_ls_shows_parameters_labels_and_both_ends_of_a_long_command(ann):
    def command(job):
        return next(row["COMMAND"] for row in rows(ann.out("ls")) if row["ID"] == job)

    assert command(ann.out("submit", "spin", "seconds=0", "label=at night")) == "seconds=0 (at night)"
    long = ann.out("submit", "--", "echo", "é" * 100, "--seed", "20")
    assert re.fullmatch(r"echo é+ \.\.\. é+ --seed 20", command(long))
    ann.run("sweep", "--name", "braces", "--", "echo", "{1}", ":::", "{in}")
    assert rows(ann.out("ls", "-g", "braces"))[0]["COMMAND"] == "echo {in}"


def test_ls_says_when_it_stops_at_its_limit(ann):
    ann.run("submit", "hash", "iterations=1", "--array", "1-101", "--name", "many")
    cut, whole = ann.run("ls", "-g", "many"), ann.run("ls", "-g", "many", "--limit", 200)
    assert (len(rows(cut.stdout)), len(rows(whole.stdout)), whole.stderr) == (100, 101, "")
    assert cut.stderr == "millrace: stopped at the limit of 100; a higher --limit lists older jobs\n"


def test_a_time_may_be_a_duration_with_a_unit(ann, divisions):
    def count(*words):
        return len(rows(ann.out("ls", "-g", "divisions", *words)))

    assert (count("--since", "1h"), count("--since", "2 days"), count("--before", "1h30m")) == (3, 3, 0)
    assert (count("--since", "0s"), count("--before", "0s"), count("--since", "2020-01-01T00:00:00Z")) == (0, 3, 3)
    assert "is not a time" in ann.run("forget", "--before", "2026", status=REFUSED).stderr


# ---- run and submit ----


def test_run_explains_an_empty_result(ann):
    assert "its result is empty" in ann.run("run", "--", "true", input="").stderr
    assert ann.run("run", "--", "sh", "-c", "echo 1 > {out}", input="").stderr == ""


def test_a_list_of_values_outside_a_sweep_is_refused_unless_it_is_meant(ann):
    for verb in "submit", "run":
        assert "millrace sweep" in ann.run(verb, "--", "echo", ":::", "1", input="", status=USAGE).stderr
    assert ann.out("run", "--go-without", "--", "echo", ":::", "1", "2", input="") == "::: 1 2"


@pytest.mark.not_core(but=["--out"])
@pytest.mark.parametrize("spelling", ["--out", "--output", "-o"])
def test_every_verb_takes_each_spelling_of_out(ann, tmp_path, spelling):
    ann.run("run", spelling, tmp_path / "run", "--", "echo", "1", input="")
    ann.run("sweep", spelling, tmp_path / "sweep", "--", "echo", ":::", "1")
    ann.run("results", "sweep", spelling, tmp_path / "results")
    ann.run("result", "-w", ann.out("submit", "--", "echo", "1"), spelling, tmp_path / "result")
    assert [(tmp_path / name).read_text() for name in ("run", "sweep/1", "results/1", "result")] == ["1\n"] * 4
    assert ann.out("run", spelling, "-", "--", "echo", "1", input="", cwd=tmp_path) == "1"


def test_submit_and_hash_take_the_spellings_of_the_other_verbs(ann):
    def params(*words):
        return ann.json("status", ann.out("submit", *words))["params"]

    assert params("-e", "python", "-p", "timeout=50", "--", "true") == params("env=python", "timeout=50", "--", "true")
    assert "nowhere" in ann.run("submit", "--env", "nowhere", "--", "true", status=REFUSED).stderr
    assert ann.out("hash", "--iterations=2", "-", input="x") == ann.out("hash", "--times=2", "-", input="x")
    assert "no option" in ann.run("map", "--iterations", "a", "b", status=USAGE).stderr


def test_discard_deletes_the_result_and_keeps_the_record(ann):
    job = ann.out("submit", "--", "echo", "1")
    ann.run("wait", job)
    assert ann.out("discard", job) == f"{job} discarded"
    assert "removed" in ann.json("status", job)["result"]
    ann.run("result", job, status=REFUSED)


# ---- schedules ----


@pytest.mark.not_core
def test_a_schedule_runs_a_local_program_and_is_paused_resumed_and_deleted_by_name(ann, tmp_path):
    (tmp_path / "report.sh").write_text("tr a-z A-Z")
    schedule = ann.out("schedule", "new", "--name", "report", "--cron", NEVER_SOON, "--zone", "Europe/Berlin",
                       "--overlap", "skip", "--missed", "all", "-w", "report.sh", "-f", "-", "--", "sh", "report.sh",
                       cwd=tmp_path, input="abc")
    assert ann.out("result", "-w", ann.out("schedule", "run", "report")) == "ABC"
    assert fields(ann.out("schedule", "show", "report")).items() >= {
        "id": schedule, "job": "sh report.sh", "cron": NEVER_SOON, "zone": "Europe/Berlin", "overlap": "skip",
        "missed": "all", "last": "completed"}.items()
    assert ann.out("schedule", "pause", "report") == f"{schedule} paused"
    assert ann.json("schedule", "show", schedule.upper())["state"] == "paused"
    assert ann.json("schedule", "resume", schedule)["state"] == "active"
    assert ann.out("schedule", "rm", "report") == f"{schedule} deleted"
    assert "no schedule has the name" in ann.run("schedule", "show", "report", status=REFUSED).stderr


def test_a_schedule_whose_last_job_failed_shows_the_cause(fleet):
    bob = client_of(fleet, "bob")
    schedule = bob.out("schedule", "new", "--cron", NEVER_SOON, "--", *DIVIDE, "0")
    assert rows(bob.out("schedule", "ls"))[0]["LAST"] == "-"
    bob.run("wait", bob.out("schedule", "run", schedule), status=JOB)
    assert rows(bob.out("schedule", "ls"))[0]["LAST"] == f"failed: {CAUSE}"
    assert bob.json("schedule", "ls") == Caller(fleet, "bob")("GET", f"/schedules/{schedule}").json()


def test_a_name_of_two_schedules_deletes_neither(fleet, ann):
    line = "schedule", "new", "--name", "twin", "--cron", NEVER_SOON, "hash", "iterations=1"
    twins, root = {ann.out(*line), ann.out(*line), client_of(fleet, "bob").out(*line)}, client_of(fleet, "root")
    assert "2 schedules have the name" in root.run("schedule", "rm", "twin", status=REFUSED).stderr
    listed = [row for row in rows(root.out("schedule", "ls")) if row["NAME"] == "twin"]
    assert {row["ID"]: row["JOB"] for row in listed} == dict.fromkeys(twins, "hash iterations=1")
    root.run("schedule", "rm", *twins)


def test_a_new_schedule_is_refused_for_an_oversized_step_that_stands_alone(ann):
    done = ann.run("schedule", "new", "--cron", "0 0 */45 * *", "hash", "iterations=1", status=REFUSED)
    assert "cron has the step 45 in its day" in done.stderr


def test_a_schedule_needs_valid_times_and_a_job(ann):
    assert "--cron" in ann.run("schedule", "new", "hash", status=USAGE).stderr
    assert "takes a KIND" in ann.run("schedule", "new", "--cron", "@daily", status=USAGE).stderr
    assert "400" in ann.run("schedule", "new", "--cron", "61 * * * *", "hash", "iterations=1", status=REFUSED).stderr


# ---- blobs ----


def test_a_blob_is_uploaded_read_and_deleted(fleet, ann, tmp_path):
    data = bytes(range(256)) * 4000
    (tmp_path / "data").write_bytes(data)
    blob, piped = ann.out("blob", "put", tmp_path / "data", "-", input="piped").split()
    ann.run("blob", "get", blob, "--out", tmp_path / "copy")
    assert (tmp_path / "copy").read_bytes() == data and ann.out("blob", "get", piped) == "piped"
    assert rows(client_of(fleet, "root").out("blob", "ls", blob)) == [{"ID": blob, "BYTES": str(len(data))}]
    assert "404" in client_of(fleet, "bob").run("blob", "rm", blob, status=REFUSED).stderr
    assert ann.out("blob", "rm", blob) == f"{blob} deleted" and ann.json("blob", "rm", piped) == {"id": piped}
    assert "404" in ann.run("blob", "get", blob, "-o", tmp_path / "gone", status=REFUSED).stderr
    assert not (tmp_path / "gone").exists()
    assert "No such file" in ann.run("blob", "put", tmp_path / "gone", status=LOCAL).stderr


def test_a_blob_is_the_input_of_a_job_and_of_a_schedule(ann):
    blob = ann.out("blob", "put", "-", input="leaf")
    schedule = ann.out("schedule", "new", "--cron", NEVER_SOON, "--blob", blob, "hash", "iterations=1")
    for job in ann.out("submit", "hash", "iterations=1", "--blob", blob), ann.out("schedule", "run", schedule):
        assert json.loads(ann.out("result", "-w", job)) == {"value": hashlib.sha512(b"leaf").hexdigest()}
    assert "409" in ann.run("blob", "rm", blob, status=REFUSED).stderr
    ann.run("schedule", "rm", schedule)


# ---- the fleet ----


def test_accounts_show_what_a_sender_has_used(fleet):
    cleo = client_of(fleet, "cleo")
    cleo.run("hash", "-", input="12345")
    eventually(lambda: [(each["jobs"], each["input_bytes"]) for each in cleo.json("accounts")["accounts"]] == [(1, 5)])
    period, tables = client_of(fleet, "root").out("accounts", "--sender", "cleo").split("\n", 1)
    (month,), days = map(rows, tables.split("\n\n"))
    assert month.items() >= {"SENDER": "cleo", "JOBS": "1", "INPUT BYTES": "5", "RESULT BYTES": "64"}.items()
    assert days[0]["DAY"].startswith(period)
    assert cleo.json("accounts", "--period", "2020-02") == {"period": "2020-02", "accounts": [], "days": []}


def test_environments_are_listed(ann):
    row, = rows(ann.out("environments"))
    assert list(row.values())[:4] == ["python", "yes", "no", "/usr/bin/python3"]
    assert ann.json("environments")["name"] == "python"


@pytest.mark.not_core
def test_history_shows_the_worker_and_its_jobs(ann):
    def has_recorded_a_job():
        ann.run("hash", "-", input="x")
        last = rows(ann.out("history", "--since", "10m", "--kind", "hash"))[-1]
        return last["WORKERS"] == "1.0" and last["COMPLETED"] not in ("-", "0")

    eventually(has_recorded_a_job, deadline=120, every=1)
    assert len(rows(ann.out("history"))) == 12 and ann.json("history", "--since", "90m")["step"] == 60


def test_health_needs_no_key(fleet):
    shown = fields(Client(fleet.gateways[0].url).out("health"))
    assert shown.items() >= {"ready": "yes", "accepts by": "broker"}.items()
    Client(f"http://127.0.0.1:{free_port()}").run("health", "--patience", 0, status=AWAY)


@pytest.mark.parametrize("words, advice", [
    ("group", "'ls', 'new', 'show' or 'close'"), ("group list", "'ls', 'new', 'show' or 'close'"),
    ("groups", "did you mean 'group'"), ("env", "did you mean 'environments'"), ("blob get", "'blob get' takes ID"),
    ("group ls --retain 1h", "no option of 'group ls'"), ("help group list", "see millrace help group")])
def test_a_wrong_verb_gets_advice(ann, words, advice):
    assert advice in ann.run(*words.split(), status=USAGE).stderr


def test_https_to_a_plain_gateway_names_the_remedy(fleet):
    client = Client(fleet.gateways[0].url.replace("http:", "https:"))
    assert "use http://" in client.run("--patience", "0", "ls", status=AWAY).stderr
