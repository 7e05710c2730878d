# SPDX-License-Identifier: Apache-2.0
"""What the formats in TOML share: values of the right type, and the checks of Python and platform."""

import platform
import re
import sys
from typing import Any

from . import requirements
from .errors import BuildError
from .requirements import quote
from .uv import Uv


def load(text: str, title: str) -> dict[str, Any]:
    if sys.version_info < (3, 11):
        raise BuildError(f"reading {title} needs Python 3.11, and this environment has {platform.python_version()}: "
                         "send the output of `uv export --no-emit-workspace` as a requirements.txt")
    import tomllib

    try:
        return tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        raise BuildError(f"{title} is not valid TOML: {error}") from None


def table(parent: dict[str, Any], *names: str) -> dict[str, Any]:
    """Returns the table at that path, or an empty one."""
    for name in names:
        value = parent.get(name, {})
        if not isinstance(value, dict):
            raise BuildError(f"{name} must be a table")
        parent = value
    return parent


def list_of(item_type: type, parent: dict[str, Any], name: str) -> list[Any]:
    value = parent.get(name, [])
    if not isinstance(value, list) or not all(isinstance(item, item_type) for item in value):
        raise BuildError(f"{name} must be a list of {'strings' if item_type is str else 'tables'}")
    return value


def check_python(specifiers: object, title: str, uv: Uv) -> None:
    text = " ".join(str(specifiers).split())
    if not text:
        return
    if not re.fullmatch(requirements.SPECIFIERS, text):
        raise BuildError(f"requires-python of {title} is {quote(text)}: write a version specifier, such as >=3.11")
    if not uv.is_true(" and ".join(f"python_full_version {operator} '{version}'"
                                   for operator, version in re.findall(requirements.SPECIFIER, text))):
        raise BuildError(f"{title} requires Python {text}, and this environment has {platform.python_version()}: "
                         "change requires-python, or choose another environment (--env)")


def check_platform(markers: list[str], title: str, uv: Uv) -> None:
    """A lock for other platforms would otherwise install nothing, without an error."""
    either = " or ".join(f"({marker})" for marker in markers)
    if markers and not (re.fullmatch(requirements.MARKER, either, re.ASCII) and uv.is_true(either)):
        raise BuildError(f"{title} is only for {quote(either)}: add Linux on {platform.machine()} to `environments` "
                         "in [tool.uv], and run `uv lock`")
