# SPDX-License-Identifier: Apache-2.0
"""Where the programs, the servers and the Python client are.

    in a checkout           in an installation
    launcher/fleet          PREFIX/share/millrace/fleet
    clients/python          PREFIX/share/millrace/python
    common/settings.def     PREFIX/share/millrace/settings.def
    build/release           PREFIX/bin

All paths follow from that of this file, so a prefix can be moved. `millrace` passes its own folder to the interpreter
as `-X millrace=FOLDER`: unlike a variable, that is not inherited.
"""

import os
import sys

_PARENT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
_CALLER = str(sys._xoptions.get("millrace", ""))

IS_INSTALLED = os.path.exists(os.path.join(_PARENT, "settings.def"))
IS_RUN_SCRIPT = not IS_INSTALLED and not _CALLER
COMMAND = "./run" if IS_RUN_SCRIPT else "millrace"  # for messages

if IS_INSTALLED:
    ROOT = os.path.dirname(os.path.dirname(_PARENT))  # the prefix
    PROGRAMS = _CALLER or os.path.join(ROOT, "bin")
    PYTHON_CLIENT = os.path.join(_PARENT, "python")
    SETTINGS_TABLE = os.path.join(_PARENT, "settings.def")
else:
    ROOT = os.path.dirname(_PARENT)  # the checkout
    PROGRAMS = _CALLER or os.path.abspath(os.environ.get("MILLRACE_BUILD", os.path.join(ROOT, "build", "release")))
    PYTHON_CLIENT = os.path.join(ROOT, "clients", "python")
    SETTINGS_TABLE = os.path.join(ROOT, "common", "settings.def")

# Not below ~/.local: that can be the prefix of an interpreter, which jobs may read.
DEFAULT_DATA = os.path.join(ROOT, ".millrace") if IS_RUN_SCRIPT else os.path.expanduser("~/.millrace/fleet")

# Searched before the system's folders. A checkout that was built in a conda environment runs with its interpreter.
_PREFIXES = [ROOT] if IS_INSTALLED else [sys.prefix] if os.path.isdir(os.path.join(sys.prefix, "conda-meta")) else []
SERVER_FOLDERS = [os.path.join(prefix, name) for prefix in _PREFIXES for name in ("lib/rabbitmq/sbin", "bin")]

# As the user's shell has it, before `activate`.
IS_ON_PATH = os.path.realpath(PROGRAMS) in [os.path.realpath(folder) for folder in os.get_exec_path()]


def activate() -> None:
    """Puts the prefix on PATH, so that its python3, openssl and uv are found without `conda activate`."""
    if IS_INSTALLED and not IS_ON_PATH:
        os.environ["PATH"] = os.pathsep.join([PROGRAMS, *os.get_exec_path()])


def program(name: str) -> str:
    """The path of one of Millrace's programs. Raises OSError, with a sentence for the user, if it cannot be run."""
    path = os.path.join(PROGRAMS, name)
    try:
        os.stat(path)
    except FileNotFoundError:
        remedy = "install Millrace again" if IS_INSTALLED else "build it first (./run does)"
        raise OSError(f"{path} is missing: {remedy}") from None
    except OSError as error:
        raise OSError(f"{path} cannot be run: {error.strerror}; check the folders above it") from None
    if not os.access(path, os.X_OK):
        raise OSError(f"{path} cannot be run: check its mode, and that its file system is not mounted noexec")
    return path
