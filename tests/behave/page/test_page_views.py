# SPDX-License-Identifier: Apache-2.0
"""The web page in a real browser: what a user sees and can do."""

import contextlib
import hashlib
import io
import json
import os
import re

import pika
import pytest
from PIL import Image

from browser import CHROMIUM, Browser
from harness import eventually
from npm import install

pytestmark = pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture(scope="module")
def chromium(tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("browser")) as browser:
        yield browser


@pytest.fixture
def browser(chromium):
    """After each test, checks that the console is empty and that the page contacted no other host."""
    chromium.console.clear()
    chromium.requests.clear()
    yield chromium
    assert chromium.console == []
    foreign = [url for url in chromium.requests if not url.startswith(("http://127.0.0.1:", "data:", "blob:"))]
    assert foreign == []


# ---- signing in ---------------------------------------------------------------------------------


def test_user_signs_in_with_a_key_and_signs_out(fleet, browser, tmp_path):
    keys = tmp_path / "keys"
    keys.write_text(f"ann:{hashlib.sha256(b'secret').hexdigest()}\n")
    gateway = fleet.start_gateway(MILLRACE_API_KEY_FILE=keys)
    browser.open(gateway.url)
    browser.sees("Sign in")
    browser.write("wrong", "#key")
    browser.press("Enter")
    browser.sees("This gateway does not know that key.")
    assert len(browser.console) == 1 and "401" in browser.console.pop()  # logged by the browser itself
    browser.write("secret", "#key")
    browser.press("Enter")
    browser.sees("Signed in as ann")
    browser.open(gateway.url + "/#/")
    browser.sees("RabbitMQ and Redis are healthy.")
    assert not any("secret" in url for url in browser.requests)
    assert browser.run("document.cookie") == ""
    browser.resize(390, 844)  # phone size
    browser.sees("Signed in as ann")
    browser.click("button", "Sign out")
    browser.resize(1280, 800)
    browser.sees("Your API key")


def test_page_offers_only_what_the_role_allows(fleet, browser, tmp_path):
    keys = tmp_path / "keys"
    roles = {"ann": "submit", "rita": "read", "adam": "admin"}
    keys.write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:{role}\n"
                            for name, role in roles.items()))
    gateway = fleet.start_gateway(MILLRACE_API_KEY_FILE=keys)
    bearer = {"Authorization": "Bearer ann"}
    job = fleet.submit("spin", seconds=0, gateway=gateway, headers=bearer)
    fleet.wait_end(job)
    offered = {"ann": (False, True, False), "rita": (True, False, False), "adam": (True, True, True)}
    for name, (sees_all, may_change, may_pause) in offered.items():
        browser.open(f"{gateway.url}/#/")
        browser.sees("Sign in")
        browser.write(name, "#key")
        browser.press("Enter")
        browser.sees(f"Signed in as {name}")
        browser.sees("RabbitMQ and Redis are healthy.")
        assert browser.has("nav", "Workers") == browser.has("nav", "Dead messages") == sees_all
        browser.sees("hash", ".kinds")
        assert browser.has("nav", "Try it") == may_change and browser.has("button", "Pause") == may_pause
        browser.open(f"{gateway.url}/#/jobs/{job}")
        browser.sees("Sent by")
        browser.sees("Completed")
        assert browser.has("button", "Remove result") == may_change
        browser.click("button", "Sign out")
        browser.sees("Sign in")


def test_public_gateway_without_keys_explains_why_the_page_is_closed(fleet, browser):
    gateway = fleet.start_gateway(wait=False, MILLRACE_LISTEN="::", MILLRACE_INSECURE=1)
    gateway.url = gateway.url.replace("http://:::", "http://127.0.0.1:")
    gateway.wait_ready()
    browser.open(gateway.url)
    browser.sees("This page is closed")


# ---- overview --------------------------------------------------------------------------------------


def test_overview_updates_live(fleet, browser):
    browser.open(fleet.gateways[0].url)
    browser.sees("RabbitMQ and Redis are healthy.")
    jobs = [fleet.submit("spin", seconds=60) for _ in range(3)]
    browser.sees("1 job waiting, 1 worker busy.")
    for job in jobs:
        fleet.call("DELETE", f"/jobs/{job}")
    browser.sees("Nothing is waiting, nothing is running.")


