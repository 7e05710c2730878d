# SPDX-License-Identifier: Apache-2.0
"""The clients of the four systems behind one interface, each used as its manual advises. script.py imports this."""

import concurrent.futures
import functools
import os
import tempfile
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import numpy

PROCESSES = 2
Function = Callable[..., Any]


class Backend:
    """The interface, as a concurrent.futures.Executor provides it."""

    executor: Any

    def submit(self, function: Function, *arguments: Any) -> Any:
        return self.executor.submit(function, *arguments)

    def gather(self, futures: list[Any]) -> list[Any]:
        return [future.result() for future in futures]

    def map(self, function: Function, *columns: Iterable[Any]) -> list[Any]:
        return list(self.executor.map(function, *columns))

    def put(self, array: numpy.ndarray) -> Any:
        """Returns what stands for the array as an argument of many calls."""
        return self.executor.put(array)

    def then(self, function: Function, futures: list[Any]) -> list[Any]:
        """Submits a call on the result of each future."""
        return [self.submit(function, future) for future in futures]

    def as_completed(self, futures: list[Any]) -> Iterator[Any]:
        return concurrent.futures.as_completed(futures)


class Millrace(Backend):
    def __init__(self) -> None:
        import millrace
        self.executor = millrace.Executor()


class MappedFile:
    """Is unpickled as the array in the file, mapped into memory."""

    def __init__(self, array: numpy.ndarray) -> None:
        self._file = tempfile.NamedTemporaryFile(dir="/dev/shm")
        numpy.save(self._file, array)
        self._file.flush()

    def __reduce__(self) -> tuple[Any, ...]:
        return numpy.load, (self._file.name, "r")


class Pool(Backend):
    def __init__(self) -> None:
        self.executor = concurrent.futures.ProcessPoolExecutor(PROCESSES)

    def put(self, array: numpy.ndarray) -> Any:
        return MappedFile(array)

    def then(self, function: Function, futures: list[Any]) -> list[Any]:
        return [self.submit(function, future.result()) for future in futures]


class Ray(Backend):
    def __init__(self) -> None:
        import ray
        ray.init(address="local", num_cpus=PROCESSES, include_dashboard=False, _node_ip_address="127.0.0.1")
        self._ray, self._remote = ray, functools.cache(ray.remote)

    def submit(self, function: Function, *arguments: Any) -> Any:
        return self._remote(function).remote(*arguments)

    def gather(self, futures: list[Any]) -> list[Any]:
        return self._ray.get(futures)

    def map(self, function: Function, *columns: Iterable[Any]) -> list[Any]:
        return self.gather([self.submit(function, *arguments) for arguments in zip(*columns)])

    def put(self, array: numpy.ndarray) -> Any:
        return self._ray.put(array)

    def as_completed(self, futures: list[Any]) -> Iterator[Any]:
        while futures:
            ended, futures = self._ray.wait(futures)
            yield from ended


class Dask(Backend):
    """pure=False makes Dask run every call, also one that it has seen before."""

    def __init__(self) -> None:
        import distributed
        self._client, self._as_completed = distributed.Client(os.environ["SCHEDULER"]), distributed.as_completed
        self._client.wait_for_workers(PROCESSES)

    def submit(self, function: Function, *arguments: Any) -> Any:
        return self._client.submit(function, *arguments, pure=False)

    def gather(self, futures: list[Any]) -> list[Any]:
        return self._client.gather(futures)

    def map(self, function: Function, *columns: Iterable[Any]) -> list[Any]:
        return self.gather(self._client.map(function, *columns, pure=False))

    def put(self, array: numpy.ndarray) -> Any:
        return self._client.scatter(array, broadcast=True, hash=False)

    def as_completed(self, futures: list[Any]) -> Iterator[Any]:
        return self._as_completed(futures)


BACKENDS = {"millrace": Millrace, "pool": Pool, "ray": Ray, "dask": Dask}
