# SPDX-License-Identifier: Apache-2.0
"""Reads the pickles of calls and results, on workers and in the client.

The pickles call these functions by name, to rebuild what pickling.py and definitions.py took apart.
"""
from __future__ import annotations

import contextvars
import copyreg
import functools
import importlib
import pickle
import sys
import threading
import types
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager, suppress
from typing import Any, BinaryIO, NamedTuple

OWN_NAMES = ("millrace.rebuild", "millrace_worker.rebuild")  # this module in the client, and on a worker (call.py)
COPIED = "__millrace_copied__"  # marks the globals of a stored argument or initializer, once those of __main__
INNER = ".<inner>"  # after a name: the function inside its decorators

pickled_modules: set[str] = set()  # those that this process's calls and results have named, for versions.py
after_call: Callable[[], None] | None = None  # on a worker that collects files
is_spawned = False  # on a worker that runs spawned calls


class CurrentCall(NamedTuple):
    """What a call knows of its own run."""

    id: str  # for Executor.call(), if the call was spawned; else that of a job with several calls
    attempt: int  # from 1
    traceparent: str | None = None  # from Executor.options()


Around = Callable[[CurrentCall], AbstractContextManager[Any]]

# These are set on a worker.
current: CurrentCall | None = None
around: Around | None = None
upstream: Callable[[], dict[str, Any]] = dict  # returns the values of the spawned calls among the arguments, by id
event_loop: Any = None  # an asyncio.Runner. It stays, because connections of async libraries belong to their loop


class Unpickler(pickle.Unpickler):
    """definitions: the functions and classes that the pickle refers to by index. load_value: does the work of
    value_of_future()."""

    def __init__(self, file: BinaryIO, definitions: Sequence[Any], buffers: Iterable[Any] = (),
                 load_value: Callable[[int, Sequence[Any]], Any] | None = None) -> None:
        super().__init__(file, buffers=buffers)
        self._replaced: dict[str, Any] = {"definition": definitions.__getitem__, "value_of_future": load_value}

    def find_class(self, module: str, name: str) -> Any:
        if module in OWN_NAMES:
            return self._replaced.get(name) or globals()[name]
        if name == "subimport" and module.startswith("cloudpickle"):  # a module as a value
            return _import
        pickled_modules.add(module)
        if module.startswith(("numpy.core", "numpy._core")):  # NumPy 2 has renamed it
            is_old = importlib.import_module("numpy").__version__.startswith("1.")
            module = ("numpy.core" if is_old else "numpy._core") + module.partition("core")[2]
            if name == "_frombuffer":
                return functools.partial(array, super().find_class(module, name))
        return super().find_class(module, name)

    def persistent_load(self, module: str) -> Any:
        """Returns the nan object of a module (sharing.py)."""
        try:
            return importlib.import_module(module).nan
        except ImportError:
            return float("nan")


def _import(module: str) -> types.ModuleType:
    pickled_modules.add(module)
    return importlib.import_module(module)


def numpy_version() -> str | None:
    """Returns None if this process has not imported NumPy."""
    return getattr(sys.modules.get("numpy"), "__version__", None)


def definition(place: int) -> Any:
    """Unpickler replaces this function by a look-up in its list."""
    raise pickle.UnpicklingError(f"definition {place} can only be read by millrace's own Unpickler")


def value_of_future(place: int, definitions: Sequence[Any]) -> Any:
    """Unpickler replaces this function too."""
    raise pickle.UnpicklingError(f"the value of future {place} can only be read on a worker")


def array(from_buffer: Callable[..., Any], buffer: Any, dtype: Any, shape: Any, order: str, axes: Any = None) -> Any:
    """Newer versions of NumPy pickle `axes` for a transposed array, which older ones do not accept."""
    if order == "K" and axes is not None:
        return from_buffer(buffer, dtype, shape, "C").transpose(axes)
    return from_buffer(buffer, dtype, shape, order)


