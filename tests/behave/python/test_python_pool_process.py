# SPDX-License-Identifier: Apache-2.0
"""millrace.Executor as a replacement for ProcessPoolExecutor: its kept process, its arguments, futures as arguments,
and futures that must end. The fleet has one slot, so that all jobs of an Executor meet the same process."""
import hashlib
import json
import signal
import subprocess
import sys

import pytest

from cli import environment
from harness import eventually
from python_client import PACKAGE, millrace

PYTHON = sys.executable
KEY = "one"
IMPORTS = "import concurrent.futures, multiprocessing, os, sys, threading, time, uuid, numpy, millrace\n"
# Jobs that arrive together can start in either order, so this returns only when its call has the slot.
OCCUPY = """
def occupy_the_slot(executor):
    future = executor.submit(time.sleep, 600)
    with millrace.Client() as client:
        while not (future.job and client.job(future.job).record["state"] == "in-progress"):
            assert not future.done(), future.exception()
            time.sleep(0.01)
    return future
"""


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments.json").write_text(json.dumps({"python3": {"interpreter": PYTHON, "modules": ["numpy"]}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(KEY.encode()).hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    fleet.client = environment(MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY=KEY, PYTHONPATH=PACKAGE,
                               OPENBLAS_NUM_THREADS=1)
    return fleet


@pytest.fixture
def run(fleet, tmp_path):
    """Returns a function that runs a script and checks that it succeeds."""
    def run(text):
        ended = subprocess.run([PYTHON, "-c", IMPORTS + text], cwd=tmp_path, env=fleet.client, capture_output=True,
                               text=True, timeout=300, check=False)
        assert ended.returncode == 0, ended.stderr
        return ended
    return run


def live_jobs(fleet):
    return [job for state in ("in-progress", "pending")
            for job in fleet.call("GET", f"/jobs?state={state}").json()["jobs"]]


# ---- the kept process -------------------------------------------------------------------------

STATE = """
MODEL, CACHE, COUNT, TABLE, NOTHING = None, {}, 0, numpy.zeros(100_000), object()
class Config:
    level = 0
class Service:
    def start(self):
        self.port = 80
SERVICE = Service()
def prepare(service):
    global MODEL, STARTS
    MODEL, Config.level, count.tag, TABLE[7] = "model", 3, "tag", 1
    CACHE.setdefault("starts", []).append(1)
    service.start()
    numpy.seterr(divide="raise")
def count():
    global COUNT
    COUNT += 1
    CACHE[COUNT] = "seen"
    return COUNT
def read(default=NOTHING):
    return (MODEL, CACHE, COUNT, Config.level, count.tag, TABLE.sum(), SERVICE.port, numpy.geterr()["divide"],
            default is NOTHING)
with EXECUTOR(1, initializer=prepare, initargs=[SERVICE]) as pool:
    for number in range(3):
        print([pool.submit(function).result() for function in (count, read, count)])
"""


def test_the_initializer_runs_once_and_globals_outlive_a_job_as_in_a_pool(run):
    in_a_pool = run("multiprocessing.set_start_method('fork')\n"
                    + STATE.replace("EXECUTOR", "concurrent.futures.ProcessPoolExecutor")).stdout
    assert run(STATE.replace("EXECUTOR", "millrace.Executor")).stdout == in_a_pool != ""


@pytest.mark.not_core
def test_a_variable_that_changes_in_the_client_replaces_the_workers(run):
    run("""
TOTAL, SCALE, SCALED = 0, 2, None
def prepare():
    global SCALED
    SCALED = 10 * SCALE
def add():
    global TOTAL
    TOTAL += 1
    return TOTAL, SCALED
with millrace.Executor(initializer=prepare) as fleet:
    assert [fleet.submit(add).result() for _ in range(2)] == [(1, 20), (2, 20)]
    TOTAL = 100
    assert fleet.submit(add).result() == (101, 20)
    SCALE = 3
    assert fleet.submit(add).result() == (101, 30)
""")


@pytest.mark.not_core
def test_state_of_the_initializer_is_neither_lost_nor_applied_twice(run, tmp_path):
    (tmp_path / "conf.py").write_text("class Settings:\n    def __init__(self): self.scale = 1\nsettings = Settings()")
    run("""
from conf import settings
ROWS, LEVEL = [1], 0
class Model:
    instance = None
def prepare():
    settings.scale, Model.instance, ROWS[0] = 10, Model(), 10 * ROWS[0]
def one():
    return settings.scale, ROWS[0], LEVEL
def other():
    return type(Model.instance) is Model, ROWS[0]
with millrace.Executor(initializer=prepare) as fleet:
    for LEVEL in 0, 0, 1:
        assert [fleet.submit(f).result() for f in (other, other, one)] == [(True, 10), (True, 10), (10, 10, LEVEL)]
def main():
    state = {"scale": 1}
    with millrace.Executor(initializer=lambda: state.update(scale=10)) as fleet:
        assert [fleet.submit(lambda: state["scale"] + n).result() for n in (0, 0, 1)] == [10, 10, 11]
main()
""")


