# SPDX-License-Identifier: Apache-2.0
"""script.py pool|WAY [CASE..]: a user's main file with ordinary functions, for test_python_as_a_pool.py.

Runs each case in a local ProcessPoolExecutor, or in one of the ways of ways.py on the fleet at MILLRACE_URL. Prints
each case's outcome and warnings as JSON. A case is known by its function's name. The script writes into its own
folder, so run a copy."""
import abc
import argparse
import asyncio
import collections
import concurrent.futures
import configparser
import contextlib
import copy
import copyreg
import dataclasses
import datetime
import decimal
import enum
import fractions
import functools
import glob
import importlib.util
import itertools
import json
import locale
import logging
import math
import multiprocessing
import numbers
import operator
import os
import pathlib
import pickle
import random
import re
import shutil
import sqlite3
import string
import struct
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import typing
import unittest.mock
import urllib.error
import warnings
import zipfile
import zlib
from dataclasses import MISSING
from os import environ
from random import gauss, seed

import numpy
from numpy.random import rand

import helpers
from helpers import NOTHING, REGISTRY, UNSET

SAME = {}  # cases with the same outcome in a pool and on the fleet, and no warning
DIFFERENT = {}  # cases that differ on the fleet, each with a pattern for the warning or error
REFUSED = "(?s)^DiffersFromLocal: .*"


def same(case):
    SAME[case.__name__] = case
    return case


def differs(pattern):
    def register(case):
        DIFFERENT[case.__name__] = case, pattern
        return case
    return register


def refused(pattern):
    return differs(REFUSED + pattern)


def call(function, *args, **kwargs):
    """Registers a case that makes one call. The case has the function's name."""
    assert function.__name__ not in SAME
    SAME[function.__name__] = lambda pool: pool.submit(function, *args, **kwargs).result()
    return function


def each(pool, function, count):
    """Makes `count` calls in sequence, so that each call gets its own job."""
    return [pool.submit(function).result() for _ in range(count)]


def identity(thing):
    return thing


# ---- classes of the main file ---------------------------------------------------------------

@dataclasses.dataclass(order=True)
class Settings:
    rate: float = 0.1
    tags: list = dataclasses.field(default_factory=list, metadata={"unit": "none"})
    scale: dataclasses.InitVar[int] = 1
    version: typing.ClassVar[int] = 2
    _: dataclasses.KW_ONLY
    steps: int = 10

    def __post_init__(self, scale):
        self.rate *= scale


@dataclasses.dataclass(frozen=True, slots=True)
class Point:
    x: int
    y: int = 0


def dataclass_fields(settings):
    fields = [(one.name, one.default is MISSING, dict(one.metadata)) for one in dataclasses.fields(settings)]
    return dataclasses.asdict(settings), dataclasses.replace(settings, steps=1), Settings(scale=3), fields


call(dataclass_fields, Settings(0.5, ["a"]))


@call
def dataclass_derived_on_the_worker():
    @dataclasses.dataclass
    class Longer(Settings):
        name: str = "x"
    return dataclasses.astuple(Longer()), dataclasses.astuple(Point(1)), {Point(1): 2}[Point(1)], Point(3, 4)


class Planet(enum.Enum):
    EARTH = 5.97e24, 6.37e6
    MARS = 6.42e23, 3.39e6
    HOME = 5.97e24, 6.37e6

    def __init__(self, mass, radius):
        self.mass, self.radius = mass, radius

    @property
    def gravity(self):
        return 6.67e-11 * self.mass / self.radius ** 2


class Right(enum.IntFlag):
    NONE = 0
    READ = 1
    WRITE = 2
    BOTH = 3


class Colour(str, enum.Enum):
    RED = "red", "warm"

    def __new__(cls, value, feel):
        member = str.__new__(cls, value)
        member._value_, member.feel = value, feel
        return member

    @classmethod
    def _missing_(cls, value):
        return cls.RED


def enumerations(planet, right):
    return (planet is Planet.MARS, planet.gravity, Planet.HOME, [*Planet.__members__], right | Right.READ, Right.NONE,
            Right.BOTH, ~right, Colour("blue"), Colour.RED.feel, json.dumps(Colour.RED), f"{right} {Colour.RED}")


call(enumerations, Planet.MARS, Right.WRITE)
Pair = collections.namedtuple("Pair", "left right", defaults=[0])
T = typing.TypeVar("T")
UserId = typing.NewType("UserId", int)


class Row(typing.NamedTuple):
    name: str
    count: int = 1


class Options(typing.TypedDict, total=False):
    depth: int


class Box(typing.Generic[T]):
    def __init__(self, content: T):
        self.content = content


@typing.runtime_checkable
class Sized(typing.Protocol):
    def __len__(self): ...


@call
def named_tuples_and_typing():
    return (Pair(1)._replace(right=2), Row("a")._asdict(), Row("b"), Options(depth=1), Options.__optional_keys__,
            Box[int](UserId(3)).content, isinstance([], Sized), typing.get_type_hints(Row))


class Shape(abc.ABC):
    kinds = {}

    def __init_subclass__(cls, *, key):
        cls.kinds[key] = cls

    @abc.abstractmethod
    def area(self): ...

    class Style:
        pass


