# SPDX-License-Identifier: Apache-2.0
"""Stores results as a worker would, so that a test of reading them needs no worker."""

import json
import os
import time
import uuid

import numpy
import pytest

FENCE = 7
NPY, JSON, OCTETS = "application/x-npy", "application/json", "application/octet-stream"
HEADER = 128


def npy(array):
    literal = f"{{'descr': '{array.dtype.str}', 'fortran_order': False, 'shape': {array.shape}, }}"
    return b"\x93NUMPY\x01\x00v\x00" + literal.encode().ljust(HEADER - 11) + b"\n" + array.tobytes()


class Results:
    """Completed jobs that nobody ran."""

    def __init__(self, fleet):
        self.fleet = fleet
        self._store = fleet.servers.store()

    def path(self, name):
        return os.path.join(self.fleet.blob_dir, name[34:36], name)

    def seal(self, name, content, size=None):
        """size: with zeros behind the content, as a hole."""
        with open(self.path(name), "wb") as file:
            file.write(content)
            file.truncate(size or len(content))
        with open(self.path(name) + ".sum", "w", encoding="ascii") as file:
            json.dump({"size": size or len(content), "head": 0, "xxh3": "0" * 32}, file)

    def _record(self, job, size, **more):
        now = int(time.time() * 1000)
        self._store.hset(f"job:{job}", mapping={
            "state": "completed", "kind": "matrix", "created": now, "started": now, "finished": now, "max": 3,
            "fence": FENCE, "attempt": 1, "type": NPY, "bytes": size, **more})
        return job

    def inline(self, array):
        job = new_id()
        self._store.set(f"out:{job}", npy(array))
        return self._record(job, HEADER + array.nbytes)

    def single(self, array, **more):
        job = new_id()
        self.seal(f"{job}-{FENCE}", npy(array))
        return self._record(job, HEADER + array.nbytes, blob=f"{job}-{FENCE}", **more)

    def zeros(self, rows, cols):
        """A large product that takes no room on the disk."""
        job = new_id()
        size = HEADER + rows * cols * 8
        self.seal(f"{job}-{FENCE}", npy(numpy.zeros((1, 1)))[:HEADER].replace(b"(1, 1), }" + b" " * 16,
                  f"({rows}, {cols}), }}".encode().ljust(25)), size)
        return self._record(job, size, blob=f"{job}-{FENCE}")

    def group(self, array, tile_rows, tile_cols):
        job = new_id()
        tiles = [array[i:i + tile_rows, j:j + tile_cols]
                 for i in range(0, array.shape[0], tile_rows) for j in range(0, array.shape[1], tile_cols)]
        for number, tile in enumerate(tiles):
            self.seal(f"{job}-{number}-{100 + number}", npy(numpy.ascontiguousarray(tile)))
            self._store.hset(f"sealed:{job}", number, 100 + number)
        layout = {"rows": array.shape[0], "cols": array.shape[1], "tile_rows": tile_rows, "tile_cols": tile_cols,
                  "dtype": array.dtype.str[1:]}
        return self._record(job, HEADER + array.nbytes, ties=1, total=len(tiles), done=len(tiles),
                            layout=json.dumps(layout))

    def member(self, parent, number):
        return self._record(new_id(), 136, ties=1, parent=parent, member=number, blob=f"{parent}-{number}-1")

    def get(self, job, query="", accept=NPY, method="GET", **more):
        headers = {"Accept": accept, **more.pop("headers", {})}
        return self.fleet.call(method, f"/jobs/{job}/result{query}", headers=headers, **more)


def new_id():
    digits = f"{int(time.time() * 1000):012x}7{uuid.uuid4().hex[:3]}8{uuid.uuid4().hex[:15]}"
    return str(uuid.UUID(digits))


@pytest.fixture(scope="module")
def results(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    return Results(fleet)
