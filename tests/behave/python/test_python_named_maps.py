# SPDX-License-Identifier: Apache-2.0
"""Named maps on a real fleet: one program sends the calls, others read the results and rerun what failed."""
import concurrent.futures
import contextlib
import functools
import hashlib
import json
import math
import operator
import os
import re
import signal
import subprocess
import sys

import numpy
import pytest

from cli import JOB, REFUSED, Client, environment
from python_client import PACKAGE, millrace
from millrace import named_ends
from millrace._executor import named_sending

PYTHON = sys.executable
KEY = "one"

FIT = """
import dataclasses, enum, os, signal
from millrace import Executor

LIMIT = 3

class Kind(enum.Enum):
    LINE = 1

@dataclasses.dataclass
class Config:
    seed: int

@dataclasses.dataclass
class Fit:
    value: float
    kind: Kind
    def is_good(self):
        return self.value < LIMIT

class Diverged(ValueError):
    pass

def fit(config):
    if config.seed == 7:
        raise Diverged("no convergence", config.seed)
    return Fit(10 / (config.seed % 10), Kind.LINE)

configs = [Config(seed) for seed in range(1, 31)]
"""


@pytest.fixture(scope="module")
def settings(tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments.json").write_text(json.dumps({"python3": {"interpreter": PYTHON, "memory_mib": 1024}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(KEY.encode()).hexdigest()}:submit\n")
    return {"MILLRACE_ENVIRONMENTS_FILE": folder / "environments.json", "MILLRACE_API_KEY_FILE": folder / "keys"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, settings):
    fleet = make_standing_fleet(standing_servers, **settings)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    return fleet


@contextlib.contextmanager
def without_worker(fleet):
    fleet.workers[0].stop()
    try:
        yield
    finally:
        fleet.workers[0].start()
        fleet.workers[0].wait_ready()


@pytest.fixture
def client(fleet):
    with millrace.Client(fleet.gateways[0].url, KEY) as client:
        yield client


@pytest.fixture
def executor(fleet):
    with millrace.Executor(fleet.gateways[0].url, KEY) as executor:
        yield executor


@pytest.fixture
def run(fleet, tmp_path_factory):
    """Returns a function that runs a script in a new folder, checks its exit status, and returns the process."""
    env = environment(MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY=KEY, PYTHONPATH=PACKAGE)

    def run(text, status=0, **modules):
        folder = tmp_path_factory.mktemp("script")
        for name, source in {"script": text, **modules}.items():
            (folder / f"{name}.py").write_text(source)
        ended = subprocess.run([PYTHON, "script.py"], cwd=folder, env=env, capture_output=True, text=True, timeout=300)
        assert ended.returncode == status, ended.stderr
        return ended
    return run


SHOW = """
def show(outcomes):
    for one in outcomes:
        print(repr(one.exception() or one.result()))
"""


def test_another_program_gets_what_a_local_pool_gives_after_the_sender_was_killed(run, fleet, client):
    with without_worker(fleet):
        run(FIT + """
Executor().map(fit, configs, name="killed", detach=True, retain="3d")
os.kill(os.getpid(), signal.SIGKILL)
""", status=-signal.SIGKILL)
        record = client.find_group("killed").record
        assert (record["state"], record["size"], record["jobs"]["pending"]) == ("closed", 30, 30)
        assert (record["description"], record["retain_seconds"]) == ("Python map of fit: 30 calls, 1 per job", 259200)
        assert client.call("GET", "/stats").json()["jobs"]["pending"] == 30
    local = run(FIT + SHOW + """
import concurrent.futures, multiprocessing
with concurrent.futures.ProcessPoolExecutor(2, multiprocessing.get_context("fork")) as pool:
    show([pool.submit(fit, config) for config in configs])
""")
    attached = run(SHOW + """
from millrace import Executor
LIMIT = "mine"
fits = Executor().attach("killed")
show(fits.calls())
first = next(iter(fits))
assert not first.is_good() and first.kind.name == "LINE" and LIMIT == "mine" and "Fit" not in globals()
assert len({type(call.result()) for call in fits.as_completed() if not call.exception()}) == 1
""")
    assert attached.stdout == local.stdout
    assert attached.stdout.count("\n") == 30