class Square(Shape, key="square"):
    def __init__(self, side=2):
        super().__init__()
        self.side = side

    @functools.cached_property
    def diagonal(self):
        return self.side * 2 ** 0.5

    @functools.lru_cache(maxsize=8)
    def area(self):
        return self.side ** 2

    @functools.singledispatchmethod
    def grow(self, by):
        return "unknown"

    @grow.register
    def _(self, by: int):
        return self.side + by

    @staticmethod
    def corners():
        return 4

    @classmethod
    def unit(cls):
        return cls(1)


def class_hierarchy(square):
    with contextlib.suppress(TypeError):
        return Shape()
    return (square.area(), square.diagonal, square.grow(1), square.grow(""), Shape.kinds["square"] is Square,
            Shape.kinds["square"].unit().corners(), Shape.Style.__qualname__, Square)


call(class_hierarchy, Square(3))


class Counted(type):
    names = []

    def __init__(cls, name, bases, variables):
        Counted.names.append(variables["label"])


class Plugin(metaclass=Counted):
    label = "plugin"


class Slotted:
    __slots__ = "value", "__hidden"

    def __init__(self, value):
        self.value = self.__hidden = value

    def __repr__(self):
        return f"Slotted({self.value}, {self.__hidden})"


@call
def metaclass():
    return Plugin.label, Counted.names


@call
def slots():
    return Slotted(1), hasattr(Slotted(1), "__dict__")


RATE = 1


class Loan:
    def interest(self):
        return 100 * RATE


class Mortgage(Loan):
    pass


def refuse_loan():
    raise ValueError(Loan())


def make_loan_method():
    return Loan().interest


@same
def results_do_not_modify_the_clients_classes(pool):
    global RATE
    method = Loan.interest
    loan, kind = pool.submit(Loan).result(), pool.submit(identity, Loan).result()
    bound, error = pool.submit(make_loan_method).result(), pool.submit(refuse_loan).exception()
    RATE = 3
    return (Loan.interest is method, loan.interest(), kind is Loan, bound(), error.args[0].interest(),
            pool.submit(identity, identity).result() is identity, pool.submit(Planet, Planet.MARS.value).result().name)


# ---- functions and variables of the main file -----------------------------------------------

@functools.lru_cache(maxsize=None)
def ways(steps):
    return 1 if steps < 2 else ways(steps - 1) + ways(steps - 2)


@functools.cache
def main(route):
    """Has the name of a function of the worker's runner."""
    return 100 + len(route)


call(ways, 60)
call(main, ())


@functools.singledispatch
def describe(thing):
    return "something"


@describe.register
def _(thing: list):
    return [describe(one) for one in thing]


call(describe, [1, [2]])


def logged(function):
    @functools.wraps(function)
    def wrapper(*args):
        LOG.warning("calling %s", function.__name__)
        with LOCK:
            return function(*args), wrapper.__name__
    return wrapper


LOG, LOCK, LOCAL = logging.getLogger("script"), threading.RLock(), threading.local()
LOG.addHandler(logging.NullHandler())
WORDS = re.compile(r"\w+")


@call
@logged
def decorator_with_logger_and_lock():
    LOCAL.words = WORDS.findall("a b")
    return LOCAL.words, helpers.double(2)


class Default:
    def __reduce__(self):
        return "DEFAULT"


DEFAULT, OWN_MARKER = Default(), object()


def markers(given, own=OWN_MARKER):
    return (given is DEFAULT, own is OWN_MARKER, helpers.nothing() is NOTHING, helpers.unset() is UNSET, UNSET.name)


call(markers, DEFAULT)
REGISTRY["early"] = 1
UNSET.name = "renamed"


@call
def imported_dict_is_the_same_object_as_in_its_module():
    helpers.register("late")
    return REGISTRY, helpers.look_up("early")


TOTAL = 0


def add_to_total(number):
    global TOTAL
    TOTAL += number


class Reader:
    def total(self):
        return TOTAL


def functions_share_their_globals(reader):
    add_to_total(5)
    return reader.total(), TOTAL, __name__, sys.modules[__name__].TOTAL


call(functions_share_their_globals, Reader())


@call
def pickle_and_copy_on_the_worker():
    return pickle.loads(pickle.dumps([Row("a"), Planet.MARS, identity])) == [Row("a"), Planet.MARS, identity], \
        copy.deepcopy(Settings())


def square(number):
    return number * number


@call
def threads_coroutines_and_processes():
    async def twice():
        return await asyncio.gather(asyncio.sleep(0, 1), asyncio.to_thread(square, 2))
    child = multiprocessing.get_context("fork").Process(target=square, args=(2,))
    child.start()
    child.join()
    with concurrent.futures.ThreadPoolExecutor(2) as threads:
        return [*threads.map(square, range(3))], child.exitcode, asyncio.run(twice())


@call
def scratch_files_and_another_folder():
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        pathlib.Path("a").write_text("é")
        return subprocess.check_output(["cat", "a"])


def values_of_the_standard_library(*values):
    print("printing disturbs nothing", file=sys.stderr)
    return values


