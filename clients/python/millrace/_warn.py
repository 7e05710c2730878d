# SPDX-License-Identifier: Apache-2.0
"""Gives the package's warnings."""
from __future__ import annotations

import os
import sys
import warnings
from typing import Any

PACKAGE = os.path.dirname(__file__) + os.sep

_shown: dict[Any, Any] = {}  # the registry of the warnings that have no line


def warn(text: str) -> None:
    """Attributes the warning to the user's code, so that Python shows it once per calling line."""
    level, frame = 1, sys._getframe()
    while frame.f_back and (frame.f_code.co_filename.startswith(PACKAGE)
                            or frame.f_globals.get("__name__", "").startswith(("cloudpickle", "joblib"))):
        level, frame = level + 1, frame.f_back
    if frame.f_globals.get("__name__") in ("threading", "concurrent.futures._base"):  # no line of the user's is running
        warnings.warn_explicit(text, RuntimeWarning, "<millrace>", 0, "millrace", _shown)
    else:
        warnings.warn(text, RuntimeWarning, stacklevel=level)