def test_page_reports_a_lost_gateway_and_recovers(fleet, browser):
    gateway = fleet.start_gateway()
    browser.open(gateway.url)
    browser.sees("RabbitMQ and Redis are healthy.")
    gateway.kill9()
    browser.sees("The gateway does not answer.")
    browser.sees("RabbitMQ and Redis are healthy.")  # the last known state stays visible
    gateway.start()
    eventually(lambda: "does not answer" not in browser.text(), what="the notice is gone")
    browser.console[:] = [text for text in browser.console if "ERR_" not in text]  # logged by the browser itself


def test_page_names_the_remedy_for_an_unsafe_redis(private_servers, make_fleet, browser):
    private_servers.store().config_set("appendfsync", "everysec")
    try:
        browser.open(make_fleet(private_servers).start_gateway().url)
        browser.sees("No new job is accepted.")
        browser.sees("CONFIG SET appendonly yes appendfsync always")
    finally:
        private_servers.store().config_set("appendfsync", "always")
    browser.sees("RabbitMQ and Redis are healthy.")
    browser.open("about:blank")


def test_page_names_the_server_that_is_down(private_servers, make_fleet, browser):
    browser.open(make_fleet(private_servers).start_gateway().url)
    browser.sees("RabbitMQ and Redis are healthy.")
    private_servers.rabbitmq.kill9()
    browser.sees("RabbitMQ is away. Jobs are accepted and wait.")
    private_servers.redis.kill9()
    browser.sees("Redis does not answer, so no new job is accepted.")
    private_servers.redis.start()
    eventually(lambda: "does not answer" not in browser.text(), what="the notice is gone")
    browser.open("about:blank")
    browser.console[:] = [text for text in browser.console if "503" not in text]  # logged by the browser itself


# ---- jobs -------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def home(fleet):
    return fleet.gateways[0].url


@pytest.fixture(scope="module")
def commands(fleet, tmp_path_factory):
    """Starts a gateway and a worker with a list of commands, and returns the gateway."""
    path = tmp_path_factory.mktemp("commands") / "commands.json"
    path.write_text(json.dumps({
        "fail": {"argv": ["/bin/sh", "-c", f"echo '{MARKUP}' >&2; exit 3"], "input": "none"},
        "talk": {"argv": ["/bin/sh", "-c", NOISY_SCRIPT], "input": "none"},
        "html": {"argv": ["/bin/cat"], "type": "text/html"},
        "svg": {"argv": ["/bin/cat"], "type": "image/svg+xml"}}))
    gateway = fleet.start_gateway(MILLRACE_COMMANDS_FILE=path)
    fleet.start_worker(MILLRACE_COMMANDS_FILE=path, MILLRACE_KINDS="command")
    return gateway


MARKUP = "<img src=x onerror=alert(1)><b>bold</b>"
NOISY_SCRIPT = (rf"printf '\033[31m{MARKUP}\033[0m\nold\rnew\a \303'; "
                r"echo progress 0.4 >&3; sleep 1; printf '\251\n'; "
                "while sleep 0.2; do echo more; done")


def test_output_and_progress_are_shown_while_a_job_runs(fleet, browser, commands):
    job = fleet.submit("command", gateway=commands, command="talk")
    browser.open(f"{commands.url}/#/jobs/{job}")
    browser.sees(f"{MARKUP}\nnew\u2407 é\n", ".output")
    browser.sees("more\n" * (browser.text(".output").count("more") + 1), ".output")
    browser.sees("40 %", ".progress")
    browser.sees("talk", ".params")
    assert not browser.has(".output *")
    fleet.call("DELETE", f"/jobs/{job}")
    browser.sees("It was cancelled")
    browser.sees(MARKUP, ".output")


def test_jobs_are_counted_and_filtered_by_group_time_and_error(fleet, browser, commands):
    group = fleet.call("POST", "/groups?name=counted").json()["id"]
    for job in (fleet.submit("command", gateway=commands, command="fail", group=group),
                fleet.submit("image", b"none", ops="gray", group=group), fleet.submit("spin", seconds=0, group=group)):
        fleet.wait_end(job)
    browser.open(f"{commands.url}/#/jobs?since=2200-01-01T00:00:00Z")
    browser.sees("No job matches")
    browser.choose("[aria-label=time]", "Last hour")
    browser.choose("[aria-label=group]", "counted")
    browser.sees("3 jobs, the newest first")
    browser.click(".tabs button", "Failed 2")
    browser.click(".causes button", f"1 {MARKUP}")
    browser.sees("1 job, the newest first")
    browser.write("no such words", "[placeholder='Error text']")
    browser.press("Enter")
    browser.sees("No job matches")
    browser.open(f"{commands.url}/#/jobs?kind=tea")
    browser.sees("there is no kind 'tea'")
    browser.open("about:blank")
    browser.console.clear()  # the browser itself logs the 400