call(values_of_the_standard_library, decimal.Decimal("1.10"), fractions.Fraction(1, 3), float("nan"), -0.0, 2 ** 200,
     datetime.datetime(2024, 2, 29, tzinfo=datetime.timezone.utc), collections.Counter("aab"), range(3), "\udcff", ...,
     collections.defaultdict(list), collections.deque([1], 2), pathlib.PurePosixPath("a"), bytearray(b"a"), type(None),
     operator.itemgetter(1), KeyError("a"), str.upper)


@same
def large_values(pool):
    values = [bytes(300_000), bytearray(300_000), "é" * 300_000, list(range(100_000))]
    return pool.submit(identity, values).result() == values


class Record:
    """Has every attribute, like the settings objects of many programs."""

    def __init__(self, **values):
        self.__dict__["values"] = values

    def __getattr__(self, name):
        if name.startswith("__"):
            raise AttributeError(name)
        return self.__dict__["values"].get(name)


class Positive:
    def __set_name__(self, owner, name):
        self.name = "_" + name

    def __get__(self, thing, owner):
        return self if thing is None else getattr(thing, self.name)

    def __set__(self, thing, value):
        setattr(thing, self.name, abs(value))


@functools.total_ordering
class Account(dict):
    balance = Positive()
    double = functools.partialmethod(dict.get, "double")
    __match_args__ = "balance",

    def __lt__(self, other):
        return self.balance < other.balance


class Key:
    def __init__(self, name):
        self.name = name

    def rank(self):
        return RANKS.get(self)

    @property
    def folded(self):
        return self.name.lower()

    def __eq__(self, other):
        return self.folded == other.folded

    def __hash__(self):
        return hash(self.folded)


RANKS = {Key("a"): 1, Key("b"): 2}
RECORD, ARGUMENTS = Record(depth=3), argparse.Namespace(depth=2)
DISTANCES = {Planet.MARS: 1.5, Point(1, 2): 0}


@call
def descriptors_and_patterns():
    account = Account(double=2)
    account.balance = -5
    match account:
        case Account(balance):
            return balance, account.double(), account, RECORD.depth, RECORD.other, ARGUMENTS, DISTANCES


def global_table_with_keys_of_the_class_that_reads_it(key):
    return key.rank()


call(global_table_with_keys_of_the_class_that_reads_it, Key("b"))


class Level(enum.Enum):
    LOW = enum.auto()
    HIGH = enum.auto()

    def cost(self):
        return COSTS[self]


COSTS = {Level.LOW: 1, Level.HIGH: 2}
call(Level.cost, Level.HIGH)


@dataclasses.dataclass(frozen=True)
class Cell:
    row: int

    def neighbours(self):
        return [cell for cell in GRID if abs(cell.row - self.row) == 1]


GRID = frozenset([Cell(0), Cell(1)])
call(Cell.neighbours, Cell(0))


class Vector(typing.NamedTuple):
    x: int
    y: int

    def is_step(self):
        return self in STEPS


STEPS = {Vector(0, 1), Vector(1, 0)}
call(Vector.is_step, Vector(1, 0))


@contextlib.contextmanager
def precision(digits):
    with decimal.localcontext(prec=digits):
        yield


HEADER, TEMPLATE = struct.Struct("<I"), string.Template("$a")
DATABASE = sqlite3.connect(":memory:")


@call
def context_managers_and_variables():
    with precision(3):
        return decimal.Decimal(1) / 3, HEADER.pack(1), TEMPLATE.substitute(a=1)


@differs("cannot pickle 'sqlite3.Connection'.*initializer=")
def a_global_connection(pool):
    return pool.submit(lambda: DATABASE.total_changes).result()


def make_counter():
    count = 0

    def step():
        nonlocal count
        count += 1
        return count
    return step


def step_and_return(step):
    step()
    return step


@same
def closures(pool):
    """A pool cannot pickle closures, so the pool side makes plain calls."""
    step = make_counter()
    if sys.argv[1] == "pool":
        return step_and_return(step)(), make_counter()(), [1, 1, 1]
    return (pool.submit(step_and_return, step).result()(), pool.submit(make_counter).result()(),
            [*pool.map(operator.call, [step] * 3)])


def fail_because():
    try:
        return 1 / 0
    except ZeroDivisionError as error:
        raise ValueError("a") from error


@same
def traceback_includes_the_cause(pool):
    text = str(pool.submit(fail_because).exception().__cause__)
    return "ZeroDivisionError" in text, "raise ValueError(" in text, text.splitlines()[-2]


@call
def a_process_that_is_spawned():
    child = multiprocessing.get_context("spawn").Process(target=abs, args=(1,))
    child.start()
    child.join()
    return child.exitcode


# ---- own modules ------------------------------------------------------------------------------

@call
def a_module_that_only_the_function_imports():
    import late_direct
    from late_package.part import NAME
    return late_direct.change(1), helpers.import_late(1), NAME


def write_late_modules():
    for name in "late_direct", "late_indirect":
        pathlib.Path(f"{name}.py").write_text(f"def change(number):\n    return number + {len(name)}\n")
    pathlib.Path("late_package").mkdir(exist_ok=True)
    pathlib.Path("late_package/part.py").write_text("NAME = 'part'\n")
    pathlib.Path("late_by_name.py").write_text("")


