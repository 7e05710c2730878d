# SPDX-License-Identifier: Apache-2.0
"""Function calls in clients/python: packing them, running them with calling.py in a separate process as a worker does,
unpacking the outcomes, and choosing how many calls share a job."""
import base64
import decimal
import io
import pathlib
import platform
import subprocess
import sys
import tarfile
import textwrap

import numpy
import pytest

from python_client import PACKAGE
from millrace import rebuild
from millrace._executor.pace import BUDGET_SECONDS, CALLS_MAX, WAY_SECONDS, Cost, Pace
from millrace._executor.packing import Packer
from millrace._pickles.pickling import dump_result
from millrace._pickles.records import Call, Limits, Series
from millrace._pickles.snapshots import Snapshots
from millrace._program import environment, program
from millrace._program.sources import Sources
from millrace.unpacking import RemoteTraceback, unpack

PYTHON = sys.executable
NO_LIMITS = Limits(float("inf"), 2 ** 60, None)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """The program, unpacked as on a worker."""
    folder = tmp_path_factory.mktemp("program")
    tarfile.open(fileobj=io.BytesIO(program.archive([]))).extractall(folder)
    return folder


@pytest.fixture
def call(folder, tmp_path):
    """Runs calls in a process and returns their outcomes."""
    def run(*calls, limits=NO_LIMITS):
        arrays = {}

        def blob_of(array):
            name = f"blob-{len(arrays)}"
            arrays[name] = array.data
            return name
        snapshots = [Snapshots().take(Call(function, arguments, {}), ()) for function, *arguments in calls]
        (tmp_path / "in").mkdir()
        (tmp_path / "in" / "input").write_bytes(b"".join(Packer(blob_of, None).pack(snapshots, limits).blocks()))
        for blob, data in arrays.items():
            (tmp_path / "in" / blob).write_bytes(data)
        source = tmp_path / "in" if arrays else tmp_path / "in" / "input"
        subprocess.run([PYTHON, program.RUNNER, source, tmp_path / "out"], cwd=folder, check=True, env={})
        report = unpack(memoryview(bytearray((tmp_path / "out").read_bytes())), snapshots, "job")
        assert report.cost > 0
        return report.outcomes
    return run


def by_value(source, name):
    """Defines a function in __main__, which no worker can import, so it is pickled by value."""
    space = {"__name__": "__main__"}
    exec(textwrap.dedent(source), space)
    return space[name]


def test_calls_return_their_values_in_order(call):
    square = by_value("""
        import math
        def square(x): return math.pow(x, 2)
        """, "square")
    outcomes = call((square, 3), (square, 4), (len, "abc"))
    assert [one.value for one in outcomes] == [9, 16, 3]
    assert all(one.error is None and one.seconds >= 0 for one in outcomes)


def test_paths_pass_between_windows_and_linux(call):
    on_windows = type("WindowsPath", (pathlib.PureWindowsPath,), {"__module__": "pathlib"})(r"data\x.txt")
    outcomes = call((repr, on_windows), (lambda: repr(on_windows),))
    assert [one.value for one in outcomes] == ["PosixPath('data/x.txt')"] * 2
    assert b"PosixPath" not in dump_result(pathlib.Path("x"), {})[0]


def test_the_standard_library_behind_a_linked_prefix_is_not_sent(tmp_path):
    (tmp_path / "opt").symlink_to(sys.base_prefix)
    subprocess.run([PYTHON, "-c", f"""
import sys
sys.prefix = sys.exec_prefix = sys.base_prefix = sys.base_exec_prefix = "{tmp_path}/opt"
sys.modules.pop("sysconfig", None)
from millrace._program import program
assert program.own_modules() == {{program.PACKAGE}}, program.own_modules()
assert program.is_installed("{tmp_path}/opt/DLLs/_ssl.pyd")
"""], env={"PYTHONPATH": PACKAGE}, check=True)


def test_an_exception_keeps_its_type_and_traceback_and_affects_no_other_call(call):
    fail = by_value("""
        def inner(x): raise KeyError(x)
        def fail(x): return inner(x)
        """, "fail")
    failed, fine, left = call((fail, "no"), (len, "abc"), (sys.exit, 3))
    assert type(failed.error) is KeyError and failed.error.args == ("no",) and fine.value == 3
    assert isinstance(failed.error.__cause__, RemoteTraceback)
    assert "in fail" in str(failed.error.__cause__) and "in inner" in str(failed.error.__cause__)
    assert "calling.py" not in str(failed.error.__cause__)
    assert isinstance(left.error, SystemExit)


