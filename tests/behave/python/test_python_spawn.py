# SPDX-License-Identifier: Apache-2.0
"""Executor.spawn() on a real fleet: one process submits a call, and others find it by its id."""
import asyncio
import concurrent.futures
import contextlib
import decimal
import hashlib
import os
import pathlib
import subprocess
import threading
import time

import numpy
import pytest
from spawners import PYTHON, SLOTS, TASKS, connect, executor, fleet, requests, run, start  # noqa: F401 (fixtures)

from cli import environment
from harness import REPOSITORY, eventually
from python_client import PACKAGE, millrace
from receiver import Receiver
from wheels import make_venv, make_wheel


@contextlib.contextmanager
def without_worker(fleet):
    fleet.workers[0].stop()
    try:
        yield
    finally:
        fleet.workers[0].start()
        fleet.workers[0].wait_ready()


def test_call__outlives_its_process_and_can_be_read_again(run, connect):
    (id,) = run("print(millrace.Executor().spawn(tasks.predict, 7).id)")
    call = connect("ann-2").call(id)
    assert call.result(60) == (7, None, None)
    assert (call.state, call.progress, call.error, call.label) == ("completed", 1, None, "predict")
    record = call.refresh().job.record
    assert record["id"] == id and "group" not in record and "fetched" in record["result"]
    assert connect().call(id.upper()).result(0) == (7, None, None)


def test_call__that_raised_has_failed_and_its_callback_has_the_line(executor):
    with Receiver() as receiver:
        call = executor.options(callback=receiver.url).spawn(int, "seven")
        with pytest.raises(ValueError, match="seven"):
            call.result(60)
        (record,) = eventually(receiver.bodies, 60)
    line = "ValueError: invalid literal for int() with base 10: 'seven'"
    assert (record["state"], record["attempt"], record["error"]["cause"]) == ("failed", 1, line)
    assert [(one.state, one.error) for one in (call, executor.call(call.id))] == [("failed", line)] * 2


def test_call__of_another_sender_or_another_job_is_unknown_and_not_loaded(connect, requests):
    theirs, admin = connect("bob").spawn(abs, -1), connect("root")
    future = admin.submit(abs, -1)
    assert (theirs.result(60), future.result()) == (1, 1)
    other_kind = admin._session.client.submit("spin", seconds=0, delay=3600)
    for reader in admin, connect("ann-1"):
        requests.clear()
        for id in theirs.id, future.job, other_kind.id, "00000000-0000-7000-8000-000000000000":
            with pytest.raises(millrace.UnknownCall, match="there is no call"):
                reader.call(id)
        assert not [path for _, path, _ in requests if "/result" in path]


@pytest.mark.not_core
@pytest.mark.parametrize("id", ["", "counts", "../stats", None, "0" * 36, "00000000-0000-7000-8000-000000000000\n"])
def test_call__with_a_malformed_id_sends_no_request(executor, requests, id):
    with pytest.raises(LookupError, match="is not the id of a call"):
        executor.call(id)
    assert not [path for _, path, _ in requests if path.startswith("/jobs")]


@pytest.mark.parametrize("size", [1000, pytest.param(5_000_000, marks=pytest.mark.not_core)])
def test_spawn__takes_one_request_after_the_first_call(connect, requests, size):
    secret = "s3cret =&?% é\n"
    executor, content = connect(variables={"TOKEN": secret}), os.urandom(size)

    def work(content):
        return hashlib.sha256(content).digest(), os.environ["TOKEN"]
    executor.spawn(work, b"")
    requests.clear()
    call = executor.spawn(work, content)
    ((method, path, _),) = requests
    assert method == "POST" and "s3cret" not in path
    assert call.result(60) == (hashlib.sha256(content).digest(), secret)
    assert call.refresh().label == "work"


@pytest.mark.not_core
def test_outcomes__are_those_of_a_standard_pool(executor):
    def outcome(future):
        try:
            return repr(future.result(60))
        except BaseException as error:
            return type(error), error.args
    calls = [(divmod, (7, 2), {}), (divmod, (7, 0), {}), (sorted, ([3, 1],), {"reverse": True}),
             (dict, (), {"fn": 1, "timeout": 2, "self": 3}), (open, ("/missing",), {}), (next, (iter(()),), {}),
             (numpy.cumsum, (numpy.arange(100_000),), {})]
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        expected = [outcome(pool.submit(fn, *args, **kwargs)) for fn, args, kwargs in calls]
    ids = [executor.spawn(fn, *args, **kwargs).id for fn, args, kwargs in calls]
    assert [outcome(executor.call(id)) for id in ids] == expected