@same
def a_module_that_is_saved_but_not_reloaded(pool):
    pathlib.Path("saved.py").write_text("def price():\n    return 1\n")
    saved = importlib.import_module("saved")
    before = pool.submit(saved.price).result()
    pathlib.Path("saved.py").write_text("def price():\n    return 22\n")
    after = pool.submit(saved.price).result()
    del sys.modules["saved"]
    return before, after


@differs(r"^1$")  # a pool's process would import the new file
def a_module_that_is_edited_before_it_is_sent(pool):
    pathlib.Path("edited.py").write_text("def price():\n    return 1\n")
    edited = importlib.import_module("edited")
    pathlib.Path("edited.py").write_text("def price():\n    return 22\n")
    try:
        return pool.submit(edited.price).result()
    finally:
        del sys.modules["edited"]


@differs(r"No module named 'late_by_name'.*environment 'python3'.*files=.*installed.*env=")
def a_module_that_is_imported_by_a_computed_name(pool):
    return pool.submit(importlib.import_module, "late_by_name").result()


# ---- process and module state --------------------------------------------------------------------

@contextlib.contextmanager
def own_module(name, text):
    pathlib.Path(f"{name}.py").write_text(text)
    try:
        yield importlib.import_module(name)
    finally:
        del sys.modules[name]


def third():
    return decimal.Decimal(2) / 3


@same
def the_decimal_context(pool):
    with decimal.localcontext(prec=5, rounding=decimal.ROUND_DOWN):
        return pool.submit(third).result()


@same
def the_error_handling_of_numpy(pool):
    with numpy.errstate(divide="raise"):
        return pool.submit(numpy.log, 0).exception()


def depth(levels):
    return levels and 1 + depth(levels - 1)


@same
def the_recursion_limit(pool):
    sys.setrecursionlimit(3000)
    return pool.submit(depth, 2000).result()


os.environ.update(SCRIPT_UNIT="mile", SCRIPT_SECRET="hidden", SCRIPT_MODE="production", SCRIPT_SCALE="1",
                  SCRIPT_SIZE="2", COLUMNS="70", LC_TIME="POSIX")


@refused("environment variable SCRIPT_UNIT.*variables=")
def an_environment_variable(pool):
    return pool.submit(lambda name: os.getenv(f"SCRIPT_{name}", "km"), "UNIT").result()


@refused("environment variable SCRIPT_SECRET")
def the_environment_in_a_global_variable_is_not_sent(pool):
    return pool.submit(lambda: "SCRIPT_SECRET" in environ).result()


@refused("environment variable SCRIPT_MODE, which has another value")
def an_environment_variable_with_a_default(pool):
    return pool.submit(lambda: os.environ.setdefault("SCRIPT_MODE", "development")).result()


@call
def environment_variables_that_make_no_difference():
    argparse.ArgumentParser().format_usage()  # reads COLUMNS
    return (os.getenv("SCRIPT_UNSET"), os.environ.setdefault("SCRIPT_SCALE", "1"), int(os.getenv("SCRIPT_SIZE", 2)),
            bool(dict(os.environ)), bool(os.environ["PATH"]), bool(os.path.expanduser("~")), bool(shutil.which("sh")))


UNITS = """
import dataclasses, functools, os, random
HERE = os.path.dirname(os.path.abspath(__file__))
FACTOR, UNUSED, OPTIONS, NAMES, SEEN = 1, 1, {"digits": [1]}, {"a", "b", "c", "d"}, {}
GENERATOR = random.Random(1)
@dataclasses.dataclass
class Unit:
    name: str = "m"
    offset = 0
    def convert(self, length):
        return STEPS["scale"](length) + self.offset
@functools.cache
def scale(length):
    SEEN[length] = os.path.isdir(HERE)
    return length * FACTOR, OPTIONS["digits"], UNIT.name, sorted(NAMES)
UNIT, STEPS = Unit(), {"scale": lambda length: scale(length)[0]}
"""


@refused(r"units.FACTOR, units.OPTIONS, units.UNIT, units.Unit.offset: .*initializer=")
def variables_that_were_set_in_a_module(pool):
    with own_module("units", UNITS) as units:
        units.FACTOR, units.OPTIONS["digits"][0], units.UNIT.name, units.Unit.offset = 1000, 2, "km", 1
        return pool.submit(units.Unit().convert, 2).result()


@refused(r"helpers.FACTOR: ")
def a_variable_that_is_set_only_during_submit(pool):
    helpers.FACTOR = 2
    future = pool.submit(lambda: helpers.scale(1))
    helpers.FACTOR = 1
    return future.result()


INCOMES = """
import pandas
TABLE = pandas.DataFrame({"income": [10, 20, 9999], "day": pandas.date_range("2024-01-01", periods=3)})
def mean():
    return float(TABLE.income.mean())
"""


@refused(r"incomes.TABLE: .*initializer=")
def a_data_frame_that_was_filtered_in_a_module(pool):
    with own_module("incomes", INCOMES) as incomes:
        incomes.TABLE = incomes.TABLE[incomes.TABLE.income < 9999]
        return pool.submit(incomes.mean).result()


@same
def a_data_frame_that_was_only_read_in_a_module(pool):
    with own_module("same_incomes", INCOMES) as incomes:
        return incomes.mean(), pool.submit(incomes.mean).result()


