# SPDX-License-Identifier: Apache-2.0
"""Pickles the arguments of a named map's calls apart from the function, because a rerun needs them alone.

Most calls then share one snapshot, which refers to the arguments as to the value of a future. A call has a snapshot of
its own if its arguments share an object with the function, or may read what the initializer sets.
"""
from __future__ import annotations

import builtins
import functools
import io
import pickle
import sys
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from types import CellType, CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from .. import rebuild
from ..errors import add_note
from ..futures import Future
from . import hazards, plain
from .definitions import UNPICKLABLE_ADVICE, CopyPickler, uses_of
from .mentions import all_code
from .pickling import is_closure, is_definition, is_in_modules
from .records import Arguments, Call, Pickled, Piece, Series, Snapshot
from .snapshots import CallPickler, Snapshots, Writer

CODE = type, FunctionType, type(abs), ModuleType


class LastValue(NamedTuple):
    """Stands for the arguments in a shared snapshot."""

    definitions: list[Any]

    def __reduce__(self) -> tuple[Any, ...]:
        return rebuild.value_of_future, (-1, self.definitions)


class ArgumentPickler(CallPickler):
    """Writes closures by value: a reader cannot find them by name. finished: turns a future into one of put()."""

    def __init__(self, file: Writer, own_modules: Collection[str], is_strict: bool,
                 finished: Callable[[Future[Any]], Future[Any]]) -> None:
        super().__init__(file, own_modules, is_strict)
        self._finished = finished
        self.closures: list[FunctionType] = []

    @functools.cached_property
    def _copier(self) -> CopyPickler:
        return CopyPickler(io.BytesIO(), is_argument=True)

    def reducer_override(self, thing: Any) -> Any:
        if type(thing) is Future:
            return super().reducer_override(self._finished(thing))
        if is_closure(thing) and is_definition(thing):
            self.closures.append(thing)
        elif not self.closures or is_definition(thing) or is_in_modules(thing, self._own_modules):
            return super().reducer_override(thing)
        hazards.check_argument(thing, self._is_strict)
        return self._copier.reducer_override(thing)


class MapPickler:
    def __init__(self, snapshots: Snapshots, series: Series, function: Callable[..., Any]) -> None:
        self._snapshots, self._series, self._function = snapshots, series, function
        self._is_strict = snapshots.is_strict
        self._start: CallPickler | None = None
        self._objects: set[int] = set()  # the id() of those in _start whose identity can matter
        self._shared: dict[tuple[Any, ...], Snapshot] = {}
        self._checked: set[CodeType] = set()
        # The definitions of a call's future include that call's function and globals; those of put() do not.
        self._finished = functools.cache(
            lambda one: one if one.pickled and not one.job else snapshots.put(one.result()))

    def take(self, values: Sequence[Any], modules: Collection[str]) -> tuple[Snapshot, Arguments]:
        if not self._start:
            self._start = self._pickle_function(modules)
            self._objects = {key for key, (_, one) in self._start.memo.copy().items()
                             if type(one).__hash__ in (None, object.__hash__) and not isinstance(one, CODE)}
        if plain.are_plain(values):
            return self._share([], [], modules), Arguments(Pickled([Piece(pickle.dumps(values, 5))], []), (), ())
        own = ArgumentPickler(Writer(self._snapshots.pieces, self._series), modules, self._is_strict, self._finished)
        try:
            own.dump(values)
        except (TypeError, pickle.PicklingError) as error:
            if own.closures:
                add_note(error, UNPICKLABLE_ADVICE)
            raise
        arguments = Arguments(own.file.pickled(), own.roots, own.futures)
        for code in {one.__code__ for one in own.closures if rebuild.COPIED in one.__globals__} - self._checked:
            self._checked.add(code)
            if self._is_strict:
                _check_stored(code)
        closures = [one for one in own.closures if not own.futures or not _holds_future(one)]
        is_whole = not own.closures and not self._objects.isdisjoint(own.memo.copy())
        if self._snapshots.initializer and any(map(_reads_data, own.closures)):
            is_whole = closures == own.closures and not any(map(_encloses_objects, closures))
            if not is_whole and self._is_strict:
                raise hazards.difference("a lambda or nested function in these arguments has copies of its globals, "
                                         "and would miss what the initializer sets. Read such globals in a top-level "
                                         "function.")
        if not is_whole:
            return self._share([*own.roots, *own.own], closures, modules), arguments
        start = self._start if self._series.is_steady else self._pickle_function(modules)
        series = None if closures and not self._series.is_steady else self._series  # a generator may change a closure
        return self._snapshots.take(Call(self._function, values, {}), modules, series, start), arguments

    def check_unchanged(self) -> None:
        if self._is_strict and self._start and self._shared and not self._series.is_steady:
            if self._pickle_function(()).file.pickled() != self._start.file.pickled():
                raise hazards.difference("an object in the function has changed while the arguments were read, but a "
                                         "named map sends it as it was for the first call. Pass what changes as an "
                                         "argument.")

    def _pickle_function(self, modules: Collection[str]) -> CallPickler:
        pickler = CallPickler(Writer(self._snapshots.pieces, self._series), modules, self._is_strict)
        pickler.dump([self._function])
        return pickler

    def _share(self, things: list[Any], closures: list[FunctionType], modules: Collection[str]) -> Snapshot:
        """The snapshot gets the closures without their variables, to find their imports and to check them."""
        codes = {one.__code__: one.__globals__ for one in closures}
        if (key := (*map(id, things), *codes)) not in self._shared:
            things += [FunctionType(code, variables, closure=tuple(CellType() for _ in code.co_freevars))
                       for code, variables in codes.items()]
            call = Call(self._function, LastValue(things), {})
            self._shared[key] = self._snapshots.take(call, modules, self._series, self._start)
        return self._shared[key]


def _check_stored(code: CodeType) -> None:
    """Raises if the main file has other code in the place of a closure that a rerun has read from the fleet."""
    outer = getattr(rebuild.in_main(code.co_qualname.partition(".<")[0]), "__code__", None)
    if not outer and code.co_filename == getattr(sys.modules["__main__"], "__file__", None):
        with suppress(OSError, SyntaxError, ValueError), open(code.co_filename, "rb") as file:
            outer = compile(file.read(), code.co_filename, "exec", dont_inherit=True)
    present = [_instructions(one) for one in all_code(outer) if one.co_qualname == code.co_qualname] if outer else []
    if present and _instructions(code) not in present:
        raise hazards.difference(f"these calls would run again with the old code of {code.co_qualname} in their "
                                 "arguments, which the main file no longer has. Pass the mended arguments to a new "
                                 "map, or use top-level functions.")


def _instructions(code: CodeType) -> list[object]:
    """Leaves out the line numbers."""
    return [(one.co_code, one.co_names, [value for value in one.co_consts if not isinstance(value, CodeType)])
            for one in all_code(code)]


def _reads_data(closure: FunctionType) -> bool:
    return not all(isinstance(closure.__globals__.get(name, vars(builtins).get(name)), CODE)
                   for name in uses_of(closure.__code__).variables)


def _encloses_objects(closure: FunctionType) -> bool:
    """In a snapshot's definitions, they would no longer be the objects that the other arguments have."""
    cells = [cell.cell_contents for cell in closure.__closure__ or () if cell != CellType()]
    return plain.contents([*cells, closure.__defaults__, *(closure.__kwdefaults__ or {}).values()]) is None


def _holds_future(closure: FunctionType) -> bool:
    try:
        CopyPickler(io.BytesIO(), is_argument=True).dump(closure)
    except TypeError:
        return True
    return False