@pytest.mark.not_core
def test_redefined_code_and_changed_inputs_drop_what_the_worker_has_cached(run):
    run("""
CACHE, FACTOR = {}, 2
def scaled(number):
    return CACHE.setdefault(number, number * FACTOR)
with millrace.Executor() as fleet:
    for FACTOR in 2, 3:
        assert fleet.submit(scaled, 1).result() == FACTOR
    for step in 1, 100:
        exec(f"class Model:\\n def apply(self): self.used = True; return {step}")
        MODEL = Model()
        assert fleet.submit(lambda: MODEL.apply()).result() == step
""")


@pytest.mark.not_core
def test_which_calls_share_a_process(run):
    run("""
def process(_=None):
    return vars(sys).setdefault("mark", uuid.uuid4())
def marks(**options):
    with millrace.Executor(**options) as fleet:
        return [fleet.submit(process).result() for _ in range(4)]
assert len(set(marks() + marks())) == 2
assert len(set(marks(fresh=True))) == 4
with millrace.Executor(max_tasks_per_child=3) as fleet:
    assert sorted(__import__("collections").Counter(fleet.map(process, range(20))).values()) == [2] + [3] * 6
""")


@pytest.mark.not_core
def test_a_call_that_changes_a_sent_file_does_not_change_it_for_later_jobs(run, tmp_path):
    (tmp_path / "data.txt").write_text("sent")
    run("""
with millrace.Executor(files=["data.txt"], collect=False) as fleet:
    fleet.submit(os.remove, "data.txt").result()
    assert fleet.submit(os.path.getsize, "data.txt").result() == 4
""")


@pytest.mark.not_core
def test_a_leak_costs_no_call_its_result(run):
    run("""
LEAKED = []
def leak(number):
    LEAKED.append(b"x" * 70_000_000)  # three are well below the limit, and the fourth is refused
    time.sleep(0.3)
    return number
with millrace.Executor(memory="250M", attempts=1) as fleet:
    assert list(fleet.map(leak, range(8))) == list(range(8))
""")


@pytest.mark.not_core
def test_a_mapped_file_does_not_count_while_it_grows_beyond_the_limit(run):
    """The cheap estimate includes the file. Small steps find where it passes the limit only with the guard."""
    run("""
def resident():
    with open("/proc/self/statm") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGESIZE")
def map_often():
    import glob, mmap, numpy
    maps = []
    with open(max(glob.glob(numpy.__path__[0] + "/*/*.so"), key=os.path.getsize), "rb") as file:
        while resident() < 200 << 20:
            maps.append(mmap.mmap(file.fileno(), 1 << 20, mmap.MAP_SHARED | mmap.MAP_POPULATE, mmap.PROT_READ))
            time.sleep(0.06 if resident() > 140 << 20 else 0)
    return len(maps)
with millrace.Executor(memory="200M", attempts=1) as fleet:
    assert fleet.submit(map_often).result() > 100
""")


# ---- the interface ----------------------------------------------------------------------------

@pytest.mark.parametrize("arguments, error, words", [
    ({"max_workers": 0}, ValueError, "max_workers must be greater than 0"),
    ({"max_tasks_per_child": "2"}, TypeError, "max_tasks_per_child must be an integer"),
    ({"initializer": 3}, TypeError, "initializer must be a callable"),
    ({"max_worker": 3}, ValueError, "max_worker"),
    ({"timeout": -1}, ValueError, "timeout")])
def test_bad_arguments_are_refused_at_once(fleet, arguments, error, words):
    with pytest.raises(error, match=words):
        millrace.Executor(fleet.gateways[0].url, KEY, **arguments).__enter__()


def test_max_workers_limits_the_jobs_and_calls_start_in_order(run):
    run("""
def start(number):
    time.sleep(0.3 if number in (50, 51) else 0)  # their job returns the calls after them
    return time.monotonic()
with millrace.Executor(1, multiprocessing.get_context("spawn")) as fleet:
    times = list(fleet.map(start, range(200)))
    assert times == sorted(times) and fleet._max_workers == 1
""")


