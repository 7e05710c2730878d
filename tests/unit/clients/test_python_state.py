# SPDX-License-Identifier: Apache-2.0
"""What clients/python notices of the state that a local pool inherits: the time zone, changed values, and views.
test_python_as_a_pool.py compares whole calls with a pool."""
import importlib
import io
import mmap
import sys
import time
import types

import numpy
import pytest

import python_client  # noqa: F401 (puts the package on the path)
from millrace import DiffersFromLocal, rebuild
from millrace._pickles import regional, sharing, tables
from millrace._pickles.mentions import mentioned, reads_unsent_globals
from millrace._pickles.records import Call
from millrace._pickles.snapshots import Snapshots
from millrace._pickles.state import fingerprint
from millrace._worker.main_module import Checksum

pytestmark = pytest.mark.filterwarnings("error::RuntimeWarning")


@pytest.fixture
def set_zone(monkeypatch):
    def set_to(zone):
        monkeypatch.setenv("TZ", zone)
        time.tzset()
    yield set_to
    monkeypatch.undo()
    time.tzset()


@pytest.mark.parametrize("zone", ["UTC0", "NPT-5:45", "CET-1CEST,M3.5.0,M10.5.0/3", "EST5EDT,M3.2.0,M11.1.0",
                                  "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"])
def test_a_zone_without_a_name_is_sent_as_its_present_rule(set_zone, monkeypatch, tmp_path, zone):
    def offsets():
        return [time.localtime(when).tm_gmtoff for when in range(1_700_000_000, 1_740_000_000, 1800)]
    set_zone(zone)
    expected = offsets()
    monkeypatch.delenv("TZ")  # the process keeps the zone until tzset()
    monkeypatch.setattr(regional, "LOCAL_ZONE", str(tmp_path / "missing"))
    set_zone(dict(regional.of_this_process(()))["TZ"])
    assert offsets() == expected


def test_a_worker_that_lacks_the_zone_runs_no_call(monkeypatch):
    monkeypatch.delenv("TZ", raising=False)
    with pytest.raises(SystemExit, match="Nowhere/Town; install tzdata"):
        regional.Applier().apply((("TZ", "Nowhere/Town"),))


def test_the_zone_of_the_machine_is_sent_if_tz_is_unset(monkeypatch, tmp_path):
    (tokyo := tmp_path / "zoneinfo/Asia/Tokyo").parent.mkdir(parents=True)
    (tmp_path / "link").symlink_to(tokyo)
    for path in tokyo, tmp_path / "copy":
        path.write_text("TZif\nJST-9\n")
    monkeypatch.delenv("TZ", raising=False)
    monkeypatch.setattr(regional, "ZONES", tmp_path / "zoneinfo")
    for name in "link", "copy":
        monkeypatch.setattr(regional, "LOCAL_ZONE", str(tmp_path / name))
        assert ("TZ", "Asia/Tokyo") in regional.of_this_process(())


READS = ["RATE * x", "x.RATE", "x(RATE, add)", "from model import RATE", "RATE.add(x)",
         "global RATE\n if x: RATE = x\n x(RATE)"]
NO_READS = ["self.RATE", "x.RATE = 1", "global RATE; RATE += 1; x(RATE)", "x.RATE += 1; x(x.RATE)", "SEEN.append(x)"]


@pytest.mark.parametrize("body", READS + NO_READS)
def test_only_variables_that_code_reads_are_compared(body, monkeypatch):
    for name in "model", "other":
        monkeypatch.setitem(sys.modules, name, types.ModuleType(name))
        exec(f"RATE, SEEN = 1, []\ndef function(self, x):\n {body}", vars(sys.modules[name]))
    variables = mentioned([sys.modules["model"].function], ("model", "other")).variables
    assert variables[:1] == [("model", "RATE")] * (body in READS)
    assert (("other", "RATE") in variables) == (body in ("x.RATE", "from model import RATE"))


