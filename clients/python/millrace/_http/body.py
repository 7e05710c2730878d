# SPDX-License-Identifier: Apache-2.0
"""Request bodies: bytes, files, JSON or a multipart form. Each can be replayed for a retry."""
from __future__ import annotations

import io
import json
import os
import secrets
from collections.abc import Callable, Iterator, Mapping
from typing import Any, BinaryIO, NamedTuple, Union

BLOCK_BYTES = 1024 * 1024

File = Union[bytes, bytearray, memoryview, "os.PathLike[str]", BinaryIO]


class Piece(NamedTuple):
    length: int
    blocks: Callable[[], Iterator[memoryview]]  # each call starts at the beginning


class Body:
    """A sequence of pieces. Files are streamed, not loaded into memory."""

    def __init__(self, content_type: str, *pieces: File) -> None:
        self.content_type = content_type
        self._pieces = [_piece(piece) for piece in pieces]
        self.length = sum(piece.length for piece in self._pieces)

    def blocks(self) -> Iterator[memoryview]:
        for piece in self._pieces:
            yield from piece.blocks()


Data = Union[File, Mapping[str, Any], Body]


def body_of(data: Data) -> Body:
    """A mapping is sent as a form if each of its values is a file, else as JSON."""
    if isinstance(data, Body):
        return data
    if isinstance(data, Mapping):
        return _form(data) if data and all(map(_is_file, data.values())) else json_body(data)
    if not _is_file(data):
        hint = "; pathlib.Path(name) is a file, text.encode() the text itself" if isinstance(data, str) else ""
        if isinstance(data, str) and data.startswith("s3://"):
            hint = f"; for an object, give input_object={data!r}"
        raise TypeError(f"an input is bytes, a Path, a file in binary mode or a dict, not {type(data).__name__}{hint}")
    is_json = isinstance(data, os.PathLike) and os.fspath(data).lower().endswith(".json")
    return Body("application/json" if is_json else "application/octet-stream", data)


def json_body(value: Any) -> Body:
    return Body("application/json", json.dumps(value).encode())


def _form(files: Mapping[str, File]) -> Body:
    boundary = secrets.token_hex(16)
    pieces: list[File] = []
    for name, file in files.items():
        quoted = name.replace('"', "%22").replace("\r", "%0D").replace("\n", "%0A")
        head = f'--{boundary}\r\nContent-Disposition: form-data; name="{quoted}"; filename="{quoted}"\r\n\r\n'
        pieces += [head.encode(), file, b"\r\n"]
    return Body(f"multipart/form-data; boundary={boundary}", *pieces, f"--{boundary}--\r\n".encode())


def _is_file(data: Any) -> bool:
    return isinstance(data, (bytes, bytearray, memoryview, os.PathLike)) or (
        hasattr(data, "read") and not isinstance(data, io.TextIOBase))


def _piece(file: File) -> Piece:
    if isinstance(file, (bytes, bytearray, memoryview)):
        return _piece_of_bytes(memoryview(file).cast("B"))
    if isinstance(file, os.PathLike):
        if not os.path.isfile(file):  # a pipe, or missing
            with open(file, "rb") as pipe:
                return _piece(pipe)
        path, size = file, os.stat(file).st_size
        return Piece(size, lambda: _blocks_of_path(path, size))
    if not file.seekable():  # buffer it, because a retry must read it again
        return _piece_of_bytes(memoryview(file.read()))
    opened, length = file, file.seek(0, os.SEEK_END)
    return Piece(length, lambda: _blocks_of_file(opened, length))


def _piece_of_bytes(data: memoryview) -> Piece:
    return Piece(len(data), lambda: (data[at:at + BLOCK_BYTES] for at in range(0, len(data), BLOCK_BYTES)))


def _blocks_of_path(path: os.PathLike[str], length: int) -> Iterator[memoryview]:
    with open(path, "rb") as file:
        yield from _blocks_of_file(file, length)


def _blocks_of_file(file: BinaryIO, length: int) -> Iterator[memoryview]:
    file.seek(0)  # a file that was just written is positioned at its end
    while length:
        block = file.read(min(length, BLOCK_BYTES))
        if not block:
            raise ValueError(f"{getattr(file, 'name', 'the file')} became shorter while it was sent")
        length -= len(block)
        yield memoryview(block)
