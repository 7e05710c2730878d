# SPDX-License-Identifier: Apache-2.0
"""The ways in which a build fails. run/build.c knows their exit statuses."""

import os


class BuildError(Exception):
    """Another attempt would fail too. The message is one line, and becomes the cause of the job's error."""

    status = 1


class UnreachableError(BuildError):
    """An index did not answer, so another attempt may succeed."""

    status = os.EX_TEMPFAIL


class DiskFullError(BuildError):
    """The worker frees space for another attempt."""

    status = os.EX_CANTCREAT
