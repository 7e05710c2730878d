# SPDX-License-Identifier: Apache-2.0
"""Each way to run calls on the fleet, behind the methods submit() and map() that the cases of script.py use."""
import functools
import operator

import millrace
from millrace.futures import Future


class Map(millrace.Executor):
    def submit(self, function, *args):
        """Returns a finished future."""
        future = Future()
        try:
            future.set_result(self.call(function, args) if args else self.call(operator.call, [function]))
        except BaseException as error:
            is_from_generator = isinstance(error.__cause__, StopIteration)  # no iterator can raise that
            future.set_exception(error.__cause__ if is_from_generator else error)
        return future

    def call(self, function, args):
        (value,) = self.map(function, *([one] for one in args))
        return value


class Named(Map):
    def map(self, function, *iterables):
        return super().map(function, *iterables, name="table", chunksize=25, detach=True)


class Attach(Named):
    def map(self, function, *iterables):
        return reader().attach(super().map(function, *iterables).group.id)


class Rerun(Attach):
    def map(self, function, *iterables):
        return super().map(object, *iterables).rerun(function)  # object() takes no arguments


class Pool(Map):
    def __init__(self, **options):
        self.pool = millrace.Pool(**options)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.pool.terminate()

    def map(self, function, *iterables):
        return self.pool.starmap(function, zip(*iterables))


reader = functools.cache(millrace.Executor)  # it has none of the sender's options
WAYS = {"submit": millrace.Executor, "map": Map, "named": Named, "attach": Attach, "rerun": Rerun, "Pool": Pool}