def test_an_exception_that_cannot_be_pickled_keeps_its_message(call):
    fail = by_value("""
        class Two(Exception):
            def __init__(self, a, b): super().__init__(f"{a} and {b}")
        def fail():
            class Locked(Two):
                lock = __import__("threading").Lock()
            raise Locked(1, 2)
        """, "fail")
    error = call((fail,))[0].error
    assert type(error) is RuntimeError and str(error).endswith("Locked: 1 and 2")


def test_a_traceback_shows_source_lines_of_files_that_only_the_client_has(call, tmp_path):
    (tmp_path / "mine.py").write_text("def fail():\n    raise ValueError('here')\n")
    space = {"__name__": "__main__"}
    exec(compile((tmp_path / "mine.py").read_text(), str(tmp_path / "mine.py"), "exec"), space)
    text = str(call((space["fail"],))[0].error.__cause__)
    assert f'File "{tmp_path}/mine.py", line 2, in fail\n    raise ValueError(\'here\')\n' in text


def test_a_large_array_is_sent_as_a_file_and_is_writable(call):
    change = by_value("""
        def change(a, b):
            a[0] = 7
            return a[0] + b[0], a is b
        """, "change")
    array = numpy.ones(100_000)
    assert call((change, array, array))[0].value == (14, True)
    assert array[0] == 1


def test_large_arrays_in_results_are_writable_and_keep_their_values_when_a_later_call_changes_them(call):
    fill = by_value("""
        import numpy
        BLOCK = numpy.zeros((300, 300), order="F")
        def fill(number):
            BLOCK[:] = number
            return BLOCK, BLOCK.T
        """, "fill")
    arrays = [array for one in call((fill, 1), (fill, 2)) for array in one.value]
    assert [(array.min(), array.max(), array.flags.writeable) for array in arrays] == [(1, 1, True)] * 2 + [
        (2, 2, True)] * 2


@pytest.mark.parametrize("limits, started", [
    (NO_LIMITS._replace(seconds=0), 1), (NO_LIMITS._replace(result_bytes=1500), 2),
    (NO_LIMITS._replace(calls_per_process=3), 3)])
def test_a_job_starts_no_call_beyond_its_limits(call, limits, started):
    assert [one.value for one in call(*[(bytes, 1000)] * 5, limits=limits)] == [bytes(1000)] * started


def test_an_unpicklable_result_fails_only_its_call(call):
    generate = by_value("def generate(): return (i for i in range(3))", "generate")
    bad, good = call((generate,), (len, "a"))
    assert isinstance(bad.error, TypeError) and "generator" in str(bad.error) and good.value == 1


def test_a_missing_module_fails_a_call_before_it_runs(call, monkeypatch):
    class Odd:
        def __reduce__(self):
            return by_value("def load(): import not_there", "load"), ()
    one, two = call((len, Odd()), (len, "a"))
    assert isinstance(one.error, ModuleNotFoundError) and one.seconds is None and two.value == 1


def test_another_version_of_python_is_refused_by_the_worker(folder, tmp_path, monkeypatch):
    monkeypatch.setattr("sys.version_info", (3, 99, 0))
    body = Packer(None, None).pack([Snapshots().take(Call(len, ("a",), {}), ())], NO_LIMITS)
    (tmp_path / "in").write_bytes(b"".join(map(bytes, body.blocks())))
    ended = subprocess.run([PYTHON, program.RUNNER, tmp_path / "in", tmp_path / "out"], cwd=folder, capture_output=True,
                           text=True)
    assert ended.returncode == 1 and "the calls come from 3.99" in ended.stderr


# ---- snapshots --------------------------------------------------------------------------------


@pytest.mark.parametrize("large", [numpy.ones(200_000), list(range(400_000)), bytes(2_000_000)], ids=type)
@pytest.mark.parametrize("series", [None, True, False])
def test_pending_calls_share_the_memory_of_a_large_argument(large, series):
    snapshots, series = Snapshots(), None if series is None else Series(series)
    first, *others = [snapshots.take(Call(max, (large, number), {}), (), series) for number in range(5)]
    assert first.new_bytes > 1_000_000 and all(one.new_bytes < 70_000 for one in others)


LARGE_GLOBALS = ["list(range(200_000))", "__import__('numpy').zeros(200_000)", "dict.fromkeys(range(200_000))"]


