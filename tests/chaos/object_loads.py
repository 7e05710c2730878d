# SPDX-License-Identifier: Apache-2.0
"""The loads of a run with --buckets: jobs whose inputs and outputs are objects. loads.py explains what a load is."""

import hashlib
import io
import json
import shutil
import subprocess
import tempfile
import time

import numpy
from PIL import Image

from cli import PROGRAM
from client import SENDERS
from loads import run_client, sha512

SEVERAL_PARTS_BYTES = 20 << 20
NONCE_BYTES = 16
UPLOAD_WAIT_SECONDS = 3


def put(user, data, suffix=""):
    """Returns the address of a new input object."""
    return user.testbed.buckets.put(f"in/{user.name()} é+%{suffix}", data, user.client.is_over)


def submit_to_object(user, kind, is_right, body=b"", **params):
    """Submits a job whose output is a new object. is_right gets the object's bytes."""
    key = f"out/{user.name()} é+%"
    job = user.submit(kind, body, is_right, output_object=user.testbed.buckets.address(key), **params)
    if job:
        job.output = key
    return job


def object_hashes(user):
    """One hash goes to an object, and the other to pullCompleted."""
    data = user.rng.randbytes(user.rng.choice((1, 1000, 300_000)))
    address = put(user, data)
    submit_to_object(user, "hash", hashlib.sha512(data).digest().__eq__, input=address, iterations=1)
    user.submit("hash", b"", sha512(data), input=address, iterations=1)


def object_image(user):
    color, file = tuple(user.rng.randrange(256) for _ in range(3)), io.BytesIO()
    Image.new("RGB", (30, 20), color).save(file, "PNG")

    def is_right(result):
        turned = Image.open(io.BytesIO(result))
        return turned.size == (20, 30) and turned.getpixel((5, 5)) == color

    submit_to_object(user, "image", is_right, input=put(user, file.getvalue(), ".png"), ops="rotate:90")


def object_product(user, side=8, **params):
    a, b = numpy.random.default_rng(user.rng.getrandbits(32)).integers(-9, 10, (2, side, side)).astype(float)
    operands = {}
    for name, matrix in ("A", a), ("B", b):
        file = io.BytesIO()
        numpy.save(file, matrix)
        operands[name] = {"object": put(user, file.getvalue(), ".npy")}
    submit_to_object(user, "matrix", lambda result: numpy.array_equal(numpy.load(io.BytesIO(result)), a @ b),
                     json.dumps(operands), path="/matrix_multiplication", **params)


def object_tiles(user):
    object_product(user, 60, tile_m=20, tile_n=20)


def object_command(user, size=100):
    text = user.name().encode() * (size // 36)
    digest = hashlib.sha256(text.upper()).digest()
    submit_to_object(user, "command", lambda result: hashlib.sha256(result).digest() == digest, input=put(user, text),
                     command="upper")


def object_in_parts(user):
    object_command(user, SEVERAL_PARTS_BYTES)


def object_of_attempt(user):
    """Each attempt writes other bytes, so the object's ETag shows which attempt wrote it."""
    text = user.name().encode()
    script = f"cat; sleep {user.rng.choice((0, 0, 0.3))}; head -c {NONCE_BYTES} /dev/urandom"
    submit_to_object(user, "run", lambda result: result[:-NONCE_BYTES] == text, input=put(user, text),
                     arg=["sh", "-c", script])


def object_cancelled(user):
    """Cancels a job as soon as its upload has begun. Garage itself drops an upload once a later one of the same key is
    completed, so only such a job shows whether the fleet aborts broken uploads."""
    size, requests = 1 << 20, user.testbed.buckets.server.relay.requests
    seen, end = len(requests), time.monotonic() + UPLOAD_WAIT_SECONDS
    job = submit_to_object(user, "run", bytes(size).__eq__, ends=("completed", "cancelled"),
                           arg=["sh", "-c", f"head -c {size} /dev/zero"])
    if not job:
        return
    while time.monotonic() < end and not any(request.path.endswith(job.output) for request in requests[seen:]):
        time.sleep(0.01)
    user.cancel(job)


def object_changed(user):
    """The input is replaced after the submit. The job reads the old version or fails."""
    buckets, key, text = user.testbed.buckets, f"in/{user.name()}", user.name().encode()
    user.submit("command", b"", text.upper().__eq__, ("completed", "failed: object-changed"), command="upper",
                input=buckets.put(key, text, user.client.is_over))
    buckets.put(key, user.name().encode(), user.client.is_over)


def object_map(user):
    """`millrace map` writes an output object for each input object, whatever faults occur."""
    buckets, name, state = user.testbed.buckets, user.name(), tempfile.mkdtemp(dir=user.testbed.folder)
    texts = {f"{name}/{number}.txt": user.name().encode() for number in range(12)}
    for key, text in texts.items():
        buckets.put(f"in/{key}", text, user.client.is_over)
    argv = [PROGRAM, "map", "--resume", "--command", "upper", buckets.address(f"in/{name}/"),
            buckets.address(f"out/{name}/")]
    status = 1
    while status and not user.client.is_over():
        status = run_client(user, argv, subprocess.DEVNULL, subprocess.DEVNULL, MILLRACE_API_KEY=SENDERS[0],
                            XDG_STATE_HOME=state)
    wrong = [key for key, text in texts.items() if buckets.get(f"out/{key}", user.client.is_over) != text.upper()]
    if status or wrong:
        user.ledger.unexpected.append(f"map ended with status {status}; these objects are not right: {wrong}")
    shutil.rmtree(state)


OBJECT_LOADS = (  # function, relative frequency
    (object_hashes, 10), (object_image, 3), (object_product, 3), (object_tiles, 1), (object_command, 4),
    (object_in_parts, 0.3), (object_of_attempt, 15), (object_cancelled, 3), (object_changed, 2), (object_map, 0.5))
