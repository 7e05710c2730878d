# SPDX-License-Identifier: Apache-2.0
"""The web page in a real browser shows whose jobs the fleet runs, and what has gone wrong with them."""

import csv
import hashlib
import io
import json
import re
import tarfile
import time

import pytest

from browser import CHROMIUM, Browser
from cli import JOB, Client
from harness import eventually

pytestmark = pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")

ROLES = {"ann": "submit", "bob": "submit", "adam": "admin"}
FIT = "import sys\n\nprint(1 // int(sys.argv[2]))\n"
DIVISION = "ZeroDivisionError: integer division or modulo by zero"


class User:
    """Calls the gateway with the key of one sender."""

    def __init__(self, fleet, name):
        self.fleet, self.headers = fleet, {"Authorization": f"Bearer {name}"}

    def __call__(self, method, path, **more):
        answer = self.fleet.call(method, path, headers=self.headers, **more)
        assert answer.ok, answer.text
        return answer.json()

    def program(self, text):
        return self("PUT", "/programs?name=fit.py", data=text)["id"]

    def run(self, *words, **params):
        return self("POST", "/jobs/run", params={"program": self.program(FIT), "arg": words, **params})["id"]

    def wait(self, job):
        eventually(lambda: "finished" in self("GET", f"/jobs/{job}"), deadline=60, what="the job has ended")
        return job

    def sweep(self, name, *seeds):
        """Returns the group and its jobs when they have ended."""
        settings = {"name": name, "size": len(seeds), "description": "python3 fit.py --seed {1}"}
        group = self("POST", "/groups", json=settings)["id"]
        jobs = [self.run("python3", "fit.py", "--seed", seed, group=group, index=index,
                         values=json.dumps({"seed": seed})) for index, seed in enumerate(seeds, 1)]
        self("POST", f"/groups/{group}/close")
        return group, list(map(self.wait, jobs))


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    keys, environments = folder / "keys", folder / "environments.json"
    keys.write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:{role}\n"
                            for name, role in ROLES.items()))
    environments.write_text(json.dumps({"python": {"interpreter": "/usr/bin/python3", "keys": list(ROLES)}}))
    fleet = make_standing_fleet(standing_servers)
    fleet.environments = environments
    fleet.start_gateway(MILLRACE_API_KEY_FILE=keys, MILLRACE_ENVIRONMENTS_FILE=environments,
                        MILLRACE_UNFETCHED_SECONDS="30d", MILLRACE_ACCEPTED_STATUS=200)
    fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_ENVIRONMENTS_FILE=environments)
    return fleet


@pytest.fixture(scope="module")
def chromium(tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("browser")) as browser:
        yield browser


@pytest.fixture
def visit(fleet, chromium):
    """Returns a function that opens a view with a key. Afterwards checks the console, and deletes all jobs."""
    def open_view(view, name="adam"):
        chromium.open("about:blank")
        [cookie] = fleet.call("POST", "/session", headers=User(fleet, name).headers).cookies
        chromium.call("Network.setCookie", url=fleet.gateways[0].url, name=cookie.name, value=cookie.value)
        chromium.open(f"{fleet.gateways[0].url}/#/{view}")
        chromium.sees(f"Signed in as {name}")
        return chromium

    chromium.console.clear()
    yield open_view
    chromium.open("about:blank")
    chromium.resize(1280, 800)
    for method, path in ("DELETE", "/jobs"), ("POST", "/jobs/forget"):
        User(fleet, "adam")(method, f"{path}?since=2000-01-01T00:00:00Z&wait=30")
    assert chromium.console == []


@pytest.fixture
def ann(fleet):
    return User(fleet, "ann")


@pytest.fixture
def bob(fleet):
    return User(fleet, "bob")