def test_a_tile_is_opened_from_the_map_of_its_product(fleet, browser, home):
    operands = {name: {"random": {"rows": 40, "cols": 40, "seed": 1}} for name in "AB"}
    job = fleet.call("POST", "/matrix_multiplication?tile_m=20&tile_n=20", json=operands).json()["id"]
    browser.open(f"{home}/#/jobs/{job}")
    browser.sees("It ran for")
    browser.sees("2 × 2, as they lie in the product")
    browser.run("document.querySelector('.grid').focus()")
    browser.press("ArrowRight")
    browser.press("Enter")
    browser.sees("Tile of")


def test_page_shows_a_running_product_that_has_no_worker(fleet, browser, home):
    inner = 100_000  # so that the tiles last until the pause
    operands = {"A": {"random": {"rows": 400, "cols": inner, "seed": 1}},
                "B": {"random": {"rows": inner, "cols": 400, "seed": 1}}}
    job = fleet.call("POST", "/matrix_multiplication?tile_m=10&tile_n=10", json=operands).json()["id"]
    fleet.wait_state(job, "in-progress")
    fleet.call("POST", "/kinds/matrix/pause")
    try:
        browser.open(f"{home}/#/jobs/{job}")
        browser.sees("It has run for")
    finally:
        fleet.call("DELETE", f"/jobs/{job}")
        fleet.call("POST", "/kinds/matrix/resume")


def test_page_says_that_the_worker_of_a_job_is_gone(fleet, browser, home):
    job = fleet.submit("spin", seconds=180)
    fleet.wait_state(job, "in-progress")
    try:
        fleet.servers.store().hset(f"job:{job}", mapping={"owner": "gone-1-1-0", "started": 1})
        browser.open(f"{home}/#/jobs/{job}")
        browser.sees("which no longer reports")
    finally:
        fleet.call("DELETE", f"/jobs/{job}")


def test_job_list_filters_and_paginates(fleet, browser, home):
    hashes = [fleet.submit_hash(b"x") for _ in range(60)]
    spins = [fleet.submit("spin", seconds=0) for _ in range(3)]
    for job in hashes + spins:
        fleet.wait_end(job)
    browser.open(f"{home}/#/jobs?kind=hash")
    browser.sees(hashes[-1][-8:])
    assert spins[-1][-8:] not in browser.text()
    browser.click("a", "Older")
    browser.sees(hashes[0][-8:])
    browser.click("a", "Newer")
    browser.sees(hashes[-1][-8:])
    browser.click("button", "Failed")
    browser.sees("No job matches")
    assert "state=failed" in browser.run("location.hash")
    labelled = fleet.submit("spin", seconds=0, label=MARKUP)
    browser.open(f"{home}/#/jobs")
    browser.write(MARKUP, "[placeholder=Label]")
    browser.press("Enter")
    browser.sees("1 job, the newest first")
    browser.click("a", labelled[-8:])
    browser.sees(MARKUP)


def test_cancel_all_affects_only_the_jobs_that_were_confirmed(fleet, browser, home):
    fleet.workers[0].sigstop()
    jobs = [fleet.submit_hash(b"x") for _ in range(60)]
    browser.open(f"{home}/#/jobs?kind=hash&state=pending")
    browser.click("button", "Cancel all")
    browser.sees("Cancel 60 jobs?")
    browser.sees("/jobs?state=pending&kind=hash", "dialog")
    late = fleet.submit_hash(b"x")  # not among the 60 in the dialog
    browser.click("dialog button", "Cancel 60")
    browser.sees("jobs are cancelled.")
    fleet.workers[0].sigcont()
    assert "60 jobs are cancelled." in browser.text()
    assert [fleet.wait_end(job)["state"] for job in (jobs[0], jobs[-1], late)] == ["cancelled"] * 2 + ["completed"]


