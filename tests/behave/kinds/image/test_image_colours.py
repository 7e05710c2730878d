# SPDX-License-Identifier: Apache-2.0
"""A result shows the same colours as its input, whatever the sample type, ICC profile, gamma or bit depth."""

import io
import struct
import zlib

import numpy
import pytest
from PIL import Image, ImageCms

from images import (FORMATS, SRGB, array, chunk, distance, draw, image, refusal, save,  # noqa: F401 (two are fixtures)
                    swapped)

RAMP = numpy.arange(256).reshape(16, 16)
SHORT, LONG = 3, 4
UNSIGNED, SIGNED, FLOAT = 1, 2, 3  # SampleFormat


def tiff(samples, bits=None, format=UNSIGNED, photometric=1, extra=None):
    """Returns a TIFF file of one strip, with samples of any type."""
    height, width, count = (*samples.shape, 1)[:3]
    pixels = samples.tobytes()
    entries = [(256, SHORT, width), (257, SHORT, height), (258, SHORT, bits or samples.itemsize * 8), (259, SHORT, 1),
               (262, SHORT, photometric), (273, LONG, 8), (277, SHORT, count), (278, SHORT, height),
               (279, LONG, len(pixels))]
    if extra:
        entries.append((338, SHORT, extra))
    entries.append((339, SHORT, format))
    directory = b"".join(struct.pack("<HHII", tag, type, 1, value) for tag, type, value in entries)
    if count > 1:  # libtiff wants the bits of each sample
        at = 8 + len(pixels) + 2 + len(directory) + 4
        directory = directory.replace(struct.pack("<HHII", 258, SHORT, 1, bits or samples.itemsize * 8),
                                      struct.pack("<HHII", 258, SHORT, count, at))
    tail = struct.pack("<H", bits or samples.itemsize * 8) * count if count > 1 else b""
    head = b"II*\0" + struct.pack("<I", 8 + len(pixels)) + pixels
    return head + struct.pack("<H", len(entries)) + directory + bytes(4) + tail


def as_displayed(picture):
    """Returns the picture in sRGB as a viewer displays it, using its profile or its gamma."""
    profile, gamma = picture.info.get("icc_profile"), picture.info.get("gamma")
    if gamma and not profile and abs(gamma - 0.45455) > 0.01:
        light = (array(picture.convert("RGB")) / 255) ** (1 / gamma)
        values = numpy.where(light < 0.0031308, 12.92 * light, 1.055 * light ** (1 / 2.4) - 0.055)
        return Image.fromarray((values * 255).astype("u1"))
    if not profile:
        return picture.convert("RGB")
    return ImageCms.profileToProfile(picture, ImageCms.ImageCmsProfile(io.BytesIO(profile)), SRGB, outputMode="RGB")


def levels(picture):
    """Returns the gray values, scaled to 8 bits."""
    values = array(picture)
    return values // 257 if picture.mode.startswith("I") else values


# ---- sample types -----------------------------------------------------------

@pytest.mark.parametrize("samples, format", [
    ((RAMP / 255).astype("<f4"), FLOAT), (RAMP.astype("<f4"), FLOAT),
    ((RAMP * 0x1010101).astype("<u4"), UNSIGNED), ((RAMP * 257).astype("<u4"), UNSIGNED),
    ((RAMP * 257).astype("<i4"), SIGNED),
    (RAMP.astype("<i2"), SIGNED), (RAMP.astype("<u4"), UNSIGNED)],
    ids=["float", "float to 255", "32 bits", "16 in 32 bits", "16 in signed 32", "8 in signed 16", "8 in 32"])
def test_samples_of_any_type_are_scaled_to_the_output_range(image, samples, format):
    assert numpy.abs(levels(image(tiff(samples, format=format), "convert:png")) - RAMP).max() <= 1


@pytest.mark.parametrize("ops", ["convert:webp", "convert:jpeg", "gray", "sharpen:0.1", "rotate:1,crop:1x1+9+9"])
def test_float_samples_work_with_any_operation(image, ops):
    samples = numpy.full((16, 16), 0.5, "<f4")
    out = image(tiff(samples, format=FLOAT), ops)
    assert abs(levels(out if out.mode.startswith("I") else out.convert("L"))[0, 0] - 127) <= 2


def test_float_samples_with_white_as_zero_are_inverted(image):
    for ops in ("convert:png", "flip:h,flip:h"):
        out = image(tiff((1 - RAMP / 255).astype("<f4"), format=FLOAT, photometric=0), ops)
        assert numpy.abs(levels(out) - RAMP).max() <= 1


def test_float_rgb_samples_keep_their_colours(image):
    colours = numpy.stack([RAMP, RAMP[::-1], 0 * RAMP + 128], axis=2)
    out = image(tiff((colours / 255).astype("<f4"), format=FLOAT, photometric=2), "convert:png")
    assert numpy.abs(array(out) - colours).max() <= 1