def test_rows_show_command_line_cause_group_and_sender_and_are_filtered_by_them(visit, ann, bob):
    ann.sweep("<i>fits</i>", "0", "0", "x", "1")
    bob.wait(bob.run("sh", "-c", "echo 'no luck' >&2; exit 1"))
    browser = visit("jobs?state=failed")
    browser.sees("4 jobs, the newest first")
    assert "sh -c 'echo '\\''no luck'\\'' >&2; exit 1'" in browser.text("tbody tr")
    browser.click(".causes button", f"2 {DIVISION}")
    browser.sees("2 jobs, the newest first")
    assert re.search(rf"python3 fit.py --seed 0\s+{DIVISION}\s+<i>fits</i>\s+ann\s", browser.text("tbody tr"))
    browser.click(".tabs button", "All 5")
    browser.write("bob", "[placeholder=Sender]")
    browser.press("Enter")
    browser.sees("1 job, the newest first")
    browser.sees("no luck", ".note")


def test_job_begins_with_its_cause_and_shows_the_traceback_once_in_its_own_lines(visit, ann):
    _, (job,) = ann.sweep("one", "0")
    browser = visit(f"jobs/{job}")
    browser.sees("python3 fit.py --seed 0", ".command")
    assert browser.text(".error").startswith(f"{DIVISION}\n")
    assert "Traceback (most recent call last):\n  File " in browser.text(".error pre")
    eventually(lambda: "Traceback" in browser.run("document.querySelector('.output').textContent"))
    eventually(lambda: browser.text().count("Traceback") == 1)
    assert re.search(rf"Values\s+seed\s+0\s.*Group\s+one\s.*Program\s+{ann.program(FIT)[:12]}\s", browser.text("aside"),
                     re.DOTALL)


def test_replaced_job_links_to_the_new_one_and_offers_no_retry(visit, ann):
    group, (old,) = ann.sweep("fixed", "0")
    browser = visit(f"jobs/{old}", "ann")
    browser.sees("Retry…")
    fixed = ann.program("print('fixed')")
    ann("POST", f"/jobs/retry?group={group}&program={fixed}")
    browser.sees("This job was replaced.", deadline=30)
    assert not browser.has("button", "Retry")
    browser.click("a", "Open the new job")
    browser.sees(fixed[:12], "aside")
    browser.click("aside a", old[-8:])
    browser.sees(DIVISION)
    visit("jobs?state=failed", "ann").click(".tag", "Replaced")
    browser.sees(fixed[:12], "aside")


def test_group_shows_its_description_and_causes_and_gives_its_results(fleet, visit, ann):
    group, jobs = ann.sweep("big", "1", "0", "x")
    browser = visit("groups")
    browser.sees("big")
    assert re.match(r"big\s+python3 fit.py --seed \{1\}\s+ann\s+Failed\s+3\s+2\s+0\s", browser.text("tbody tr"))
    browser.click("a", "big")
    browser.sees("python3 fit.py --seed {1}", ".description")
    assert re.search(r"Size\s+3 jobs", browser.text("aside"))
    browser.sees("Files by job id")
    links = browser.run("Object.fromEntries([...document.querySelectorAll('a[download]')]"
                        ".map((a) => [a.download, a.pathname + a.search]))")
    with tarfile.open(fileobj=io.BytesIO(fleet.call("GET", links["big.tar"], headers=ann.headers).content)) as tar:
        assert tar.extractfile(jobs[0]).read() == b"1\n"
    lines = fleet.call("GET", links["big.jsonl"], headers=ann.headers).text.splitlines()
    assert [json.loads(line)["id"] for line in lines] == jobs
    browser.click(".causes a", f"1 {DIVISION}")
    browser.sees("1 job, the newest first")
    assert group in browser.run("location.hash")


def save_table(browser, folder):
    """Returns the text that the button of a group downloads."""
    browser.call("Page.setDownloadBehavior", behavior="allow", downloadPath=str(folder))
    browser.click("button", "Table (CSV)")
    [path] = eventually(lambda: list(folder.glob("*.csv")), what="the download")
    return path.read_bytes().decode()


