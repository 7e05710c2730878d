# SPDX-License-Identifier: Apache-2.0
"""memory_max= and pool= for Python calls. `default` holds jobs of up to 256 MiB; `arm` begins without workers."""
import subprocess
import sys
import time

import pool_fleet
import pytest
from cli import environment
from python_client import PACKAGE, millrace

from harness import eventually

SIZES = {"memory": "128M", "memory_max": "512M"}
FUNCTIONS = """
import mmap, os, signal, time

def size():
    return int(os.environ["MILLRACE_MEMORY_MIB"])

def uses(mib):
    data = b"x" * (mib << 20)
    time.sleep(600 * (mib > size()))  # until the worker has noticed
    return len(data) >> 20

def raises(mib):
    if mib < 0:
        raise ValueError(mib)
    if mib > size():
        bytearray(1 << 60)
    return mib

def maps(mib):
    return mmap.mmap(-1, 1 << 60) if mib > size() else mib

def maps_if_reused():
    if hasattr(mmap, "is_reused"):
        mmap.mmap(-1, 1 << 60)
    mmap.is_reused = True

def shares(mib):
    pages = mmap.mmap(-1, mib << 20)  # RLIMIT_DATA does not count them
    for at in range(0, len(pages), 4096):
        pages[at] = 1
    time.sleep(600)
"""
exec(FUNCTIONS, functions := {"__name__": "__main__"})  # so that they are sent by value
raises = functions["raises"]


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = pool_fleet.start(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("pools"),
                             ["default", "large"])
    eventually(lambda: len(fleet.call("GET", "/stats").json()["workers"]) == 2)
    return fleet


@pytest.fixture(autouse=True)
def client(fleet, tmp_path, monkeypatch):
    monkeypatch.setenv("MILLRACE_URL", fleet.gateways[0].url)
    monkeypatch.setenv("MILLRACE_API_KEY", "one")
    monkeypatch.chdir(tmp_path)
    with millrace.Client() as client:
        yield client


def history(client, job):
    record = client.job(job).record
    return record["pool"], [size >> 20 for size in (*record.get("grown_from", ()), record["memory"])]


@pytest.mark.not_core(but=["raises"])
@pytest.mark.parametrize("name", ["uses", "raises", "maps"])
def test_a_call_grows_into_the_large_pool_without_attempts(client, name):
    with millrace.Executor(attempts=1, **SIZES) as executor:
        for mib, expected in [(1, ("default", [128])), (300, ("large", [128, 256, 512])), (2, ("default", [128]))]:
            future = executor.submit(functions[name], mib)
            assert (future.result(), history(client, future.job)) == (mib, expected)


@pytest.mark.not_core
@pytest.mark.parametrize("name", ["uses", "raises"])
def test_calls_that_share_jobs_keep_their_own_outcomes(name):
    needs = [{150: 300, 250: 600}.get(number, number % 3) for number in range(400)]
    with millrace.Executor(attempts=1, **SIZES) as executor:
        futures = [executor.submit(functions[name], mib) for mib in needs]
    assert len({future.job for future in futures}) < len(futures)
    assert isinstance(futures.pop(250).exception(), MemoryError)
    assert [future.result() for future in futures] == needs[:250] + needs[251:]


@pytest.mark.not_core
def test_without_the_option_the_error_names_it(client):
    with millrace.Executor(memory="128M") as executor:
        future = executor.submit(bytearray, 200 << 20)
        assert type(future.exception()) is MemoryError and "memory_max=" in future.exception().__notes__[0]
        assert client.job(future.job).state == "completed" and history(client, future.job) == ("default", [128])


@pytest.mark.not_core
def test_a_call_that_is_killed_at_the_largest_size_fails_its_job():
    with millrace.Executor(memory="64M", memory_max="128M") as executor:
        error = executor.submit(functions["shares"], 200).exception(60)
    assert (type(error), error.code) == (millrace.JobFailed, "out-of-memory") and "memory_max=" in str(error)


@pytest.mark.not_core
def test_without_the_option_a_refused_mapping_does_not_run_again():
    with millrace.Executor() as executor:
        assert OSError in (type(executor.submit(functions["maps_if_reused"]).exception()) for _ in range(10))


@pytest.mark.not_core
def test_an_initializer_grows():
    with millrace.Executor(initializer=raises, initargs=[200], **SIZES) as executor:
        assert executor.submit(functions["size"]).result() == 256


