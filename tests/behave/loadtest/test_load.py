# SPDX-License-Identifier: Apache-2.0
"""./run bench load: a burst is served whole and right by a fleet that grows and shrinks, and what is wrong is found."""

import concurrent.futures
import contextlib
import functools
import http.server
import json
import os
import random
import re
import signal
import subprocess
import sys
import threading
import xml.etree.ElementTree as ElementTree

import numpy
import psutil
import pytest
import requests

from harness import REPOSITORY, eventually, free_port, patience
from local import Local, environment

LOADTEST = os.path.join(REPOSITORY, "loadtest")
sys.path.insert(0, LOADTEST)

from crowd import ledger, mix, plot, shapes, target, watch  # noqa: E402

BURST_PER_MINUTE = 1000
KEY = "correct-horse"


def load(url, report, *arguments, seconds=60, **env):
    """The ended ./run bench load; its report is in the folder."""
    return subprocess.run(words(report, "--url", url, *arguments), env={**environment(), **env}, capture_output=True,
                          text=True, timeout=seconds * patience(), check=False)


def words(report, *arguments):
    return [sys.executable, os.path.join(LOADTEST, "bench.py"), "load", "--report", str(report), *map(str, arguments)]


def summary_of(report):
    return json.loads((report / "summary.json").read_text())


# -- a whole fleet -------------------------------------------------------------

@pytest.fixture
def elastic(tmp_path):
    local = Local(tmp_path / "data", "--workers", "0..8", "--stabilise", "2").up()
    yield local
    local.end()


@pytest.mark.parametrize("length", [
    pytest.param(12, id="short"),
    pytest.param(60, id="minute", marks=pytest.mark.part("long")),
])
def test_load__a_burst_is_served_whole_by_workers_that_come_and_go(elastic, tmp_path, length):
    expected = BURST_PER_MINUTE * length // 60
    report = tmp_path / "report"
    ended = load(elastic.url, report, "--seconds", length, seconds=length + 400)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    summary = summary_of(report)
    assert [summary[field] for field in ("requests", "accepted", "right", "http_failures")] == [expected] * 3 + [0]
    assert summary["seconds"] > length * 0.9
    assert max(entry.due for entry in ledger.read(report / "jobs.jsonl")[0]) < length
    assert summary["workers"]["first"] == 0 and summary["workers"]["most"] >= 1, summary
    assert summary["workers"]["last"] == 0, summary
    jobs = requests.get(f"{elastic.url}/stats", timeout=60).json()["jobs"]
    assert jobs["accepted"] == jobs["completed"] == expected
    assert_pages(report)


def test_load__the_page_of_locust_obeys_its_form_in_each_test(elastic):
    def has_sent(count):
        state = requests.get(f"{page}/stats/requests", timeout=60).json()["state"]
        jobs = requests.get(f"{elastic.url}/stats", timeout=60).json()["jobs"]
        return state == "stopped" and jobs["accepted"] == count

    page = f"http://127.0.0.1:{(port := free_port())}"
    form = {"user_count": 0, "spawn_rate": 0, "host": elastic.url, "run_time": "", "shape": "burst", "seconds": 1,
            "spin": 0.01}
    with subprocess.Popen([sys.executable, "-m", "locust", "-f", f"{LOADTEST}/locustfile.py", "--host", elastic.url,
                           "--web-host", "127.0.0.1", "--web-port", str(port)], env=environment()) as locust:
        try:
            eventually(lambda: psutil.Process(locust.pid).connections(), 120)
            for rate, count in (180, 3), (300, 8):
                requests.post(f"{page}/swarm", form | {"rate": rate}, timeout=60).raise_for_status()
                eventually(functools.partial(has_sent, count), 120)
        finally:
            locust.kill()


BACKLOG = 32