def test_a_job_over_its_budget_returns_the_calls_that_it_has_not_started(run):
    run("""
millrace._executor.pace.Pace.calls = lambda pace, function, waiting, *_: waiting  # as after many short calls
with millrace.Executor(1) as fleet:
    blocker = fleet.submit(lambda: time.sleep(600))
    while not blocker.job:
        time.sleep(0.01)
    futures = [fleet.submit(time.sleep, seconds) for seconds in (0, 0.4, 0)]
    fleet.cancel([blocker])
    assert [future.result() for future in futures] == [None] * 3 and futures[0].job == futures[1].job != futures[2].job
""")


def test_prints_and_warnings_reach_standard_error_and_a_future_names_its_job(run, fleet):
    ended = run("""
def talk():
    print("from print")
    __import__("warnings").warn("from warn")
    os.system("echo from a child")
with millrace.Executor() as fleet:
    future = fleet.submit(talk)
    future.result()
    fleet.submit(abs, 1).result()
print(future.job)
""")
    assert [ended.stderr.count(text) for text in ("from print", "UserWarning: from warn", "from a child")] == [1, 1, 1]
    assert "from print" in fleet.call("GET", f"/jobs/{ended.stdout.strip()}/output").text


def test_an_exception_in_the_block_and_a_timeout_cancel_nothing_but_cancel_stops_a_running_call(run, fleet):
    run(OCCUPY + """
try:
    with millrace.Executor() as fleet:
        endless, waiting = occupy_the_slot(fleet), fleet.submit(abs, -1)
        try:
            waiting.result(0.2)
        except TimeoutError:
            fleet.cancel([endless])
        last = fleet.submit(time.sleep, 0.3)
        raise KeyError
except KeyError:
    assert isinstance(endless.exception(0), concurrent.futures.CancelledError)
    assert (waiting.result(0), last.result(0)) == (1, None)
""")
    assert not live_jobs(fleet)


def test_ctrl_c_without_a_with_block_cancels_the_calls(fleet):
    text = IMPORTS + "millrace.Executor().submit(time.sleep, 600).result()"
    with subprocess.Popen([PYTHON, "-c", text], env=fleet.client, stderr=subprocess.DEVNULL) as script:
        try:
            eventually(lambda: live_jobs(fleet), deadline=60, what="the call is sent")
            script.send_signal(signal.SIGINT)
            script.wait(120)
        finally:
            script.kill()
    eventually(lambda: not live_jobs(fleet), what="no live job")


@pytest.mark.not_core
def test_thousands_of_slots_are_filled_with_a_few_threads(run, fleet):
    run("""
import millrace._executor.slots
millrace._executor.slots.Slots.refresh = lambda slots: setattr(slots, "count", 1000)
with millrace.Executor(delay="1h") as fleet:
    futures = [fleet.submit(abs, number) for number in range(1200)]
    while not futures[-1].job:
        time.sleep(0.05)
    assert len({future.job for future in futures}) == 1200 and threading.active_count() < 12
    fleet.abort()
""")
    eventually(lambda: not live_jobs(fleet), deadline=60, what="no live job")


# ---- large data and futures as arguments ------------------------------------------------------

COUNTING = """
import millrace
from millrace._http.download import MemoryDownload
downloads, uploads = [], []
take, upload = MemoryDownload.take, millrace.Client.upload
MemoryDownload.take = lambda self, response: downloads.append(response.length) or take(self, response)
millrace.Client.upload = lambda client, file: uploads.append(getattr(file, "length", None) or len(file)) or upload(
    client, file)
"""


@pytest.mark.not_core
def test_put_uploads_once_and_each_call_gets_its_own_copy(run):
    run(COUNTING + """
class Box:
    def __init__(self):
        self.array, self.rows = numpy.zeros(1_000_000), list(range(200_000))
def change(box, number):
    box.array[number] += 1
    return type(box) is Box, box.array.sum(), box.rows.pop()
with millrace.Executor() as fleet:
    box = Box()
    stored = fleet.put(box)
    box.array[0] = 9
    assert set(fleet.map(change, [stored] * 50, range(50))) == {(True, 1, 199_999)} and stored.result() is box
assert len(uploads) == 2  # the array and the pickle, but nothing for each job
""")


@pytest.mark.not_core
def test_the_parameter_name_does_not_hide_the_calls_from_the_worker(run):
    run("""
with millrace.Executor(name="sums") as fleet:
    assert [fleet.submit(numpy.sum, numpy.ones(size)).result() for size in (1, 500_000)] == [1, 500_000]
""")