@pytest.mark.not_core
@pytest.mark.parametrize("chunksize", [None, 4])
def test_a_rerun_repeats_only_the_failed_calls_and_later_readers_see_it(run, client, chunksize):
    run(FIT + f'Executor().map(fit, configs, name="my fits", detach=True, chunksize={chunksize})')
    assert run("""
from millrace import Executor

def half_fixed(config):
    return -config.seed / (config.seed - 20)

fits = Executor().attach("my fits")
try:
    list(fits)
except ValueError as error:
    print(repr(error), "in fit" in str(error.__cause__))
print([(call.index, *call.arguments) for call in fits.failures()])
print([call.index for call in fits.rerun(half_fixed).failures()])
""").stdout == ("Diverged('no convergence', 7) True\n"
                "[(6, Config(seed=7)), (9, Config(seed=10)), (19, Config(seed=20)), (29, Config(seed=30))]\n[19]\n")
    run(FIT + """
fits = Executor().attach("my fits")
assert fits.failures()[0].arguments == (Config(20),)
fits.rerun(lambda config: "last")
new = {7: 7 / 13, 10: 1.0, 20: "last", 30: -3.0}
for reader in fits, Executor().attach("my fits"):
    assert list(reader) == [new.get(config.seed) or fit(config) for config in configs]
    assert sorted(call.index for call in reader.as_completed()) == list(range(30))
    assert reader.rerun(abs).failures() == []
""")
    record = client.find_group("my fits").record
    assert (record["state"], record["jobs"]["accepted"], record["raised"]) == ("ended", record["size"] + 5, 0)


@pytest.mark.not_core
@pytest.mark.parametrize("chunksize, failed", [(1, [3]), (2, [2, 3])])
def test_the_calls_of_a_failed_job_have_their_arguments_and_run_again(run, client, chunksize, failed):
    run(FIT + f"""
import helper
Executor().map(helper.crash, configs[:6], name="crash", detach=True, chunksize={chunksize})
""", helper="import os\ndef crash(config): return os._exit(9) if config.seed == 4 else config.seed\n")
    run(f"""
from millrace import Executor, JobFailed
crash = Executor().attach("crash")
assert [(call.index, call.arguments[0].seed - 1, type(call.exception())) for call in crash.failures()] == [
    (index, index, JobFailed) for index in {failed}]
assert [call.index for call in crash.rerun(lambda config: __import__("os")._exit(8)).failures()] == {failed}
assert list(crash.rerun(lambda config: -config.seed)) == [-n if n - 1 in {failed} else n for n in range(1, 7)]
""")
    jobs = client.find_group("crash").record["jobs"]
    assert jobs["accepted"] == jobs["completed"] == 6 // chunksize


@pytest.mark.not_core
def test_the_command_line_shows_raised_calls_and_names_the_remedy(fleet, executor):
    cli = Client(fleet.gateways[0].url, MILLRACE_API_KEY=KEY)
    named = executor.map(divmod, [1] * 4, [0, 1, 0, 2], name="shown", detach=True)
    ended = cli.run("wait", "shown", status=JOB)
    assert "2 calls raised an exception, such as ZeroDivisionError: integer division" in ended.stdout + ended.stderr
    assert "rerun() of Executor().attach()" in cli.run("retry", "shown").stderr
    assert "rerun() of Executor().attach()" in cli.run("retry", "shown", "--with", __file__, status=REFUSED).stderr
    assert 'attach("shown")' in cli.run("results", "shown", status=REFUSED).stderr
    named.rerun(max)
    cli.run("wait", "shown")