@contextlib.contextmanager
def far_time_zone():
    before = os.environ.get("TZ")
    os.environ["TZ"] = "FAR-13:37"
    time.tzset()
    try:
        yield
    finally:
        os.environ.pop("TZ")
        os.environ.update({"TZ": before} if before is not None else {})
        time.tzset()


def day_of(stamp):
    return datetime.date.fromtimestamp(stamp), subprocess.check_output("date +%z; echo $LC_TIME", shell=True)


@same
def local_time_and_locale(pool):
    with far_time_zone():
        return pool.submit(day_of, 1_700_000_000).result()


@differs("^Error: the worker lacks the locale xx_YY.*LC_ALL")
def a_locale_that_the_worker_lacks(pool):
    with unittest.mock.patch.dict(os.environ, LANG="xx_YY"):
        return pool.submit(lambda: locale.setlocale(locale.LC_ALL, "")).result()


@same
def variables_of_a_module_that_make_no_difference(pool):
    with own_module("same_units", UNITS) as units:
        units.UNUSED = units.scale(1)
        return pool.submit(units.scale, 2).result()


@same
def a_module_that_seeds_when_it_is_imported(pool):
    with own_module("seeding", "import random, numpy\nrandom.seed(1)\nnumpy.random.seed(1)\n"
                               "def draw():\n    return random.random(), numpy.random.rand()\n") as seeding:
        return [len(set(column)) for column in zip(*each(pool, seeding.draw, 2))]


# ---- random numbers ---------------------------------------------------------------------------

def draw():
    return gauss(0, 1), rand(), random.random(), numpy.random.random(), SYSTEM.random()


@same
def library_generators_give_each_call_different_numbers(pool):
    return [len(set(column)) for column in zip(*each(pool, draw, 3))]


@call
def a_seed_inside_the_function():
    seed(1)
    numpy.random.seed(1)
    return gauss(0, 1), random.random(), rand(), numpy.random.default_rng(1).random()


def draw_from(generator):
    return generator.random()


@same
def generators_as_arguments(pool):
    return [*pool.map(draw_from, [random.Random(1), numpy.random.default_rng(1), numpy.random.RandomState(1)])]


SYSTEM, GENERATOR = random.SystemRandom(), numpy.random.default_rng()


def draw_from_global():
    return GENERATOR.random()


@differs("random generator in a global.*same numbers.*seed that is an argument")
def a_global_generator(pool):
    return each(pool, draw_from_global, 1)


@differs("global random generator.*same numbers")
def a_method_of_the_hidden_generator(pool):
    return each(pool, random.random, 1)


@differs("random generator seeded.GENERATOR anew")
def a_generator_of_an_own_module(pool):
    with own_module("seeded", "import random\nGENERATOR = random.Random(1)\n"
                              "def draw():\n    return GENERATOR.random()\n") as seeded:
        return each(pool, seeded.draw, 1)


# ---- NumPy and pandas -------------------------------------------------------------------------

def change_arrays(arrays):
    for array in arrays:
        array[0] = array[-1]
    return arrays


@same
def arrays_of_all_layouts(pool):
    cube = numpy.arange(60_000.).reshape(30, 40, 50)
    arrays = [cube, cube.T, cube.transpose(1, 0, 2), cube[::2], cube.astype("i2"), numpy.zeros(2, "i4,U2"),
              numpy.array([Row("a"), None], object), numpy.ma.masked_less([1, 2, 3], 2),
              numpy.arange(50_000).astype("M8[s]")]
    arrays = [array.copy("K") if array.base is cube and array.flags.forc else array for array in arrays]
    return [(type(one), one.dtype, one.shape, zlib.crc32(one.tobytes()) if one.dtype != object else one.tolist())
            for one in pool.submit(change_arrays, arrays).result()]


@numpy.vectorize
def clip(number):
    return min(number, 1)


TABLE = numpy.arange(100_000)


@call
def a_large_global_array():
    return int(TABLE.sum()), clip([0, 5]).tolist()


WEIGHTS = numpy.zeros(6)
FIRST_WEIGHTS = WEIGHTS[:3]
PLANE = numpy.zeros((300, 200), order="F")
LAYERS = {"rows": PLANE[::-2], "corner": PLANE.T[:2, -3:]}
NO_VALUE = [numpy.nan, None]
MARKS = {math.nan: "none"}


@call
def views_among_global_variables():
    WEIGHTS[:] = 2
    LAYERS["rows"][0] = numpy.arange(200)
    return FIRST_WEIGHTS.tolist(), LAYERS["corner"].tolist()


class Layer:
    __slots__ = "weights", "model"


class Model:
    scales = numpy.zeros(2)
    last_scale = scales[1:]

    def __init__(self):
        self.theta = theta = numpy.zeros(300)
        self.layer, self.nested = Layer(), {"deep": [collections.deque([(theta[5:7],)])]}
        self.layer.weights, self.layer.model = theta[:2], self
        self.singles = [theta[place:place + 1] for place in range(300)]
        self.windows = numpy.lib.stride_tricks.sliding_window_view(theta, 2)
        self.bias = (lambda enclosed: lambda default=theta[8:9]: [enclosed, default])(theta[7:8])


MODEL = Model()