@pytest.mark.not_core
def test_classes_of_the_main_file_reach_another_process(run):
    script = """
import dataclasses
@dataclasses.dataclass
class Size:
    side: int
def double(size):
    return Size(2 * size.side)
fleet = millrace.Executor()
call = fleet.call(sys.argv[1]) if sys.argv[1:] else fleet.spawn(double, Size(2))
print(call.id, call.result() == Size(4))
"""
    id, is_equal = run(script)
    assert [is_equal, run(script, id)[1]] == ["True", "True"]


@pytest.mark.not_core
def test_future__as_an_argument_gives_its_value(executor):
    assert executor.spawn(sum, [executor.put(2), executor.submit(abs, -3)]).result(60) == 5


@pytest.mark.not_core
def test_running_call__shows_progress_holds_no_shutdown_and_can_be_cancelled(run, executor):
    tasks = "import millrace, time\ndef slow():\n    millrace.report_progress(0.25)\n    time.sleep(3600)"
    (id,) = run("with millrace.Executor() as fleet:\n    print(fleet.spawn(tasks.slow).id)", tasks=tasks)
    call = executor.call(id)
    eventually(lambda: (call.state, call.progress) == ("in-progress", 0.25), 60)
    with pytest.raises(TimeoutError):
        call.result(timeout=0)
    assert call.cancel() and call.state == "cancelled"
    with pytest.raises(millrace.JobCancelled):
        call.result()


@pytest.mark.not_core
def test_call__beyond_its_time_limit_fails(executor):
    call = executor.options(timeout=1, attempts=1).spawn(time.sleep, 3600)
    with pytest.raises(millrace.JobFailed, match="timeout"):
        call.result(120)
    assert call.refresh().state == "failed" and call.error and not call.cancel()


@pytest.mark.not_core
def test_spawn__refuses_what_it_cannot_do(connect, executor, tmp_path):
    for other in connect(max_workers=1), connect(collect=tmp_path):
        with pytest.raises(ValueError, match="Use an Executor without them"):
            other.spawn(abs, 1)
    for options in {"group": "g"}, {"job.process": "p"}, {"reuse": 1}, {"idempotency_key": ""}:
        with pytest.raises(ValueError):
            executor.options(**options).spawn(abs, 1)
    with pytest.raises(millrace.Refused, match="timout"):
        executor.options(timout=1).spawn(abs, 1)
    with pytest.raises(TypeError, match="pickle"):
        executor.spawn(abs, threading.Lock())
    executor.shutdown()
    with pytest.raises(RuntimeError, match="after shutdown"):
        executor.spawn(abs, 1)


@pytest.mark.not_core
def test_module_that_creates_an_executor_can_be_imported_by_a_worker(run):
    tasks = "import millrace\nfleet = millrace.Executor()\ndef work(): return fleet is not None"
    assert run("print(tasks.fleet.spawn(tasks.work).result(120))", tasks=tasks) == ["True"]


@pytest.mark.not_core
def test_deleted_result__names_spawn_and_not_the_retention(executor):
    call = executor.spawn(abs, 1)
    call.job.wait(60).delete_result()
    with pytest.raises(millrace.Refused, match=r"410 result-gone: .*\w\. Run the job again") as raised:
        call.result()
    assert "RETENTION" not in str(raised.value)


# -- idempotency keys

def test_key__returns_the_first_call_in_another_process_with_other_code(run):
    script = "print(millrace.Executor().options(idempotency_key='é 1').spawn(tasks.predict, set('abcdefgh')).id)"
    assert run(script, PYTHONHASHSEED="1") == run(script, tasks=TASKS + "# deployed later", PYTHONHASHSEED="2")


