# SPDX-License-Identifier: Apache-2.0
"""current_call(): what a function knows of its own run."""
from __future__ import annotations

import sys
from contextvars import ContextVar

from .rebuild import CurrentCall

inline_call: ContextVar[CurrentCall | None] = ContextVar("inline_call", default=None)


def current_call() -> CurrentCall | None:
    """Returns the id, attempt and traceparent of the call that is running, or None outside a call."""
    return inline_call.get() or getattr(sys.modules.get("millrace_worker.rebuild"), "current", None)