@call
def views_in_a_global_object():
    MODEL.theta[:], Model.scales[:] = numpy.arange(300), 3
    views = MODEL.layer.weights, MODEL.nested["deep"][0][0][0], MODEL.singles[-1], MODEL.windows[9], Model.last_scale
    return [one.tolist() for one in (*views, *MODEL.bias())]


COLUMNS = argparse.Namespace(**dict(zip("xy", numpy.ones((10_000, 30)).T)))


@call
def columns_of_a_wide_array_do_not_overlap():
    return float(COLUMNS.x @ COLUMNS.y)


@call
def nan_in_global_containers():
    return numpy.nan in NO_VALUE, MARKS.get(math.nan), float("nan") in NO_VALUE


HEAD, NECK = (lambda large: (large[::250_000], large[::250_000][::-1]))(numpy.zeros(1_000_000))


@refused("share memory.*separate copies")
def small_views_of_a_large_array(pool):
    return pool.submit(lambda: HEAD + NECK).result()


def summarise(frame):
    frame.loc[0, "value"] = 7
    sums = frame.groupby("key").value.agg(["sum", square_sum])
    return sums.to_dict(), frame.dtypes.astype(str).tolist(), frame.tail(2)


def square_sum(values):
    return float((values ** 2).sum())


@same
def a_data_frame(pool):
    import pandas
    frame = pandas.DataFrame({"key": pandas.Categorical(["a", "b"] * 20_000), "value": numpy.arange(40_000.),
                              "time": pandas.date_range("2024-01-01", periods=40_000, freq="s", tz="UTC")})
    return pool.submit(summarise, frame).result(), frame.value[0]


if not importlib.util.find_spec("pandas"):  # it takes months to reach the newest Python
    del SAME["a_data_frame"], SAME["a_data_frame_that_was_only_read_in_a_module"]
    del DIFFERENT["a_data_frame_that_was_filtered_in_a_module"]


def fill(table):
    table[0] = 1


@refused("memmap.*copy.*lost")
def a_view_of_a_writable_memmap(pool):
    return pool.submit(fill, numpy.asarray(numpy.memmap("table.bin", "f8", "w+", shape=4))[1:]).result()


@refused("shared memory.*copy.*lost")
def an_array_in_shared_memory(pool):
    table = numpy.frombuffer(multiprocessing.RawArray("d", 4))
    return pool.submit(lambda: fill(table)).result()


@same
def memmaps_that_are_not_written(pool):
    numpy.arange(4.).tofile("read.bin")
    return [float(pool.submit(numpy.sum, numpy.memmap("read.bin", "f8", mode)).result()) for mode in "rc"]


# ---- files and other state that stays on one side ------------------------------------------------

@refused("wrote out.txt.*lost.*collect=FOLDER.*collect=False")
def a_file_that_the_function_writes(pool):
    return pool.submit(pathlib.Path("out.txt").write_text, "result").result()


@refused("open file log.txt.*lost")
def an_open_file(pool):
    with open("log.txt", "w+") as file:
        return pool.submit(lambda: file.write("a")).result()


@differs(r"read.txt exists here.*files=")
def a_file_that_was_not_sent(pool):
    pathlib.Path("read.txt").write_text("a")
    return pool.submit(pathlib.Path("read.txt").read_text).result()


def with_files(pool, function, files=("survey",)):
    """Creates some files, and returns the function's result from an executor that sends `files`."""
    pathlib.Path("survey").mkdir(exist_ok=True)
    for name in "survey/a.csv", "survey/b.csv", "app.ini":
        pathlib.Path(name).write_text("[a]")
    with contextlib.closing(sqlite3.connect("survey/rows.db")) as database:
        database.execute("create table if not exists rows (a)")
    if isinstance(pool, concurrent.futures.ProcessPoolExecutor):
        return pool.submit(function).result()
    with type(pool)(files=files, timeout=300, attempts=1) as fleet:
        return fleet.submit(function).result()


def append_to_a_sent_file():
    with open("survey/a.csv", "a") as file:
        file.write("1")


def insert_a_row():
    with sqlite3.connect("survey/rows.db") as database:
        database.execute("insert into rows values (1)")


def count_files():
    return sum(len(names) for _, _, names in os.walk("."))