@pytest.mark.parametrize("collect", [[], ["--collect", "runs/{index}"]], ids=["plain", "collect"])
def test_group_gives_the_table_of_the_client_and_the_command_for_its_files(fleet, visit, tmp_path, collect):
    client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="ann")
    (tmp_path / "say.sh").write_text('[ $1 = big ] && head -c 300000 /dev/urandom > noise; echo "$1"; [ $1 != bad ]')
    values = ["-1.5e3", "=1+1", 'a,"é"', "big", "bad"]
    group = client.out("sweep", "--detach", *collect, "--with", "say.sh", "--", "sh", "say.sh", "{1}", ":::", *values,
                       cwd=tmp_path)
    table = client.run("results", group, "--wait", "--csv", status=JOB, cwd=tmp_path).stdout
    browser = visit(f"groups/{group}", "ann")
    browser.sees("--collect 'runs/{index}'" if collect else "--csv", ".results")
    assert save_table(browser, tmp_path) == table


def test_table_leaves_out_replaced_jobs_and_counts_outputs_that_fit_no_cell(visit, ann, tmp_path):
    group, _ = ann.sweep("cells", "0", "1")
    ann("POST", f"/jobs/retry?group={group}&program={ann.program('print(300000 * chr(120))')}&wait=30")
    eventually(lambda: ann("GET", f"/groups/{group}")["jobs"]["completed"] == 2, deadline=60)
    browser = visit(f"groups/{group}", "ann")
    assert list(csv.reader(save_table(browser, tmp_path).splitlines())) == [
        ["seed", "state", "output", "error"], ["0", "completed", "", ""], ["1", "completed", "1", ""]]
    browser.sees("Too large for a cell, or no text: 1 output.")


def test_group_and_job_say_how_long_an_unfetched_result_is_kept(visit, ann):
    group, (job,) = ann.sweep("kept", "1")
    visit(f"groups/{group}", "ann").sees("for 30 d after its end; 1 d if fetched, or if space runs short", "aside")
    visit(f"jobs/{job}", "ann").sees("unless fetched or space runs short", "aside")


def test_time_that_a_group_is_kept_is_not_rounded_up(visit, ann):
    group = ann("POST", "/groups", json={"name": "retained", "retain": 36 * 3600})["id"]
    visit(f"groups/{group}", "ann").sees("for 36 h after its end", "aside")


def test_rows_of_a_sweep_show_their_values_at_1280_pixels(visit, ann):
    label = "data=/scratch/study/measurements/2026/all.csv seed=17"
    ann.run("python3", "fit.py", "--data", "d" * 200, "--seed", "17", label=label, values='{"seed":17}', delay=600)
    browser = visit("jobs")
    browser.sees("seed=17", ".what")
    assert browser.run("document.querySelector('.what .middle > :last-child').getBoundingClientRect().right <= "
                       "document.querySelector('.what').getBoundingClientRect().right + 1")


def test_overview_tells_a_sender_how_many_waiting_jobs_are_theirs_and_has_one_unit(visit, ann, bob):
    for _ in range(2):
        ann.run("true", delay=600)
    for name, own in ("bob", "no job"), ("ann", "2 jobs"):
        visit("", name).sees(f"These numbers count the jobs of all senders. You have {own} waiting.")
    browser = visit("")
    eventually(lambda: browser.text(".rates").count("a minute") == 3, deadline=60)
    assert "all senders" not in browser.text()


def test_workers_misses_only_kinds_that_have_waiting_jobs(fleet, visit, ann):
    fleet.workers[0].stop()
    other = fleet.start_worker(MILLRACE_KINDS="hash")
    try:
        ann("POST", "/jobs/spin?seconds=0")
        visit("workers").sees("No worker takes jobs of the kind spin.", deadline=60)
    finally:
        other.stop()
        fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_ENVIRONMENTS_FILE=fleet.environments)


def test_job_that_is_accepted_with_200_is_followed(visit):
    browser = visit("try")
    browser.click("button", "Send the job")
    browser.sees("43\t50", ".sent", deadline=60)


