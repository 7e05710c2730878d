# SPDX-License-Identifier: Apache-2.0
"""`millrace map` makes a named group, and continues a run with a changed program."""

import json
import os
import signal

import pytest
from cli import INTERRUPTED, JOB, REFUSED, USAGE, Client
from harness import eventually
from map_runs import journal

COMMAND = "--", "sh", "fit.sh", "{in}"
LINE = "--with", ".", "in", "out", *COMMAND
BROKEN = 'grep -q bad "$1" && echo "ValueError: no good" >&2 && exit 1; echo old'
HANGING = 'grep -q bad "$1" && sleep 600; echo old'
FIXED = "echo new"
MIXED = {"a.txt": "old\n", "b.txt": "new\n", "c.txt": "old\n", "d.txt": "new\n"}


@pytest.fixture(scope="module", name="fleet")
def _fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    (folder / "keys").write_text("ann:7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed\n")  # of "one"
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run,hash", MILLRACE_SLOTS=4)
    return fleet


class Study:
    """The working directory of a user: a script that fails for two of the four files in `in`."""

    def __init__(self, fleet, folder):
        self.fleet, self.folder, self.processes = fleet, folder, []
        self.client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="one")
        (folder / "in").mkdir()
        for name, text in zip("abcd", ["good", "bad"] * 2):
            self.write(f"in/{name}.txt", text)
        self.write("fit.sh", BROKEN)

    def write(self, name, text):
        (self.folder / name).write_text(text)

    def map(self, *words, **more):
        return self.client.run("map", *words, **more)

    def outputs(self):
        return {path.name: path.read_text() for path in (self.folder / "out").glob("*.txt")}

    def groups(self):
        return [line[0] for line in journal(self.folder / "out", "group")]

    def jobs(self):
        """The members of the run's last group, by label."""
        jobs = self.fleet.call("GET", f"/jobs?group={self.groups()[-1]}").json()["jobs"]
        return sorted(jobs, key=lambda job: job["label"])

    def start(self, states, *words):
        """Returns a client whose jobs have reached these states."""
        process = self.client.start("map", *words)
        self.processes.append(process)
        eventually(lambda: (self.folder / "out/.millrace/journal").exists() and self.groups()
                   and [job["state"] for job in self.jobs()] == states, deadline=60, what=f"the states {states}")
        return process

    def assert_one_result_for_each_file(self, results):
        assert self.outputs() == results and len(self.groups()) == 1
        assert [job["label"] for job in self.jobs()] == list(results)
        assert self.client.out("status", "out") == "4 of 4 done."
        assert self.client.run("results", "out").stdout == "".join(results.values())


