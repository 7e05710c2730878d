# SPDX-License-Identifier: Apache-2.0
"""Gets what does not travel in a program to its jobs: uploads archives of data, and finds the objects of addresses."""
from __future__ import annotations

import logging
import sys
import threading
from collections.abc import Iterable, Mapping
from contextlib import closing
from typing import TYPE_CHECKING, Any

from ..errors import Refused, add_note
from ..progress import Progress
from . import split
from .data_archive import DataArchive
from .files import SCHEME, object_clash

if TYPE_CHECKING:
    from ..client import Client

VALUES_MAX = 13  # archives and objects: a job's 16 blobs, without its program, packages and input
ANNOUNCED_BYTES = 1 << 30  # less is announced only on a terminal
SIZE_REFUSALS = 413, 507


class Data:
    """What belongs to one program besides its tar. program.archive() sets the last two.

    objects    addresses, by their names in the working directory
    files      all that could be data, for messages
    archives   those files that are
    """

    def __init__(self, limits: split.Limits | None = None, objects: Mapping[str, str] | None = None) -> None:
        self.limits, self.objects = limits or split.Limits(), objects or {}
        self.files: list[split.File] = []
        self.archives: list[DataArchive] = []

    def aliases(self) -> dict[str, str]:
        return {alias: file.name for one in self.archives for file in one.files for alias in file.aliases}

    def names(self) -> list[str]:
        return [*self.objects, *self.aliases(), *(file.name for one in self.archives for file in one.files)]

    def explain(self, refused: Refused) -> None:
        if refused.status in SIZE_REFUSALS and self.files:
            add_note(refused, split.advice(self.files))


class DataSender:
    """Thread-safe. document: of GET /environments."""

    def __init__(self, client: Client, document: Mapping[str, Any], has_progress: bool) -> None:
        self._client, self._has_progress = client, has_progress
        self.limits = split.Limits(document["program_max"], document["data_max"])
        self._stored: set[str] = set()
        self._lock = threading.Lock()

    def find_objects(self, addresses: Iterable[str]) -> dict[str, str]:
        """Returns the objects, and those below the prefixes, by their names. Raises ValueError or MillraceError."""
        found: dict[str, str] = {}
        for address in addresses:
            above = address.removesuffix("/").rpartition("/")[0] + "/"
            for one in self._objects_of(address):
                if found.setdefault(name := one.removeprefix(above), one) != one:
                    raise object_clash(name, found[name], one)
            _check_count(len(found), VALUES_MAX)
        return found

    def send(self, data: Data) -> list[str]:
        """Uploads the archives that the fleet lacks, and returns the values of the parameter `data`."""
        _check_count(len(data.objects), VALUES_MAX - len(data.archives))
        with self._lock:
            if missing := [one for one in data.archives if not self._is_stored(one.id)]:
                _announce(data)
            try:
                for archive in missing:
                    self._upload(archive)
            except Refused as refused:
                data.explain(refused)
                raise
            return [*(str(one.id) for one in data.archives), *map("=".join, sorted(data.objects.items()))]

    def forget(self) -> None:
        """Call when the fleet may have lost data: it will be sent again."""
        with self._lock:
            self._stored.clear()

    def _is_stored(self, digest: str | None) -> bool:
        if digest and digest not in self._stored and self._client.has(f"/data/{digest}"):
            self._stored.add(digest)
        return digest in self._stored

    def _upload(self, archive: DataArchive) -> None:
        if not archive.id:
            with closing(Progress(self._has_progress, "reading", "data")) as archive.progress:
                if self._is_stored(archive.compute_id()):
                    return
        with closing(Progress(self._has_progress, "uploading", "data")) as archive.progress:
            stored = self._client.call("PUT", "/data", archive).json()["id"]
        if stored != archive.id:  # a write through mmap may keep the stamp
            archive.forget_id()
            raise ValueError("the data of files= changed after its checksum was computed; try again")
        self._stored.add(stored)

    def _objects_of(self, address: str) -> list[str]:
        bucket, _, key = address.removeprefix(SCHEME).partition("/")
        may_be_object = bool(key) and not key.endswith("/")
        keys = self._keys_below(address.removesuffix("/") + "/", is_guess=may_be_object)
        if not keys and not may_be_object:
            raise ValueError(f"there is no object below {address}")
        return [f"{SCHEME}{bucket}/{one}" for one in keys or [key]]

    def _keys_below(self, prefix: str, *, is_guess: bool) -> list[str]:
        """Stops when there are too many. is_guess: the address may be an object's, which needs no right to list."""
        sizes: dict[str, int] = {}
        after = None
        while True:
            try:
                page = self._client.call("GET", "/objects", prefix=prefix, after=after).json()
            except Refused:
                if is_guess and not after:
                    return []
                raise
            sizes |= {one["key"]: one["size"] for one in page["objects"]}
            keys = [key for key, size in sizes.items() if size or not _marks_folder(key, sizes)]
            if len(keys) > VALUES_MAX or not (after := page.get("next")):
                return keys


def _marks_folder(key: str, others: Iterable[str]) -> bool:
    """For an empty object; cli/markers.h describes the forms."""
    return key.endswith(("/", "_$folder$")) or any(other.startswith(key + "/") for other in others)


def _check_count(objects: int, room: int) -> None:
    if objects > room:
        raise ValueError(f"files= has more than the {room} objects that a job can take; name fewer, or download them "
                         "and name their folder")


def _announce(data: Data) -> None:
    """The user may have named the wrong folder, and can still press Ctrl-C."""
    if sum(file.stamp.size for file in data.files) >= ANNOUNCED_BYTES or getattr(sys.stderr, "isatty", bool)():
        logging.getLogger("millrace").warning("millrace is sending %s", split.describe(data.files))
