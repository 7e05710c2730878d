# SPDX-License-Identifier: Apache-2.0
"""A file that cannot be decoded in full never gives a picture, whatever its layout and the version of libvips."""

import io
import itertools
import os
import struct
import subprocess
import sys

import numpy
import pytest
from PIL import Image
from suite import conda

from images import DRIVER, Refused, distance, draw, image, refusal, save  # noqa: F401 (fixtures)

SIDE = 160
PICTURE = draw(SIDE, SIDE, noise=50)
COMPRESSIONS = {"raw": 1, "group4": 4, "tiff_lzw": 5, "jpeg": 7, "tiff_adobe_deflate": 8, "packbits": 32773}
LAYOUTS = {"strip": {}, "strips": {"rows": 16}, "tiles": {"rows": 32, "is_tiled": True},
           "planes": {"rows": 16, "is_planar": True}, "bigtiff": {"rows": 16, "is_big": True}}
UNREADABLE = "bad-body: not an image that can be read: "


def encode(piece, compression):
    if compression == "jpeg":
        return save(piece, "JPEG", subsampling=0)
    file = save(piece, "TIFF", compression=compression, strip_size=1 << 30)
    tags = Image.open(io.BytesIO(file)).tag_v2
    return file[tags[273][0]:][:tags[279][0]]


def directory(tags, is_big):
    """The start of a file with these tags, which are lists of numbers."""
    word, kind, head = ("Q", 16, b"II+\0\x08\0\0\0") if is_big else ("I", 4, b"II*\0")
    size = struct.calcsize(word)
    head += struct.pack("<QQ" if is_big else "<IH", len(head) + size, len(tags))
    end, values = len(head) + len(tags) * (4 + 2 * size) + size, b""
    for tag, numbers in sorted(tags.items()):
        head += struct.pack(f"<HH2{word}", tag, kind, len(numbers), end + len(values) if numbers[1:] else numbers[0])
        values += struct.pack(f"<{len(numbers)}{word}", *numbers)
    return head + bytes(size) + values


def tiff(compression, rows=SIDE, is_tiled=False, is_planar=False, is_big=False, more=()):
    """A TIFF whose directory comes before its pixels, so that a part of it still opens."""
    picture = PICTURE.convert("1") if compression == "group4" else PICTURE
    bands, columns = len(picture.mode), rows if is_tiled else SIDE
    pieces = [encode(plane.crop((x, y, x + columns, y + rows)), compression)
              for plane in (picture.split() if is_planar else [picture])
              for y in range(0, SIDE, rows) for x in range(0, SIDE, columns)]
    sizes = list(map(len, pieces))
    colours = 1 if bands == 1 else 6 if compression == "jpeg" and not is_planar else 2
    tags = {256: [SIDE], 257: [SIDE], 258: [8 if bands > 1 else 1], 259: [COMPRESSIONS[compression]], 262: [colours],
            277: [bands], 284: [1 + is_planar], **dict(more)}
    tags |= {322: [rows], 323: [rows], 324: sizes, 325: sizes} if is_tiled else {273: sizes, 278: [rows], 279: sizes}
    tags[324 if is_tiled else 273] = list(itertools.accumulate([len(directory(tags, is_big)), *sizes[:-1]]))
    return directory(tags, is_big) + b"".join(pieces)


def check_cuts(image, file, ops):
    """A cut may pass only if it removes no pixel."""
    whole = image(file, ops)
    for length in len(file) // 8, len(file) // 2, len(file) - 40, len(file) - 1:
        try:
            assert distance(image(file[:length], ops), whole) == 0, (length, len(file))
        except Refused as error:
            assert str(error).startswith(UNREADABLE)


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("compression", COMPRESSIONS)
def test_a_cut_tiff_is_refused(image, compression, layout):
    check_cuts(image, tiff(compression, **LAYOUTS[layout]), "convert:png")


@pytest.mark.parametrize("ops", ["convert:png", "rotate:90"])
@pytest.mark.parametrize("format, options", [
    ("JPEG", {}), ("JPEG", {"progressive": True}), ("PNG", {}), ("WEBP", {}), ("WEBP", {"lossless": True}), ("GIF", {}),
    ("TIFF", {}), ("TIFF", {"compression": "tiff_lzw"})], ids=str)
def test_a_cut_file_of_each_format_is_refused(image, format, options, ops):
    check_cuts(image, save(PICTURE, format, **options), ops)


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_tiff_whose_end_is_overwritten_is_refused(refusal, layout):
    assert refusal(tiff("tiff_lzw", **LAYOUTS[layout])[:-20000] + bytes(20000)).startswith(UNREADABLE)


def test_a_cut_tiff_of_floats_is_refused(image):
    check_cuts(image, save(Image.fromarray(numpy.asarray(PICTURE, "f4")[:, :, 0] / 255), "TIFF"), "convert:png")


def test_unknown_and_invalid_tags_are_no_damage(image):
    assert distance(image(tiff("raw", more={274: [0], 296: [9], 65000: [1]})), PICTURE) == 0


def test_a_fax_with_a_bad_line_is_converted_unless_it_is_cut(image):
    file = bytearray(tiff("group4", rows=16))
    for start in range(400, 1600, 300):
        file[start:start + 4] = b"\x02\x00\x80\x02"  # no valid code words
    assert distance(image(file), image(tiff("group4"))) > 0
    check_cuts(image, file, "convert:png")


def test_a_large_strip_is_decoded(image):
    """By default, newer libvips gives libtiff only 50 MiB."""
    noise = Image.fromarray(numpy.random.default_rng(1).integers(0, 256, (7500, 7500), "u1"))
    file = save(noise, "TIFF", compression="packbits", strip_size=1 << 30)
    assert distance(image(file, "crop:9x9+0+0"), noise.crop((0, 0, 9, 9))) == 0


@pytest.mark.part("systems")
@pytest.mark.skipif(not conda.is_available(), reason="needs micromamba")
def test_damage_and_samples_with_the_newest_libvips(tmp_path):
    libraries = conda.install("libvips") / "lib"
    driver = tmp_path / "image_driver"
    driver.write_text(f'#!/bin/sh\nLD_LIBRARY_PATH="{libraries}" exec "{DRIVER}"\n')
    driver.chmod(0o755)
    assert (libraries / "libvips.so.42").exists()
    files = __file__, __file__.replace("_damage.py", "_samples.py")
    subprocess.run([sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--basetemp={tmp_path}/t", *files,
                    "-k", "not newest"], env={**os.environ, "MILLRACE_BUILD": str(tmp_path)}, check=True)