def view(owner: Any, shape: Any, dtype: Any, offset: int, strides: Any, is_writable: bool) -> Any:
    flat = owner.ravel("K")
    if dtype.hasobject:  # NumPy does not show references as bytes
        from numpy.lib.stride_tricks import as_strided
        return as_strided(flat[offset // flat.itemsize:], shape, strides, writeable=is_writable)
    made = type(owner)(shape, dtype, flat.view("u1"), offset, strides)
    made.flags.writeable &= is_writable
    return made


# -- exceptions

def exception(kind: type[BaseException], arguments: tuple[Any, ...]) -> BaseException:
    """Bypasses the class's own constructor, whose arguments may differ from those that it passed to its base."""
    base: Any = kind
    while base.__module__ != "builtins":
        base = base.__base__
    try:
        error: BaseException = base.__new__(kind, *arguments)
    except TypeError:  # a class of an extension module, with a layout of its own
        return kind(*arguments)
    with suppress(TypeError):  # the original class did not call this constructor either
        base.__init__(error, *arguments)
    return error


def set_attributes(thing: object, attributes: dict[str, Any]) -> None:
    """Bypasses __setattr__ and properties, because the class may be frozen."""
    for name, value in attributes.items():
        if isinstance(getattr(type(thing), name, None), (types.MemberDescriptorType, types.GetSetDescriptorType)):
            object.__setattr__(thing, name, value)
        else:
            vars(thing)[name] = value


# -- definitions

def main_variables(file: str | None) -> dict[str, Any]:
    variables = vars(sys.modules["__main__"])
    if file:
        variables["__file__"] = file
    return variables


def in_main(name: str) -> Any:
    """Returns what the main file has under this qualified name, or None."""
    with suppress(AttributeError):
        found: Any = functools.reduce(getattr, name.removesuffix(INNER).split("."), sys.modules["__main__"])
        if name.endswith(INNER):
            return _undecorated(found, name.removesuffix(INNER))
        return found.__func__ if "." in name and isinstance(found, types.MethodType) else found  # a classmethod
    return None


def _undecorated(outer: Any, name: str) -> Any:
    layers, empty = [outer], types.CellType()
    for layer in layers:  # grows
        if isinstance(layer, types.FunctionType) and layer.__code__.co_qualname == name:
            return layer
        cells = [cell.cell_contents for cell in getattr(layer, "__closure__", None) or () if cell != empty]
        layers += [one for one in (*cells, *getattr(layer, "__dict__", {}).values())
                   if callable(one) and not isinstance(one, type) and id(one) not in map(id, layers)]
    return None


def name_in_main(thing: Any) -> str:
    """Returns "" if the definition is from another module, or if its name now means something else."""
    if getattr(thing, "__module__", None) != "__main__":
        return ""
    name: str = getattr(thing, "__qualname__", "") if callable(thing) else thing.__reduce__()  # a singleton
    if (found := in_main(name)) is None or found is thing:
        return name
    return name + INNER if in_main(name + INNER) is thing else ""


def empty_class(make: Callable[..., type], arguments: tuple[Any, ...], hooks: list[tuple[type, str]]) -> type:
    """Creates a class with its hooks, such as __init_subclass__, disabled. They have run in the client, and their
    effects are copied; here they would see a class without attributes."""
    hidden = [(owner, name, vars(owner)[name]) for owner, name in hooks if name in vars(owner)]
    for owner, name, _ in hidden:
        delattr(owner, name)
    try:
        return make(*arguments)
    finally:
        for owner, name, method in hidden:
            setattr(owner, name, method)


def fill_class(kind: Any, state: tuple[Any, ...]) -> None:
    _, fill, attributes, kind.__qualname__, members, (abstract_bases, reducer) = state
    fill(kind, attributes)
    for name, variables in members.items():  # of an enumeration
        vars(kind[name]).update(variables)
    for module, name in abstract_bases:
        with suppress(ImportError, AttributeError):  # then no code here can test for that ABC
            functools.reduce(getattr, name.split("."), importlib.import_module(module)).register(kind)
    if reducer:
        copyreg.pickle(kind, reducer)


def variable(module: str, name: str, kind: Any) -> Any:
    """Returns the module's object of this name, or a new instance if the module has none here."""
    with suppress(ImportError, AttributeError):
        if type(found := getattr(importlib.import_module(module), name)) is kind:
            return found
    return kind.__new__(kind)


def instance(kind: type) -> Any:
    return object.__new__(kind)


def cached(function: Callable[..., Any], parameters: dict[str, Any]) -> Any:
    return functools.lru_cache(**parameters)(function)


def register_all(dispatcher: Any, registry: dict[type, Callable[..., Any]]) -> None:
    for kind, function in registry.items():
        dispatcher.register(kind, function)
    functools.update_wrapper(dispatcher, registry[object])


def lock(is_reentrant: bool) -> Any:
    return threading.RLock() if is_reentrant else threading.Lock()


def call(function: Callable[..., Any], arguments: Iterable[Any]) -> Any:
    """The stored calls of the named maps of 0.3.0 refer to this function."""
    return function(*arguments)


def initialize(variables: dict[str, Any], initializer: Callable[[], Any]) -> Any:
    """Runs the initializer that a rerun has inherited. variables: the globals that are its object or its arguments."""
    main_variables(None).update(variables)
    return initializer()


def set_up(hook: Around, initializer: Callable[..., Any] | None, *initargs: Any) -> Any:
    """The initializer of an executor that has a hook."""
    global around
    around = hook
    return initializer(*initargs) if initializer else None


def awaited(value: Any) -> Any:
    """Runs a coroutine to its end, and returns any other value as it is."""
    global event_loop
    if not isinstance(value, types.CoroutineType):
        return value
    import asyncio  # slow to import
    event_loop = event_loop or asyncio.Runner()
    try:
        return event_loop.run(value, context=contextvars.copy_context())
    except BaseException as error:
        if not isinstance(error, Exception):  # as from a signal: cancels the tasks, so that they clean up
            closing, event_loop = event_loop, None
            closing.close()
        raise


def call_each(function: Callable[..., Any], chunk: Iterable[Iterable[Any]]) -> list[Any]:
    """Runs a chunk of Pool.map(). It is in this module so that a worker need not import the whole package."""
    if after_call:
        return [call_in_chunk(function, *arguments) for arguments in chunk]
    return [awaited(function(*arguments)) for arguments in chunk]


def call_in_chunk(function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    """Collects the call's files before the next call of its chunk or batch can overwrite them."""
    value = awaited(function(*args, **kwargs))
    if after_call:
        after_call()
    return value


# -- spawned calls

class Gathered(dict[str, Any]):
    """The values of several spawned calls, by id."""


def value_of_call(id: str) -> Any:
    return upstream()[id]


def gather() -> Gathered:
    """A job waits for a limited number of others, so more calls reach it through calls of this function."""
    return Gathered(upstream())


def temporary_file(content: bytes, position: int, suffix: str) -> Any:
    import tempfile
    file = tempfile.NamedTemporaryFile(suffix=suffix)  # noqa: SIM115 (it is the argument of a call)
    file.write(content)
    file.seek(position)
    return file