@pytest.mark.not_core
def test_key__is_refused_for_another_call(connect, executor):
    def adding(number):
        return lambda other: number + other
    once = executor.options(idempotency_key="other call")
    first = once.spawn(adding(1), 2)
    assert first.result(60) == 3 == once.spawn(adding(1), 2).result(0)
    labelled = executor.options(idempotency_key="other call", label="bob's")
    for options, call in (once, (adding(1), 3)), (once, (adding(2), 2)), (once, (abs, 2)), (labelled, (adding(1), 2)):
        with pytest.raises(millrace.Refused, match="key-reused"):
            options.spawn(*call)
    assert connect("bob").options(idempotency_key="other call").spawn(adding(1), 2).id != first.id


@pytest.mark.not_core
def test_key__of_keys_without_a_role_does_not_return_another_senders_call(connect):
    connect("eve").options(idempotency_key="shared").spawn(abs, 1)
    with pytest.raises(millrace.Refused, match="key-reused"):
        connect("root").options(idempotency_key="shared").spawn(abs, 1)


@pytest.mark.not_core
def test_key__works_for_arrays_cycles_and_calls_that_raised(executor):
    cycle = []
    cycle.append(cycle)
    for number, value in enumerate([numpy.arange(100_000), cycle, ValueError(1), executor.put([1])]):
        once = executor.options(idempotency_key=f"value {number}")
        first = once.spawn(divmod, value)
        first.job.wait(60)
        again = once.spawn(divmod, value)
        assert (again.id, again.state) == (first.id, "failed")


@pytest.mark.not_core
def test_key__compares_the_value_that_put_has_copied(executor):
    once, numbers = executor.options(idempotency_key="put"), [1]
    first = executor.put(numbers)
    numbers.append(2)
    assert once.spawn(sum, first).id == once.spawn(sum, executor.put([1])).id
    with pytest.raises(millrace.Refused, match="key-reused"):
        once.spawn(sum, executor.put(numbers))


@pytest.mark.not_core
def test_key__does_not_follow_each_reference_to_a_shared_object(run):
    """A few aliases in an uploaded YAML file make such a value."""
    assert run("""
value = []
for _ in range(100):
    value = [value, value]
once = millrace.Executor().options(idempotency_key="aliases")
print(once.spawn(len, value).id == once.spawn(len, value).id)
""") == ["True"]


@pytest.mark.not_core
def test_key__gives_one_call_to_threads_that_race(executor):
    with concurrent.futures.ThreadPoolExecutor(8) as threads:
        calls = list(threads.map(lambda number: executor.options(idempotency_key="race", timeout=60 + number).spawn(
            len, bytes(500_000)), range(8)))
    assert len({call.id for call in calls}) == 1 and calls[0].result(60) == 500_000


@pytest.mark.not_core
def test_stated_digest__counts_only_for_the_kind_run_and_has_64_bytes(executor):
    def submit(kind, body, digest, **parameters):
        headers = {"Idempotency-Key": f"stated {kind}", "Millrace-Digest": digest}
        return executor._session.client.call("POST", f"/jobs/{kind}", body, headers=headers, **parameters).json()["id"]
    assert submit("run", b"a", "d", arg="cat") == submit("run", b"b", "d", arg="wc")
    with pytest.raises(millrace.Refused, match="at most 64"):
        submit("run", b"a", "d" * 65, arg="cat")
    submit("hash", b"a", "d", iterations=1)
    with pytest.raises(millrace.Refused, match="key-reused"):
        submit("hash", b"b", "d", iterations=1)


@pytest.mark.not_core
def test_stated_digest__does_not_hide_another_group_or_start(executor):
    """A repeat that finds the first job unconfirmed writes into its record."""
    def submit(**parameters):
        headers = {"Idempotency-Key": "stated start", "Millrace-Digest": "d"}
        client = executor._session.client
        return client.call("POST", "/jobs/run", b"a", headers=headers, arg="cat", **parameters).json()["id"]
    first = submit(delay=3600)  # if it ran, it could end the warm process of a later test
    assert submit(delay=7200) == first
    for other in {}, {"delay": 1, "after": first}, {"delay": 1, "group": executor._session.client.group().id}:
        with pytest.raises(millrace.Refused, match="key-reused"):
            submit(**other)


# -- warm processes

WARM = """
fleet = millrace.Executor(initializer=tasks.load, initargs=[{"model": sys.argv[1]}], variables={"V": sys.argv[2]})
for _ in range(3):
    _, model, process = fleet.spawn(tasks.predict).result()
    print(model["model"], process)
"""