@pytest.mark.parametrize("fresh", [False, True])
def test_every_python_job_reports_its_calls_that_raised(fleet, client, fresh):
    def check(text):
        os.write(3, b"no line end")
        if text:
            raise ValueError(text)
    with millrace.Executor(fleet.gateways[0].url, KEY, fresh=fresh, max_workers=1) as executor:
        futures = [executor.submit(check, text) for text in ["\0" + "é" * 500, "", *["bad\nmore"] * 50]]
        concurrent.futures.wait(futures)
        futures.append(executor.submit(check, ""))
    records = [client.job(futures[place].job).record for place in (0, -2, -1)]
    assert records[0]["raised"]["calls"] == 1
    assert re.fullmatch(r"ValueError:  é{80,}\.\.\.", records[0]["raised"]["cause"])
    assert (records[1]["state"], records[1]["raised"]["cause"]) == ("completed", "ValueError: bad")
    assert "raised" not in records[2]
    assert client.find_group(records[0]["group"]).record["raised"] == 51


def test_a_cancelled_map_is_started_again_by_a_rerun(fleet, executor):
    with without_worker(fleet):
        named = executor.map(operator.neg, range(3), name="cancelled", detach=True)
        with pytest.raises(TimeoutError, match="3 jobs of the map 'cancelled' have not ended"):
            next(named.results(timeout=0.1))
        named.cancel()
        assert [type(call.exception()) for call in named.calls()] == [millrace.JobCancelled] * 3
        named.rerun(str)
    assert list(named) == ["0", "1", "2"]


@pytest.mark.not_core
def test_a_reader_goes_on_when_the_gateway_and_the_worker_are_killed(fleet, executor):
    def slow(number):
        import time
        time.sleep(0.05)
        return number
    results = iter(executor.map(slow, range(60), name="faults", detach=True))
    assert next(results) == 0
    with concurrent.futures.ThreadPoolExecutor() as threads:
        rest = threads.submit(list, results)
        for running in fleet.gateways[0], fleet.workers[0]:
            running.kill9()
            running.start()
            running.wait_ready()
        assert rest.result() == list(range(1, 60))


@pytest.mark.not_core
def test_without_detach_a_named_map_is_an_iterator_and_the_block_waits(run, client):
    ended = run("""
import os, time
from millrace import Executor

def main():
    class Local:
        def table(self):
            return TABLE

    def make(number):
        print("made", number, dict(os.environ).get("MILLRACE_API_KEY"))
        return Local()

    with Executor() as fleet:
        made = next(fleet.map(make, [1], name="local"))
        assert type(made) is Local and made.table() is TABLE
        fleet.map(time.sleep, [1], name="awaited")

TABLE = []
main()
""")
    assert client.find_group("awaited").record["state"] == "ended"
    assert "made 1 None" in ended.stderr


@pytest.mark.not_core
def test_large_arguments_and_results(executor, client):
    def scaled(table, own, factor):
        own += 1
        return table * (1 / factor) + own[0]
    table = numpy.arange(100_000.0)
    owns = [numpy.full(50_000, number) for number in range(4)]
    named = executor.map(scaled, [executor.put(table)] * 4, owns, [1, 0, 2, 0], name="large", detach=True)
    failed = executor.attach("large").failures()
    assert [call.index for call in failed] == [1, 3]
    assert numpy.array_equal(failed[1].arguments[0], table) and numpy.array_equal(failed[1].arguments[1], owns[3])
    files = [job.record["params"]["blob"] for job in client.jobs(group="large")]
    assert len({shared for _, shared in files}) == 1
    for pack, _ in files:  # as after a day
        client.delete_blob(pack.partition("/")[0])
    assert [one[10] for one in named.rerun(lambda table, own, _: table + own[0])] == [11, 11, 8, 13]


