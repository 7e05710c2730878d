# SPDX-License-Identifier: Apache-2.0
"""A function gives the same result on the fleet as in a local ProcessPoolExecutor, or it raises.
functions/script.py has the cases; TestScripts covers behaviour that a local pool does not define."""
import hashlib
import json
import pathlib
import re
import shutil
import signal
import subprocess
import sys

import pytest

from cli import environment
from harness import eventually
from lacking import LANDLOCK, lacking
from python_client import PACKAGE

PYTHON = sys.executable
FOLDER = pathlib.Path(__file__).with_name("functions")


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments.json").write_text(json.dumps({
        "of-bob": {"interpreter": PYTHON, "modules": ["numpy"], "keys": ["bob"]},
        "python3": {"interpreter": PYTHON, "modules": ["numpy", "cloudpickle"]}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.start_gateway()
    fleet.client = environment(MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY="one", PYTHONPATH=PACKAGE,
                               OPENBLAS_NUM_THREADS=1)
    return fleet


def output_of(fleet, folder, *arguments):
    ended = subprocess.run([PYTHON, *arguments], cwd=folder, env=fleet.client, capture_output=True, text=True,
                           timeout=900, check=False)
    assert ended.returncode == 0, ended.stderr
    return ended.stdout


def run_cases(fleet, folder, side):
    """Runs a copy of functions/script.py on one side, `pool` or a way to the fleet. Returns each case's outcome."""
    return json.loads(output_of(fleet, shutil.copytree(FOLDER, folder / side), "script.py", side))


@pytest.fixture(scope="module")
def in_a_pool(no_workers, tmp_path_factory):
    outcomes = run_cases(no_workers, tmp_path_factory.mktemp("table"), "pool")
    assert {name: one for name, one in outcomes.items() if "error" in one} == {}
    return outcomes


@pytest.mark.not_core(but=["submit-namespaces"])
@pytest.mark.parametrize("way, sandbox", [
    *((way, "namespaces") for way in ("submit", "map", "named", "attach", "rerun", "Pool")),
    pytest.param("submit", "landlock", marks=pytest.mark.skipif(LANDLOCK < 1, reason="this kernel has no Landlock"))])
def test_functions_give_the_pools_result_or_an_error(no_workers, in_a_pool, way, sandbox, tmp_path):
    within = {"within": lacking("namespaces")} if sandbox == "landlock" else {}
    worker = no_workers.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1, **within)
    try:
        assert bool(worker.events("landlock")) == (sandbox == "landlock")
        outcomes = run_cases(no_workers, tmp_path, way)
    finally:
        worker.stop()
    patterns = {name: one.pop("pattern") for name, one in outcomes.items()}
    if way == "rerun":  # its arguments are earlier copies, so they are no part of the new function's object
        name = "argument_that_is_also_part_of_the_methods_object"
        assert outcomes[name]["error"].startswith("KeyError")
        outcomes[name] = in_a_pool[name]
    assert {name: one for name, one in outcomes.items() if not patterns[name]} == in_a_pool
    messages = {name: " ".join([one.get("error") or one["value"], *one["warnings"]]) for name, one in outcomes.items()}
    assert {name: text for name, text in messages.items()
            if patterns[name] and not re.search(patterns[name], text)} == {}