@pytest.mark.parametrize("table", LARGE_GLOBALS)
def test_one_changed_item_of_a_large_global_variable_reaches_the_next_call(table, monkeypatch):
    monkeypatch.setattr("millrace._pickles.snapshots.REPEAT_SECONDS", float("inf"))
    read, snapshots = by_value(f"TABLE = {table}\ndef read(): return TABLE", "read"), Snapshots()
    first, second = [snapshots.take(Call(read, (), {}), ()).definitions.pickled for _ in range(2)]
    read()[1] = 7
    assert first == second != snapshots.take(Call(read, (), {}), ()).definitions.pickled


@pytest.mark.parametrize("table", LARGE_GLOBALS[:2])
def test_a_global_that_is_slow_to_pickle_is_still_read_for_each_call(table, monkeypatch):
    monkeypatch.setattr("millrace._pickles.snapshots.REPEAT_SECONDS", -1)
    read, snapshots = by_value(f"TABLE = {table}\ndef read(): return TABLE", "read"), Snapshots()
    with pytest.warns(RuntimeWarning, match="which is slow. Use map"):
        waiting = [snapshots.take(Call(read, (), {}), ()).definitions for _ in range(3)]
        read()[1] = 7
        assert snapshots.take(Call(read, (), {}), ()).definitions.pickled != waiting[2].pickled


@pytest.mark.parametrize("table", LARGE_GLOBALS[:2])
def test_if_differences_are_accepted_such_a_global_is_reused_until_a_call_has_ended(table, monkeypatch):
    monkeypatch.setattr("millrace._pickles.snapshots.REPEAT_SECONDS", -1)
    read, snapshots = by_value(f"TABLE = {table}\ndef read(): return TABLE", "read"), Snapshots(is_strict=False)

    def take():
        return snapshots.take(Call(read, (), {}), ()).definitions
    waiting = [take(), take()]
    assert take() is waiting[1]
    original, read()[:] = read().copy(), [7] * 200_000
    assert take().pickled != waiting[1].pickled
    read()[:] = original
    snapshots.forget_variables()
    assert take() is not waiting[1]


def test_repeated_calls_share_their_definitions_and_state_until_these_change(monkeypatch):
    function, snapshots = by_value("import sys\ndef f(x): return sys.argv", "f"), Snapshots()

    def take():
        return snapshots.take(Call(function, (1,), {}), ())
    take()  # may import modules
    with decimal.localcontext() as context:
        first, second = take(), take()
        assert second.definitions is first.definitions and second.state is first.state
        context.traps[decimal.Inexact] = True
        assert b"Inexact" in b"".join(part.data for part in take().definitions.pickled.parts)
        monkeypatch.setattr(sys, "argv", ["changed"])
        assert take().state.argv == ("changed",)
        monkeypatch.setenv("SET_LATER", "1")
        assert "SET_LATER" in take().state.environment.keys() - first.state.environment


def test_files_that_cannot_be_packed_again_fail_every_job(tmp_path):
    (tmp_path / "rate.txt").write_text("1")
    sources = Sources([tmp_path / "rate.txt"])
    version = sources.current()
    (tmp_path / "rate.txt").unlink()
    for _ in range(2):
        with pytest.raises(FileNotFoundError):
            version.archive()


# ---- another NumPy ----------------------------------------------------------------------------

# Pickled by NumPy 2.4: a float64, an array, and a transposed array.
NUMPY_2 = (
    "gAWVBQEAAAAAAACMFm51bXB5Ll9jb3JlLm11bHRpYXJyYXmUjAZzY2FsYXKUk5SMBW51bXB5lIwFZHR5cGWUk5SMAmY4lImIh5RSlChLA4wBPJRO"
    "Tk5K/////0r/////SwB0lGJDCAAAAAAAAPg/lIaUUpSME251bXB5Ll9jb3JlLm51bWVyaWOUjAtfZnJvbWJ1ZmZlcpSTlCiWAwAAAAAAAAAAAQKU"
    "aAWMAnUxlImIh5RSlChLA4wBfJROTk5K/////0r/////SwB0lGJLA4WUjAFDlHSUUpRoECiWDAAAAAAAAAAAAQIDBAUGBwgJCguUaBRLAksDSwKH"
    "lIwBS5RLAUsASwKHlHSUUpSHlC4=")