def test_samples_brighter_than_white_are_clipped(image):
    samples = (RAMP / 255).astype("<f4")
    samples[0, 0] = 3.5
    out = levels(image(tiff(samples, format=FLOAT), "convert:png"))
    assert out[0, 0] == 255 and numpy.abs(out - RAMP).ravel()[1:].max() <= 1


@pytest.mark.parametrize("type, format", [("<f4", FLOAT), ("<i4", SIGNED), ("<u4", UNSIGNED), ("<i2", SIGNED)])
def test_a_tiff_keeps_the_type_of_its_samples(image, type, format):
    samples = (RAMP * 100 - (0 if type == "<u4" else 900)).astype(type)
    out = image(tiff(samples, format=format), "flip:h,crop:8x8+0+0")
    assert (numpy.asarray(out).astype(type) == samples[:, ::-1][:8, :8]).all()


@pytest.mark.parametrize("samples, bits, format, words", [
    (RAMP.astype("<f4") * 16, 32, FLOAT, "float samples from 0 to 4080"),
    ((RAMP - 99).astype("<i2"), 16, SIGNED, "short samples from -99 to 156"),
    ((RAMP / 255).astype("<f2"), 16, FLOAT, "floating-point samples of 16 bits"),
    ((RAMP / 255).astype("<f8"), 64, FLOAT, "floating-point samples of 64 bits"),
    (RAMP.astype("<u2"), 12, UNSIGNED, "samples of 12 bits")], ids=["float", "signed", "half", "double", "12"])
def test_an_ambiguous_range_or_unsupported_sample_type_is_named_in_the_error(refusal, samples, bits, format, words):
    error = refusal(tiff(samples, bits, format), "convert:png")
    assert error.startswith("bad-body: ") and words in error


