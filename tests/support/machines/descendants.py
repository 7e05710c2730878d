# SPDX-License-Identifier: Apache-2.0
"""Finds processes by name, while others start and end."""

import contextlib

import psutil


def descendants_called(name, parent):
    found = []
    for process in parent.children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):
            if process.name() == name:
                found.append(process)
    return found