@pytest.mark.not_core
def test_a_rerun_warns_of_calls_whose_shared_array_has_expired(executor, client):
    table = numpy.ones(100_000)
    named = executor.map(math.sqrt, [table, table, -1], name="expired", detach=True)
    named.group.wait()
    client.delete_blob(next(client.jobs(group="expired")).record["params"]["blob"][-1].partition("/")[0])
    with pytest.warns(RuntimeWarning, match="2 failed calls, the first with the index 0, are not run again"):
        named.rerun(abs)
    assert [call.index for call in named.failures()] == [0, 1]
    with pytest.raises(millrace.MillraceError, match="has expired or was deleted"):
        named.failures()[0].arguments


def test_futures_give_the_values_that_ordinary_calls_get(executor, client):
    buffer, frames = numpy.zeros(10), []
    for buffer[:] in 1, 2, 3:
        frames.append(executor.put(buffer))
    assert list(executor.map(numpy.sum, frames, name="put")) == [10, 20, 30]
    assert list(executor.map(object, frames, name="put", detach=True).rerun(numpy.sum)) == [10, 20, 30]
    for table in executor.put([40, 60]), executor.submit(list, (40, 60)):
        score = functools.partial(lambda factor, table: factor * sum(table), table=table)
        assert list(executor.map(score, [executor.submit(abs, -1), 2], name="partial")) == [100, 200]
    with pytest.raises(TypeError, match="a future can reach a call only in its arguments"):
        executor.map(lambda _: table, [1], name="unsent")
    with pytest.raises(ZeroDivisionError):
        executor.map(functools.partial(max, executor.submit(divmod, 1, 0)), [1], name="unsent")
    assert not list(client.groups("unsent"))


@pytest.mark.not_core
def test_a_large_value_of_put_is_uploaded_once_and_kept_with_failed_calls(executor, client):
    named = executor.map(abs, [executor.put("a" * 300_000)] * 2, name="text", detach=True)
    named.group.wait()
    (shared,) = {job.record["params"]["blob"][1] for job in client.jobs(group="text")}
    client.delete_blob(shared.partition("/")[0])
    assert list(named.rerun(len)) == [300_000] * 2


@pytest.mark.not_core
def test_the_function_and_the_arguments_are_uploaded_once(executor, client):
    def uploaded(function, arguments):
        job = next(executor.map(function, arguments, name="size", chunksize=20, detach=True).calls()).job
        return len(client.call("GET", "/blobs/" + client.job(job).record["params"]["blob"][0].partition("/")[0]).body)
    tables = [[{"text": os.urandom(500)} for _ in range(100)] for _ in range(20)]  # of 50 kB
    assert uploaded(tables[0].count, range(20)) < 75_000
    assert uploaded(functools.partial(max, key=len), tables) < 1_200_000


@pytest.mark.not_core
def test_a_closure_in_the_arguments_is_copied_with_them(run):
    run("""
import operator, millrace
fleet = millrace.Executor()

class Model:
    def __init__(self, size):
        self.size, self.double = size, lambda: 2 * self.size
    def grow(self):
        self.size += 1
        return self.double()

def steps():
    step = lambda: size
    for size in 1, 2:
        yield step

TABLE = fleet.put([1, 2])
for function, make, right in [(Model.grow, lambda: [Model(1), Model(fleet.submit(abs, 2))], [4, 6]),
                              (operator.call, steps, [1, 2]), (operator.call, lambda: [lambda: sum(TABLE)], [3])]:
    assert list(fleet.map(function, make(), name="closures", chunksize=2)) == right
    assert list(fleet.map(object, make(), name="closures", detach=True).rerun(object).rerun(function)) == right
""")