def test_crafted_url_cannot_inject_into_the_shown_shell_command(fleet, browser, home):
    job = fleet.submit("spin", seconds=0)
    fleet.wait_end(job)
    browser.open(f"{home}/#/jobs/{job}")
    eventually(lambda: f"curl '{home}/jobs/{job}/result'" in browser.run("document.body.textContent"))
    for tail in "%23'%3Bls%3B'", "#';ls;'", "';ls;'", "$(ls)", "%0Als":
        browser.open("about:blank")
        browser.requests.clear()
        browser.open(f"{home}/#/jobs/{job}{tail}")
        browser.sees("There is no such job")
        assert "curl" not in browser.run("document.querySelector('main').textContent")
        # The page requests the same id that it would put into a shell command.
        ids = [url.rsplit("/", 1)[1] for url in browser.requests if url.startswith(f"{home}/jobs/{job}")]
        assert ids and all(re.fullmatch(r"[\w-]+(\?.*)?", requested) for requested in ids), ids
    browser.open(f"{home}/#/groups/100%")
    browser.sees("There is no such group")
    browser.open("about:blank")
    browser.console[:] = [text for text in browser.console if "404" not in text]  # logged by the browser itself


def test_delayed_job_shows_its_start_time(fleet, browser, home):
    job = fleet.submit("spin", seconds=0, delay=600)
    browser.open(f"{home}/#/jobs/{job}")
    browser.sees("It waits until")
    browser.open(f"{home}/#/jobs?state=pending")
    browser.sees("not before")
    fleet.call("DELETE", f"/jobs/{job}")


def test_a_kind_is_paused_and_resumed(fleet, browser, home):
    browser.open(home + "/#/")
    browser.click("button", "Pause hash")
    browser.sees("Pause hash?")
    browser.click("dialog button", "Pause hash")
    browser.sees("Hash is paused since")
    assert fleet.stats()["queues"]["hash"]["paused"]
    job = fleet.submit_hash(b"x")
    browser.open(f"{home}/#/jobs/{job}")
    browser.sees("The kind hash is paused")
    browser.open(home + "/#/")
    browser.click(".notices button", "Resume")
    browser.sees("Hash jobs start again.")
    eventually(lambda: "paused" not in fleet.stats()["queues"]["hash"], what="the kind is resumed")


def test_failed_attempt_shows_exit_code_and_last_output(fleet, browser, commands):
    job = fleet.submit("command", gateway=commands, command="fail")
    fleet.wait_end(job)
    browser.open(f"{commands.url}/#/jobs/{job}")
    browser.sees("The job failed, exit code 3")
    browser.sees(MARKUP, ".error pre")


def test_a_job_or_a_group_is_found_by_its_id(fleet, browser, home):
    job, group = fleet.submit("spin", seconds=0), fleet.call("POST", "/groups?name=pages").json()["id"]
    browser.open(home + "/#/")
    browser.sees("Try it")  # the keyboard shortcuts work from here on
    browser.press("/")
    eventually(lambda: browser.run("document.activeElement.id") == "search", what="focus in the search field")
    browser.write(job.upper())
    browser.sees(f"Job …{job[-8:]}")
    browser.open(f"{home}/#/jobs")
    browser.write(group, "#search")
    browser.sees("No job has joined it yet.")
    browser.console.clear()  # the browser itself logs the 404 for this id
    browser.open(f"{home}/#/jobs")
    browser.write("none", "#search")
    browser.press("Enter")
    browser.sees("An id has 36 characters")


def test_cancel_of_a_running_job_needs_confirmation(fleet, browser, home):
    job = fleet.submit("spin", seconds=60)
    browser.open(f"{home}/#/jobs/{job}")
    browser.sees("It has run for")
    browser.click("button", "Cancel")
    browser.sees(f"curl -X DELETE '{home}/jobs/{job}'", "dialog")
    browser.press("Enter")  # the safe answer has the focus
    eventually(lambda: not browser.has("dialog"), what="the dialog is closed")
    assert fleet.job(job)["state"] == "in-progress"
    browser.click("button", "Cancel")
    browser.click("dialog button", "Cancel")
    browser.sees("It was cancelled")
    assert fleet.job(job)["state"] == "cancelled"