class TestScripts:
    @pytest.fixture(scope="class")
    def fleet(self, no_workers):
        worker = no_workers.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
        yield no_workers
        worker.stop()

    @pytest.fixture
    def run(self, fleet, tmp_path):
        return lambda text: output_of(fleet, tmp_path, "-W", "error::RuntimeWarning", "-c", text)

    def test_call_captures_its_values_at_submit(self, run):
        run("""
import numpy, millrace
TABLE = list(range(100_000))
def read(settings, block):
    return settings["depth"], int(block[-1]), LEVEL, OPTIONS["level"], TABLE[0]
def blocks():
    for block[:] in range(6):
        yield block
with millrace.Executor() as fleet:
    settings, OPTIONS, block, futures = {}, {}, numpy.empty(100_000), []
    for LEVEL in range(6):
        settings["depth"] = OPTIONS["level"] = block[-1] = LEVEL
        futures += [fleet.submit(read, settings, block), fleet.submit(lambda: LEVEL)]
    assert [one.result() for one in futures] == [one for n in range(6) for one in [(n, n, n, n, 0), n]]
    TABLE[0] = 9
    assert fleet.submit(read, settings, block).result()[-1] == 9
    for size in None, 1:
        assert list(fleet.map(numpy.max, blocks(), buffersize=size, timeout="15m")) == list(range(6))
""")

    @pytest.mark.not_core
    def test_any_edit_of_a_function_resets_the_globals(self, run):
        run("""
import functools, sys, millrace
def enclose(values):
    return lambda: values
with millrace.Executor() as fleet:
    for text in ("lambda *, k=%s: k", "lambda k=[%s]: k", "lambda: (lambda: %s)()", "enclose({'k': %s})",
                 "lambda inner=lambda: %s: inner()", "functools.cache(lambda *, k=%s: k)",
                 "lambda *, out=sys.stderr, k=%s: k"):
        for value in "-1", "-2", "-2.0":
            known, compute = {}, eval(text % value)
            assert repr(fleet.submit(lambda: known.setdefault(0, compute())).result()) == repr(compute()), (text, value)
    assert fleet.submit(lambda: compute and known).result() == {0: -2}
""")

    @pytest.mark.not_core
    def test_one_changed_item_of_an_array_inside_the_pickle_resets_the_globals(self, run):
        run("""
import numpy, millrace
STRIDED, known = numpy.zeros((300, 300))[:, 1:], {}
MANY = [numpy.full(40_000, float(number)) for number in range(14)]  # more than a job has files
def total():
    return known.setdefault(0, float(STRIDED.sum() + MANY[-1].sum()))
with millrace.Executor() as fleet:
    for changed in STRIDED[0], STRIDED[1], MANY[-1]:
        changed[1] += 1
        assert fleet.submit(total).result() == STRIDED.sum() + MANY[-1].sum()
""")

    @pytest.mark.not_core
    def test_a_time_zone_that_the_user_has_chosen_stays(self, run):
        run("""
import os, time, millrace
def set_zone(zone):
    os.environ["TZ"] = zone
    time.tzset()
def hour():
    return time.localtime(0).tm_hour
set_zone("FAR-13:37")
for options in {"variables": {"TZ": "ABC-3"}}, {"initializer": set_zone, "initargs": ["ABC-3"]}:
    with millrace.Executor(**options) as fleet:
        assert fleet.submit(hour).result() == 3
""")

    @pytest.mark.not_core
    def test_a_function_that_was_not_edited_resets_nothing(self, run):
        run("""
import contextlib, dataclasses, functools, os, random, re, sys, numpy, millrace
seen = []
@dataclasses.dataclass
class Options:
    sizes: list = dataclasses.field(default_factory=list)
@contextlib.contextmanager
def quiet(out=sys.stderr, variables=os.environ, pattern=re.compile("a"), apply=numpy.sin):
    yield
@functools.singledispatch
def add(value):
    seen.append(value)
def step(draw=random.random, other=numpy.random.rand, options=Options(), memo={}):
    with quiet():
        add(memo.setdefault(draw(), other()))
    return len(seen)
with millrace.Executor() as fleet:
    counts = [fleet.submit(call).result() for call in (step, lambda: step(), step)]
assert counts == [1, 2, 3], counts
""")

    @pytest.mark.not_core
    def test_a_cache_that_the_client_fills_is_no_edit(self, run):
        run("""
import millrace
seen, counts = [], []
def memoize(function):
    cache = {}
    def cached(*args):
        cache[repr(args), 0] = value = function(*args)
        return value
    return cached
@memoize
def square(x, memo={}, *, log=[]):
    log.append(x)
    memo[x] = x * x
def step(x):
    seen.append(square(x))
    return len(seen)
with millrace.Executor() as fleet:
    for x in range(3):
        counts += fleet.map(lambda y, x=x: step(x), [0])
        square(x)
assert counts == [1, 2, 3], counts
""")

    def test_every_call_that_differs_raises_unless_that_is_accepted(self, run, tmp_path):
        (tmp_path / "rate.txt").write_text("19")
        (tmp_path / "shop.py").write_text("""
import functools, os
@functools.cache
def rate():
    return 19 if os.path.exists("rate.txt") else 0
@functools.cache
def mode():
    return os.environ.setdefault("MODE", "development")
def call(function):
    return function()
def save(number):
    return number % 2 and open("out.txt", "w").write("1")
""")
        run("""
import os, millrace, shop
os.environ["MODE"] = "production"
def refused(calls, words):
    return [isinstance(one.exception(), millrace.DiffersFromLocal) and words in str(one.exception()) for one in calls]
with millrace.Executor() as fleet, millrace.Executor(accept_differences=True, collect=False) as accepting:
    for function, words, value in (shop.rate, "rate.txt", 0), (shop.mode, "MODE", "development"):
        named = fleet.map(shop.call, [function] * 2, name="cached", detach=True)  # two jobs in one process
        assert refused(named.failures(), words) == [True] * 2 and list(accepting.attach("cached")) == [value] * 2
    assert list(named.rerun(lambda _: 1)) == [1, 1]
    named = fleet.map(shop.save, range(4), name="saved", chunksize=2, detach=True)
    assert refused(named.calls(), "out.txt") == [False, True, False, True]
    assert (accepting.submit(shop.save, 1).result(), accepting.submit(shop.rate).result()) == (1, 0)
""")

    @pytest.mark.not_core
    def test_a_spawned_call_raises_and_a_chosen_variable_is_no_difference(self, run):
        run("""
import os, pathlib, millrace
os.environ["MODE"] = "production"
fleet = millrace.Executor(initializer=lambda: os.environ.setdefault("MODE", "development"))
for _ in range(2):
    try:
        raise SystemExit(fleet.spawn(abs, 1).result())
    except millrace.DiffersFromLocal as error:
        assert "MODE" in str(error)
fleet = millrace.Executor(variables={"MODE": "test"}, collect=False)
assert fleet.spawn(lambda: (os.environ["MODE"], pathlib.Path("a").touch())).result() == ("test", None)
""")

    @pytest.mark.not_core
    def test_the_fleet_learns_nothing_of_a_secret_value_and_an_equal_default_is_no_difference(self, run):
        run("""
import os, pickle, millrace
from millrace._executor import spawning
os.environ.update(MODE="development", PASSWORD=os.urandom(4).hex(), STAGE_OF_SITE="development")
heads, pack = [], spawning.input_body
spawning.input_body = lambda head, calls: heads.append(pickle.loads(head)) or pack(head, calls)
fleet = millrace.Executor()
assert fleet.spawn(lambda: os.environ.get("MODE", "development")).result() == "development"
try:
    raise SystemExit(fleet.spawn(lambda: os.environ.get("PASSWORD", "read")).result())
except millrace.DiffersFromLocal as error:
    assert "PASSWORD" in str(error)
for ((_, marks),) in (head["states"] for head in heads):
    assert marks["PASSWORD"] is marks["STAGE_OF_SITE"] is None
assert len(heads) == 2
""")

    @pytest.mark.not_core
    def test_temporary_files_a_librarys_settings_and_saved_results_refuse_nothing(self, run):
        run("""
import os, pathlib, pdb, tempfile, millrace
def work(name):
    for folder in tempfile.gettempdir(), "/tmp":
        pathlib.Path(folder, "scratch").write_text(name)
    pdb.Pdb()  # reads .pdbrc, here and in the home folder
    return os.path.exists(name)
pathlib.Path(".pdbrc").touch()
with millrace.Executor() as fleet:
    for name in "a", "b":
        assert not fleet.submit(work, name).result()
        pathlib.Path(name).touch()
""")

    @pytest.mark.not_core
    def test_a_lazy_map_keeps_the_globals_of_its_start(self, run):
        run("""
import multiprocessing, threading, millrace
class Item:
    def __mul__(self, other):
        return other + FACTOR
def scaled(value):
    return value * FACTOR + OPTIONS["add"]
def read(*items):
    changed.wait()
    yield from items
for kind in multiprocessing.get_context("fork").Pool, millrace.Pool:
    FACTOR, OPTIONS, changed = 10, {"add": 0}, threading.Event()
    with kind(1) as pool:
        maps = pool.imap(scaled, read(1, Item())), pool.imap_unordered(scaled, read(Item()))
        FACTOR = 7
        changed.set()
        assert [*map(list, maps)] == [[10, 20], [20]], kind
with millrace.Executor() as fleet:
    results = fleet.map(scaled, [1, 2, Item()], buffersize=1)
    FACTOR = OPTIONS["add"] = 100
    assert (next(results), next(results)) == (7, 14)
    try:
        raise SystemExit(next(results))
    except millrace.DiffersFromLocal as error:
        assert "changed OPTIONS in place" in str(error)
""")

    @pytest.mark.not_core
    def test_a_file_in_the_home_folder_gets_advice_that_an_old_ipython_shows_too(self, run):
        run("""
import os, pathlib, sys, types, millrace
os.mkdir("home")
os.environ["HOME"] = os.path.abspath("home")
pathlib.Path("home/a.csv").touch()
sys.modules["IPython"] = types.SimpleNamespace(version_info=(8, 5, 0, ""))
with millrace.Executor() as fleet:
    error = fleet.submit(lambda: open(os.path.expanduser("~/a.csv"))).exception()
    assert "home/a.csv exists here" in error.__notes__[0] == str(error.__cause__.__cause__)
    assert not hasattr(fleet.submit(lambda: open(os.path.expanduser("~/b.csv"))).exception(), "__notes__")
""")

    def test_reloaded_modules_and_changed_files_are_sent_again(self, run):
        run("""
import importlib, pathlib, sys, millrace
sys.dont_write_bytecode = True  # else Python misses an edit that keeps the file's size and second
def write(name, text):
    pathlib.Path(name).parent.mkdir(exist_ok=True)
    pathlib.Path(name).write_text(text)
write("shop/prices.py", "def gross(): return 1\\ndef removed_later(): pass")
write("data/rate.txt", "1")
import shop.prices
with millrace.Executor(files=["data"]) as fleet:
    futures = [fleet.submit(shop.prices.gross)]
    write("shop/prices.py", "def gross(): return 2")
    futures.append(fleet.submit(importlib.reload(shop.prices).gross))
    write("shop/prices.py", "def gross(): return 3")
    del sys.modules["shop.prices"]
    futures.append(fleet.submit(importlib.import_module("shop.prices").gross))
    assert [future.result() for future in futures] == [1, 2, 3]
    for name, text in ("data/rate.txt", "2"), ("data/new.txt", "3"), ("shop/table.txt", "4"):
        write(name, text)
        assert fleet.submit(pathlib.Path(name).read_text).result() == text
""")

    @pytest.mark.not_core
    def test_initializer_runs_before_the_calls_and_a_forked_child_can_submit(self, run, tmp_path):
        shutil.copy(FOLDER / "helpers.py", tmp_path)
        run("""
import os, sys, helpers, millrace
OFFSET = None
def prepare(factor):
    global OFFSET
    helpers.FACTOR, OFFSET = factor, 1
with millrace.Executor(initializer=prepare, initargs=[1000]) as fleet:
    assert fleet.submit(helpers.scale, 2).result() == 2000
    if not os.fork():
        sys.exit(fleet.submit(helpers.scale, 3).result() != 3000)  # through the end of the `with` block
    assert os.wait()[1] == 0
    assert fleet.submit(lambda: helpers.scale(2) + OFFSET).result() == 2001
""")

    def test_submit_blocks_while_queued_calls_hold_too_much_memory(self, run):
        run("""
import millrace._executor.dispatcher
millrace._executor.dispatcher.WAITING_BYTES, millrace._executor.dispatcher.WAITING_SECONDS = 15_000, 900
with millrace.Executor() as fleet:
    futures = []
    for number in range(20):
        futures.append(fleet.submit(len, bytes([number]) * 10_000))
        assert sum(not (future.running() or future.done()) for future in futures) <= 2
    assert {future.result() for future in futures} == {10_000}
""")

    @pytest.mark.not_core
    def test_ctrl_c_in_joblib_cancels_running_jobs(self, fleet):
        def jobs(state):
            return fleet.call("GET", f"/jobs?state={state}").json()["jobs"]
        with subprocess.Popen([PYTHON, "-c", """
import time, joblib, millrace.joblib
with joblib.parallel_backend("millrace"):
    joblib.Parallel(2)(joblib.delayed(time.sleep)(900) for _ in range(2))
"""], env=fleet.client, stderr=subprocess.DEVNULL) as script:
            try:
                eventually(lambda: script.poll() or jobs("in-progress"), deadline=60, what="a call runs")
                assert script.poll() is None
                script.send_signal(signal.SIGINT)
                script.wait(120)
            finally:
                script.kill()
        eventually(lambda: not jobs("in-progress") and not jobs("pending"), what="no live job")

    def test_environment_list_shows_which_the_key_may_use(self, fleet):
        for headers, allowed in ({"Authorization": "Bearer one"}, [False, True]), ({}, [False, False]):
            listed = fleet.call("GET", "/environments", headers=headers).json()["environments"]
            assert [one["allowed"] for one in listed] == allowed
