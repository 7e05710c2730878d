# SPDX-License-Identifier: Apache-2.0
"""Sends large operands to a gateway, and finds the blobs that they leave."""

import io
import json
import os
import socket

import numpy

from harness import eventually


def files(fleet):
    """All that lies in the directory, finished or not."""
    return sorted(os.path.join(folder, name) for folder, _, names in os.walk(fleet.blob_dir) for name in names)


def has_only_spare_copies(fleet):
    store = fleet.servers.store()
    names = [store.hget("work:spares", job) for job in store.zrangebyscore("work:spares:sizes", "-inf", -1)]
    return all(os.path.basename(path).removesuffix(".sum") in names for path in files(fleet))


def blobs(fleet):
    return [path for path in files(fleet) if "/tmp/" not in path[len(fleet.blob_dir):] and not path.endswith(".sum")]


def operands(m, k, n, dtype=float):
    generator = numpy.random.default_rng(m * k + n)
    make = generator.standard_normal if numpy.issubdtype(dtype, numpy.floating) else \
        lambda shape: generator.integers(-1000, 1000, shape)
    return make((m, k)).astype(dtype), make((k, n)).astype(dtype)


def npy(matrix, **more):
    file = io.BytesIO()
    numpy.save(file, matrix, **more)
    return file.getvalue()


def text(a, b):
    return json.dumps({"A": a.tolist(), "B": b.tolist()})


def multiply(fleet, status=202, **more):
    answer = fleet.call("POST", "/matrix_multiplication", **more)
    assert answer.status_code == status, f"{answer.status_code} {answer.text}"
    return answer.json()


def nothing_of_it(fleet):
    eventually(lambda: files(fleet) == [], what="nothing left in the directory")
    assert fleet.stats()["jobs"]["accepted"] == 0


def send_head(gateway, length):
    connection = socket.create_connection(("127.0.0.1", int(gateway.url.rsplit(":", 1)[1])))
    connection.settimeout(20)
    connection.sendall(b"POST /matrix_multiplication HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                       b"Content-Length: %d\r\n\r\n" % length)
    return connection