def test_jobs_are_selected_by_keyboard_and_cancelled(fleet, browser, home):
    jobs = [fleet.submit("spin", seconds=60) for _ in range(3)]
    browser.open(f"{home}/#/jobs?kind=spin")
    browser.sees(jobs[0][-8:])
    for key in "jxjx":
        browser.press(key)
    browser.click("button", "Cancel 2")
    browser.click("dialog button", "Cancel (2)")
    browser.sees("2 jobs are cancelled.")
    assert [fleet.job(job)["state"] == "cancelled" for job in jobs] == [False, True, True]
    fleet.call("DELETE", f"/jobs/{jobs[0]}")


def test_failed_job_shows_its_error_as_text_and_can_be_retried(fleet, browser, commands):
    job = fleet.submit("command", command="fail", gateway=commands)
    fleet.wait_state(job, "failed")
    browser.open(f"{commands.url}/#/jobs?state=failed")
    browser.sees(MARKUP)
    browser.open(f"{commands.url}/#/jobs/{job}")
    browser.sees(MARKUP)
    assert not browser.run("!!document.querySelector('main b, main img')")
    browser.click("button", "Retry")
    browser.click("dialog button", "Retry")
    browser.sees("The job is waiting again.")
    eventually(lambda: (seen := fleet.job(job)).get("started", "") > seen["queued"], what="a new attempt")


# ---- results -----------------------------------------------------------------------------------------


def test_hash_result_is_shown_and_can_be_removed(fleet, browser, home):
    job = fleet.submit_hash(b"x")
    fleet.wait_end(job)
    browser.open(f"{home}/#/jobs/{job}")
    browser.sees(hashlib.sha512(b"x").hexdigest())
    browser.click("button", "Remove result")
    browser.click("dialog button", "Remove result")
    browser.sees("The result was removed")
    assert fleet.job(job)["result"]["removed"]


def test_a_picture_is_shown(fleet, browser, home):
    pixels = io.BytesIO()
    Image.new("RGB", (40, 30), "teal").save(pixels, "PNG")
    job = fleet.submit("image", pixels.getvalue(), ops="rotate:90")
    fleet.wait_end(job)
    browser.open(f"{home}/#/jobs/{job}")
    browser.sees("30 × 40 pixels, png")


@pytest.mark.parametrize("kind, text", [
    ("html", "<script>document.title = 'ran'</script><p>hello</p>"),
    ("svg", "<svg xmlns='http://www.w3.org/2000/svg' width='9' height='9'><script>document.title = 'ran'</script>"
            "</svg>")])
def test_a_result_runs_no_script(fleet, browser, commands, kind, text):
    job = fleet.submit("command", text.encode(), command=kind, gateway=commands)
    fleet.wait_end(job)
    browser.open(f"{commands.url}/#/jobs/{job}")
    browser.sees("9 × 9 pixels" if kind == "svg" else text)
    assert "ran" not in browser.run("document.title")
    browser.open(f"{commands.url}/jobs/{job}/result")  # like a user who follows the link
    assert browser.run("document.title") != "ran"
    assert len(browser.console) == 1 and "sandbox" in browser.console.pop()  # the browser logs the blocked script


def test_product_that_an_earlier_release_has_rounded_says_so(fleet, browser, home):
    job = fleet.submit_matrix([[1]], [[1]])
    check = fleet.wait_end(job)["verified"] | {"rounded": True}
    fleet.servers.store().hset(f"job:{job}", "verified", json.dumps(check, separators=(",", ":")))
    browser.open(f"{home}/#/jobs/{job}")
    browser.sees("the numbers may be rounded")


def test_product_is_shown_without_made_up_digits(fleet, browser, home):
    job = fleet.submit_matrix([[1]], [[1234506789, 1234567.5, 5.0000001, 0.25, 2.0**60]])
    browser.open(f"{home}/#/jobs/{job}")
    browser.sees("1 234 506 789\t1.23457e+6\t5.00000\t0.25\t1.15292e+18", ".cells")