UNSENT = ["globals()[x]", "globals().get('RATE', 1)", "'RATE' in globals()", "eval(x, globals())", "globals()['R' + x]"]
SENT = ["globals()[x] = 1", "globals().update(x)", "'model' not in globals()", "globals()['SENT']",
        "globals().get('no')"]


@pytest.mark.parametrize("body", UNSENT + SENT)
def test_globals_is_refused_only_if_it_may_lack_a_name(body):
    space = {"RATE": 1, "SENT": 2}
    exec(f"def function(x):\n {body}", space)
    assert reads_unsent_globals(space["function"], ["SENT"]) == (body in UNSENT)


def run(text, space):
    """Imports the modules that the text names."""
    for name in "array", "collections", "numpy", "pandas", "re", "scipy.sparse", "types", "uuid":
        if f"{name}." in text:
            pytest.importorskip(name)
            space[name.partition(".")[0]] = importlib.import_module(name.partition(".")[0])
    exec(text, space)
    return space


FRAME = "pandas.DataFrame({'n': [1., 2, None], 'key': [*'abc'], 'day': pandas.date_range('2024', periods=3)})"


@pytest.mark.parametrize("value, change", [
    *((FRAME, change) for change in (
        "x = x.dropna()", "x.loc[1, 'n'] = 5", "x['key'] = x.key.str.upper()", "x.columns = [*'xyz']", "x = x[::-1]",
        "x.index += 1", "x['day'] = x.day.dt.tz_localize('UTC')", "x = x.set_index(['key', 'day'])")),
    ("pandas.DataFrame(numpy.ones((10_000, 50)))", "x[37] *= 2"),
    ("pandas.DataFrame(numpy.ones((2, 5000)))", "x *= 2"),
    ("pandas.DataFrame()", "x['a'] = []"),
    ("{'tables': [pandas.Series([1, 2])]}", "x['tables'][0][1] = 3"),
    ("pandas.Index([*'ab'])", "x = x[::-1]"),
    ("pandas.MultiIndex.from_product([[1], [2, 3]])", "x = x.swaplevel()"),
    ("pandas.Categorical([*'ab'])", "x[0] = 'b'"),
    ("pandas.Timestamp('2024')", "x = x.replace(day=2)"),
    ("numpy.ma.array([1, 2])", "x[0] = numpy.ma.masked"),
    ("numpy.rec.array([(1, 2.)])", "x.f0 = 3"),
    ("scipy.sparse.csr_matrix([[1, 0]])", "x *= 2"),
    ("array.array('d', [1])", "x[0] = 2"),
    ("bytearray(2)", "x[0] = 2"),
    ("collections.ChainMap({'a': 1})", "x['a'] = 2"),
    ("types.MappingProxyType(inner := {'a': 1})", "inner['a'] = 2"),
    ("re.compile('ab')", "x = re.compile('ba')"),
    ("uuid.UUID(int=1)", "x = uuid.UUID(int=2)")])
def test_a_fingerprint_follows_the_value(value, change, monkeypatch):
    is_tight_loop = "DataFrame" in value or "Series" in value
    monkeypatch.setattr(tables, "BURST_SECONDS", -1 if is_tight_loop else float("inf"))
    one, other = run(f"x = {value}", {}), run(f"x = {value}", {})
    assert fingerprint(one["x"]) == fingerprint(other["x"]) is not None
    assert fingerprint(run(change, one)["x"]) not in (None, fingerprint(other["x"]))


@pytest.mark.parametrize("one, other", [("re.compile('(?:a|b)c')", "re.compile('(?:b|a)c')"),
                                        ("re.Scanner([('a', None)])",) * 2])
def test_a_fingerprint_ignores_what_differs_between_two_imports(one, other):
    assert len({*map(fingerprint, run(f"x = {one}, {other}", {})["x"])}) == 1


def test_a_tight_loop_does_not_slice_an_unchanged_table_again(monkeypatch):
    monkeypatch.setattr(tables, "BURST_SECONDS", -1)
    frame = run(f"x = {FRAME}", {})["x"]
    first = fingerprint(frame)
    monkeypatch.delattr(tables, "_sample")
    assert fingerprint(frame) == first is not None