def test_pickles_of_numpy_2_are_read():
    number, row, cube = rebuild.Unpickler(io.BytesIO(base64.b64decode(NUMPY_2)), []).load()
    assert type(number) is numpy.float64 and number == 1.5 and row.tolist() == [0, 1, 2]
    assert numpy.array_equal(cube, numpy.arange(12).reshape(2, 3, 2).transpose(1, 0, 2))


# ---- the choice of an environment -------------------------------------------------------------

HERE, NUMPY = platform.python_version(), numpy.__version__
OTHER_PATCH, SAME_MAJOR = HERE.rpartition(".")[0] + ".99", NUMPY.partition(".")[0] + ".99.0"


def listed(interpreter="/opt/python3", allowed=True, **versions):
    return {"interpreter": interpreter, "allowed": allowed, "versions": versions}


@pytest.mark.parametrize("worse, better", [
    (listed(python=HERE, numpy=NUMPY), listed(PYTHON, python=HERE)),
    (listed(python=HERE, numpy=SAME_MAJOR), listed(python=OTHER_PATCH, numpy=NUMPY)),
    (listed(python=HERE, numpy="99.0.0"), listed(python=HERE, numpy=SAME_MAJOR)),
    (listed(python=HERE), listed(python=HERE, numpy="99.0.0")),
    (listed(python=OTHER_PATCH), listed(python=HERE)),
    (listed(PYTHON, python="3.99.0"), listed(python=HERE)),
    (listed(PYTHON, allowed=False, python=HERE), listed(python=HERE)),
    (listed(), listed(PYTHON)),  # no worker has reported yet
])
def test_the_environment_that_fits_best_is_chosen(worse, better):
    both = [{"name": "worse", **worse}, {"name": "better", **better}]
    assert environment.ranked(both, None)[0] == environment.ranked(both[::-1], None)[0] == "better"


def test_with_packages_the_numpy_of_an_environment_does_not_count():
    both = [{"name": "patch", **listed(python=HERE)}, {"name": "numpy", **listed(python=OTHER_PATCH, numpy=NUMPY)}]
    assert environment.ranked(both, None) == ["numpy", "patch"]
    assert environment.ranked(both, None, has_packages=True) == ["patch", "numpy"]


def test_a_virtual_environment_is_not_the_interpreter_that_it_links_to(tmp_path):
    (tmp_path / "python3").symlink_to(PYTHON)
    both = [{"name": "venv", **listed(str(tmp_path / "python3"), python=HERE)},
            {"name": "base", **listed(PYTHON, python=HERE)}]
    assert environment.ranked(both, None)[0] == "base"


# ---- the program ------------------------------------------------------------------------------

def test_of_the_packer_only_what_the_client_imports_is_sent_with_the_program():
    names = tarfile.open(fileobj=io.BytesIO(program.archive([], program.own_modules()))).getnames()
    assert "millrace/_worker/serving.py" in names
    assert [name for name in names if name.startswith("millrace/packer/") and name.endswith(".py")] == [
        f"millrace/packer/{module}.py" for module in ("__init__", "encoding", "fleet_secrets", "hidden", "ignore")]


def names(extra=()):
    return tarfile.open(fileobj=io.BytesIO(program.archive(extra, program.own_modules()))).getnames()


def test_own_modules_are_sent_and_installed_ones_are_not(tmp_path, monkeypatch):
    (tmp_path / "helpers.py").write_text("x = 1\n")
    package = tmp_path / "model"
    package.mkdir()
    (package / "__init__.py").write_text("")
    (package / "weights.txt").write_text("1")
    (package / ".secret").write_text("2")
    (package / "nowhere").symlink_to("not-there")
    (tmp_path / "loose_parts").mkdir()
    (tmp_path / "loose_parts" / "part.py").write_text("")
    monkeypatch.syspath_prepend(tmp_path)
    import helpers  # noqa: F401
    import model  # noqa: F401
    import loose_parts.part  # noqa: F401
    with pytest.warns(UserWarning, match="model/.secret"):
        sent = names()
    for name in "helpers", "model", "loose_parts", "loose_parts.part":
        del sys.modules[name]
    assert {"helpers.py", "model/__init__.py", "model/weights.txt", "loose_parts/part.py"} <= {*sent}
    assert {program.RUNNER, "cloudpickle/__init__.py"} <= {*sent}
    assert f"__pycache__/helpers.{sys.implementation.cache_tag}.pyc" in sent
    assert [n for n in sent if n.startswith(("numpy", "pytest", "json")) or ".secret" in n or "nowhere" in n] == []


