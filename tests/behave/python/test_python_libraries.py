# SPDX-License-Identifier: Apache-2.0
"""millrace.Pool, joblib and Dask on a real fleet. test_python_suites.py runs these libraries' own tests."""
import subprocess

import pytest

from harness import eventually
from suite import conda
from library_fleet import PYTHON, start_fleet

# A call that never ends by itself, and a wait until the fleet runs or holds a number of jobs.
PRELUDE = """
import multiprocessing, time, millrace

def nap(seconds):
    time.sleep(seconds)
    return seconds

def until_jobs(count, *states):
    client, end = millrace.Client(), time.monotonic() + 120
    while sum(len(list(client.jobs(state=state))) for state in states) != count:
        assert time.monotonic() < end, (count, states)
        time.sleep(0.05)

def raised(function, *arguments):
    try:
        function(*arguments)
    except Exception as error:
        return type(error)
"""


def output_of(fleet, folder, text, python=PYTHON):
    ended = subprocess.run([python, "-c", PRELUDE + text], cwd=folder, env=fleet.client, capture_output=True, text=True,
                           timeout=600, check=False)
    assert ended.returncode == 0, ended.stderr
    return ended.stdout


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    """Two workers, so that hash() of a string differs between the slots."""
    return start_fleet(make_standing_fleet, standing_servers, tmp_path_factory.mktemp("settings"), PYTHON, [1, 1])


@pytest.fixture
def run(fleet, tmp_path):
    return lambda text: output_of(fleet, tmp_path, text)


def test_pool_behaves_as_a_local_one(run):
    text = """
import itertools, queue

def start(value):
    global BASE
    BASE = value

def invert(number):
    return BASE / number

def failing_input():
    yield 1
    raise KeyError

with POOL(2, start, (12,)) as pool:
    seen = []
    print(pool.apply(int, ("11",), {"base": 2}), pool.starmap(pow, [(2, 3), [3, 2]]), pool.map(invert, []))
    print(sum(pool.map(abs, range(50_000))), pool.map(invert, iter([1, 2, 3]), 2), raised(pool.map, invert, [1, 0]))
    for numbers in [1, 2], [0]:
        result = pool.map_async(invert, numbers, None, seen.append, seen.append)
        print(result.wait(), result.ready(), result.successful(), seen)
    results = pool.imap(invert, [1, 0, 2])
    print(next(results), raised(next, results), list(results), sorted(pool.imap_unordered(invert, [1, 2, 3], 2)))
    results = pool.imap(invert, failing_input())
    print(next(results), raised(next, results), list(results), raised(pool.imap, abs, [], 0))
    inputs = queue.Queue()
    results = pool.imap_unordered(invert, iter(inputs.get, None))
    print(raised(results.next, 0.01), inputs.put(4), results.next(), raised(pool.join))
    inputs.put(6)
    pool.close()
    print(inputs.put(None), pool.join(), list(results), raised(pool.apply, abs, [1]), raised(pool.__enter__))
with POOL() as pool:
    print(list(itertools.islice(pool.imap(abs, itertools.count()), 3)), raised(POOL, 0))
with POOL(1) as pool:
    result = pool.apply_async(nap, [900])
    print(raised(result.get, 0.01), raised(result.successful), result.ready())
"""
    assert run(text.replace("POOL", "millrace.Pool")) == run(text.replace("POOL", "multiprocessing.Pool"))


@pytest.mark.not_core(but=["exit"])
@pytest.mark.parametrize("end", ["pass", "pool.apply_async(abs, [1], callback=lambda _: pool.terminate()).wait()"],
                         ids=["exit", "callback"])
def test_pool_cancels_its_running_calls_when_it_ends(run, fleet, end):
    run(f"""
pool = millrace.Pool()
pool.apply_async(nap, [900])
until_jobs(1, "in-progress")
{end}
""")
    eventually(lambda: not fleet.call("GET", "/jobs?state=in-progress").json()["jobs"], what="no running job")


