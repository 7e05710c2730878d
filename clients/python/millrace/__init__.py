# SPDX-License-Identifier: Apache-2.0
"""The Python client of Millrace. docs/guide/python.md is the manual, and README.md describes the modules."""
from ._version import __version__  # noqa: F401 (users read it)
from .client import Client
from .current import current_call
from .errors import (DiffersFromLocal, GatewayAway, JobCancelled, JobFailed, MillraceError, Refused, ResultInBucket,
                     UnknownCall, WrongPython)
from .executor import Executor
from .group import Group
from .job import Job
from .named import NamedMap
from .named_ends import MapIncomplete
from .named_results import CallResult
from .pool import Pool
from .progress import report_progress
from .rebuild import CurrentCall
from .spawn_options import SpawnOptions
from .spawned import SpawnedCall

__all__ = ["CallResult", "Client", "CurrentCall", "DiffersFromLocal", "Executor", "GatewayAway", "Group", "Job",
           "JobCancelled", "JobFailed", "MapIncomplete", "MillraceError", "NamedMap", "Pool", "Refused",
           "ResultInBucket", "SpawnOptions", "SpawnedCall", "UnknownCall", "WrongPython", "current_call",
           "report_progress"]