@pytest.fixture(name="study")
def _study(fleet, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    study = Study(fleet, tmp_path)
    yield study
    for process in study.processes:
        process.kill()
        study.client.run("cancel", study.groups()[-1])


def kill(process):
    process.kill()
    process.communicate()


def test_the_group_has_the_name_of_the_output_folder_and_jobs_name_their_files(study):
    ended = study.map(*LINE, status=JOB)
    group = study.client.json("status", "out")
    assert (group["id"], group["size"]) == (study.groups()[0], 4)
    assert group["description"] == "millrace map in out -- sh fit.sh '{in}'"
    assert [(job["index"], job["values"]) for job in study.jobs()] == [
        (number, {"file": f"{name}.txt"}) for number, name in enumerate("abcd", 1)]
    assert "millrace ls --state failed --group out\n" in ended.stderr
    listed = study.client.out("ls", "--state", "failed", "--group", "out", "--json")
    assert '"b.txt"' in listed and '"a.txt"' not in listed


def test_each_failure_is_printed_once_and_they_are_counted_by_cause(study):
    ended = study.map(*LINE, status=JOB)
    failures = study.client.json("map", "--resume", "in", "out", status=JOB)["failures"]
    cause = failures[0]["cause"]
    assert "ValueError: no good" in cause
    assert sorted(line for line in ended.stderr.splitlines() if "ValueError" in line) == [
        f"failed: b.txt: {cause}", f"failed: d.txt: {cause}"]
    assert ended.stdout.startswith(f"2 of 4 files done, 2 failed\n      2  {cause} (b.txt, d.txt)\nwall time")
    assert [failure["job"] for failure in failures] == [job["id"] for job in study.jobs()[1::2]]


def test_a_new_file_after_the_end_gets_a_new_group_with_the_same_settings(study):
    study.map("--name", "my fits", "--retain", "2h", *LINE, status=JOB)
    assert "cannot be changed" in study.map("--resume-failed", "--name", "other", "in", "out", status=JOB).stderr
    study.write("in/e.txt", "good")
    assert "a new group, my fits" in study.map("--resume", "in", "out", status=JOB).stderr
    group = study.client.json("status", "my fits")
    assert (group["id"], group["retain_seconds"], group["size"]) == (study.groups()[1], 7200, 1)
    assert study.client.out("results", "my fits") == "old"


def test_deleted_files_get_no_index_in_a_new_group_also_after_another_resume(study):
    study.map("-j", 1, "--halt", "now,fail=1", *LINE, status=JOB)
    for name in "bc":
        (study.folder / f"in/{name}.txt").unlink()
    study.map("--resume", "in", "out", status=JOB)
    study.write("fit.sh", FIXED)
    study.map("--resume-failed", "in", "out")
    assert len(study.groups()) == 2 and {job["index"] for job in study.jobs()} == {1}
    assert study.client.out("results", "out") == "new"


@pytest.mark.parametrize("folder, name", [("./-a,b\n", "_a_b_"), ("...", "map"), ("é" * 127, "é" * 100),
                                          ("019AAAAA-0000-7000-8000-000000000001", "map")])
def test_any_folder_and_file_give_a_usable_name_and_label(study, folder, name):
    (study.folder / "odd" / ("d" * 200)).mkdir(parents=True)
    study.write(f"odd/{'d' * 200}/{'é' * 100}\n" + os.fsdecode(b"\xff.text"), "x")
    group = study.client.json("map", "-k", "hash", "-p", "iterations=1", "odd", folder)["group"]
    assert study.client.json("status", name)["id"] == group
    assert study.fleet.call("GET", f"/jobs?group={group}").json()["jobs"][0]["label"] == f"...{'é' * 59}__.text"


def test_a_label_of_the_user_stays(study):
    study.map("-k", "hash", "-p", "iterations=1", "-p", "label=mine", "in", "out")
    assert {(job["label"], job["values"]["file"]) for job in study.jobs()} == {("mine", name) for name in MIXED}


@pytest.mark.not_core(but=["words0"])
@pytest.mark.parametrize("words", [("--resume-failed", *LINE), ("--resume", *LINE), ("--resume-failed", "in", "out"),
                                   ("--resume", "--with", "fit.sh", "in", "out")])
def test_a_fixed_script_runs_for_the_failed_files_and_replaces_their_jobs(study, words):
    study.map(*LINE, status=JOB)
    before = study.jobs()
    study.write("fit.sh", FIXED)
    assert "not completed (2)" in study.map("--dry-run", *words).stderr
    assert "the program has changed" in study.map(*words).stderr
    study.assert_one_result_for_each_file(MIXED)
    after = study.jobs()
    assert [job.get("replaces") for job in after] == [None, before[1]["id"], None, before[3]["id"]]
    assert [job["params"]["program"] == before[0]["params"]["program"] for job in after] == [True, False, True, False]


@pytest.mark.not_core
def test_several_attempts_at_a_fix_and_a_repaired_input_leave_one_job_for_each_file(study):
    study.map(*LINE, status=JOB)
    assert "have not changed" in study.map("--resume-failed", "in", "out", status=JOB).stderr
    study.write("notes.txt", "unrelated")
    study.write("in/b.txt", "repaired")
    assert "3 of 4 files done, 1 failed" in study.map("--resume", *LINE, status=JOB).stdout
    study.map("--resume-failed", "in", "out", "--", "echo", "new")
    study.assert_one_result_for_each_file(MIXED | {"b.txt": "old\n"})
    assert "all files are done. To do all files again" in study.map("--resume-failed", *LINE).stderr


def test_results_of_a_retry_in_between_are_taken(study):
    study.map(*LINE, status=JOB)
    study.write("fit.sh", FIXED)
    study.client.run("retry", "out", "--with", "fit.sh")
    study.write("fit.sh", BROKEN)
    study.map("--resume-failed", "in", "out")
    study.assert_one_result_for_each_file(MIXED)


@pytest.mark.not_core
def test_after_kill_9_finished_jobs_stay_and_running_ones_get_the_new_program(study):
    study.write("fit.sh", HANGING)
    study.client.run("pause", "run")
    kill(study.start(["pending"] * 4, *LINE))
    study.client.run("resume", "run")
    eventually(lambda: [job["state"] for job in study.jobs()] == ["completed", "in-progress"] * 2, deadline=60)
    study.write("fit.sh", HANGING + " # another version")  # its client gets no further than the second file
    process = study.client.start("map", "--resume", "--jobs", 1, "in", "out")
    eventually(lambda: "replaces" in study.jobs()[1], deadline=60)
    kill(process)
    study.write("fit.sh", FIXED)
    study.map("--resume", "in", "out")
    study.assert_one_result_for_each_file(MIXED)


def test_another_time_limit_after_kill_9_runs_no_file_twice(study):
    study.write("fit.sh", FIXED)
    study.client.run("pause", "run")
    kill(study.start(["pending"] * 4, *LINE))
    study.client.run("resume", "run")
    study.map("--resume", "--timeout", 500, "in", "out")
    study.assert_one_result_for_each_file(dict.fromkeys(MIXED, "new\n"))


@pytest.mark.not_core(but=["signals0"])
@pytest.mark.parametrize("signals", [[signal.SIGKILL], [signal.SIGINT, signal.SIGTERM]])
def test_a_rerun_that_was_stopped_continues_in_the_same_group(study, signals):
    study.map(*LINE, status=JOB)
    study.write("fit.sh", HANGING)
    process = study.start(["completed", "in-progress"] * 2, "--resume-failed", "in", "out")
    for number in signals:
        process.send_signal(number)
    process.communicate(timeout=60)
    assert process.returncode in (INTERRUPTED, -signal.SIGKILL)
    study.write("fit.sh", FIXED)
    study.map("--resume", "in", "out")
    study.assert_one_result_for_each_file(MIXED)


@pytest.mark.not_core(but=["False"])
@pytest.mark.parametrize("is_rerun", [False, True])
def test_cancel_by_name_ends_the_run(study, is_rerun):
    if is_rerun:
        study.map(*LINE, status=JOB)
    study.write("fit.sh", HANGING)
    states = ["completed", "in-progress"] + ["completed", "failed"] * is_rerun
    process = study.start(states, "--resume", "--jobs", 1, *LINE)
    assert " of 4 done" in study.client.out("status", "out")
    study.client.run("cancel", "out")
    _, errors = process.communicate(timeout=60)
    assert process.returncode == REFUSED and "by somebody else" in errors and "to go on" in errors


@pytest.mark.not_core
def test_the_old_program_is_used_with_a_notice_where_its_files_are_not_found(study):
    study.map("--with", "fit.sh", "in", "out", *COMMAND, status=JOB)
    (study.folder / "elsewhere").mkdir()
    study.write("elsewhere/fit.sh", FIXED)
    errors = study.map("--resume-failed", "../in", "../out", cwd="elsewhere", status=JOB).stderr
    assert f"as it was sent before, from the folder {study.folder}; " in errors and "--with PATH" in errors
    os.remove("fit.sh")
    assert "fit.sh is missing now" in study.map("--resume-failed", "in", "out", status=JOB).stderr
    study.map("--resume-failed", "--with", "fit.sh", "../in", "../out", cwd="elsewhere")
    study.assert_one_result_for_each_file(MIXED)


def test_a_journal_without_the_newer_fields_continues_with_a_changed_program(study):
    study.map(*LINE, status=JOB)
    path, fields = study.folder / "out/.millrace/journal", {"target": 2, "group": 2, "failed": 7}
    lines = [line.split("\t") for line in path.read_text().splitlines()]
    path.write_text("".join("\t".join(line[:fields.get(line[0])]) + "\n" for line in lines))
    study.write("fit.sh", FIXED)
    ended = study.map("--resume", "in", "out", status=JOB)
    assert "as it was sent before; add --with PATH" in ended.stderr and "no good (b.txt, d.txt)" in ended.stdout
    study.map("--resume-failed", "--with", ".", "in", "out")
    assert study.outputs() == MIXED and study.client.out("status", "out") == "2 of 2 done."


@pytest.mark.not_core
def test_refusals_name_the_remedy_and_change_nothing(study):
    assert "add the command" in study.map("--resume", "--with", ".", "in", "out", status=USAGE).stderr
    assert "use a word" in study.map("--name", "a/b", *LINE, status=USAGE).stderr
    assert b"MILLRACE_RETAIN_MAX_SECONDS" in study.map("--retain", "365d", *LINE, status=REFUSED, text=False).stderr
    study.map(*LINE, status=JOB)
    (study.folder / "more").mkdir()
    before = (study.folder / "out/.millrace/journal").read_text()
    for words, remedy in [(LINE, "Add --resume"),
                          (("--resume", *LINE, "-x"), "'{in}'. Leave yours out to continue it, or give --resume-f"),
                          (("--resume-failed", "-k", "hash", "in", "out"), "Leave yours out to continue it. "),
                          (("--resume", "more", "out"), f"{study.folder}/in. Give that")]:
        errors = study.map(*words, status=USAGE).stderr
        assert remedy in errors and "remove out/.millrace" in errors
    assert (study.folder / "out/.millrace/journal").read_text() == before