def test_groups_without_names_differ_and_say_whether_they_run_or_are_incomplete(visit, ann):
    running = ann("POST", "/groups")["id"]
    ann.run("sleep", "600", group=running)
    short = ann("POST", "/groups?size=5")["id"]
    ann.wait(ann.run("true", group=short))
    for group in running, short:
        ann("POST", f"/groups/{group}/close")
    browser = visit("groups")
    expected = rf"Group {short[:13]}…\s+ann\s+Incomplete\s.*Group {running[:13]}…\s+ann\s+Running\s"
    eventually(lambda: re.match(expected, browser.text("tbody"), re.DOTALL))
    browser.click("a", short[:13])
    browser.sees("Only 1 of 5 jobs joined this group.")


def test_overview_counts_the_failed_jobs_that_its_link_lists(visit, ann, bob):
    _, jobs = ann.sweep("mine", "0", "0")
    bob.sweep("other", "0", "0", "x")
    ann("POST", f"/jobs/{jobs[0]}/retry")  # it fails twice, and is one job
    ann.wait(jobs[0])
    for name, count, cause in ("ann", 2, DIVISION), ("adam", 5, f"4 of them: {DIVISION}"):
        browser = visit("", name)
        browser.sees(f"{count} jobs failed. {cause}")
        browser.sees("Waiting now")
        assert browser.has(".now a") == (name == "adam")  # the fleet's backlog is not ann's list
        browser.click("a", "Look at them")
        browser.sees(f"{count} jobs, the newest first")


def test_overview_names_the_main_cause_and_leaves_out_replaced_jobs(visit, ann):
    mended, _ = ann.sweep("mended", "0")
    ann("POST", f"/jobs/retry?group={mended}&program={ann.program('print(1)')}&wait=30")
    ann.sweep("numbers", "0", "0", "1.5", "2.5", "3.5")
    browser = visit("")
    browser.sees("5 jobs failed. 3 of them: ValueError")
    browser.sees("and the same with other numbers")
    browser.click("a", "Look at them")
    browser.sees("5 jobs, the newest first")
    browser.click(".chips button", "Not replaced")
    browser.sees("6 jobs, the newest first")


def test_group_shows_its_remaining_time_or_why_it_waits(fleet, visit, ann):
    group, store = ann("POST", "/groups?size=5")["id"], fleet.servers.store()
    running = ann.run("sleep", "600", group=group)
    browser = visit(f"groups/{group}", "ann")
    browser.sees("The remaining time is not known: no job has completed yet.", deadline=60)
    done = ann.wait(ann.run("true", group=group))
    store.hincrby(f"job:{done}", "started", -10 * 86400 * 1000)
    browser.sees("About 40 d left, at 10 d a job and 1 at a time.", deadline=60)
    ann.run("true", group=group, delay=3600)
    browser.sees("Its last job waits: It was submitted with a later start time.", deadline=60)
    ann.run("true", group=group, after=running)
    browser.sees(f"Its last job waits for the end of {running}.", deadline=60)


def test_search_takes_a_short_id_and_unused_groups_are_not_listed(visit, ann, bob):
    own, foreign = ann.run("true"), bob.run("true")
    ann("POST", f"/groups/{ann('POST', '/groups?name=unused')['id']}/close")
    ann("POST", f"/groups/{ann('POST', '/groups?name=unused-too&size=3')['id']}/close")  # as by a refused sweep
    browser = visit("groups", "ann")
    browser.sees("Not shown: 2 groups that ended without a job.")
    assert "unused" not in browser.text("tbody")
    browser = visit("jobs", "ann")
    for job, text in (foreign, f"No job ends in {foreign[-8:]}"), (own, f"Job …{own[-8:]}"):
        browser.write(f"…{job[-8:]}", "#search")
        browser.press("Enter")
        browser.sees(text)


