# SPDX-License-Identifier: Apache-2.0
"""Packs a virtual environment into the archive that jobs name with packages=ID (docs/guide/packages.md).

The Python client, the C client and the fleet's builder all use this one packer. It runs under the Python of the virtual
environment, 3.9 or later, from the zip file that bundle.py writes. So it imports only the standard library and itself.

    command.py      the commands `inspect` and `pack`
    contents.py     which files go into the archive
    entry.py        an entry of the archive; which entries are links
    layers.py       the virtual environments below that of `uv run --with`
    notices.py      warns of what stays on this machine
    distribution.py the metadata of an installed distribution
    editable.py     the modules and import hooks of editable installs
    omitted.py      the files of editable installs that stay out of the archive
    ignore.py       matches .gitignore rules, also for the Python client
    encoding.py     decodes text files, likewise
    hidden.py       the hidden files that are sent and collected, likewise
    fleet_secrets.py recognises tokens and the secrets of a data folder, likewise
    glibc.py        the oldest glibc that the binaries run with
    fleet.py        chooses the fleet's environment, and refuses what cannot run there
    archive.py      writes the archive
    bytecode.py     compiles the sources
    cache.py        remembers the archive of each virtual environment
"""
from __future__ import annotations

import os
from contextlib import suppress

CACHE_FILES_MAX = 1000  # in a folder, as in cli/cache.c


class Refusal(Exception):
    """The packages cannot be sent. The message is for the user: it gives the cause and the remedy."""


BUILD_INSTEAD = ("let the fleet build the packages: give it a requirements.txt instead of the virtual environment "
                 "(`pip list --format=freeze` prints one)")


def cache_folder(name: str) -> str:
    """Returns a folder for what the clients remember. It need not exist."""
    home = os.environ.get("XDG_CACHE_HOME", "")
    return os.path.join(home if os.path.isabs(home) else os.path.expanduser("~/.cache"), "millrace", name)


def make_private_folder(path: str) -> None:
    """Like os.makedirs(path, 0o700), which would leave the modes of new parents to the umask."""
    if not os.path.isdir(path):
        if (parent := os.path.dirname(path)) not in ("", path):
            make_private_folder(parent)
        with suppress(FileExistsError):
            os.mkdir(path, 0o700)


def write_cache(path: str | os.PathLike[str], text: str) -> None:
    """Replaces a file of a cache folder with a private one. Errors are ignored."""
    draft = f"{path}.{os.urandom(8).hex()}"
    try:
        make_private_folder(os.path.dirname(path))
        with open(draft, "x", encoding="utf-8", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
            file.write(text)
        os.replace(draft, path)
    except OSError:
        with suppress(OSError):
            os.unlink(draft)


def trim_cache(name: str) -> None:
    """Removes the oldest files of that folder if it has too many."""
    with suppress(OSError), os.scandir(cache_folder(name)) as entries:
        files = sorted((entry.stat().st_mtime, entry.path) for entry in entries if entry.is_file())
        for _, path in files[:-CACHE_FILES_MAX]:
            os.unlink(path)