@pytest.mark.parametrize("type", ["u1", "<u2"])
def test_premultiplied_alpha_is_converted(image, type):
    white = numpy.iinfo(type).max
    samples = numpy.full((16, 16, 4), (white // 2, 0, white // 4, white // 2)).astype(type)
    out = image(tiff(samples, photometric=2, extra=1), "flip:h")
    assert out.format == "TIFF" and out.tag_v2[258] == (numpy.dtype(type).itemsize * 8,) * 4
    out = image(tiff(samples, photometric=2, extra=1), "convert:png")
    assert numpy.abs(numpy.subtract(out.getpixel((3, 3)), (255, 0, 127, 127))).max() <= 1


@pytest.mark.not_core(but=["PNG-PNG"])
@pytest.mark.parametrize("source", ["PNG", "TIFF"])
@pytest.mark.parametrize("target", ["PNG", "TIFF"])
def test_a_1_bit_image_stays_1_bit_unless_an_operation_produces_gray(image, source, target):
    before = draw(97, 51).convert("1")
    want = before.transpose(Image.ROTATE_270).transpose(Image.FLIP_TOP_BOTTOM).crop((5, 9, 36, 90))
    out = image(save(before, source), f"rotate:90,flip:v,gray,crop:31x81+5+9,convert:{target.lower()}")
    assert out.mode == "1" and (array(out) == array(want)).all()
    assert image(save(before, source), f"scale:0.5,convert:{target.lower()}").mode == "L"


# ---- profiles ---------------------------------------------------------------

def cmyk_profile():
    """Returns a CMYK profile with a table of 16 pale colours, all within the sRGB gamut."""
    def lab(light, a, b):
        return bytes([round(light * 2.55), a + 128, b + 128])

    inks = [(95, 0, 0), (85, 0, 50), (60, 40, 0), (60, 35, 35),
            (65, -15, -25), (60, -30, 20), (45, 10, -25), (40, 0, 0)]
    table = b"".join(lab(*ink) + lab(12, 0, 0) for ink in inks)  # black varies fastest, then yellow
    ramp = bytes(range(256))
    same = struct.pack(">9i", 65536, 0, 0, 0, 65536, 0, 0, 0, 65536)
    lut = b"mft1\0\0\0\0\4\3\2\0" + same + 4 * ramp + table + 3 * ramp
    white = struct.pack(">3I", 63190, 65536, 54061)
    values = {b"desc": b"desc\0\0\0\0\0\0\0\5test" + bytes(79), b"cprt": b"text\0\0\0\0none\0",
              b"wtpt": b"XYZ \0\0\0\0" + white, b"A2B0": lut}
    tags, data, start = b"", b"", 128 + 4 + 12 * len(values)
    for name, value in values.items():
        tags += name + struct.pack(">II", start + len(data), len(value))
        data += value + bytes(-len(value) % 4)
    head = struct.pack(">I4sI", start + len(data), b"", 0x02100000) + b"prtrCMYKLab "
    head += struct.pack(">6H", 2020, 1, 1, 0, 0, 0) + b"acsp"
    return head + bytes(28) + white + bytes(48) + struct.pack(">I", len(values)) + tags + data


@pytest.mark.not_core
@pytest.mark.parametrize("format", ["TIFF", "JPEG"])
def test_cmyk_is_converted_to_rgb_with_the_embedded_profile(image, format):
    before = Image.new("CMYK", (64, 64), (0, 0, 0, 0))
    for x, inks in enumerate([(0, 255, 255, 0), (255, 0, 0, 0), (0, 0, 255, 0)]):
        before.paste(inks, (16 * x, 0, 16 * x + 16, 64))
    profile = cmyk_profile()
    want = ImageCms.profileToProfile(before, ImageCms.ImageCmsProfile(io.BytesIO(profile)), SRGB, outputMode="RGB")
    for ops in ("flip:h,flip:h,convert:png", "gray,convert:png"):
        out = image(save(before, format, icc_profile=profile), ops)
        assert "icc_profile" not in out.info
        want = want if out.mode == "RGB" else image(save(want, "PNG"), "gray")
        for x in range(8, 64, 16):
            assert numpy.abs(numpy.subtract(out.getpixel((x, 32)), want.getpixel((x, 32)))).max() <= 4, (ops, x)


@pytest.mark.not_core(but=["JPEG"])
@pytest.mark.parametrize("format", FORMATS)
def test_the_profile_is_kept_in_every_format(image, format):
    body = save(Image.new("RGB", (64, 64), (200, 40, 90)), format, icc_profile=swapped())
    for ops in ("rotate:90,blur:2", *(f"convert:{target.lower()}" for target in FORMATS if format == "TIFF")):
        out = image(body, ops)
        assert out.info["icc_profile"] == swapped(), ops
        assert numpy.abs(numpy.subtract(as_displayed(out).getpixel((9, 9)), (90, 40, 200))).max() <= 4, ops


def test_a_png_keeps_a_profile_that_is_longer_than_a_block_of_libvips(image):
    padded = swapped() + numpy.random.default_rng(1).bytes(100_000)
    profile = len(padded).to_bytes(4, "big") + padded[4:]
    out = image(save(draw(), "PNG", icc_profile=profile, dpi=(204, 98)), "flip:h,flip:h")
    assert out.info["icc_profile"] == profile and out.tobytes() == draw().tobytes()
    assert [round(value) for value in out.info["dpi"]] == [204, 98]


def test_gray_uses_the_profile(image):
    blue = Image.new("RGB", (64, 64), (255, 0, 0))
    out = image(save(blue, "PNG", icc_profile=swapped()), "gray")
    want = image(save(Image.new("RGB", (64, 64), (0, 0, 255)), "PNG"), "gray")
    assert "icc_profile" not in out.info and abs(out.getpixel((5, 5)) - want.getpixel((5, 5))) <= 1


# ---- gamma ------------------------------------------------------------------

def png(gamma, colour_type, sample, *chunks):
    head = struct.pack(">IIBBBBB", 8, 8, 8, colour_type, 0, 0, 0)
    pixel = bytes([sample]) * {0: 1, 2: 3, 6: 3}[colour_type] + (b"\xff" if colour_type == 6 else b"")
    rows = (b"\0" + pixel * 8) * 8
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + b"".join(chunks) + chunk(b"gAMA", struct.pack(">I", gamma)) + \
        chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")


@pytest.mark.not_core
@pytest.mark.parametrize("colour_type, gamma, sample, want",
                         [(0, 100000, 128, 188), (2, 55000, 128, 146), (6, 250000, 200, 244)])
def test_the_gamma_of_a_png_is_applied(image, colour_type, gamma, sample, want):
    body = png(gamma, colour_type, sample)
    for ops in ("flip:h", "gray", "scale:2,convert:jpeg", "convert:webp", "convert:tiff"):
        out = image(body, ops)
        seen = as_displayed(out.convert("RGB") if out.mode == "RGBA" else out).getpixel((3, 3))
        assert numpy.abs(numpy.subtract(seen, want)).max() <= 5, (ops, seen)


def test_a_gamma_like_that_of_srgb_needs_no_profile(image):
    for body in (png(45455, 2, 128), png(100000, 2, 128, chunk(b"sRGB", b"\0"))):
        out = image(body, "scale:2")
        assert "icc_profile" not in out.info and out.getpixel((3, 3)) == (128, 128, 128)


def test_pixels_with_a_profile_are_unchanged_by_a_double_flip(image):
    assert distance(image(save(draw(), "PNG", icc_profile=swapped()), "flip:h,flip:h"), draw()) == 0