def test_tables_fit_a_window_of_1280_pixels(visit, ann):
    ann.sweep("fits", "0")
    schedule = ann("POST", "/schedules", json={"cron": "0 0 29 2 *", "job": {"kind": "spin", "params": {"seconds": 0}}})
    browser = visit("")
    browser.resize(1280 - 17, 800)  # this browser hides its scroll bar
    for view, head in ("workers", "Uptime"), ("groups", "Ended"), ("jobs", "Waited"), ("schedules", "Last jobs"):
        browser.run(f"location.hash = '#/{view}'")
        browser.sees(head, ".list")
        assert browser.run("[...document.querySelectorAll('.list')].every((e) => e.scrollWidth <= e.clientWidth)"), view
    ann.fleet.call("DELETE", f"/schedules/{schedule['id']}", headers=ann.headers)


def test_calls_that_raised_have_a_counter_that_lists_their_jobs(visit, ann):
    group = ann("POST", "/groups?name=calls")["id"]
    jobs = [ann.wait(ann.run("sh", "-c", line, group=group)) for line in ("echo raised 3 KeyError: 7 >&3", "true")]
    ann("POST", f"/groups/{group}/close")
    for view in "", f"groups/{group}":
        browser = visit(view)
        browser.sees("3 Python calls raised an exception.")
        browser.click("a", "See the jobs")
        browser.sees("1 job, the newest first")
        browser.sees("3 calls raised, such as KeyError: 7", "tbody")
    browser.click(".tabs button", "All 2")
    browser.sees("2 jobs, the newest first")
    browser.click(".tabs button", "Calls raised 3")
    browser.sees("1 job, the newest first")
    browser.click("a", jobs[0][-8:])
    browser.sees("KeyError: 7", ".error")


def test_job_of_python_calls_is_listed_by_its_label_without_the_runner(visit, ann):
    for options in {"label": "fit(40)"}, {}:
        ann.run("python3", "millrace_call.py", "{in}", "{out}", delay=600, **options)
    browser = visit("jobs")
    browser.sees("fit(40)")
    assert browser.text("tbody").count("Python calls") == 1 and "millrace_call" not in browser.text()


def test_schedule_whose_jobs_fail_looks_failed_and_its_jobs_name_it(visit, ann):
    schedules = {}
    for name, seed in ("nightly", "0"), ("healthy", "1"):
        job = {"kind": "run", "params": {"program": ann.program(FIT), "arg": ["python3", "fit.py", "--seed", seed]}}
        schedules[name] = ann("POST", "/schedules", json={"name": name, "cron": "0 0 29 2 *", "job": job})["id"]
        for _ in range(2):
            ann.wait(ann("POST", f"/schedules/{schedules[name]}/run")["id"])
    browser = visit("schedules", "ann")
    browser.sees("2 schedules, 1 failing")
    browser.sees(f"nightly: 2 of its last 2 jobs failed. {DIVISION}")
    assert browser.run("document.querySelectorAll('.recent .is-failed').length") == 2
    browser.click("a", "Open the last")
    browser.sees("nightly", "aside")
    for schedule in schedules.values():
        ann("DELETE", f"/schedules/{schedule}")
    visit("jobs?state=failed", "ann").sees("nightly", "tbody")


def test_running_and_workers_show_who_uses_the_fleet_and_what_it_takes(visit, bob):
    group = bob("POST", "/groups?name=long")["id"]
    bob.run("sleep", "600", group=group)
    browser = visit("running")
    eventually(lambda: re.search(r"sleep 600\s+long\s+bob\s", browser.text("main table")), deadline=30)
    browser.sees("1 job", ".senders")
    browser.click(".senders a", "bob")
    browser.sees("1 job, the newest first")
    browser.click("nav a", "Workers")
    version = bob("GET", "/healthz")["version"]
    expected = rf"\d\.\d of \d+ CPUs?\s+[\d.]+ MiB of [\d.]+ [MGT]iB\s.*\s{version}\s"
    eventually(lambda: re.search(expected, browser.text("tbody"), re.DOTALL))
    assert "needs" not in browser.text("main")
    browser.click("summary", "What an autoscaler would provide")
    browser.sees("The kind run needs 1 worker, for 1 slot. Running jobs use 1 slot.", ".needs")


