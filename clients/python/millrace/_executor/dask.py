# SPDX-License-Identifier: Apache-2.0
"""Keeps in the client those tasks of Dask that need its files or its memory.

Given an Executor, Dask assumes that all tasks run on one machine. Its default shuffle appends to a temporary folder,
and store() and to_csv() write to where the client points. On a worker these tasks would succeed and their output would
be lost. Dask passes all results through the client anyway, so it has the inputs of such a task at hand.
"""
from __future__ import annotations

import pickle
import types
from contextlib import suppress
from typing import Any

from .._warn import warn
from ..futures import Future

SHUFFLE = ("Dask shuffles through a local folder, so the shuffle and the steps that Dask has fused with it run in this "
           "process. To run them on the fleet, use dask.config.set({'dataframe.shuffle.method': 'tasks'}), or "
           "dask.config.set(shuffle='tasks') with Dask 2022.")
HASH = ("This version of Dask groups a bag by hash(), which differs between workers for strings. So the keys, and the "
        "steps that Dask has fused with them, are computed in this process. Use foldby() or a newer Dask.")
STORAGE = ("Workers do not share this process's files and memory, so the tasks of Dask that use them run here, with "
           "the steps that Dask has fused with them. To run those steps on the fleet, call persist() between them and "
           "the reading or writing.")
# The warning for each package whose objects refer to local files. Zarr reads a missing file as zeros.
PACKAGES = {"partd": SHUFFLE, "zarr": STORAGE, "h5py": STORAGE}
# The same for functions and classes, by their package and name.
NAMES = {("dask", "maybe_buffered_partd"): SHUFFLE, ("builtins", "hash"): HASH, ("numpy", "save"): STORAGE}
NAMES |= {("dask", name): STORAGE for name in (
    "store_chunk", "load_store_chunk", "load_chunk", "_to_textfiles_chunk", "_write_avro_part", "_write_csv",
    "write_json_partition", "_pd_to_hdf", "_to_sql_chunk", "ToParquetFunctionWrapper", "write_partition",
    "write_metadata")}
BULK_DATA = "builtins", "numpy", "pandas"  # a task's inputs from these packages are not searched
NAMED = type, types.FunctionType, types.MethodType, types.BuiltinFunctionType


def is_batch(function: object) -> bool:
    """Whether this is the function through which Dask submits its tasks."""
    return isinstance(function, types.FunctionType) and function.__module__ == "dask.local"


def needs_client(batch: list[tuple[Any, ...]]) -> bool:
    """Warns if so. batch: the arguments of dask.local.execute_task() for each task."""
    search = Search()
    for _, packed, _, loads, *_ in batch:
        task, inputs = loads(packed)
        with suppress(Exception):  # the Executor reports what cannot be pickled
            search.dump([task, *(one for one in inputs.values() if _package(type(one)) not in BULK_DATA)])
    if search.warning:
        warn(search.warning)
    return bool(search.warning)


def run_here(function: Any, batch: list[tuple[Any, ...]]) -> Future[Any]:
    """Returns a finished future."""
    future: Future[Any] = Future()
    try:
        future.set_result(function(batch))
    except Exception as error:
        future.set_exception(error)
    return future


class Search(pickle.Pickler):
    """Visits the objects of a task by pickling it, because Dask's classes for tasks differ between its versions."""

    def __init__(self) -> None:
        super().__init__(types.SimpleNamespace(write=lambda data: None), 5, buffer_callback=lambda buffer: False)
        self.warning: str | None = None

    def reducer_override(self, thing: Any) -> Any:
        if thing is int:
            return NotImplemented
        named = thing if isinstance(thing, NAMED) or type(thing).__name__ == "_ArrayFunctionDispatcher" else type(thing)
        package = _package(named)
        self.warning = self.warning or PACKAGES.get(package) or NAMES.get((package, getattr(named, "__name__", "")))
        # A placeholder ends the descent. Plain pickle would refuse a lambda or a local class.
        return (int, ()) if self.warning or named is thing else NotImplemented


def _package(named: object) -> str:
    return str(getattr(named, "__module__", "")).partition(".")[0]
