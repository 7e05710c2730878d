# SPDX-License-Identifier: Apache-2.0
"""Measures how soon the page appears in a headless Chromium, and the gateway's CPU use while the page stays open.

A hundred pages are simulated by that browser and 99 clients that read the same stream and repeat its requests. The
large fleet has 100,000 real jobs; its 500 workers are copies of one real worker's entry in Redis."""

import contextlib
import json
import os
import select
import socket
import subprocess
import sys
import time

import measure
import redis
from bench import Options
from report import Report
from rig import QUEUE_TYPES, REPOSITORY, Failed, Rig, built, clean_environment, wait_for

sys.path.append(os.path.join(REPOSITORY, "tests", "support"))

import harness  # noqa: E402, F401 - puts the other modules of tests/support on the path
from browser import Browser  # noqa: E402

PAINT_MS, SHOWN_MS = 300, 1000
CORE_SHARES = {1: 0.01, 100: 0.1}  # by open pages
JOBS, WORKERS = 100_000, 500
PAINTED = "performance.getEntriesByName('first-contentful-paint')[0]?.startTime"
VIEWS = {"overview": "healthy", "running": "slots busy", "jobs": "the newest first"}  # text that each view shows


def run(report: Report, options: Options) -> None:
    with Rig(QUEUE_TYPES[0]) as rig, Browser(rig.path) as browser:
        rig.start_gateway()
        rig.start_worker(slots=2)
        _submit(rig, 100)
        for _ in range(options.repeats):
            _open(rig, browser, "overview")
            report.measured("paint", ms=wait_for(lambda: browser.run(PAINTED), 10, "the first paint"))
        report.bounded("paint_ms", report.median("paint", "ms"), at_most=PAINT_MS)
        for pages, bound in CORE_SHARES.items():
            most = max(_measure(report, options, rig, browser, ("small", view, pages))[1] for view in VIEWS)
            report.bounded(f"gateway_share_of_{pages}", most, at_most=bound)
        _submit(rig, options.size(JOBS, tiny=100))
        _copy_worker(rig)
        slowest = max(_measure(report, options, rig, browser, ("large", view, pages))[0]
                      for pages in CORE_SHARES for view in VIEWS)
        report.bounded("large_shown_ms", slowest, at_most=SHOWN_MS)


def _submit(rig: Rig, count: int) -> None:
    subprocess.run([built("millrace"), "--url", f"http://127.0.0.1:{rig.port}", "submit", "hash", "iterations=1",
                    "--array", f"1-{count}"], env=clean_environment(), stdin=subprocess.DEVNULL,
                   stdout=subprocess.DEVNULL, check=True)
    wait_for(lambda: not rig.stats()["jobs"]["pending"], 120, "all jobs completed")


def _copy_worker(rig: Rig) -> None:
    worker = rig.stats()["workers"][0]
    last_beat_ms = int(time.time() + 3600) * 1000  # in the future, since the copies send no heartbeats
    with redis.Redis.from_url(rig.redis_url) as store:
        for number in range(1, WORKERS):
            name = f"copy-{number}"
            store.set(f"worker:{name}", json.dumps(worker | {"id": name, "host": name}, separators=(",", ":")))
            store.zadd("workers", {name: last_beat_ms})


def _open(rig: Rig, browser: Browser, view: str) -> float:
    """Returns the ms until the view has its content."""
    browser.open("about:blank")
    browser.open(f"http://127.0.0.1:{rig.port}/#/{view}")
    browser.sees(VIEWS[view])
    return float(browser.run("performance.now()"))


def _measure(report: Report, options: Options, rig: Rig, browser: Browser,
             case: tuple[str, str, int]) -> tuple[float, float]:
    """case: fleet, view, open pages. Returns the ms until the view was shown, and the gateway's share of a core."""
    fleet, view, pages = case
    shown = _open(rig, browser, view)
    browser.sees("Workers\n" + ("1" if fleet == "small" else str(WORKERS)), "nav")  # the stream has begun
    stream = [path for path in _take_paths(browser) if path.startswith("/events")][-1]
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(socket.create_connection(("127.0.0.1", rig.port))) for _ in range(pages - 1)]
        for reader in readers:
            reader.sendall(f"GET {stream} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        meter = measure.CpuMeter(rig.cpu_roles())
        start, began = meter.start(), time.monotonic()
        while time.monotonic() - began < options.size(31, quick=11, tiny=0.5):  # the overview polls every 10 and 30 s
            _simulate_second(rig, browser, readers)
        shares = {role: seconds / (time.monotonic() - began) for role, seconds in meter.since(start).items()}
    report.measured(f"{fleet}_{view}_{pages}", shown_ms=shown, gateway_share=shares["gateway"],
                    redis_share=shares["redis"])
    return shown, shares["gateway"]


def _simulate_second(rig: Rig, browser: Browser, readers: list[socket.socket]) -> None:
    """Simulates the other pages for a second. Submits a job, because a page makes fewer requests on an idle fleet."""
    end = time.monotonic() + 1
    rig.submit("PUT", "/enqueue?iterations=1", b"x")
    for path in _take_paths(browser) * len(readers):
        rig.call("GET", path)
    while ready := select.select(readers, [], [], max(0, end - time.monotonic()))[0]:
        if not all(reader.recv(1 << 20) for reader in ready):
            raise Failed("the gateway has closed a stream")


def _take_paths(browser: Browser) -> list[str]:
    """The paths that the browser has requested since the last call."""
    browser.run("0")
    urls, browser.requests = browser.requests, []
    return ["/" + url.split("/", 3)[3] for url in urls if url.startswith("http:")]