@pytest.mark.not_core
def test_a_closure_in_the_arguments_gets_its_imports_and_the_initializers_globals(run):
    ended = run("""
import millrace
SCALE = 1
def prepare():
    global SCALE
    SCALE = 10
def make():
    def factor():
        import units
        return units.FACTOR
    return factor
fleet = millrace.Executor(initializer=prepare)
closures, add = [lambda: SCALE, make()], lambda closure, more: closure() + more
assert list(fleet.map(add, closures, [fleet.put(1)] * 2, name="scale")) == [11, 4]
assert list(fleet.map(object, closures, [1, 1], name="scale", detach=True).rerun(add)) == [11, 4]
pair = (lambda items: (items, lambda: len(items) * SCALE))([])
print("right so far")
fleet.map(lambda pair: pair[0].append(0) or pair[1](), [pair], name="scale")
""", units="FACTOR = 3", status=1)
    assert ended.stdout == "right so far\n" and "would miss what the initializer sets" in ended.stderr


@pytest.mark.not_core
def test_the_function_is_not_pickled_for_each_argument_of_a_generator(executor):
    pickled = []

    class Counted:
        def __reduce__(self):
            pickled.append(1)
            return list, ([len(pickled)],)
    with pytest.raises(millrace.DiffersFromLocal, match="as it was for the first call"):
        executor.map(functools.partial(operator.add, Counted()), ([0] for _ in range(3)), name="once")
    assert len(pickled) == 2


REFUSAL = """
def refusal(function, *arguments):
    try:
        function(*arguments)
    except millrace.DiffersFromLocal as error:
        return str(error)
"""


@pytest.mark.not_core
def test_a_rerun_sends_no_other_file_with_the_same_path(run):
    sent = """
import millrace, os, pathlib
os.mkdir("data"), pathlib.Path("data/key").touch(), pathlib.Path("key").touch()
"""
    run(sent + """
for name in "folder", "account":
    millrace.Executor(files=["data/key", "key", "units.py"]).map(object, ["data/key", "key"], name=name, detach=True)
""", units="FACTOR = 1")
    run(sent + REFUSAL + """
import units
accepting = millrace.Executor(accept_differences=True)
assert "without 'data/key', which" in refusal(millrace.Executor().attach("folder").rerun, abs)
assert list(accepting.attach("folder").rerun(lambda path: os.path.exists(path) * units.FACTOR)) == [0, 2]
os.environ["HOME"] = os.getcwd()
assert "without 'data/key', 'key', which" in refusal(millrace.Executor().attach("account").rerun, abs)
assert not any(accepting.attach("account").rerun(os.path.exists))
""", units="FACTOR = 2")


@pytest.mark.not_core
def test_inherited_initargs_keep_the_senders_state_of_a_modules_object(run):
    run("""
import millrace, units
def prepare(options):
    global SCALE
    SCALE = options.scale
units.OPTIONS.scale = 5
millrace.Executor(initializer=prepare, initargs=[units.OPTIONS]).map(object, [1], name="options", detach=True)
units.OPTIONS.scale = 1
named = millrace.Executor(accept_differences=True).attach("options")
assert list(named.rerun(lambda _: SCALE)) == [5] and units.OPTIONS.scale == 1
""", units="class Options: pass\nOPTIONS = Options()")


@pytest.mark.not_core
def test_another_program_gets_the_differences_of_the_sender(run):
    folder = run("""
import glob, os, pathlib, millrace, units
pathlib.Path("gain.txt").touch()
units.FACTOR, os.environ["UNIT"] = 2, "km"
millrace.Executor().map(lambda _: (os.path.exists("gain.txt"), glob.glob("*.txt"), units.FACTOR, os.getenv("UNIT")),
                        [1], name="warned", detach=True)
print(os.getcwd(), end="")
""", units="FACTOR = 1").stdout
    read = "import millrace; list(millrace.Executor().attach('warned'))"
    assert re.search("not find a file: .*gain.txt.*missed a file: .*gain.txt.*units.FACTOR.*variable UNIT",
                     run(read, status=1).stderr, re.DOTALL)
    os.rename(folder, folder + "-moved")  # as on another machine
    assert re.search("units.FACTOR.*variable UNIT", run(read, status=1).stderr, re.DOTALL)