@pytest.mark.not_core
def test_pool_joblib_and_dask_grow():
    joblib, dask = pytest.importorskip("joblib"), pytest.importorskip("dask")
    pytest.importorskip("millrace.joblib")
    needs = [1, 300, 2, 3]
    with millrace.Pool(**SIZES) as pool:
        assert pool.map(raises, needs, chunksize=2) == needs
    with joblib.parallel_backend("millrace", **SIZES):
        assert joblib.Parallel()(map(joblib.delayed(raises), needs)) == needs
    with millrace.Executor(**SIZES) as executor:
        assert list(dask.compute(*map(dask.delayed(raises), needs), scheduler=executor)) == needs


@pytest.mark.not_core
def test_a_named_map_grows_without_its_client_and_a_rerun_goes_further(fleet, client):
    script = (f"{FUNCTIONS}\nimport millrace\nmillrace.Executor(**{SIZES})"
              ".map(raises, [1, 2, -1, 300, 600, 3], name='grows', chunksize=2, detach=True)")
    subprocess.run([sys.executable, "-c", script], check=True,
                   env=environment(PYTHONPATH=PACKAGE, MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY="one"))
    client.find_group("grows").wait(120)
    with millrace.Executor(memory="512M", memory_max="1G") as executor:
        named = executor.attach("grows")
        calls = list(named.calls())
        assert [type(call.exception()) if call.exception() else call.result() for call in calls] == [
            1, 2, ValueError, 300, MemoryError, 3]
        assert [history(client, call.job)[0] for call in calls[::2]] == ["default", "large", "large"]
        assert [call.index for call in named.rerun(raises).failures()] == [2]


@pytest.mark.not_core
def test_a_rerun_stays_in_the_named_pool(client):
    with millrace.Executor(pool="large") as first, millrace.Executor() as second:
        first.map(int, ["x"], name="stays", detach=True)
        (call,) = second.attach("stays").rerun(str).calls()
        assert (call.result(), client.job(call.job).record["pool"]) == ("x", "large")


@pytest.mark.not_core
@pytest.mark.parametrize(("options", "text"), [({"pool": "lrage"}, "large"), ({"memory_max": "64G"}, "large"),
                                               ({"memory": "1G", "memory_max": "128M"}, "memory_max")])
def test_wrong_options_are_refused_at_once(options, text):
    with pytest.raises(ValueError, match=text):
        millrace.Executor(**options).__enter__()


@pytest.mark.not_core
def test_the_check_of_the_options_creates_no_job(client):
    before = client.call("GET", "/stats").json()["jobs"]["accepted"]
    with millrace.Executor(pool="large", **SIZES):
        assert client.call("GET", "/stats").json()["jobs"]["accepted"] == before


@pytest.mark.not_core
def test_calls_wait_for_the_first_worker_of_their_pool(fleet, client, monkeypatch, recwarn):
    monkeypatch.setattr("millrace._executor.slots.START_SECONDS", 0)
    with millrace.Executor(pool="arm") as executor, millrace.Executor() as plain:
        assert (executor.slots(), plain.slots()) == (0, 2)
        future = executor.submit(abs, -1)
        eventually(lambda: any("the pool 'arm'" in str(one.message) for one in recwarn))
        recwarn.clear()
        executor.map(abs, [-2], name="waits", detach=True)
        with pytest.warns(UserWarning, match="the pool 'arm'"):
            plain._session.slots.check_group(client.find_group("waits"))
        pool_fleet.start_worker(fleet, "arm", MILLRACE_SLOTS=3)
        assert (future.result(), client.job(future.job).record["pool"]) == (1, "arm")
        eventually(lambda: executor.slots() == 3)


@pytest.mark.not_core
def test_calls_that_wait_in_the_large_pool_do_not_hold_up_the_others(client):
    with millrace.Executor(memory="2G") as hog, millrace.Executor(memory="256M", memory_max="512M") as executor:
        blocker = hog.submit(time.sleep, 600)
        try:
            eventually(lambda: blocker.job and client.job(blocker.job).state == "in-progress", 60)
            large = [executor.submit(raises, 300) for _ in range(10)]  # more than the fleet's slots allow at once
            assert executor.submit(abs, -1).result(120) == 1
        finally:
            hog.cancel([blocker])
        assert [future.result() for future in large] == [300] * 10


@pytest.mark.not_core
@pytest.mark.parametrize("error", ["MemoryError('std::bad_alloc: out_of_memory: CUDA error')",
                                   "type('OutOfMemoryError', (MemoryError,), {'__module__': 'cupy.cuda.memory'})()",
                                   "type('MemoryErrorRate', (Exception,), {})()"], ids=["rapids", "cupy", "name"])
def test_an_exception_that_only_resembles_a_lack_of_memory_does_not_grow(client, error):
    with millrace.Executor(**SIZES) as executor:
        future = executor.submit(exec, f"raise {error}", {})
        assert "memory_max=" not in str(getattr(future.exception(), "__notes__", ""))
        assert history(client, future.job) == ("default", [128])