def test_web_processes__share_a_warm_process_only_with_equal_initargs(run):
    first, second, other, again = (run(WARM, model, "v") for model in ("a", "a", "b", "a"))
    assert first[::2] + second[::2] + other[::2] + again[::2] == [*"aaaaaabbbaaa"]
    assert set(first[1::2]) & set(second[1::2]) and not set(first[1::2] + again[1::2]) & set(other[1::2])


@pytest.mark.not_core
@pytest.mark.parametrize("change", ["variable", "module", "main file", "key", "submit"])
def test_web_processes__share_no_process_if_anything_differs(run, change):
    script = WARM.replace("fleet.spawn", "getattr(fleet, sys.argv[3])")
    first = run(script, "a", "v", "spawn")
    other = run(script + "#" * (change == "main file"), "a", "w" if change == "variable" else "v",
                "submit" if change == "submit" else "spawn", tasks=TASKS + "#" * (change == "module"),
                MILLRACE_API_KEY="ann-2" if change == "key" else "ann-1")
    assert not set(first[1::2]) & set(other[1::2])


@pytest.mark.not_core
def test_web_processes__that_a_package_starts_with_multiprocessing_share_warm_processes(run):
    tasks = TASKS + """
def serve():
    import millrace
    print(millrace.Executor(initializer=load, initargs=[1]).spawn(predict).result()[2], flush=True)
"""
    script = """
import importlib.machinery, multiprocessing
__spec__ = importlib.machinery.ModuleSpec("server.__main__", None)  # as under python -m server
for _ in range(SLOTS + 1):
    (child := multiprocessing.get_context("spawn").Process(target=tasks.serve)).start()
    child.join()
"""
    processes = run(script.replace("SLOTS", str(SLOTS)), tasks=tasks)
    assert len(set(processes)) <= SLOTS < len(processes)


@pytest.mark.not_core
def test_output__of_a_running_call_can_be_read(executor):
    call = executor.spawn(lambda: print("begun") or time.sleep(600))
    eventually(lambda: call.state != "pending" and "begun" in call.job.output(), deadline=60)
    call.cancel()


@pytest.mark.not_core
def test_initializer__that_reads_the_command_line_gets_that_of_each_web_process(run):
    tasks = TASKS + "def load_named():\n    import sys\n    load(sys.argv[1])"
    script = "print(millrace.Executor(initializer=tasks.load_named).spawn(tasks.predict).result()[1])"
    assert [run(script, model, tasks=tasks)[0] for model in "aba"] == [*"aba"]


@pytest.mark.not_core
def test_initargs__that_change_later_do_not_reach_the_old_process(run):
    assert run("""
settings = ["a"]
fleet = millrace.Executor(initializer=tasks.load, initargs=[settings])
for settings[0] in "aba":
    print(*fleet.spawn(tasks.predict).result()[1])
""") == [*"aba"]


@pytest.mark.not_core
@pytest.mark.parametrize("size, step", [(10, 1), (1_000_000, 1), (1_000_000, 2)])
def test_cache_in_the_main_file__does_not_outlive_the_global_that_it_comes_from(run, size, step):
    """The processes differ in one element, which a sample of the large array misses."""
    script = f"""
import numpy
TABLE, cache = numpy.zeros({size}, "u1")[::{step}], []
TABLE[1] = int(sys.argv[1])
def total():
    cache[:] = cache or [int(TABLE.sum())]
    return cache[0]
print(millrace.Executor().spawn(total).result())
"""
    assert [run(script, number)[0] for number in (1, 2, 1)] == [*"121"]


@pytest.mark.not_core
def test_closure__with_a_large_array_does_not_load_the_model_again(run):
    words = run(f"""
import numpy
fleet = millrace.Executor(initializer=tasks.load, initargs=["closure"])
def request(array):
    return fleet.spawn(lambda: tasks.predict(array[-1])).result()
for number in range({SLOTS + 1}):
    print(*request(numpy.full(100_000, number)))
""")
    assert words[::3] == [*map(str, range(SLOTS + 1))] and len(set(words[2::3])) <= SLOTS


