# SPDX-License-Identifier: Apache-2.0
"""An Executor's program is a tar with a copy of cloudpickle, which is not ours to commit. So a recording has zeros in
place of those files, and loading fills them in from the installed cloudpickle. With the recorded versions of Python and
cloudpickle, that gives the stored bytes again."""

import importlib.util
import marshal
import tarfile
from collections.abc import Callable
from pathlib import Path

import cloudpickle  # type: ignore

UNCHECKED_PYC = importlib.util.MAGIC_NUMBER + (1).to_bytes(4, "little") + bytes(8)  # PEP 552


def _overwrite(blobs: str, content: Callable[[tarfile.TarInfo], bytes]) -> None:
    for path in Path(blobs).rglob("*"):
        if path.is_file() and b"cloudpickle/__init__.py\0" in path.read_bytes():
            with tarfile.open(path) as tar, path.open("r+b") as file:
                for member in [member for member in tar if member.name.startswith("cloudpickle/")]:
                    file.seek(member.offset_data)
                    file.write(content(member)[:member.size])


def _installed(member: tarfile.TarInfo) -> bytes:
    name = Path(member.name).name.partition(".")[0] + ".py"
    path = Path(cloudpickle.__file__).with_name(name)
    source = path.read_bytes() if path.exists() else b""
    if member.name.endswith(".py"):
        return source
    return UNCHECKED_PYC + marshal.dumps(compile(source, f"cloudpickle/{name}", "exec", dont_inherit=True), 2)


def remove(blobs: str) -> None:
    _overwrite(blobs, lambda member: bytes(member.size))


def restore(blobs: str) -> None:
    _overwrite(blobs, _installed)
