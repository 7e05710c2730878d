# SPDX-License-Identifier: Apache-2.0
"""The Python client of Millrace: docs/guide/python.md."""
from .client import Client
from .errors import GatewayAway, JobCancelled, JobFailed, MillraceError, Refused, WrongPython
from .executor import Executor
from .group import Group
from .job import Job

__version__ = "0.3.0"
__all__ = ["Client", "Executor", "GatewayAway", "Group", "Job", "JobCancelled", "JobFailed", "MillraceError", "Refused",
           "WrongPython"]