@pytest.mark.not_core
def test_fresh__gives_each_call_a_new_process(run):
    assert len(set(run(WARM.replace("variables=", "fresh=True, variables="), "a", "v")[1::2])) == 3


@pytest.mark.not_core
def test_thousand_calls__of_four_processes_of_which_one_is_killed(start, run, executor):
    """The successor of the killed process repeats its requests, as their clients would."""
    script = """
fleet = millrace.Executor(initializer=tasks.load, initargs=["thousand"])
for number in range(int(sys.argv[1]), 1000, 4):
    print(number, fleet.options(idempotency_key=f"n{number}").spawn(tasks.predict, number, 0.05).id)
    if number == int(sys.argv[2]):
        import time; time.sleep(3600)
"""
    victim, *others = (start(script, first, 600) for first in range(4))
    before = [victim.stdout.readline().split() for _ in range(125)]
    victim.kill()
    words = run(script, 0, -1) + [word for one in others for word in one.communicate(timeout=300)[0].split()]
    ids = dict(zip(words[::2], words[1::2]))
    assert len(set(ids.values())) == 1000 and all(ids[number] == id for number, id in before)
    results = {int(number): executor.call(id).result(600) for number, id in ids.items()}
    assert all(result[:2] == (number, "thousand") for number, result in results.items())
    assert len({process for _, _, process in results.values()}) <= SLOTS


# -- deployments

@pytest.mark.not_core
def test_waiting_calls__run_the_code_that_they_were_sent_with(fleet, run, executor):
    with without_worker(fleet):
        ids = [run("print(millrace.Executor().spawn(tasks.work).id)", tasks=f"def work(): return {version}")[0]
               for version in (1, 2, 1)]
    assert [executor.call(id).result(120) for id in ids] == [1, 2, 1]