SCALED = """
import dataclasses, os, pathlib, millrace
SCALE = OFFSET = 1

def prepare(scale):
    global SCALE
    SCALE = scale

@dataclasses.dataclass
class Item:
    text: str
    def scale(self):
        return SCALE * OFFSET

pathlib.Path("gain.txt").write_text("10")
with millrace.Executor(initializer=prepare, initargs=[100], files=["gain.txt"], fresh=True) as fleet:
    fleet.map(lambda item: SCALE * eval(item.text), map(Item, ["10", {!r}, "5"]), name="scaled", detach=True)
print(os.getcwd(), end="")
"""


@pytest.mark.not_core(but=["1 / 0"])
@pytest.mark.parametrize("how", ["1 / 0", "__import__('os')._exit(9)"])
def test_another_program_reruns_with_the_initializer_and_the_files(run, client, how):
    run(SCALED.format(how))
    ended = run("""
import pathlib, millrace
SCALE, OFFSET = 1, 2

def mended(item):
    assert (OFFSET, item.scale()) == (2, 200)
    return SCALE * int(pathlib.Path("gain.txt").read_text())

millrace.Executor().attach("scaled").rerun(abs)
print(list(millrace.Executor().attach("scaled").rerun(mended)), SCALE, OFFSET)
""")
    assert (ended.stdout, ended.stderr) == ("[1000, 1000, 500] 1 2\n", "")
    assert not any("process" in job.record["params"] for job in client.jobs(group="scaled"))


@pytest.mark.not_core
def test_an_inherited_initializer_changes_the_global_that_is_its_object(run):
    ended = run("""
import millrace
from units import TABLE
LIMITS = {}
def rerun(function, **options):
    millrace.Executor(**options).map(object, ["a"], name="bound", detach=True)
    return list(millrace.Executor().attach("bound").rerun(object).rerun(function))
assert rerun(lambda key: LIMITS.get(key), initializer=LIMITS.update, initargs=[{"a": 1}]) == [1] and not LIMITS
rerun(len, initializer=lambda: TABLE.update(a=1))
""", units="TABLE = {}", status=1)
    assert "with a copy of their initializer, and miss" in ended.stderr


@pytest.mark.not_core
def test_a_rerun_is_refused_if_the_initializer_or_a_file_is_gone(run, fleet, executor, client):
    os.remove(run(SCALED.format("1 / 0")).stdout + "/gain.txt")
    named = executor.attach("scaled")
    with pytest.raises(millrace.DiffersFromLocal, match="gain.txt.*files="):
        named.rerun(bool)
    client.delete_blob(client.job(named.failures()[0].job).record["params"]["blob"][0].partition("/")[0])
    with pytest.raises(millrace.DiffersFromLocal, match="initializer="):
        named.rerun(bool)
    with millrace.Executor(fleet.gateways[0].url, KEY, accept_differences=True) as accepting:
        assert list(accepting.attach("scaled").rerun(bool)) == [1000, True, 500]


@pytest.mark.not_core
def test_a_rerun_uses_mended_definitions_and_changes_none(run):
    run("""
import millrace

class Model:
    def __init__(self, size):
        self.size = size
    def fit(self):
        return 10 // self.size

def prepare(model):
    raise ValueError

def make_local():
    class Local:
        def size(self):
            return size
    return Local()

steps, local = [], make_local()
for size in 1, 2:
    def step(size=size):
        return size
    steps.append(step)
fleet = millrace.Executor()
fits = fleet.map(lambda model: model.fit(), [Model(1), Model(0)], name="mended", detach=True)
fleet.map(abs, [*steps, lambda: Model(0).fit(), local.size], name="others", detach=True)
millrace.Executor(initializer=prepare, initargs=[Model(0)]).map(abs, [0], name="prepared", detach=True)

class Model(Model):
    def fit(self):
        return 10 // (self.size or 5)

def prepare(model):
    global FIT
    FIT = model.fit()

size = 3
assert list(fits.rerun(lambda model: model.fit())) == [10, 2]
assert list(fleet.attach("others").rerun(lambda function: function())) == [1, 2, 2, 2] and local.size() == 3
assert list(fleet.attach("prepared").rerun(lambda _: FIT)) == [2]
""")