def work_off_backlog(fleet, report, spin):
    """Sends BACKLOG jobs of `spin` seconds. The kind is paused until all have arrived, so that the backlog does not
    depend on the machine's speed. Returns the most workers that the scaler asked for, and the summary."""
    def accepted():
        return requests.get(f"{fleet.url}/stats", timeout=60).json()["jobs"]["accepted"]

    before = accepted()
    requests.post(f"{fleet.url}/kinds/spin/pause", timeout=60).raise_for_status()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = pool.submit(load, fleet.url, report, "--spin", spin, "--seconds", 1, "--rate", 60 * BACKLOG,
                              "--settle", 60 * patience(), seconds=400)
        try:
            eventually(lambda: clients.done() or accepted() == before + BACKLOG, deadline=60, what="the backlog")
        finally:
            requests.post(f"{fleet.url}/kinds/spin/resume", timeout=60).raise_for_status()
    ended = clients.result()
    assert ended.returncode == 0, ended.stdout + ended.stderr
    summary = summary_of(report)
    assert summary["right"] == BACKLOG and summary["workers"]["first"] == summary["workers"]["last"] == 0, summary
    return max(map(int, re.findall(r"workers: \d+ -> (\d+)", fleet.output()))), summary


def test_load__the_fleet_grows_for_the_work_in_a_backlog_and_not_for_its_length(elastic, tmp_path):
    most_asked, _ = work_off_backlog(elastic, tmp_path / "tiny", "0.00001")
    assert most_asked <= 2  # one; two if a job was still on its way into the store
    most_asked, summary = work_off_backlog(elastic, tmp_path / "long", "1")
    assert most_asked == 8 and summary["workers"]["most"] > 2, summary


def assert_pages(report):
    """Locust's report, and a plot that needs nothing but itself."""
    page = (report / "fleet.html").read_text()
    drawing = ElementTree.fromstring(page[page.index("<svg"):page.index("</svg>") + len("</svg>")])
    assert len(drawing.findall("{http://www.w3.org/2000/svg}path")) == 12  # three panels, two lines with their areas
    assert len(ElementTree.parse(report / "fleet.svg").findall("{http://www.w3.org/2000/svg}path")) == 8
    for word in ("href", "src=", "@import", "url("):
        assert word not in page
    assert "/matrix_multiplication" in (report / "report.html").read_text()


# -- fleets that do wrong ------------------------------------------------------

class Liar(http.server.BaseHTTPRequestHandler):
    """A gateway that refuses each fifth job, loses each seventh, and has zeros for the results of all others."""

    protocol_version = "HTTP/1.1"
    lock = threading.Lock()
    jobs = 0

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        with self.lock:
            type(self).jobs += 1
            number = self.jobs
        if self.is_refused(number):
            self._answer(503, {"detail": "full"})
        else:
            self._answer(202, {"id": f"job-{number}"})

    do_PUT = do_POST

    def do_GET(self):
        if self.path == "/stats":
            self._answer(200, {"queues": {}, "workers": [], "jobs": {"accepted": 0, "completed": 0}})
        elif self.path.partition("?")[0].endswith("/result"):
            self._answer(200, {"C": [[0, 0], [0, 0]], "value": "0" * 128})
        else:
            number = int(self.path.partition("?")[0].rpartition("-")[2])
            self._answer(200, {"state": "pending" if self.is_lost(number) else "completed"})

    def is_refused(self, number):
        return number % 5 == 0

    def is_lost(self, number):
        return number % 7 == 0

    def _answer(self, status, document):
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Forgetful(Liar):
    """It accepts everything and completes nothing, and wants a key."""

    def is_refused(self, number):
        return self.headers["Authorization"] != f"Bearer {KEY}"

    def is_lost(self, number):
        return True


def serve(handler):
    handler.jobs = 0
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
    server.daemon_threads, server.handle_error = True, lambda *_: None  # clients that are killed hang up
    server.socket.listen(256)  # beyond the default of 5, a client has to repeat its SYN, seconds later
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield f"http://127.0.0.1:{server.server_port}"
    server.shutdown()
    server.server_close()