SURVEY = ["survey"]
SURVEY_PATH = pathlib.Path(__file__).absolute().with_name("survey")
PARTS = ["survey/a.csv", "survey/b.csv"]
UNSENT = REFUSED + "app.ini exists here.*files="
FILE_CASES = {
    "by_main_file": (lambda: [*(pathlib.Path(__file__).parent / "survey").glob("*.csv")], SURVEY,
                     REFUSED + "worker has it as survey. Use that relative path"),
    "by_absolute_path": (lambda: glob.glob(f"{SURVEY_PATH}/*.csv"), PARTS, REFUSED + "worker has it as survey. Use"),
    "appended": (append_to_a_sent_file, SURVEY, REFUSED + "changed or removed the sent files survey/a.csv.*lost"),
    "rewritten": (lambda: pathlib.Path("survey/a.csv").write_text("[b]"), SURVEY, REFUSED + "survey/a.csv.*lost"),
    "removed": (lambda: os.remove("survey/b.csv"), SURVEY, REFUSED + "survey/b.csv.*lost"),
    "database": (insert_a_row, SURVEY, REFUSED + "survey/rows.db.*lost"),
    "new_in_a_folder": (lambda: pathlib.Path("survey/c.csv").touch(), SURVEY, REFUSED + "wrote survey/c.csv.*lost"),
    "beside": (lambda: os.system("mkdir ../results; touch ../results/a"), SURVEY, REFUSED + "results outside"),
    "at_home": (lambda: (pathlib.Path.home() / "a.csv").touch(), SURVEY, REFUSED + "a.csv outside.*collect="),
    "into_an_unsent_folder": (lambda: open("survey/c.csv", "w"), [], "folder survey exists here.*makedirs"),
    "beside_a_module": (lambda: open(pathlib.Path(helpers.__file__).with_name("app.ini")), SURVEY,
                        "app.ini exists here.*files="),
    "unsent_settings": (lambda: configparser.ConfigParser().read("app.ini"), SURVEY, UNSENT),
    "unsent_exists": (lambda: os.path.exists("app.ini"), SURVEY, UNSENT),
    "unsent_pattern": (lambda: glob.glob("*.ini"), SURVEY, UNSENT),
    "unsent_for_a_library": (lambda: zipfile.is_zipfile("app.ini"), SURVEY, UNSENT),
    "unsent_listed": (lambda: os.listdir("survey"), PARTS, REFUSED + "rows.db exists here.*files="),
    "found_twice": (lambda: [*pathlib.Path().rglob("*.csv")], PARTS, REFUSED + "a.csv, which is a sec.*below survey"),
    "walked_twice": (count_files, PARTS, REFUSED + "a.csv, which is a second name"),
}
DIFFERENT.update({f"files_{name}": (functools.partial(with_files, function=function, files=files), pattern)
                  for name, (function, files, pattern) in FILE_CASES.items()})


@call
def temporary_files_caches_and_empty_folders():
    for folder in "empty", ".cache/tool":
        if not os.path.isdir(folder):
            os.makedirs(folder)
    pathlib.Path(".cache/tool/index").touch()
    with tempfile.NamedTemporaryFile(delete=False) as file:
        if multiprocessing.parent_process():  # a worker removes its folder
            os.remove(file.name)


def read_sent_files():
    with contextlib.closing(sqlite3.connect("survey/rows.db")) as database, tempfile.TemporaryDirectory() as folder:
        shutil.copytree("survey", f"{folder}/copy")
        return (sorted(glob.glob("survey/*")), sorted(os.listdir("survey")), sorted(pathlib.Path().rglob("?.csv")),
                os.path.exists("nowhere.ini"), pathlib.Path(__file__).resolve().name,
                len(traceback.format_stack(limit=1)),
                database.execute("select * from rows").fetchall(), pathlib.Path("survey/a.csv").read_text())


@same
def sent_files_that_are_only_read(pool):
    return with_files(pool, read_sent_files)


@same
def the_command_line(pool):
    with contextlib.ExitStack() as stack:
        stack.callback(setattr, sys, "argv", sys.argv)
        sys.argv = ["script.py", "--scale", "10"]
        return pool.submit(scale_option).result()


def scale_option():
    parser = argparse.ArgumentParser()
    parser.add_argument("--scale", type=int, default=1)
    return parser.parse_known_args()[0].scale


@differs(r"^\['\S*millrace_call.py")
def the_command_line_is_not_sent_unless_it_is_mentioned(pool):
    return pool.submit(lambda: vars(sys)["argv"]).result()


@numbers.Number.register
class Registered:
    def __init__(self, value=0):
        self.value = value


copyreg.pickle(Registered, lambda _: (Registered, (100,)))


@call
def registrations_of_a_class():
    return isinstance(Registered(), numbers.Number), copy.copy(Registered()).value


@refused("environment variable MILLRACE_URL")
def an_environment_variable_in_a_path(pool):
    return pool.submit(lambda: os.path.expandvars("$MILLRACE_URL")).result()


@differs("RATE was not sent")
def a_variable_in_a_string(pool):
    return pool.submit(lambda: eval("RATE")).result()


@refused(r"uses globals\(\)")
def a_variable_from_globals(pool):
    return pool.submit(lambda: globals().get("RATE")).result()


@refused(r"uses __subclasses__\(\)")
def subclasses_that_nothing_mentions(pool):
    return pool.submit(lambda: Loan.__subclasses__()).result()


class Node:
    pass


class Graph:
    def __init__(self):
        self.degrees = {Node(): 1, Node(): 2}

    def degree(self, node):
        return self.degrees[node]


@same
def argument_that_is_also_part_of_the_methods_object(pool):
    graph = Graph()
    return [*pool.map(graph.degree, graph.degrees)]


def append(items, item):
    items.append(item)
    return items


@same
def each_call_has_its_own_arguments(pool):
    return [*pool.map(append, itertools.repeat([]), range(50))]


def leave_a_thread():
    threading.Thread(target=threading.Timer(1, int).run if multiprocessing.parent_process() else
                     threading.Event().wait).start()  # a pool joins the thread at shutdown
    return 42


call(leave_a_thread)


# ---- exceptions -------------------------------------------------------------------------------

