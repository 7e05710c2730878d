# SPDX-License-Identifier: Apache-2.0
"""Finds calls that would succeed on a fleet, but with another result than in a local pool. The functions that raise
DiffersFromLocal are not called for an executor that accepts differences."""
from __future__ import annotations

import io
import mmap
import random
import types
from collections.abc import Collection, Iterator
from typing import Any

from .._memory import PrivatePages
from .._warn import warn
from ..errors import DiffersFromLocal
from . import versions
from .mentions import reads_unsent_globals
from .records import Pinned, Report, State
from .state import Place, fingerprint, hidden_generator, variables_of

SHARED = ("multiprocessing.shared_memory", "multiprocessing.managers")  # modules whose objects are handles
OWN_GENERATOR = ("Make the generator inside the function, from a seed that is an argument, or call random.random() or "
                 "numpy.random.random() there.")
RETURN_INSTEAD = "Return the values instead."
ACCEPT = "If this does not matter, pass accept_differences=True to the executor."


def difference(*causes: str) -> DiffersFromLocal:
    """causes: each with its remedy."""
    return DiffersFromLocal("\n".join(causes) + f" {ACCEPT}")


# -- before a call is sent

def check_argument(thing: Any, is_strict: bool) -> None:
    """Checks an object in the arguments of a call."""
    if hidden_generator(thing):
        warn("a call has a copy of this process's global random generator in its function or arguments, so all calls "
             f"that draw from it get the same numbers, as in a local pool. {OWN_GENERATOR}")
    if is_strict:
        _check_shared(thing)


def check_variable(thing: Any, is_strict: bool) -> None:
    """Checks an object in the globals or the closure of a function."""
    if _is_generator(thing):
        warn("a function uses a random generator in a global or enclosing variable. As in a local pool, each process "
             f"starts with a copy of it, so calls repeat the same numbers. {OWN_GENERATOR}")
    if is_strict:
        _check_shared(thing)


def check_module_variable(place: Place) -> None:
    """Checks a variable of an own module that a call may read. Each process imports the module again."""
    value = variables_of(place[0]).get(place[1])
    if _is_generator(value) and not hidden_generator(value):
        warn(f"each process on a worker makes the random generator {'.'.join(place)} anew. If it has a fixed seed, "
             f"calls that draw from it repeat the same numbers, as in a local pool. {OWN_GENERATOR}")


def check_pinned(pinned: Pinned) -> None:
    """Call before the globals are pickled again."""
    if names := sorted(name for name, old in pinned.fingerprints.items() if fingerprint(pinned.variables[name]) != old):
        raise difference(f"the program has changed {', '.join(names)} in place while a map was reading its input, and "
                         "later calls would see the change. Assign a changed copy instead, or pass the value as an "
                         "argument.")


def check_function(function: types.FunctionType, sent: Collection[str], has_all_classes: bool) -> None:
    """Checks a function of the main file that mentions globals or __subclasses__. sent: the globals that are sent."""
    for call, misses in ("globals()", reads_unsent_globals(function, sent)), ("__subclasses__()", not has_all_classes):
        if misses:
            raise difference(f"{function.__qualname__} uses {call}, which on a worker has only what the sent functions "
                             "mention by name. Move the code into a module of its own, which is sent whole.")


# -- after it has run

def state_differences(report: Report, state: State) -> Iterator[str]:
    """Compares what a job has reported with the values here when a call was submitted."""
    if places := sorted(place for place, here in state.variables.items() if report.variables.get(place, here) != here):
        yield (f"the fleet has other values than this process in {', '.join(map('.'.join, places))}: a worker imports "
               "the modules anew, without what the program has set in them. Set these values in "
               "Executor(initializer=), or pass them as arguments. If a module reads them from a file, the worker may "
               "lack it: a path from __file__ that leaves the package, as in a src layout, leads elsewhere there.")
    for name, there in report.environment.items():
        if state.environment.get(name, there) != there:
            yield (f"a call or its process has read the environment variable {name}, which "
                   f"{'is set here but not' if there is None else 'has another value'} on the worker. Send it with "
                   f"Executor(variables={{{name!r}: os.environ[{name!r}]}}), or pass its value as an argument.")


def other_versions(there: dict[str, str], place: str, *, only_major: bool) -> Iterator[str]:
    """there: the versions of packages in a job. place: where those come from."""
    for name, here in versions.installed(there).items():
        if not (versions.are_compatible if only_major else versions.are_equal)(here, other := there.get(name, here)):
            yield (f"this process has {name} {here} and {place} has {other}, so its objects may mean something else "
                   'there. Install the same version on both sides, or bring yours with Executor(packages="local") or '
                   f'packages=["NAME=={here}"].')


def _is_generator(thing: Any) -> bool:
    kind = type(thing)
    return (issubclass(kind, random.Random) and not issubclass(kind, random.SystemRandom)
            or kind.__name__ in ("Generator", "RandomState") and kind.__module__.startswith("numpy.random"))


def _check_shared(thing: Any) -> None:
    kind = type(thing)
    if hasattr(kind, "__array_interface__") and _is_shared_array(thing):
        raise difference("a writable memmap or an array in shared memory would reach the fleet as a copy: what calls "
                         f"write to it would be lost. {RETURN_INSTEAD} If they only read it, open it with mode='r' or "
                         "pass a copy.")
    if kind is io.TextIOWrapper and "+" in getattr(thing, "mode", ""):
        raise difference(f"the open file {thing.name} would reach the fleet as a copy: what calls write to it would be "
                         f"lost. {RETURN_INSTEAD}")
    if kind.__module__ in SHARED and kind.__name__ not in ("Namespace", "Value"):  # those two are no proxies
        raise difference(f"a {kind.__name__} of multiprocessing cannot be shared with the fleet. {RETURN_INSTEAD}")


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