def test_a_large_job_fills_its_slots_and_needs_one_worker_beside_a_small_one(fleet, visit, bob):
    bob.run("sleep", "600", cores=2)
    browser = visit("workers")
    eventually(lambda: browser.run("document.querySelectorAll('.pips [title=run]').length") == 2, deadline=30)
    small = fleet.start_worker(MILLRACE_SLOTS=1, MILLRACE_ENVIRONMENTS_FILE=fleet.environments)
    browser.sees("2 workers", "h1")
    for worker in fleet.servers.store().zrange("workers", 0, -1):  # each is the first one once
        fleet.servers.store().zincrby("workers", -2000, worker)
        assert User(fleet, "adam")("GET", "/scaling")["kinds"]["run"]["workers"] == 1
    small.stop()


def test_causes_that_differ_only_in_numbers_are_one_chip(visit, ann):
    group, _ = ann.sweep("numbers", "x1", "x2", "x3", "0")
    browser = visit(f"groups/{group}")
    browser.click(".causes a", "and the same with other numbers")
    browser.sees("3 jobs, the newest first")
    browser.click(".causes button", DIVISION)
    browser.sees("1 job, the newest first")


def test_percentiles_follow_the_chosen_period(fleet, visit):
    at = int(time.time() * 1000) - 40 * 60_000
    with fleet.servers.store().pipeline() as pipe:  # 100 jobs of 5 minutes ended over 15 minutes ago, then one of 30 s
        pipe.delete("history:hist:60").hset("hist", mapping={"run:spin|13": 100, "run:spin|12": 1})
        pipe.xadd("history:hist:60", {"at": at}, id=f"{at}-0")
        pipe.xadd("history:hist:60", {"at": at + 30 * 60_000, "run:spin|13": 100}, id=f"{at + 30 * 60_000}-0").execute()
    browser = visit("")
    browser.sees("of the last 1 h", ".kinds")
    browser.sees("5 min", ".kinds table")
    browser.sees("healthy")  # the layout is final
    browser.click("button", "15 min")
    browser.sees("of the last 15 min", ".kinds")
    assert "30 s" in browser.text(".kinds table") and "5 min" not in browser.text(".kinds table")


def test_percentiles_come_from_the_fine_buckets(fleet, visit):
    at = int(time.time() * 1000) - 60_000
    samples = {"run:image|13": 9, "fine:run:image|40": 9, "wait:image|15": 9, "fine:wait:image|+Inf": 9}
    with fleet.servers.store().pipeline() as pipe:
        pipe.delete("history:hist:60").hset("hist", mapping=samples)
        pipe.xadd("history:hist:60", {"at": at}, id=f"{at}-0").execute()
    browser = visit("")
    browser.sees("40 s", ".kinds table")
    browser.sees("over 1 d", ".kinds table")


def test_long_texts_and_all_tabs_fit_on_a_phone(visit, ann):
    group = ann("POST", "/groups", json={"name": "n" * 100, "description": "d" * 500})["id"]
    job = ann.wait(ann.run("sh", "-c", f"echo {'e' * 300} >&2; exit 1", group=group, label="l" * 100))
    browser = visit("")
    browser.resize(390, 844)
    for view, text in (("", "eee"), (f"jobs/{job}", "eee"), (f"groups/{group}", "eee"), ("groups", "ddd"),
                       ("jobs?state=failed", "Failed\n1")):
        browser.run(f"location.hash = '#/{view}'")
        browser.sees(text, "main")
        assert browser.run("document.documentElement.scrollWidth") <= 390, view
    assert browser.run("[...document.querySelectorAll('.tabs button, .causes button, td.keep')]"
                       ".every((e) => e.getBoundingClientRect().right <= 390)")
    assert not browser.has(".side a", "Dead")