def test_product_is_shown_as_a_table_or_as_a_map_with_a_movable_window(fleet, browser, home):
    small = fleet.submit_matrix([[1, 2], [3, 4]], [[5, 6], [7, 8]])
    random = {"A": {"random": {"rows": 300, "cols": 4, "seed": 1}},
              "B": {"random": {"rows": 4, "cols": 500, "seed": 2}}}
    large = fleet.call("POST", "/matrix_multiplication", json=random).json()["id"]
    fleet.wait_end(large)
    browser.open(f"{home}/#/jobs/{small}")
    browser.sees("43\t50", ".cells")
    browser.open(f"{home}/#/jobs/{large}")
    browser.sees("300 × 500 numbers; the map shows means of blocks")
    browser.sees("Rows 0 to 9")
    browser.run("document.querySelector('.map').focus()")
    browser.press("ArrowDown")
    browser.sees("Rows 10 to 19")
    row = fleet.call("GET", f"/jobs/{large}/result?rows=10:11&cols=0:1").json()["C"][0][0]
    browser.sees(f"10\t{float(f'{row:.6g}')}", ".cells")
    link = browser.run("[...document.querySelectorAll('a[download]')].map((a) => a.pathname + a.search)")[0]
    assert fleet.call("GET", link).headers["Content-Type"] == "application/x-npy"


# ---- running jobs, groups, dead messages, schedules ----------------------------------------------


def test_running_view_lists_jobs_by_slot(fleet, browser, home):
    job = fleet.submit("spin", seconds=60)
    browser.open(f"{home}/#/running")
    browser.sees("1 of")
    browser.sees(job[-8:], "main table")
    fleet.call("DELETE", f"/jobs/{job}")
    browser.sees("0 of")
    browser.open(f"{home}/#/workers")
    browser.sees("slots busy")
    browser.sees("matrix", "main table")


def test_utilisation_band_counts_a_shared_slot_once(fleet, browser, home):
    store, names = fleet.servers.store(), [f"copy-{i}" for i in range(25)]
    worker = eventually(lambda: fleet.stats()["workers"])[0] | {"kinds": ["hash"], "slots": 2, "busy": 1}
    jobs = [{"slot": 0, "id": f"00000000-0000-0000-0000-{i:012}", "kind": "hash", "since": worker["started"]}
            for i in range(17)]
    is_half_full = """(() => {
        const band = document.querySelector('canvas[aria-label^="25"]'),
            copy = new OffscreenCanvas(1, 10).getContext("2d", {willReadFrequently: true});
        if (band) copy.drawImage(band, band.width - 1, 0, 1, band.height, 0, 0, 1, 10);
        return copy.getImageData(0, 3, 1, 1).data.join() !== copy.getImageData(0, 6, 1, 1).data.join();
    })()"""
    try:
        for name in names:
            store.set(f"worker:{name}", json.dumps(worker | {"id": name, "host": name}))
            store.set(f"slots:{name}", json.dumps(jobs))
            store.zadd("workers", {name: float("inf")})
        browser.open(f"{home}/#/running")
        eventually(lambda: browser.run(is_half_full), deadline=20)
    finally:
        browser.open("about:blank")  # or the page would ask how these jobs have ended
        store.zrem("workers", *names)
        store.delete(*(f"{key}:{name}" for key in ("worker", "slots") for name in names))


def test_group_is_shown_as_a_map_of_its_jobs(fleet, browser, home):
    group = fleet.call("POST", "/groups?name=<i>leaves</i>").json()["id"]
    jobs = [fleet.submit("spin", seconds=second, group=group) for second in (0, 0, 60, 60)]
    for job in jobs[:2]:
        fleet.wait_end(job)
    browser.open(f"{home}/#/groups")
    browser.click("a", "<i>leaves</i>")
    browser.sees("2 of 4 jobs have ended")
    browser.click("button", "Cancel")
    browser.click("dialog button", "Cancel them")
    browser.sees("All 4 jobs have ended.")
    assert browser.has("button", "2 cancelled")
    browser.run("document.querySelector('.grid').focus()")
    browser.press("ArrowRight")
    browser.sees("Number 1: completed")
    browser.press("Enter")
    browser.sees(f"Job …{jobs[0][-8:]}")


def test_dead_messages_are_read_and_replayed(fleet, browser, home):
    job = "01a2a07b-4321-7b54-88bf-e5cbb416273a"
    with contextlib.closing(fleet.servers.amqp()) as connection:
        connection.channel().basic_publish("", "millrace.hash", b"x", pika.BasicProperties(
            message_id=job, type="hash", headers={"params": '{"iterations":"many"}'}))
    browser.open(f"{home}/#/dead")
    browser.sees("1 dead message", deadline=40)  # the page polls every ten seconds
    browser.sees("iterations")
    browser.click("button", "Replay")
    browser.click("dialog button", "Replay it")
    browser.sees("iterations must be", ".toasts")  # the message is still invalid
    browser.console.clear()  # the browser itself logs the rejected request
    for view, text in ("jobs?state=failed&code=bad-parameter", job[-8:]), (f"jobs/{job}", "Why it failed"):
        browser.open(f"{home}/#/{view}")  # the message has no creation time
        browser.sees(text)
        assert "Invalid Date" not in browser.text() and "NaN" not in browser.text()


