# SPDX-License-Identifier: Apache-2.0
"""Notices when an installed module is overwritten after this process has imported it.

The worker ends a kept process when an installer has changed site-packages. It cannot know which files the calls import.
"""
from __future__ import annotations

import os
import site
import sys
import time

PAUSE_FACTOR = 100  # the checks take a hundredth of the time
PAUSE_MAX = 2.0  # seconds; a check may have been preempted


class Upgrades:
    def __init__(self) -> None:
        self._begun, self._next_check = time.time(), 0.0

    def is_outdated(self) -> bool:
        before = time.monotonic()
        if before < self._next_check:
            return False
        folders = tuple(site.getsitepackages())
        # getattr would make a lazy module load itself.
        files = [object.__getattribute__(module, "__dict__").get("__file__") for module in list(sys.modules.values())
                 if issubclass(type(module), type(sys))]
        if any(isinstance(file, str) and file.startswith(folders) and self._has_changed(file) for file in files):
            return True
        self._next_check = time.monotonic() + min(PAUSE_FACTOR * (time.monotonic() - before), PAUSE_MAX)
        return False

    def _has_changed(self, file: str) -> bool:
        try:
            return self._begun < os.stat(file).st_ctime <= time.time()  # a later time is from a wrong clock
        except OSError:  # in a zip file, for example
            return False