def test_reading_a_sparse_matrix_keeps_its_fingerprint():
    matrix = run("x = scipy.sparse.csr_matrix(numpy.arange(900.).reshape(30, 30)); x = x @ x", {})["x"]
    first = fingerprint(matrix)
    assert not matrix.has_sorted_indices and matrix.max() and fingerprint(matrix) == first is not None


def sent(value, snapshots):
    """Returns the copy of a function's default that a worker gets."""
    function = types.FunctionType((lambda value: value).__code__, {"__name__": "__main__"}, argdefs=(value,))
    parts, buffers = snapshots.take(Call(function, (), {}), ()).definitions.pickled
    file = rebuild.Unpickler(io.BytesIO(b"".join(one.data for one in parts)), (),
                             [bytearray(one.data) for one in buffers])
    file.load()
    return file.load()[0][0]()


def test_tables_that_share_memory_come_apart_beside_views_that_stay(monkeypatch):
    pandas, snapshots = pytest.importorskip("pandas"), Snapshots()
    series, large, array = pandas.Series(numpy.zeros(4)), pandas.Series(numpy.zeros(10 ** 6)), numpy.zeros(4)
    values = [series, series[:2], large[:2], large[:3], array, array[:2]]
    for _ in range(2):
        whole, part, _, _, owner, view = sent(values, snapshots)
        assert numpy.shares_memory(owner, view) and not numpy.shares_memory(whole.values, part.values)
    monkeypatch.delattr(sharing, "OwnArraysPickler")
    monkeypatch.delattr(sharing, "ViewPickler")
    sent(values[:4], snapshots)  # in one pass


def test_an_array_of_a_table_gets_views_after_an_earlier_submit():
    pandas, snapshots, array = pytest.importorskip("pandas"), Snapshots(), numpy.zeros(4)
    sent([pandas.Series(array, copy=False), pandas.Series(array[:2], copy=False)], snapshots)
    assert numpy.shares_memory(*sent([array, array[:2]], snapshots))


@pytest.mark.parametrize("kind", [float, object, "M8[s]"])
def test_views_bring_only_the_part_of_their_owner_that_they_span(kind):
    owner = numpy.arange(300_000).astype(kind).reshape((3, -1), order="F")
    views = [owner[1:, 500:510], owner[::-1, 512:505:-2]]
    copies = sent(views, Snapshots())
    assert numpy.shares_memory(*copies) and all(map(numpy.array_equal, views, copies))


def test_arrays_that_cannot_be_views_are_refused_or_arrive_as_copies():
    owner, cycle = numpy.arange(20.), numpy.array([1, None, 3])
    cycle[1] = [cycle[1:]]
    beyond = numpy.lib.stride_tricks.as_strided(owner, (2, 20), (1, 8))  # by one byte
    with pytest.raises(DiffersFromLocal, match="separate copies"):
        sent([owner, beyond, cycle], Snapshots())
    copies = sent([owner, beyond, cycle], Snapshots(is_strict=False))
    assert (copies[1][0] == owner).all() and copies[2][1][0][1] == 3


def test_views_are_found_without_comparing_all_pairs(monkeypatch):
    rows, pairs, may_share = list(numpy.zeros((1000, 2))), [], numpy.may_share_memory
    monkeypatch.setattr(numpy, "may_share_memory", lambda *pair: pairs.append(1) or may_share(*pair))
    assert not numpy.shares_memory(*sent(rows, Snapshots())[:2]) and len(pairs) < len(rows)
    copies = sent([rows[500][::-1], *rows], Snapshots())
    assert numpy.shares_memory(copies[0], copies[501])


def test_a_worker_reads_a_large_array_whole_once_unless_it_came_as_a_file():
    mapped = numpy.frombuffer(memoryview(mmap.mmap(-1, 800_000))[8:]).reshape(3, -1)
    copy = mapped.copy()
    assert Checksum(copy).has_sample and Checksum(copy[:, 1:]).has_sample
    assert Checksum(mapped, is_exact=True).has_sample and not Checksum(copy, is_exact=True).has_sample