def test_the_same_files_make_the_same_program(tmp_path):
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "table.csv").write_text("1,2\n")
    packed = f"""if True:
        import sys, hashlib, pathlib
        sys.path.insert(0, {PACKAGE!r})
        from millrace import rebuild
        from millrace._program import environment, program
        print(hashlib.sha256(program.archive([pathlib.Path({str(tmp_path / 'data')!r})])).hexdigest())"""
    digests = {subprocess.check_output([PYTHON, *imports, "-c", packed]) for imports in ([], ["-X", "importtime"])}
    assert len(digests) == 1
    assert "data/table.csv" in names([tmp_path / "data"])


@pytest.mark.skipif(sys.version_info >= (3, 14), reason="its bytecode is not reproducible")
def test_the_runtime_is_not_compiled_again_and_gives_the_same_program(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "pycache_prefix", str(tmp_path))
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    first = program.archive([])
    with monkeypatch.context() as patch:
        patch.delattr("builtins.compile")
        second = program.archive([])
    monkeypatch.setattr(program, "_imported_code", lambda *_: None)
    assert len({first, second, program.archive([])}) == 1


# ---- how many calls share a job


def test_pace__sends_single_calls_until_it_knows_how_long_they_take():
    pace = Pace()
    assert pace.calls("f", 1000, 2) == 1
    pace.learn("f", Cost(0.01, 0, 0))
    assert pace.calls("f", 1000, 2) == 15
    assert pace.calls("g", 1000, 2) == 1


def test_pace__follows_slower_calls_at_once_and_makes_longer_jobs_for_a_large_or_distant_fleet():
    pace = Pace()
    pace.learn("f", Cost(0.0001, 0, 0))
    pace.learn("f", Cost(0.1, 0, 0))
    assert (pace.calls("f", 10 ** 6, 2), pace.budget("f", 2)) == (1, pytest.approx(BUDGET_SECONDS))
    assert (pace.calls("f", 10 ** 7, 5000), pace.budget("f", 5000)) == (100, 20)
    pace.learn_round_trip(0.05)
    assert pace.calls("f", 10 ** 6, 2) == 12


@pytest.mark.parametrize("cost, waiting, slots, calls", [
    (Cost(0.001, 0, 0), 90, 2, 15),  # each slot gets several jobs, to balance the load
    (Cost(0.001, 0, 0), 30, 2, 12),  # at least enough calls to be worth a job's overhead
    (Cost(0.007, 0, 0), 4, 2, 2),  # rounded up
    (Cost(0, 0, 0), 40, 4, 10),  # but never fewer jobs than slots
    (Cost(0.01, 0, 9 * WAY_SECONDS), 10_000, 2, 150),  # more calls if a job's overhead is higher
    (Cost(10, 0, 0), 1000, 2, 1),
    (Cost(0, 0, 0), 10 ** 9, 1, CALLS_MAX),
    (Cost(0.001, 0.25, 0), 1000, 1, 4),  # no more calls than a job's size limit allows
])
def test_pace__sizes_jobs_by_the_cost_of_a_call_and_the_calls_left(cost, waiting, slots, calls):
    pace = Pace()
    pace.learn("f", cost)
    assert pace.calls("f", waiting, slots) == calls


@pytest.mark.parametrize("waiting, slots, sizes", [(4, 2, [2, 2]), (5, 4, [2, 1, 1, 1]), (2, 4, [1, 1])])
def test_pace__gives_each_slot_one_job_of_a_few_short_calls(waiting, slots, sizes):
    pace, jobs = Pace(), []
    pace.learn("f", Cost(0.001, 0, 0))
    while sum(jobs) < waiting:
        jobs.append(pace.calls("f", waiting - sum(jobs), slots, len(jobs)))
    assert jobs == sizes


def test_a_temporary_file_does_not_count_its_folder_as_written(tmp_path):
    for name in "work", "tmp/inner":
        (tmp_path / name).mkdir(parents=True)
    subprocess.run([PYTHON, "-c", f"""
import tempfile
from millrace._worker.watching import Watcher
watcher = Watcher()
with tempfile.TemporaryFile(), tempfile.NamedTemporaryFile(dir="{tmp_path}/tmp/inner"):
    assert watcher.written_outside() == []
"""], env={"PYTHONPATH": PACKAGE, "TMPDIR": tmp_path / "tmp"}, cwd=tmp_path / "work", check=True)