@pytest.fixture
def liar():
    yield from serve(Liar)


@pytest.fixture
def forgetful():
    yield from serve(Forgetful)


def test_load__refusals_losses_and_wrong_results_are_found_and_said(liar, tmp_path):
    ended = load(liar, tmp_path, "--seconds", 3, "--patience", 5)
    summary = summary_of(tmp_path)
    assert ended.returncode == 1
    assert summary["requests"] == 50 and summary["right"] == 0
    assert summary["http_failures"] == 10 and summary["accepted"] == 40
    assert "code=503" in ended.stdout and "not right: " in ended.stdout
    faults = [json.loads(line).get("fault") for line in (tmp_path / "jobs.jsonl").read_text().splitlines()[:-1]]
    assert sum("was answered by 503" in fault for fault in faults) == 10
    assert sum("not completed 5 s after the last arrival" in fault for fault in faults) == 6
    assert all(faults)
    for wrong in ("SHA-512", "cells are wrong"):
        assert any(wrong in fault for fault in faults)


def test_load__locust_alone_fails_when_jobs_are_lost(forgetful, tmp_path):
    key = tmp_path / "key"
    key.write_text(KEY + "\n")
    ended = subprocess.run([sys.executable, "-m", "locust", "-f", os.path.join(LOADTEST, "locustfile.py"), "--headless",
                            "--only-summary", "--host", forgetful, "--seconds", "2", "--patience", "5"],
                           env={**environment(), "MILLRACE_API_KEY": f"@{key}"}, capture_output=True, text=True,
                           timeout=60 * patience(), check=False)
    assert ended.returncode == 1, ended.stderr
    assert "not completed 5 s after the last arrival" in ended.stderr
    assert Forgetful.jobs == 33