class BadRow(ValueError):
    def __init__(self, line, reason):
        super().__init__(f"line {line}: {reason}")
        self.line = line


class Prefixed(Exception):
    def __init__(self, name):
        super().__init__(f"no such user: {name}")


class Keywords(Exception):
    __slots__ = "status",

    def __init__(self, *, status):
        self.status = status

    def __str__(self):
        return f"status {self.status}"


class NoFile(FileNotFoundError):
    def __init__(self, name):
        super().__init__(2, "not there", name)


class BadJson(json.JSONDecodeError):
    def __init__(self):
        super().__init__("bad", "{", 1)


@dataclasses.dataclass(frozen=True)
class Frozen(Exception):
    code: int


class Problems(Exception):
    def __len__(self):
        return 0


class Several(ExceptionGroup):  # noqa: F821 (built in since Python 3.11)
    def __new__(cls, errors):
        return super().__new__(cls, "several", errors)


def with_note():
    error = KeyError("a")
    error.add_note("while reading")
    return error


def caught(function, *args):
    try:
        function(*args)
    except BaseException as error:
        return error


# A pool breaks on most of these, so the pool side raises the exception directly.
EXCEPTIONS = {
    "two_arguments": lambda: BadRow(7, "no date"),
    "text_made_by_the_constructor": lambda: Prefixed("ann"),
    "keywords_and_slots": lambda: Keywords(status=404),
    "derived_from_oserror": lambda: NoFile("nowhere"),
    "inherited_reduce": lambda: BadJson(),
    "frozen": lambda: Frozen(3),
    "false": lambda: Problems("none"),
    "group": lambda: Several([BadRow(1, "a"), with_note()]),
    "inside_another": lambda: RuntimeError(BadRow(1, "a")),
    "note": with_note,
    "http": lambda: urllib.error.HTTPError("http://example.invalid", 404, "gone", {}, None),
    "process": lambda: subprocess.CalledProcessError(returncode=2, cmd="make", output=b"no"),
    "json": lambda: caught(json.loads, "{"),
    "unicode": lambda: caught(b"\xff".decode),
    "syntax": lambda: caught(compile, "1 +", "text", "eval"),
    "two_files": lambda: OSError(18, "other device", "a", None, "b"),
    "attribute": lambda: caught(getattr, 1, "no"),
    "exit": lambda: SystemExit(3),
    "interrupt": lambda: KeyboardInterrupt(),
    "stop": lambda: StopIteration(5),
}


def throw(make):
    raise make()


def exception_case(make, pool):
    error = caught(throw, make) if sys.argv[1] == "pool" else caught(pool.submit(throw, make).result)
    names = "line status code errno filename filename2 output pos lineno start name value exceptions __notes__".split()
    return type(error), error.args, str(error), {name: getattr(error, name) for name in names if name in dir(error)}


SAME.update({f"exception_{name}": functools.partial(exception_case, make) for name, make in EXCEPTIONS.items()})


def throw_with_a_lock():
    error = BadRow(7, "no date")
    error.lock = threading.Lock()
    raise error


@differs("^BadRow: line 7: no date")
def an_exception_with_a_value_that_cannot_be_pickled(pool):
    return pool.submit(throw_with_a_lock).result()


class ExitsWhenPickled:
    def __reduce__(self):
        sys.exit(4)


class ExitsWhenUnpickled:
    def __reduce__(self):
        return sys.exit, (5,)


@differs(r"^\[SystemExit\(4\), SystemExit\(5\), SystemExit\(4\), SystemExit\(5\)\]")
def an_exit_during_pickling(pool):
    futures = [pool.submit(identity, kind()) for kind in (ExitsWhenPickled, ExitsWhenUnpickled)]
    return [future.exception() for future in futures + [pool.submit(ExitsWhenPickled), pool.submit(ExitsWhenUnpickled)]]


@same
def unpicklable_argument_fails_only_its_call(pool):
    futures = [pool.submit(identity, one) for one in (1, threading.Lock(), (x for x in ()), 2)]
    return [future.exception() or future.result() for future in futures]


# ---- running the cases ---------------------------------------------------------------------------

def outcome(case, pool):
    with warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("always", RuntimeWarning)
        try:
            value = repr(case(pool))
        except Exception as error:
            value = " ".join([f"{type(error).__name__}: {error}", *getattr(error, "__notes__", [])])
            print(error.__cause__ or value, file=sys.stderr)
            return {"error": value, "warnings": [str(one.message) for one in warned]}
    return {"value": value, "warnings": [str(one.message) for one in warned]}


def run(side, *names):
    write_late_modules()
    outcomes = {}
    if side == "pool":
        for name in names or SAME:
            with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
                outcomes[name] = outcome(SAME[name], pool)
        return outcomes
    from ways import WAYS
    with WAYS[side](timeout=300, attempts=1) as fleet:
        for name in names or [*SAME, *DIFFERENT]:
            case, pattern = DIFFERENT.get(name) or (SAME[name], None)
            outcomes[name] = {**outcome(case, fleet), "pattern": pattern}
    return outcomes


if __name__ == "__main__":
    os.chdir(os.path.dirname(os.path.abspath(__file__)))
    print(json.dumps(run(*sys.argv[1:])))
