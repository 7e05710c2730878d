# SPDX-License-Identifier: Apache-2.0
"""Pickles a call when it is submitted, so that later changes to its arguments do not affect it.

A snapshot has two pickles. One is (function, args, kwargs), as a process pool would write it. The other has the
functions and classes that the first can only refer to (definitions.py); a worker reads it only when it changes.

Calls often share a large argument, so a pickle is stored in pieces, and snapshots share equal pieces.
"""
from __future__ import annotations

import functools
import hashlib
import io
import os
import pickle
import sys
import threading
import time
import uuid
import weakref
from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from typing import Any, NamedTuple

from .. import rebuild
from .._memory import frozen
from .._warn import warn
from ..futures import Future
from . import hazards, plain, regional, sharing
from .definitions import DefinitionPickler, uses_of
from .mentions import Mentions, mentioned
from .pickling import Pickler, ResultPickler, dump_result, is_closure, is_definition, is_in_modules
from .records import LARGE_BYTES, Call, Definitions, Pickled, Piece, Pinned, Reach, Series, Snapshot, State
from .state import Settings, fingerprint, fingerprints, mark_of, settings

BULKY_ITEMS = 1000  # from this size on, OutlinePickler represents a container or an array by its identity
SAMPLE_ITEMS = 100
REPEAT_SECONDS = 5  # CPU time spent on re-pickling unchanged globals, after which their snapshots may be reused
SERIES_MAX = 100  # entries per cache


class CallPickler(Pickler):
    """Pickles a call. Collects the definitions (roots) and futures that the pickle refers to by index, and the
    functions and classes of own modules (own). is_strict: refuses what hazards.py finds."""

    def __init__(self, file: Writer, own_modules: Collection[str], is_strict: bool) -> None:
        super().__init__(file, file.keep_inside)
        self.file, self._own_modules, self._is_strict = file, own_modules, is_strict
        self.roots: list[Any] = []
        self.own: list[Any] = []
        self.futures: list[Future[Any]] = []

    def resume(self, other: CallPickler) -> None:
        """Continues after what the other has written, and refers to its objects instead of writing them again."""
        self.memo: Any = other.memo
        self.roots, self.own, self.futures = [*other.roots], [*other.own], [*other.futures]
        self.file.extend(other.file)

    def reducer_override(self, thing: Any) -> Any:
        if type(thing) is Future:
            thing.is_argument = True
            self.futures.append(thing)
            # The value's classes become definitions of this call, so that the worker has one copy of each.
            return rebuild.value_of_future, (len(self.futures) - 1, [
                None if is_closure(one) else one for one in thing.definitions])
        if is_definition(thing):
            self.roots.append(thing)
            return rebuild.definition, (len(self.roots) - 1,)
        if is_in_modules(thing, self._own_modules):
            self.own.append(thing)
        hazards.check_argument(thing, self._is_strict)
        return super().reducer_override(thing)


class ValuePickler(ResultPickler):
    """Pickles a value like a result, and collects the definitions that the pickle refers to by index (roots)."""

    def __init__(self, file: io.BytesIO, is_strict: bool) -> None:
        super().__init__(file, {}, has_buffers=True)
        self._is_strict = is_strict
        self.roots: list[Any] = []

    def reducer_override(self, thing: Any) -> Any:
        if is_definition(thing) and not is_closure(thing):
            self.roots.append(thing)
            return rebuild.definition, (len(self.roots) - 1,)
        hazards.check_argument(thing, self._is_strict)
        return super().reducer_override(thing)


class OutlinePickler(DefinitionPickler):
    """Writes a cheap fingerprint of definitions. A large object is represented by its id() and length, a list or an
    array also by a sample that shows refills. bulky keeps these objects alive, so their ids stay valid."""

    def __init__(self, file: Any, own_modules: Collection[str]) -> None:
        super().__init__(file, None, own_modules)
        self.bulky: list[Any] = []

    def persistent_id(self, thing: Any) -> tuple[int, int, int] | None:
        is_array = isinstance(thing, getattr(sys.modules.get("numpy"), "ndarray", ()))
        if not is_array and type(thing) not in (list, tuple, dict, set, frozenset, str, bytes, defaultdict, Counter):
            return None
        size = thing.size if is_array else len(thing)
        if size < BULKY_ITEMS:
            return None
        self.bulky.append(thing)
        step = size // SAMPLE_ITEMS
        if is_array:
            return id(thing), size, hash(thing.flat[::step].tobytes())
        sample = thing[::step] if isinstance(thing, list) else []
        self.bulky.append(sample)
        return id(thing), size, hash(tuple(map(id, sample)))