@pytest.mark.not_core
def test_a_rerun_uses_mended_classmethods_and_decorated_functions(run):
    script = """
import millrace, numpy
class Model:
    @classmethod
    def fit(cls, _):
        return NUMBER
    @classmethod
    def prepare(cls):
        global BASE
        BASE = 10 * NUMBER
@numpy.vectorize
def each(_):
    return NUMBER
@lambda function: lambda value: 2 * function(value)
def doubled(_):
    return NUMBER
"""
    run(script.replace("NUMBER", "1") + """
millrace.Executor(initializer=Model.prepare).map(object, [Model.fit, each, doubled], name="inner", detach=True)""")
    run(script.replace("NUMBER", "2") + """
assert list(millrace.Executor().attach("inner").rerun(lambda function: BASE + function(0))) == [22, 22, 24]""")


@pytest.mark.not_core
def test_a_rerun_is_refused_if_a_mended_lambda_would_keep_its_old_code(run):
    run(REFUSAL + """
import operator, millrace
def make():
    return lambda: 1 // 0
named = millrace.Executor().map(operator.call, [make()], name="lambda", detach=True)
assert named.rerun(operator.call)
def make():
    return lambda: 1
assert "old code of make.<locals>.<lambda>" in refusal(named.rerun, operator.call)
""")


def test_a_deleted_result_counts_as_failed(executor, client):
    named = executor.map(operator.neg, range(4), name="deleted", detach=True)
    jobs = [call.job for call in named.calls()]
    client.job(jobs[1]).delete_result()
    assert [(call.index, call.exception().code) for call in named.failures()] == [(1, "result-gone")]
    assert list(named.rerun(str)) == [0, "1", -2, -3]


def test_values_in_order_end_at_a_job_that_the_fleet_no_longer_has(executor, client):
    named = executor.map(operator.neg, range(3), name="forgotten", detach=True)
    client.call("POST", "/jobs/forget", job=[call.job for call in named.calls()][1])
    values, calls = [], []
    for read, into in (named, values), (named.as_completed(), calls):
        with pytest.raises(millrace.MapIncomplete, match="no longer has 1 of the 3 jobs"):
            into.extend(read)
    assert (values, sorted(call.index for call in calls)) == ([0], [0, 2])


def test_a_job_that_was_retried_has_one_outcome(executor, client):
    named = executor.map(os._exit, [1], name="retried", detach=True)
    client.job(named.failures()[0].job).retry()
    assert [call.arguments for call in named.as_completed()] == [(1,)]


@pytest.mark.not_core
def test_a_large_map_has_several_calls_per_job(executor, client, monkeypatch):
    monkeypatch.setattr(named_sending, "JOBS_MAX", 40)
    monkeypatch.setattr(named_sending, "LINES_AT_ONCE", 16)
    monkeypatch.setattr(named_ends, "PAGE_LINES", 7)
    named = executor.map(pow, range(20_001), [2] * 20_001, name="many", detach=True)
    named.group.wait()
    assert list(named) == [number ** 2 for number in range(20_001)]
    jobs = list(client.jobs(group="many"))
    assert len(jobs) == 40 and len({job.record["params"]["blob"][0].partition("/")[0] for job in jobs}) > 5
    assert "501 calls: pow(0, 2), ..." in [job.record["label"] for job in jobs]


def test_a_call_that_runs_out_of_memory_fails_alone(executor):
    calls = executor.map(bytearray, [1, 2, 2 ** 50, 3], name="memory", detach=True, chunksize=2).calls()
    assert [type(call.exception() or call.result()) for call in calls] == [bytearray, bytearray, MemoryError, bytearray]