def test_a_schedule_is_run_paused_and_deleted(fleet, browser, home):
    document = {"name": "leap day", "cron": "0 0 29 2 *", "job": {"kind": "spin", "params": {"seconds": 0}}}
    schedule = fleet.call("POST", "/schedules", json=document).json()["id"]
    browser.open(f"{home}/#/schedules")
    browser.sees("leap day")
    fleet.servers.store().hset(f"schedule:{schedule}", "text", json.dumps({**document, "zone": "UTC+2"}))
    browser.sees("leap day may not run when you expect")
    browser.resize(1024, 800)
    cell_width = browser.run("document.querySelector('tbody td').clientWidth")
    browser.resize(1280, 800)
    assert cell_width > 100
    browser.click("button", "Run now")
    browser.click("dialog button", "Run now")
    job = eventually(lambda: fleet.call("GET", f"/schedules/{schedule}").json().get("last_job"))
    eventually(lambda: browser.has(".recent a", f"Completed: job {job}"))
    browser.click("button", "Pause")
    browser.click("dialog button", "Pause")
    browser.sees("paused", "tbody")
    browser.click("button", "Delete")
    browser.click("dialog button", "Delete")
    browser.sees("None")


# ---- sending ------------------------------------------------------------------------------------------------


def test_jobs_are_sent_from_the_page(fleet, browser, home, tmp_path):
    picture, text = tmp_path / "leaf.png", tmp_path / "it's.txt"
    Image.new("RGB", (40, 30), "teal").save(picture)
    text.write_bytes(b"x")
    browser.open(f"{home}/#/try")
    browser.sees(f"curl -d '{{\"A\":[[1,2],[3,4]],\"B\":[[5,6],[7,8]]}}' '{home}/matrix_multiplication'")
    browser.click("button", "Send the job")
    browser.sees("43\t50", ".sent")
    browser.click("button", "Hash a file")
    browser.click("button", "Send the job")
    browser.sees("Choose a file first.")
    browser.choose_files("input[type=file]", text)
    browser.sees(r"curl -T 'it'\''s.txt'")
    browser.write("1", "input:not([type=file])")
    browser.click("button", "Send the job")
    browser.sees(hashlib.sha512(b"x").hexdigest(), ".sent")
    browser.click("button", "Turn a picture")
    browser.choose_files("input[type=file]", picture)
    browser.click("button", "Send the job")
    browser.sees("30 × 40 pixels", ".sent")


def test_submitted_job_is_followed_while_another_view_is_open(fleet, browser, home):
    browser.open("about:blank")
    browser.open(f"{home}/#/try")
    fleet.workers[0].sigstop()
    try:
        browser.click("button", "Send the job")
        browser.sees("Waiting", ".sent")
        browser.click("nav a", "Overview")
        browser.sees("healthy")
    finally:
        fleet.workers[0].sigcont()
    browser.click("nav a", "Try it")
    browser.sees("43\t50", ".sent")


def test_rejected_submit_shows_the_reason(browser, home):
    browser.open(f"{home}/#/try")
    browser.write("[[1,2]", "main input")
    browser.click("button", "Send the job")
    browser.sees("expected", "main [role=alert]")
    assert len(browser.console) == 1 and "400" in browser.console.pop()  # logged by the browser itself


# ---- accessibility, several windows, phones ------------------------------------------------------


@pytest.fixture(scope="module")
def axe(tmp_path_factory):
    """The source of axe-core, an accessibility checker."""
    folder = install(tmp_path_factory.mktemp("npm"))
    with open(os.path.join(folder, "node_modules", "axe-core", "axe.min.js"), encoding="utf-8") as file:
        return file.read()