class Large(NamedTuple):
    definitions: Definitions
    bulky: list[Any]


class Snapshots:
    """Takes the snapshots of one executor. Thread-safe. initializer: runs on a worker before the first call.
    chosen: the names in Executor(variables=). is_strict: raises DiffersFromLocal for what hazards.py finds."""

    def __init__(self, initializer: functools.partial[Any] | None = None, chosen: Collection[str] = (),
                 is_strict: bool = True) -> None:
        self.initializer, self._chosen, self.is_strict = initializer, chosen, is_strict
        self._views = sharing.ViewFinder(is_strict)
        self._initializer_parts = [initializer.func, initializer.args,
                                   *initializer.keywords.values()] if initializer else []
        self._plain: dict[tuple[int, ...], tuple[Definitions, Settings, Any]] = {}  # keeps the key's objects alive
        self.pieces = Pieces()
        self._large: dict[bytes, Large] = {}  # by the checksum of their outline
        self._repeat_seconds = 0.0
        self._environ: tuple[Any, dict[str, int], regional.Regional] = None, {}, ()  # see _environment()
        self._mentioned: dict[tuple[int, ...], tuple[Mentions, Any]] = {}  # the value keeps the key's objects alive
        self._last_state: State | None = None  # a job packs and checks a state once if its calls share the object

    def take(self, call: Call, own_modules: Collection[str], series: Series | None = None,
             start: CallPickler | None = None) -> Snapshot:
        """own_modules: names of the modules sent as files. start: has pickled the function. Raises as pickle does."""
        if data := plain.dump_call(call):
            definitions, new_bytes = self._definitions_of([call.function], own_modules, series)
            state = self._state(definitions, (), own_modules, series)
            return Snapshot(definitions, Pickled((Piece(data),), ()), state, len(data) + new_bytes, ())
        file = Writer(self.pieces, series)
        pickler = CallPickler(file, own_modules, self.is_strict)
        if start:
            pickler.resume(start)
        pickler.dump(tuple(call))
        definitions, new_bytes = self._definitions_of(pickler.roots, own_modules, series)
        state = self._state(definitions, pickler.own, own_modules, series)
        return Snapshot(definitions, file.pickled(), state, file.new_bytes + new_bytes, pickler.futures)

    def _definitions_of(self, roots: Sequence[Any], own_modules: Collection[str],
                        series: Series | None) -> tuple[Definitions, int]:
        if not series:
            return self._reuse_or_define(roots, own_modules, None)
        if known := series.definitions.get(key := tuple(map(id, roots))):
            return known, 0
        definitions, new_bytes = self._reuse_or_define(roots, own_modules, series)
        _remember(series.definitions, key, definitions._replace(roots=roots))
        return definitions, new_bytes

    def _reuse_or_define(self, roots: Sequence[Any], own_modules: Collection[str],
                         series: Series | None) -> tuple[Definitions, int]:
        if series and series.pinned:
            if self.is_strict:
                hazards.check_pinned(series.pinned)
            file, pickler = self._write(roots, own_modules, series, series.settings)
            return _definitions(file, pickler, roots), file.new_bytes
        contents = plain.contents([*roots, *self._initializer_parts])
        if contents is None:
            return self._define(roots, own_modules, series)
        contents.append(own_modules)
        key = len(roots), len(sys.modules), *map(id, contents)  # cloudpickle looks for imported submodules
        now = series.settings if series else settings()
        if (known := self._plain.get(key)) and known[1] == now:
            return known[0], 0
        definitions, new_bytes = self._define(roots, own_modules, series)
        _remember(self._plain, key, (definitions, now, contents))
        return definitions, new_bytes

    def pin(self, series: Series) -> None:
        """Later calls of the series get the present globals, even if their arguments bring further definitions."""
        main = vars(sys.modules["__main__"])
        known = {id(thing): thing for one in series.definitions.values() for thing in one.objects}
        names = {name for thing in known.values() if getattr(thing, "__globals__", None) is main
                 for name in uses_of(thing.__code__).variables if name in main}
        series.pinned = Pinned(dict(main), known, {name: fingerprint(main[name]) for name in names})

    def put(self, value: Any) -> Future[Any]:
        """Returns a finished future with a pickle of the value."""
        file = io.BytesIO()
        pickler = ValuePickler(file, self.is_strict)
        pickler.dump(value)
        future: Future[Any] = Future()
        future.pickled, future.definitions = _stored([file.getvalue(), *pickler.buffers]), pickler.roots
        future.set_result(value)
        return future

    def take_result(self, value: Any, definitions: Sequence[Any]) -> Pickled:
        """Pickles the value that a call with these definitions has returned, as its worker did."""
        return _stored(dump_result(value, {id(thing): place for place, thing in enumerate(definitions)}))

    def _state(self, definitions: Definitions, own: Sequence[Any], own_modules: Collection[str],
               series: Series | None) -> State:
        """own: the functions and classes of own modules that the call itself refers to."""
        if not (reach := definitions.reaches.get(key := (id(own_modules), *map(id, own)))):
            reach = self._reach([*definitions.objects, *definitions.own, *own], own_modules)
            _remember(definitions.reaches, key, reach)
        if series and (state := series.states.get(reach.key)):
            return state
        for place in reach.variables:
            hazards.check_module_variable(place)
        _, marks, zone_and_locale = self._environment()
        fields = (reach.modules, fingerprints(reach.variables), marks, tuple(sys.argv) if reach.has_argv else None,
                  zone_and_locale)
        if (state := self._last_state) is None or state != fields:
            state = self._last_state = State(*fields)
        if series:
            _remember(series.states, reach.key, state)
        return state

    def _reach(self, things: list[Any], own_modules: Collection[str]) -> Reach:
        """things: the functions and classes of a call."""
        # Closures are keyed by their code: a loop creates many, and they may hold much memory.
        kept = [own_modules, *(getattr(one, "__code__", one) if is_definition(one) else one for one in things)]
        key = tuple(map(id, kept))
        if not (known := self._mentioned.get(key)):
            known = mentioned(things, own_modules), kept
            _remember(self._mentioned, key, known)
        modules = frozenset(thing.__module__ for thing in things if is_in_modules(thing, own_modules))
        return Reach(modules, known[0].variables, known[0].has_argv, key, kept)

    def _environment(self) -> tuple[Any, dict[str, int], regional.Regional]:
        """Returns a copy of os.environ and its fields of a State, as the same objects while it does not change."""
        if (now := getattr(os.environ, "_data", os.environ)) != self._environ[0]:  # decoding is slow
            marks = {name: mark_of(value) for name, value in os.environ.copy().items() if name not in self._chosen}
            self._environ = dict(now), marks, regional.of_this_process(self._chosen)
        return self._environ

    def forget_variables(self) -> None:
        """The next call pickles all its global variables again."""
        self._large = {}

    def _define(self, roots: Sequence[Any], own_modules: Collection[str],
                series: Series | None) -> tuple[Definitions, int]:
        """Pickles the definitions. Also returns how many bytes of memory they add.

        A long loop of submit() pickles a large global table each time. If differences are accepted and that has cost
        REPEAT_SECONDS, large definitions are reused until forget_variables(), provided that only the contents of bulky
        objects can differ.
        """
        start, now = time.thread_time(), series.settings if series else settings()
        digest, bulky = self._outline(roots, own_modules, now) if self._large else (b"", [])
        if known := self._large.get(digest):
            return known.definitions, 0
        file, pickler = self._write(roots, own_modules, series, now)
        definitions = _definitions(file, pickler, roots)
        if sum(len(piece.data) for pieces in definitions.pickled for piece in pieces) - file.new_bytes >= LARGE_BYTES:
            self._repeat_seconds += time.thread_time() - start
            if self._repeat_seconds > REPEAT_SECONDS and self.is_strict:
                warn("each submit() reads the large global variables of its function again, which is slow. Use map(), "
                     "which reads them once, or pass them as arguments from put().")
            elif self._repeat_seconds > REPEAT_SECONDS:
                digest, bulky = (digest, bulky) if digest else self._outline(roots, own_modules, now)
                if bulky:
                    _remember(self._large, digest, Large(definitions, bulky))
                else:  # then an outline is slower than the pickle
                    self._repeat_seconds = 0
        return definitions, file.new_bytes

    def _write(self, roots: Sequence[Any], own_modules: Collection[str], series: Series | None,
               now: Settings) -> tuple[Writer, DefinitionPickler]:
        file, pinned = Writer(self.pieces, series), series.pinned if series else None
        pickler = DefinitionPickler(file, file.keep_inside, own_modules, self.is_strict)
        pickler.write(roots, self.initializer, now, pinned, file.end_first)
        views = self._views.find(pickler, lambda other: other.write(roots, self.initializer, now, pinned))
        has_nan = any(sharing.NAN in part.data for part in file.pickled().parts)
        if views or has_nan:
            del file, pickler  # else their pieces would count as those of another snapshot
            file, kind = Writer(self.pieces, series), sharing.NanPickler if has_nan else sharing.ViewPickler
            pickler = kind(file, file.keep_inside, own_modules, views)
            pickler.write(roots, self.initializer, now, pinned, file.end_first)
        return file, pickler

    def _outline(self, roots: Sequence[Any], own_modules: Collection[str], now: Settings) -> tuple[bytes, list[Any]]:
        file = io.BytesIO()
        pickler = OutlinePickler(file, own_modules)
        pickler.write(roots, self.initializer, now)
        return hashlib.sha256(file.getbuffer()).digest(), pickler.bulky