@pytest.mark.not_core
def test_joblib_cancels_running_calls_and_keeps_its_processes(run):
    run("""
import sys, uuid, joblib, millrace.joblib
from joblib import Parallel, delayed

def process():
    return vars(sys).setdefault("mark", uuid.uuid4())

def fail():
    raise TimeoutError

def failing_input():
    yield from [delayed(nap)(900)] * 2
    raise KeyError

with joblib.parallel_backend("millrace"):
    assert len({mark for _ in range(5) for mark in Parallel()([delayed(process)()])}) <= 2
    assert raised(Parallel(timeout=0.5), [delayed(nap)(900)] * 3) is multiprocessing.TimeoutError
    until_jobs(0, "in-progress", "pending")
    assert raised(Parallel(), [delayed(fail)(), delayed(nap)(900)]) is TimeoutError
    until_jobs(0, "in-progress", "pending")
    assert raised(Parallel(), failing_input()) is KeyError
    until_jobs(0, "in-progress", "pending")
    assert Parallel()([delayed(abs)(-1)]) == [1]
with joblib.parallel_backend("millrace", fresh=True):
    assert len({mark for _ in range(3) for mark in Parallel()([delayed(process)()])}) == 3
""")


GENERATORS = """
import joblib, millrace.joblib
from joblib import Parallel, delayed

with joblib.parallel_config("millrace"):
    unordered = Parallel(return_as="generator_unordered")(delayed(nap)(seconds) for seconds in (900, 0))
    assert next(unordered) == 0
    ordered = Parallel(return_as="generator")(delayed(abs)(-number) for number in range(500))
    unordered.close()
    assert list(ordered) == list(range(500)), "closing one generator cancels only its own calls"
    until_jobs(0, "in-progress", "pending")
    assert raised(Parallel(timeout=0.5), [delayed(nap)(900)]) is multiprocessing.TimeoutError
    until_jobs(0, "in-progress", "pending")
"""


@pytest.mark.part("systems")
@pytest.mark.skipif(not conda.is_available(), reason="no micromamba")
def test_newest_joblib_returns_generators(make_fleet, private_servers, tmp_path):
    python = str(conda.install("joblib") / "bin" / "python3")
    output_of(start_fleet(make_fleet, private_servers, tmp_path, python, [2]), tmp_path, GENERATORS, python)


DASK = """
import glob, os, warnings, dask, dask.array, dask.bag, dask.dataframe, numpy, pandas

table = pandas.DataFrame({"key": [f"k{number % 7}" for number in range(40)], "value": range(40, 0, -1)})
frame, words = dask.dataframe.from_pandas(table, 3), dask.bag.from_sequence(list(table.key), npartitions=3)
ones = dask.array.ones(6, chunks=3)

def groups(**options):
    return sorted((key, len(members)) for key, members in words.groupby(str, **options).compute())

def stored():
    target = numpy.zeros(6)
    ones.store(target)
    return list(target)

def written(write):
    folder = os.path.abspath(f"out-{len(os.listdir())}")
    write(folder)
    return [open(name, "rb").read() for name in sorted(glob.glob(folder + "/*"))]

ON_THE_FLEET = [lambda: (ones + 1).sum().compute(), lambda: sorted(words.frequencies().compute()),
                lambda: frame.groupby("key").value.sum().compute().to_dict(),
                lambda: list(frame.set_index("value", **{TASKS: "tasks"}).compute().key)]
PARTLY_HERE = [groups, stored, lambda: list(frame.set_index("value").compute().key),
               lambda: written(frame.to_csv), lambda: written(words.to_textfiles),
               lambda: written(lambda folder: dask.array.to_npy_stack(folder, ones))]
is_old = dask.__version__ < "2023"
TASKS = "shuffle" if is_old else "shuffle_method"
(PARTLY_HERE if is_old else ON_THE_FLEET).append(lambda: groups(shuffle="tasks"))

with millrace.Executor() as fleet:
    assert fleet._max_workers == 2
    for number, case in enumerate(ON_THE_FLEET + PARTLY_HERE):
        with dask.config.set(scheduler="synchronous"):
            expected = case()
        with dask.config.set(scheduler=fleet), warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            assert case() == expected, number
        texts = [str(one.message) for one in caught if one.category is RuntimeWarning]
        assert bool(texts) == (case in PARTLY_HERE) and all("Dask" in text for text in texts), (number, texts)
"""


@pytest.mark.not_core
def test_dask_gives_its_local_results_and_warns_of_tasks_that_stay_in_the_client(run):
    run(DASK)