@pytest.mark.not_core
def test_the_parameter_blob_reaches_the_job_of_a_small_call(run, fleet):
    ended = run("""
with millrace.Executor(blob=millrace.Client().upload(b"pear") + "/extra") as fleet:
    future = fleet.submit(abs, -1)
    assert future.result() == 1
print(future.job)
""")
    assert "extra" in str(fleet.job(ended.stdout.strip())["params"])


@pytest.mark.not_core
def test_large_values_in_mapped_memory_behave_like_small_ones(run):
    ended = run("""
with millrace.Executor() as fleet:
    stored = [fleet.put(numpy.full(600_000, number)) for number in range(13)]  # more than a job has files
    total = fleet.submit(sum, stored).result()
    assert fleet.submit(numpy.max, total).result() == 78
    assert list(fleet.map(numpy.max, [stored[5]] * 2, name="mapped")) == [5, 5]
total += 1
if not os.fork():
    total[:] = 0
    os._exit(0)
assert os.wait()[1] == 0 and (total == 79).all()
""")
    assert "shared memory" not in ended.stderr


def test_a_large_result_goes_from_worker_to_worker(run, fleet):
    ended = run(COUNTING + OCCUPY + """
class Block:
    def __init__(self, number):
        self.array = numpy.full(500_000, number)
def total(blocks):
    blocks["all"][0].array += 1
    return sum(int(block.array[-1]) for block in blocks["all"] if type(block) is Block)
with millrace.Executor() as fleet:
    blocker = occupy_the_slot(fleet)
    blocks = [fleet.submit(Block, number) for number in range(3)]
    sums = [fleet.submit(total, {"all": blocks}) for _ in range(2)]
    fleet.cancel([blocker])
    assert [one.result() for one in sums] == [4, 4] and not downloads and not uploads
assert blocks[1].result().array.sum() == 500_000 and blocks[1].result() is blocks[1].result() and len(downloads) == 1
print(blocks[0].job)
""")
    assert fleet.call("GET", f"/jobs/{ended.stdout.strip()}/result").status_code == 410


@pytest.mark.not_core
def test_futures_as_arguments_pass_on_values_and_errors(run):
    run("""
with millrace.Executor() as fleet:
    chain = fleet.put(0)
    for _ in range(20):
        chain = fleet.submit(lambda value: value + 1, value=chain)
    assert chain.result() == 20
    blocks = [fleet.submit(numpy.full, 100_000, number) for number in range(20)]  # more than a job has files
    assert fleet.submit(sum, blocks).result()[0] == 190
    failed = chain = fleet.submit(divmod, 1, fleet.submit(time.sleep, 0.2))
    for _ in range(2000):
        chain = fleet.submit(abs, chain)
    assert chain.exception() is failed.exception() and type(failed.exception()) is TypeError
    assert "only in its arguments" in str(fleet.submit(lambda: chain).exception())
""")


# ---- futures that must end --------------------------------------------------------------------

@pytest.mark.not_core
def test_calls_end_although_redis_loses_their_jobs_and_the_group(fleet, monkeypatch):
    monkeypatch.setattr("millrace._executor.dispatcher.CHECK_SECONDS", 0.1)
    with millrace.Executor(fleet.gateways[0].url, KEY, delay=2) as executor:  # a delayed job is only in Redis
        future = executor.submit(abs, -1)
        eventually(lambda: future.job, what="the call is sent")
        fleet.servers.store().flushall()
        assert (future.result(200), executor.submit(abs, -2).result(200)) == (1, 2)


# ---- an interrupted map -----------------------------------------------------------------------

@pytest.mark.not_core
def test_ctrl_c_that_is_caught_stops_the_calls_of_the_awaited_map(run):
    run("""
def interrupt():
    while not list(millrace.Client().jobs(state="in-progress")):
        time.sleep(0.05)
    os.kill(os.getpid(), 2)
for kind in millrace.Executor, millrace.Pool:
    with kind() as pool:
        try:
            threading.Thread(target=interrupt).start()
            list(pool.map(time.sleep, [900] * 6))
        except KeyboardInterrupt:
            assert list(pool.map(abs, [-1])) == [1]
""")


@pytest.mark.not_core
def test_the_timeout_of_a_map_leaves_its_running_call(run):
    run("""
with millrace.Executor() as fleet:
    results = fleet.map(time.sleep, [900], timeout=0)
    while not (jobs := list(millrace.Client().jobs(state="in-progress"))):
        time.sleep(0.05)
    try:
        next(results)
    except TimeoutError:
        state = jobs[0].refresh().state
    fleet.abort()
assert state == "in-progress"
""")