def _definitions(file: Writer, pickler: DefinitionPickler, roots: Sequence[Any]) -> Definitions:
    return Definitions(file.pickled(), list(pickler.found.values()), frozenset(pickler.imports), roots, pickler.own, {},
                       file.first)


def _stored(parts: Sequence[bytes | memoryview]) -> Pickled:
    """Copies a pickle and its buffers. Random keys spare the time for checksums."""
    data, *buffers = (Piece(frozen(part), uuid.uuid4().hex) for part in parts)
    return Pickled([data], buffers)


def _remember(known: dict[Any, Any], key: Any, value: Any) -> None:
    if len(known) >= SERIES_MAX:
        known.clear()
    known[key] = value


class Pieces:
    """Deduplicates the pieces that live snapshots hold."""

    def __init__(self) -> None:
        self._by_content: weakref.WeakValueDictionary[bytes, Piece] = weakref.WeakValueDictionary()
        self._by_place: weakref.WeakValueDictionary[tuple[int, int], Piece] = weakref.WeakValueDictionary()
        self._lock = threading.Lock()

    def of(self, data: bytes) -> tuple[Piece, bool]:
        """Returns the shared piece for data, and whether it is new."""
        new = Piece(data)
        with self._lock:
            piece = self._by_content.setdefault(data, new)
        return piece, piece is new

    def of_array(self, data: memoryview, place: tuple[int, int]) -> tuple[Piece, bool]:
        """Comparing with the last copy of the same memory is much faster than copying and hashing."""
        piece, is_new = self._by_place.get(place), False
        if not piece or not bytes(piece.data).startswith(data):
            piece, is_new = self.of(bytes(data))
            self._by_place[place] = piece
        return piece, is_new