@pytest.mark.parametrize("width", [390, 1280])
@pytest.mark.parametrize("theme", ["light", "dark"])
def test_every_view_is_accessible(fleet, browser, home, commands, axe, theme, width):
    group = fleet.call("POST", "/groups?name=pages").json()["id"]
    jobs = [fleet.submit_hash(b"x"), fleet.submit("spin", seconds=0, group=group),
            fleet.submit("image", b"none", ops="gray"), fleet.submit("command", gateway=commands, command="fail")]
    for job in jobs:
        fleet.wait_end(job)
    browser.prefer(prefers_color_scheme=theme)
    browser.resize(width, 800)
    found = {}
    for view in ("", "running", "jobs", "jobs?state=failed", *(f"jobs/{job}" for job in jobs), "groups",
                 f"groups/{group}", "schedules", "workers", "accounts", "dead", "try"):
        browser.open(f"{home}/#/{view}")
        eventually(lambda: browser.run("!!document.querySelector('main h1')?.textContent"), what=view)
        if not browser.run("'axe' in window"):
            browser.run(f"{axe};0")
        found[view] = browser.run("axe.run({resultTypes: ['violations']}).then(({violations}) => violations"
                                  ".filter(({impact}) => /serious|critical/.test(impact))"
                                  ".map(({id, nodes}) => `${id}: ${nodes[0].html}`))")
        assert browser.run("document.documentElement.scrollWidth") <= width, f"{view} is wider than its window"
    browser.prefer(prefers_color_scheme="light")
    browser.resize(1280, 800)
    assert {view: faults for view, faults in found.items() if faults} == {}


def test_ten_windows_share_one_event_stream_and_hand_it_over_on_close(fleet, browser, home):
    """A browser opens at most six connections to a host."""
    def all_see(text):
        for window in windows:
            browser.switch_to(window)
            browser.sees(text)

    browser.open("about:blank")
    browser.open(f"{home}/#/")
    browser.sees("healthy")
    windows = []
    try:
        for _ in range(9):
            windows.append(browser.new_window())
            browser.open(f"{home}/#/")
        all_see("healthy")
        browser.open(f"{home}/#/workers")  # this view needs an event that the first window does not
        browser.sees("slots busy")
        browser.open(f"{home}/#/")
        browser.switch_to(browser.first_window)
        browser.open("about:blank")
        fleet.call("POST", "/kinds/hash/pause")
        all_see("Hash is paused")
    finally:
        fleet.call("POST", "/kinds/hash/resume")
        for window in windows:
            browser.switch_to(window)
            browser.call("Page.close")
        browser.switch_to(browser.first_window)
    assert not [url for url in browser.requests if url.endswith(("/stats", "/readyz"))]
    assert not fleet.servers.store().exists("listeners")  # no window asked for job events, so Redis records none


def test_every_view_is_reachable_on_a_phone(browser, home):
    browser.resize(390, 844)
    browser.open(f"{home}/#/")
    browser.sees("healthy")
    views = browser.run("[...document.querySelectorAll('.nav a')].map((a) => a.hash)")
    hidden = [view for view in views if not browser.has(f"nav a[href='{view}']")]
    browser.sees("hash", ".kinds")
    spare = browser.run("document.querySelector('.kinds').getBoundingClientRect().right"
                        " - document.querySelector('.kinds table').getBoundingClientRect().right")
    browser.resize(1280, 800)
    assert views and not hidden and spare > 0


def test_a_host_is_drained(fleet, browser, home):
    """Last in this file, because it ends the workers that the tests share."""
    job = fleet.submit("spin", seconds=600)
    eventually(lambda: job in fleet.call("GET", "/workers").text)
    eventually(lambda: fleet.call("POST", "/hosts/none/drain").status_code == 404, deadline=30)  # 503 after a renewal
    browser.open(home + "/#/workers")
    browser.click("button", "Drain")
    browser.click("dialog button", "Drain host")
    browser.sees("draining, takes no more jobs")
    fleet.call("DELETE", f"/jobs/{job}")
    browser.sees("No worker is running")


def test_a_colleague_signs_in_with_the_line_of_an_invitation(fleet, browser, tmp_path):
    key, keys = "millrace-invitation-" + "0" * 40, tmp_path / "keys"
    keys.write_text(f"ann:{hashlib.sha256(key.encode()).hexdigest()}:submit:commands=none\n")
    browser.open(fleet.start_gateway(MILLRACE_API_KEY_FILE=keys).url)
    browser.sees("Sign in")
    browser.write(f"{key}.e30=", "#key")
    browser.press("Enter")
    browser.sees("Signed in as ann")
