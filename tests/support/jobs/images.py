# SPDX-License-Identifier: Apache-2.0
"""Makes images with Pillow, and runs the kind image on them through image_driver."""

import functools
import io
import os
import select
import struct
import subprocess
import zlib

import numpy
import pytest
from PIL import Image, ImageCms

from harness import BUILD

DRIVER = os.path.join(BUILD, "image_driver")
MEMORY_MAX = 1 << 30
ROOM_MAX = 64 << 20
FORMATS = {"JPEG": "image/jpeg", "PNG": "image/png", "WEBP": "image/webp", "TIFF": "image/tiff"}


class Refused(Exception):
    pass


@functools.cache
def driver():
    """It ends with this process, when its standard input does."""
    return subprocess.Popen([DRIVER], stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def run(tmp_path, body, ops=None, memory_max=MEMORY_MAX, room_max=ROOM_MAX, jailed=True, **params):
    """The result's bytes; raises Refused with the sentence. run.words: what the driver said about it. run.cpu: the
    seconds it took."""
    (tmp_path / "in").write_bytes(body)
    if ops is not None:
        params["ops"] = ops
    words = ["jailed" if jailed else "free", tmp_path / "in", tmp_path / "out", memory_max, room_max,
             *(f"{name}={value}" for name, value in params.items())]
    driver().stdin.write("\t".join(map(str, words)).encode() + b"\n")
    driver().stdin.flush()
    assert select.select([driver().stdout], [], [], 60)[0], "no answer within a minute"
    status, cpu, length = driver().stdout.readline().split()
    said = driver().stdout.read(int(length)).decode()
    run.cpu = float(cpu)
    if status == b"1":
        raise Refused(said.strip())
    assert status == b"0", (status, said)
    run.words = said.split()
    return (tmp_path / "out").read_bytes()


@pytest.fixture
def image(tmp_path):
    """image(body, ops, ...) -> a loaded Pillow image."""
    def call(body, ops=None, **params):
        out = Image.open(io.BytesIO(run(tmp_path, body, ops, **params)))
        assert run.words[1] == FORMATS[out.format]
        out.load()
        return out
    return call


@pytest.fixture
def refusal(tmp_path):
    def call(body, ops=None, **params):
        with pytest.raises(Refused) as caught:
            run(tmp_path, body, ops, **params)
        return str(caught.value)
    return call


def draw(width=96, height=64, mode="RGB", noise=0):
    """Smooth, and different in every corner."""
    y, x = numpy.indices((height, width), numpy.uint32, sparse=True)
    bands = [x * 255 // max(1, width - 1), y * 255 // max(1, height - 1), (x + y) * 255 // max(1, width + height - 2),
             255 - x * 200 // max(1, width - 1)]
    count = {"L": 1, "RGB": 3, "RGBA": 4}[mode]
    pixels = numpy.dstack([numpy.broadcast_to(band.astype(numpy.uint8), (height, width)) for band in bands[:count]])
    if noise:
        noisy = pixels + numpy.random.default_rng(1).integers(-noise, noise, pixels.shape)
        pixels = noisy.clip(0, 255).astype(numpy.uint8)
    return Image.fromarray(pixels[:, :, 0] if count == 1 else pixels, mode)


def save(picture, format, **options):
    out = io.BytesIO()
    picture.save(out, format, **options)
    return out.getvalue()


def array(picture):
    return numpy.asarray(picture).astype(numpy.int64)


def distance(a, b):
    assert a.size == b.size and a.mode == b.mode, (a.size, b.size, a.mode, b.mode)
    return numpy.abs(array(a) - array(b)).mean()


def jpeg_with(*segments):
    """A JPEG with further segments (code, bytes) behind JFIF's."""
    file = save(draw(), "JPEG")
    added = b"".join(bytes((0xff, code)) + struct.pack(">H", len(content) + 2) + content for code, content in segments)
    return file[:20] + added + file[20:]


def chunk(name, data):
    return struct.pack(">I", len(data)) + name + data + struct.pack(">I", zlib.crc32(name + data))


def png_bomb(width, height):
    packed = zlib.compressobj(9)
    rows = packed.compress(bytes(1 << 20)) + packed.flush()
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)) + \
        chunk(b"IDAT", rows) + chunk(b"IEND", b"")


SRGB = ImageCms.createProfile("sRGB")


def swapped():
    """Returns a profile with the primaries of sRGB, but red and blue exchanged."""
    profile = ImageCms.ImageCmsProfile(SRGB).tobytes()
    return profile.replace(b"rXYZ", b"?", 1).replace(b"bXYZ", b"rXYZ", 1).replace(b"?", b"bXYZ", 1)