@pytest.mark.not_core
@pytest.mark.parametrize("options", [{"fresh": True}, {"max_tasks_per_child": 1}])
def test_the_options_of_the_executor_apply(run, options):
    run(f"""
import uuid
from millrace import Executor

def start():
    global process
    process = uuid.uuid4()

with Executor(initializer=start, attempts=1, **{options}) as fleet:
    assert len(set(fleet.map(lambda _: process, range(6), name="options"))) == 6
""")


@pytest.mark.not_core(but=["raise KeyboardInterrupt--2-ended"])
@pytest.mark.parametrize("stop, status, state", [
    ("os.kill(os.getpid(), signal.SIGKILL)", -signal.SIGKILL, "open"),
    ("raise KeyboardInterrupt", -signal.SIGINT, "ended")])
def test_a_submit_that_broke_off_says_so(run, executor, monkeypatch, stop, status, state):
    sender = run(f"""
import os, signal, millrace._executor.named_sending
millrace._executor.named_sending.LINES_AT_ONCE = 3
submit_lines = millrace.Client.submit_lines

def only_once(*arguments):
    yield from submit_lines(*arguments)
    {stop}

millrace.Client.submit_lines = only_once
millrace.Executor().map(abs, range(10), name="broken", detach=True)
""", status=status)
    assert state == "open" or "The submit of the map 'broken' broke off" in sender.stderr
    monkeypatch.setattr(named_ends, "SUBMIT_SECONDS", 0)
    monkeypatch.setattr(named_ends, "WAIT_SECONDS", 0.1)
    message = "only 3 of the 10 jobs of the map 'broken' were submitted: .*broke off.*millrace cancel"
    named, results = executor.attach("broken"), []
    with pytest.raises(millrace.MapIncomplete, match=message):
        results.extend(named)
    assert (results, named.group.record["state"]) == ([0, 1, 2], state)


def test_wrong_uses_are_refused_and_send_nothing(fleet, executor, client):
    for wrong, words in [({"detach": True}, "needs name="), ({"retain": 5}, "needs name="), ({"name": "a/b"}, "slash"),
                         ({"name": "wrong", "buffersize": 5}, "no buffersize")]:
        with pytest.raises(ValueError, match=words):
            executor.map(abs, [1], **wrong)
    with pytest.raises(TypeError, match="cannot pickle"):
        executor.map(abs, [1, (number for number in ())], name="wrong")
    with pytest.raises(millrace.Refused, match="retain"):
        executor.map(abs, [1], name="wrong", retain="9999d")
    with millrace.Executor(fleet.gateways[0].url, KEY, max_workers=1) as limited:
        with pytest.raises(ValueError, match="max_workers"):
            limited.map(abs, [1], name="wrong")
    with pytest.raises(millrace.Refused, match="404.*wrong"):
        executor.attach("wrong")
    client.group("no map").close()
    with pytest.raises(millrace.MillraceError, match="'no map' is no named map of Python"):
        executor.attach("no map")


def test_a_name_stands_for_the_newest_map_even_if_that_is_empty(executor):
    first = executor.map(abs, [-1], name="twice", detach=True)
    executor.map(abs, [], name="twice", detach=True)
    assert (list(executor.attach("twice")), list(executor.attach(first.group.id))) == ([], [1])


def test_the_client_finds_groups_by_name_and_creates_one_for_a_key(client):
    old, new = client.group("pages"), client.group("pages", description="all", size=2, retain="1h", idempotency_key="k")
    assert client.group("pages", description="all", size=2, retain=3600, idempotency_key="k").id == new.id
    found = client.find_group("pages")
    assert (found.id, found.name, found.record["size"], found.record["retain_seconds"]) == (new.id, "pages", 2, 3600)
    assert [group.id for group in client.groups("pages")] == [new.id, old.id]


def test_the_group_of_unnamed_calls_does_not_retain_them(executor, client):
    future = executor.submit(abs, -1)
    assert future.result() == 1
    assert not client.find_group(client.job(future.job).record["group"]).record.get("retain_seconds")
