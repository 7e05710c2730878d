# SPDX-License-Identifier: Apache-2.0
"""The steps of a build. run/build.c has the arguments."""

import errno
import os
import sys
from collections.abc import Callable
from pathlib import Path

from packer import Refusal
from packer.archive import write_archive

from . import editables, locks, own_code, projects, requirements
from .errors import BuildError, DiskFullError
from .indexes import Indexes
from .limits import Limits
from .uv import Uv

READERS: dict[str, Callable[[str, Uv], requirements.Request]] = {  # spec/build.c has the same formats
    "requirements": editables.read_requirements,
    "script": projects.read_script,
    "project": projects.read_project,
    "lock": locks.read_lock,
    "script-lock": locks.read_script_lock,
    "pylock": locks.read_pylock,
}


def main(list_format: str, list_file: str, archive: str, uv_program: str, *limit_texts: str) -> int:
    """Returns the exit status. The last line on stderr becomes the cause of the job's error."""
    limits = Limits(*map(int, limit_texts))
    uv = Uv(uv_program, Indexes(os.environ.pop("MILLRACE_INDEXES").split()), limits)
    prefix = Path("packages").absolute()
    try:
        request = READERS[list_format](requirements.decode(Path(list_file).read_bytes()), uv)
        uv.install(request, prefix)
        own_code.install(request.projects, prefix)
        _pack(prefix, Path(archive), limits)
    except (BuildError, Refusal, OSError) as error:
        sys.stderr.write(f"{error}\n")
        if isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT):
            return DiskFullError.status
        return error.status if isinstance(error, BuildError) else BuildError.status
    return 0


def _pack(prefix: Path, archive: Path, limits: Limits) -> None:
    limits.check_folder(prefix)
    # A wheel could pose as an editable install, whose files the packer would take from outside the prefix.
    for pattern in "*/direct_url.json", "*.egg-link":
        for path in prefix.glob(f"lib*/*/site-packages/{pattern}"):
            path.unlink()
    (prefix / "pyvenv.cfg").write_text("include-system-site-packages = false\n", encoding="utf-8")
    with archive.open("wb") as file:
        write_archive(prefix, file)
    limits.check_packed(archive.stat().st_size)