@pytest.mark.not_core
def test_code_and_packages__that_expired_are_sent_again(fleet, connect, requests, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    executor = connect(packages=make_venv(tmp_path / "venv", [make_wheel(tmp_path, "greet", "1", {"greet.py": "V=1"})]))
    assert executor.spawn(eval, "__import__('greet').V", {}).result(120) == 1
    for path in pathlib.Path(fleet.blob_dir).rglob("*"):
        if path.is_file():
            path.unlink()
    requests.clear()
    assert executor.spawn(eval, "__import__('greet').V", {}).result(120) == 1
    whole = [path for method, path, _ in requests if method == "PUT" and "?base=" not in path]  # a patch comes first
    assert sorted(whole) == ["/packages", "/programs"]


@pytest.mark.not_core
def test_children_of_a_fork__spawn_from_threads_and_asyncio(run):
    """The parent has used its threads, and holds the client's locks at the fork, as a thread of it might."""
    assert run("""
import asyncio, os
fleet = millrace.Executor()
async def work(numbers):
    calls = await asyncio.gather(*(fleet.spawn_async(abs, -number) for number in numbers))
    return await asyncio.gather(*calls) == list(numbers)
assert asyncio.run(work([1]))
children = []
for start in 100, 200:
    with fleet._locks[os.getpid()], fleet._session.delivery.sources._lock:
        if not (child := os.fork()):
            os._exit(0 if asyncio.run(work(range(start, start + 8))) else 1)
    children.append(child)
print(asyncio.run(work(range(8))), *(os.waitpid(child, 0)[1] for child in children))
""") == ["True", "0", "0"]


# -- asyncio

def test_asyncio__makes_no_request_in_the_thread_of_the_loop(executor, requests):
    async def main():
        with decimal.localcontext(prec=3):
            call = await executor.spawn_async(decimal.Decimal(1).__truediv__, 3)
        while call.state != "completed":
            await asyncio.sleep(0.01)
        return await (await executor.call_async(call.id)), await call.cancel_async()
    requests.clear()
    assert asyncio.run(asyncio.wait_for(main(), 120)) == (decimal.Decimal("0.333"), False)
    assert threading.current_thread() not in [thread for _, _, thread in requests]


@pytest.mark.not_core
def test_asyncio__many_waits_hold_up_nothing_and_a_timeout_cancels_no_call(executor):
    async def main():
        late = await executor.options(delay=3600).spawn_async(abs, 1)
        waits = [asyncio.ensure_future(late) for _ in range(50)]
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(late, 0.01)
        with pytest.raises(TimeoutError, match="its own"):
            await (await executor.spawn_async(exec, "raise TimeoutError('its own')"))
        assert (await executor.call_async(late.id)).state == "pending" and await late.cancel_async()
        return {type(error) for error in await asyncio.gather(*waits, return_exceptions=True)}
    assert asyncio.run(asyncio.wait_for(main(), 120)) == {millrace.JobCancelled}


@pytest.mark.not_core
def test_asyncio__a_wait_does_not_delay_the_end_of_the_program(run, executor):
    (id,) = run("""
import asyncio
async def main():
    call = await millrace.Executor().options(delay=3600).spawn_async(abs, 1)
    await asyncio.wait([asyncio.ensure_future(call)], timeout=0.1)
    print(call.id)
asyncio.run(main())
""")
    assert executor.call(id).cancel()


@pytest.mark.not_core
def test_asyncio__spawns_that_wait_for_a_quota_hold_up_neither_other_requests_nor_the_exit(run):
    assert run("""
import asyncio
async def main():
    fleet = millrace.Executor(delay=3600)
    first = await fleet.spawn_async(abs, 1)
    spawns = [asyncio.ensure_future(fleet.spawn_async(abs, 1)) for _ in range(2 * millrace.spawned.THREADS_MAX)]
    await asyncio.sleep(0)
    print(await (await fleet.call_async(first.id)).cancel_async())
asyncio.run(main())
""", MILLRACE_API_KEY="tight") == ["True"]


@pytest.mark.not_core
def test_asyncio__an_outage_raises_after_the_patience_and_loses_no_call(fleet, connect):
    async def main():
        for waiting in call, executor.spawn_async(abs, 1), executor.call_async(call.id):
            with pytest.raises(millrace.GatewayAway):
                await asyncio.wait_for(waiting, 120)
    executor = connect(patience=0.5)
    call = executor.spawn(abs, -1)
    fleet.gateways[0].stop()
    try:
        asyncio.run(main())
    finally:
        fleet.gateways[0].start()
        fleet.gateways[0].wait_ready()
    assert connect().call(call.id).result(120) == 1


# -- progress

def guard_in_the_reference():
    lines = pathlib.Path(REPOSITORY, "docs/reference/programs.md").read_text().splitlines()
    return next(line for line in lines if line.startswith("progress()"))


@pytest.mark.parametrize("variables", [{}, {"MILLRACE_STATE": "/tmp"}], ids=["local", "child of a job"])
def test_progress__leaves_a_file_with_descriptor_3_alone(tmp_path, variables):
    env = environment(PYTHONPATH=PACKAGE, **variables)
    script = "import millrace\nwith open('a', 'wb') as file:\n assert file.fileno() == 3; millrace.report_progress(0.5)"
    subprocess.run([PYTHON, "-c", script], cwd=tmp_path, env=env, check=True)
    subprocess.run(["sh", "-ec", f"{guard_in_the_reference()}\nexec 3> b; progress 0.5"], cwd=tmp_path, env=env,
                   check=True)
    assert (tmp_path / "a").read_bytes() == (tmp_path / "b").read_bytes() == b""


@pytest.mark.not_core
def test_progress__leaves_a_pipe_alone_outside_the_fleet():
    script = f"{guard_in_the_reference()}\nexec 3>&1; progress 1; $0 -c 'import millrace; millrace.report_progress(1)'"
    assert subprocess.check_output(["sh", "-ec", script, PYTHON], env=environment(PYTHONPATH=PACKAGE)) == b""


@pytest.mark.not_core
def test_progress__of_the_guard_for_shells_reaches_the_record(executor):
    script = f"{guard_in_the_reference()}; progress 0.4; sleep 999"
    job = executor._session.client.submit("run", b"-", arg=["sh", "-c", script])
    try:
        eventually(lambda: job.refresh().record["progress"] == 0.4, 60)
    finally:
        job.cancel()


@pytest.mark.not_core
@pytest.mark.parametrize("value", [50, -0.1, float("nan")])
def test_progress__outside_0_to_1_is_refused(value):
    with pytest.raises(ValueError, match="from 0 to 1"):
        millrace.report_progress(value)
