# SPDX-License-Identifier: Apache-2.0
"""The Python client of Millrace. docs/guide/python.md is the manual.

HTTP client
    client, job, group      Client, Job and Group
    many, matmul            batches of jobs; matrix products
    gateways, connections   retries and failover; the connection pool of one gateway
    patience                how long a request is retried; timeouts; the notice of an outage
    silence, probe          detects that a request is silent; asks the gateway why
    body, download          request bodies; resumable downloads
    settings, parameters, durations, encoding, errors

Executor, in the client
    executor, futures       the interface
    pool, joblib, dask      multiprocessing's Pool and a joblib backend on top of it; Dask's tasks that stay local
    dispatcher, threads     moves calls through the fleet
    backlog, pace           the unsent calls; how many share a job
    slots, progress         the fleet's slot count; the progress bar
    snapshots               pickles a call at submit, with plain, definitions, sharing and mentions
    sources                 selects the user's modules; program, files and ignore pack them into a tar
    delivery                submits jobs, with packing (their input), arrays and environment
    requirements, packages  reads packages=; sends a virtual environment with packer/, or has the fleet build one
    variables               checks variables=
    ends, results           follows the ends of the jobs; reads their results, with unpacking
    hazards, lookups        warn when a call would behave differently on the fleet

Named maps, which outlive their client
    named, named_ends       the interface; follows the ends of the jobs
    named_results           reads the outcomes of a job's calls, and the arguments of failed ones
    named_sending           pickles and submits all calls
    named_calling           runs a job on the worker
    portable                definitions for a program that did not send them; used on both sides

Executor, on the worker (this package, without packer/, is sent with each program)
    call, serving           the entry point; gets jobs and returns their results
    calling, main_module    runs the calls of a job; keeps __main__ and its variables
    watching, raised        records the calls' file accesses; reports the calls that raised to the worker
    pickling, rebuild, state    used on both sides. Pickles refer to the functions of rebuild by name

A *definition* is a function or class that a worker cannot import, so it is pickled by value. An *own module* is one of
the user's, as opposed to an installed one; it is sent as a file.
"""
from .client import Client
from .errors import GatewayAway, JobCancelled, JobFailed, MillraceError, Refused, ResultInBucket, WrongPython
from .executor import Executor
from .group import Group
from .job import Job
from .named import NamedMap
from .named_ends import MapIncomplete
from .named_results import CallResult
from .pool import Pool

__version__ = "0.4.0"
__all__ = ["CallResult", "Client", "Executor", "GatewayAway", "Group", "Job", "JobCancelled", "JobFailed",
           "MapIncomplete", "MillraceError", "NamedMap", "Pool", "Refused", "ResultInBucket", "WrongPython"]