@contextlib.contextmanager
def under_way(report, *arguments):
    """A ./run bench load, its process and Locust's, once there is one."""
    process = subprocess.Popen(words(report, *arguments), env={**environment(), "MILLRACE_API_KEY": KEY},
                               stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def locust():
        assert process.poll() is None
        found = [each for each in psutil.Process(process.pid).children() if "locust" in each.cmdline()]
        assert found
        return found[0]

    try:
        yield process, eventually(locust, deadline=60, what="Locust")
    finally:
        process.kill()
        process.wait()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_load__clients_who_are_stopped_have_not_passed(forgetful, tmp_path, number):
    with under_way(tmp_path, "--url", forgetful + "/", "--seconds", 60) as (process, clients):
        eventually(lambda: Forgetful.jobs >= 20, deadline=60, what="20 jobs")
        clients.send_signal(number)
        assert process.wait(60 * patience()) == 1
    summary = summary_of(tmp_path)
    assert summary["requests"] == 1000 and summary["right"] == 0
    assert 20 <= summary["accepted"] < 1000 and summary["http_failures"] == 0
    assert (tmp_path / "report.html").exists()


def test_load__clients_who_are_killed_have_not_passed(forgetful, tmp_path):
    with under_way(tmp_path, "--url", forgetful, "--seconds", 60) as (process, clients):
        clients.kill()
        assert process.wait(60 * patience()) == 2


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_load__takes_fleet_and_clients_along_when_it_is_stopped(tmp_path, number):
    with under_way(tmp_path, "--seconds", 60) as (process, _):
        everyone = psutil.Process(process.pid).children(recursive=True)
        assert len(everyone) > 4
        process.send_signal(number)
        assert process.wait(60 * patience()) in (143, -signal.SIGKILL)
    assert not psutil.wait_procs(everyone, timeout=10 * patience())[1]


def test_load__says_when_no_fleet_answers(tmp_path):
    ended = load("http://127.0.0.1:1", tmp_path)
    assert ended.returncode == 2 and "no fleet answers" in ended.stderr


@pytest.mark.parametrize("url", ["127.0.0.1:8080", "localhost:8080", "ftp://host", "http://", "http://host:99999",
                                 "http://host/?key=1"])
def test_load__says_what_is_no_url(url, tmp_path):
    ended = load(url, tmp_path)
    assert ended.returncode == 2 and "--url" in ended.stderr and "Traceback" not in ended.stderr


# -- its parts -----------------------------------------------------------------

@pytest.mark.parametrize("shape", sorted(shapes.SHAPES))
def test_shapes__have_as_many_arrivals_in_each_stage_as_it_says(shape):
    plan = shapes.stages(shape)
    times = shapes.arrivals(plan, random.Random(7))
    assert times == sorted(times)
    start = 0
    for length, pace in plan:
        assert sum(start <= time < start + length for time in times) == round(length * pace / 60)
        start += length


def test_shapes__stretch_to_a_length_and_to_a_rate():
    assert shapes.stages("spike", 14, 300) == [(6, 12), (2, 300), (6, 12)]
    assert len(shapes.arrivals(shapes.stages("burst"), random.Random(1))) == 1000


def test_mix__one_wrong_cell_is_wrong_and_rounding_is_not():
    a, b = numpy.random.default_rng(3).uniform(-1, 1, (2, 50, 50))
    c = numpy.array([[sum(a[i, k] * b[k, j] for k in range(50)) for j in range(50)] for i in range(50)])
    mix.check_product(a, b, c)
    for bad in (c[3, 4] * (1 + 1e-12) + 1e-12, float("nan")):
        spoilt = c.copy()
        spoilt[3, 4] = bad
        with pytest.raises(mix.Wrong, match="row 3, column 4"):
            mix.check_product(a, b, spoilt)
    with pytest.raises(mix.Wrong, match="shape"):
        mix.check_product(a, b, c[:, :1])


def test_target__is_an_address_to_put_paths_behind():
    assert target.address("https://fleet.example.org/mill/") == "https://fleet.example.org/mill"
    assert target.address("http://[::1]:8080") == "http://[::1]:8080"


@pytest.mark.parametrize("document", [{}, [], {"queues": None, "workers": [], "jobs": {}}])
def test_watch__knows_what_are_no_stats(document):
    with pytest.raises(ValueError, match="not by Millrace"):
        watch.sample(document, 0)


def test_mix__draws_every_sort_of_job(monkeypatch):
    monkeypatch.setattr(mix, "HEAVY_ITERATIONS", 1)  # nobody checks a result here
    maker = mix.Mix(5)
    drawn = [maker.draw() for _ in range(200)]
    assert len({job.name for job in drawn}) == 5
    for job in drawn:
        if job.name.startswith("hash"):
            assert 16 << 10 <= len(job.body) <= 256 << 10


def test_spins__the_result_of_another_spin_is_wrong():
    job = mix.Spins(0.25).draw()
    job.check(b'{"seconds": 0.25, "iterations": 2048}')
    with pytest.raises(mix.Wrong, match="one of 2 s"):
        job.check(b'{"seconds": 2, "iterations": 2048}')


def test_plot__stays_whole_with_a_single_sample_of_zeros():
    sample = dict.fromkeys(("at", "ready", "unacknowledged", "workers", "busy", "accepted", "completed"), 0)
    text = plot.drawing([sample])
    assert "nan" not in text and "inf" not in text
    drawing, svg = ElementTree.fromstring(text), "{http://www.w3.org/2000/svg}"
    zeros = [panel * plot.HEIGHT - plot.BOTTOM for panel in (1, 2, 3)]
    lines = [path.get("d") for path in drawing.iter(f"{svg}path") if "line" in path.get("class")]
    assert lines == [f"M{plot.LEFT:.1f},{zero:.1f}" for zero in zeros for _ in "ab"]  # at the origin of each panel
    assert len(drawing.findall(f"{svg}path")) == 12
    labels = [label.text for label in drawing.iter(f"{svg}text") if label.text]
    assert labels == ["0", "0.2", "0.4", "0.6", "0.8", "1"] * 6 + ["seconds"]  # all six axes have a scale
