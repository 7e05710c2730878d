# SPDX-License-Identifier: Apache-2.0
"""Warns about calls that would succeed on a fleet, but with a different result than their author expects."""
from __future__ import annotations

import io
import mmap
import random
import types
from collections.abc import Collection, Sequence
from typing import Any

from .._memory import PrivatePages
from .._warn import warn
from . import versions
from .records import Pinned, Report, State
from .state import ZONE, Place, fingerprint, hidden_generator, variables_of

SHARED = ("multiprocessing.shared_memory", "multiprocessing.managers")  # modules whose objects are handles
OWN_GENERATOR = ("Make the generator inside the function, from a seed that is an argument, or call random.random() or "
                 "numpy.random.random() there.")
RETURN_INSTEAD = "Return the values instead."


def check_argument(thing: Any) -> None:
    """Checks an object in the arguments of a call."""
    if hidden_generator(thing):
        warn("a call has a copy of this process's global random generator in its function or arguments, so all calls "
             f"that draw from it get the same numbers. {OWN_GENERATOR}")
    _check_shared(thing)


def check_variable(thing: Any) -> None:
    """Checks an object in the globals or the closure of a function."""
    if _is_generator(thing):
        warn("a function uses a random generator in a global or enclosing variable. Each process starts with a "
             f"copy of it, so calls repeat the same numbers. {OWN_GENERATOR}")
    _check_shared(thing)


def check_module_variable(place: Place) -> None:
    """Checks a variable of an own module that a call may read. Each process imports the module again."""
    value = variables_of(place[0]).get(place[1])
    if _is_generator(value) and not hidden_generator(value):
        warn(f"each process on a worker makes the random generator {'.'.join(place)} anew. If it has a fixed seed, "
             f"calls that draw from it repeat the same numbers. {OWN_GENERATOR}")


def check_state(report: Report, submitted: Sequence[State]) -> None:
    """Compares the variables that a job reported with their values here when the calls were submitted."""
    if not report.variables and not report.missing:
        return
    states = {id(state): state for state in submitted}.values()
    differing = {place for state in states for place, here in state.variables.items()
                 if report.variables.get(place, here) != here}
    if ZONE in differing:
        warn("a call uses local time, and its worker has another time zone than the program that sent it, so dates and "
             "times may differ. Name the zone, as in Executor(variables={'TZ': 'Europe/Berlin'}), or pass tz= in the "
             "function.")
    if places := sorted(differing - {ZONE}):
        warn(f"the fleet has other values than this process in {', '.join(map('.'.join, places))}: a worker imports "
             "the modules anew, without what the program has set in them. If the calls need these values, set them in "
             "Executor(initializer=), or pass them as arguments. If a module reads them from a file, the worker may "
             "lack it: a path from __file__ that leaves the package, as in a src layout, leads elsewhere there.")
    for name in report.missing:
        if any(name in state.environment for state in states):
            warn(f"a call looked for the environment variable {name}, which is set here but is not sent to the fleet. "
                 "Set it with Executor(variables=), or pass its value as an argument.")


def check_packages(report: Report, place: str) -> None:
    """place: where the job's packages come from."""
    for name, here in versions.installed(report.packages).items():
        if not versions.are_equal(here, there := report.packages.get(name, here)):
            warn(f"this process has {name} {here} and {place} has {there}. Its objects may mean something else there, "
                 "and results may differ. Install the same version on both sides, or bring yours with "
                 f'Executor(packages="local") or packages=["NAME=={here}"].')


def check_pinned(pinned: Pinned) -> None:
    """Call before the globals are pickled again."""
    if names := sorted(name for name, old in pinned.fingerprints.items() if fingerprint(pinned.variables[name]) != old):
        warn(f"the program has changed {', '.join(names)} in place while a map was reading its input, and later calls "
             "see the change. Assign a changed copy instead, or pass the value as an argument.")


def check_function(function: types.FunctionType, variables: Collection[str], attributes: Collection[str]) -> None:
    """Checks a function of the main file. variables, attributes: the names that it uses."""
    for call, is_used in ("globals()", "globals" in variables), ("__subclasses__()", "__subclasses__" in attributes):
        if is_used:
            warn(f"{function.__qualname__} uses {call}, which on a worker has only what the sent functions mention by "
                 "name. Move the code into a module of its own, which is sent whole.")


def _is_generator(thing: Any) -> bool:
    kind = type(thing)
    return (issubclass(kind, random.Random) and not issubclass(kind, random.SystemRandom)
            or kind.__name__ in ("Generator", "RandomState") and kind.__module__.startswith("numpy.random"))


def _check_shared(thing: Any) -> None:
    kind = type(thing)
    if hasattr(kind, "__array_interface__") and _is_shared_array(thing):
        warn("a writable memmap or an array in shared memory reaches the fleet as a copy: what calls write to it is "
             f"lost. {RETURN_INSTEAD} If they only read it, open it with mode='r' or pass a copy.")
    elif kind is io.TextIOWrapper and "+" in getattr(thing, "mode", ""):
        warn(f"the open file {thing.name} reaches the fleet as a copy: what calls write to it is lost. "
             f"{RETURN_INSTEAD}")
    elif kind.__module__ in SHARED:
        warn(f"a {kind.__name__} of multiprocessing is not shared with the fleet, and calls that use it fail. "
             f"{RETURN_INSTEAD}")


def _is_shared_array(array: Any) -> bool:
    if not getattr(getattr(array, "flags", None), "writeable", False):
        return False
    owner = array
    while hasattr(owner, "__array_interface__") or isinstance(owner, memoryview):
        if getattr(owner, "mode", None) == "c":  # a memmap that copies on write
            return False
        owner = owner.obj if isinstance(owner, memoryview) else getattr(owner, "base", None)
    is_mapped = isinstance(owner, mmap.mmap) and not isinstance(owner, PrivatePages)
    return is_mapped or hasattr(owner, "_wrapper")  # _wrapper: a multiprocessing.RawArray