class Writer:
    """The file object for a pickler. Stores each frame (about 64 KiB) as a piece."""

    def __init__(self, pieces: Pieces, series: Series | None) -> None:
        self._pieces, self._series = pieces, series
        self._parts: list[Piece] = []
        self._buffers: list[Piece] = []
        self.new_bytes = 0
        self.first = Pickled((), ())  # of several pickles

    def write(self, data: Any) -> None:
        self._parts.append(self._count(*self._pieces.of(bytes(data.raw() if hasattr(data, "raw") else data))))

    def keep_inside(self, buffer: pickle.PickleBuffer) -> bool:
        data = buffer.raw()
        if len(data) < LARGE_BYTES:
            return True
        owner, place = _owner_and_place(data)
        seen = self._series.arrays if self._series and self._series.is_steady and owner is not None else {}
        if place not in seen or seen[place][0]() is not owner:
            piece = self._count(*self._pieces.of_array(data, place))
            _remember(seen, place, (weakref.ref(self if owner is None else owner), piece))
        self._buffers.append(seen[place][1])
        return False

    def pickled(self) -> Pickled:
        return Pickled(self._parts, self._buffers)

    def end_first(self) -> None:
        self.first = Pickled(tuple(self._parts), tuple(self._buffers))

    def extend(self, other: Writer) -> None:
        self._parts += other._parts
        self._buffers += other._buffers

    def _count(self, piece: Piece, is_new: bool) -> Piece:
        self.new_bytes += len(piece.data) if is_new else 0
        return piece


def _owner_and_place(data: memoryview) -> tuple[Any, tuple[int, int]]:
    """Returns the NumPy array that owns the memory (None for other objects), and (address, length)."""
    array: Any = data.obj
    if not hasattr(array, "__array_interface__"):
        return None, (id(array), len(data))
    place = array.__array_interface__["data"][0], len(data)
    return sharing.owner_of(array), place  # some arrays are pickled as a transposed view
