# SPDX-License-Identifier: Apache-2.0
"""Every bit depth and colour space, through every operation, into every format: a solid colour stays the same."""

import io
import itertools
import struct
import zlib

import numpy
import pytest
from PIL import Image, ImageCms
from PIL.TiffImagePlugin import ImageFileDirectory_v2

from harness import LONG
from images import SRGB, Refused, chunk, run, save, swapped

SIDE = 24
SINGLE = ["rotate:90", "crop:22x22+1+1", "scale:1.7", "blur:6", "fit:17", "thumbnail:9x14", "blur:0.6", "scale:0.2"]
TARGETS = ["png", "tiff", "jpeg", "webp"]
BITS, PHOTOMETRIC, PALETTE, EXTRA, FORMAT, PROFILE = 258, 262, 320, 338, 339, 34675
KINDS = {"u": 1, "i": 2, "f": 3}


def solid(pixel, dtype):
    return numpy.full((SIDE, SIDE, len(pixel)), pixel, dtype)


def make_tiff(samples, photometric, tags=None):
    """Returns a TIFF of one strip. tags: {id: a list of 16-bit numbers, or bytes}."""
    height, width, count = samples.shape
    pixels = samples.tobytes()
    every = {256: [width], 257: [height], BITS: [samples.itemsize * 8] * count, 259: [1], PHOTOMETRIC: [photometric],
             273: [8], 277: [count], 278: [height], 279: [len(pixels)], FORMAT: [KINDS[samples.dtype.kind]] * count,
             **(tags or {})}
    entries, values = b"", b""
    for tag, value in sorted(every.items()):
        is_bytes = isinstance(value, bytes)
        data = value if is_bytes else struct.pack(f"<{len(value)}H", *value)
        place = struct.pack("<I", 8 + len(pixels) + len(values))
        entries += struct.pack("<HHI4s", tag, 7 if is_bytes else 3, len(value), data if len(data) <= 4 else place)
        values += data
    head = b"II*\0" + struct.pack("<I", 8 + len(pixels) + len(values))
    return head + pixels + values + struct.pack("<H", len(every)) + entries + bytes(4)


def make_png(pixel, bits, *chunks):
    head = struct.pack(">IIBBBBB", SIDE, SIDE, bits, {1: 0, 2: 4, 3: 2, 4: 6}[len(pixel)], 0, 0, 0)
    rows = b"".join(b"\0" + row.tobytes() for row in solid(pixel, f">u{bits // 8}"))
    return b"".join([b"\x89PNG\r\n\x1a\n", chunk(b"IHDR", head), *chunks, chunk(b"IDAT", zlib.compress(rows)),
                     chunk(b"IEND", b"")])


def read_tiff(file):
    """Returns (samples, tags) of a deflated TIFF of any sample type. Pillow opens only some types."""
    tags, stream = ImageFileDirectory_v2(file[:8]), io.BytesIO(file)
    stream.seek(tags.next)
    tags.load(stream)
    data = b"".join(zlib.decompress(file[at:at + size]) for at, size in zip(tags[273], tags[279], strict=True))
    size = tags[BITS][0] // 8
    steps = numpy.frombuffer(data, f"<u{size}").reshape(tags[257], tags[256], -1)
    return steps.cumsum(axis=1, dtype=steps.dtype).view(f"<{' uif'[tags.get(FORMAT, [1])[0]]}{size}"), tags


def middle(samples):
    return samples[len(samples) // 2, samples.shape[1] // 2]


def displayed(file, at=None):
    """Returns the sRGB colour and alpha of a pixel (by default the middle one), according to Pillow and Little CMS."""
    if file.startswith(b"II"):
        samples, tags = read_tiff(file)
        pixel = (samples[at[::-1]] if at else middle(samples)) / numpy.iinfo(samples.dtype).max * 255
        pixel, profile = [round(value) for value in pixel], tags.get(PROFILE)
    else:
        picture = Image.open(io.BytesIO(file))
        pixel = numpy.atleast_1d(picture.getpixel(at or (picture.width // 2, picture.height // 2)))
        pixel = (pixel // 257 if picture.mode.startswith("I") else pixel).tolist()
        profile = picture.info.get("icc_profile")
    alpha = pixel.pop() if len(pixel) in (2, 4) else 255
    dot = Image.new("RGB" if len(pixel) == 3 else "L", (1, 1), tuple(pixel))
    if profile:
        dot = ImageCms.profileToProfile(dot, ImageCms.ImageCmsProfile(io.BytesIO(profile)), SRGB, outputMode="RGB")
    return numpy.array([*dot.convert("RGB").getpixel((0, 0)), alpha])


def encoded(light):
    """Returns the sRGB sample for a linear intensity from 0 to 1."""
    return 255 * numpy.where(light < 0.0031308, 12.92 * light, 1.055 * numpy.abs(light) ** (1 / 2.4) - 0.055)


def grayed(colour):
    light = ((numpy.array(colour[:3]) / 255 + 0.055) / 1.055) ** 2.4
    return [float(encoded(light @ [0.2126, 0.7152, 0.0722]))] * 3 + [colour[3]]


# ---- samples that a TIFF keeps ----------------------------------------------

@pytest.mark.not_core(but=["gray-u1-250"])
@pytest.mark.long_form
@pytest.mark.parametrize("dtype, value", [
    ("u1", 250), ("i1", -120), ("<u2", 65000), ("<i2", -32000), ("<u4", 0xC0000001), ("<u4", 0xFFFFFFFF),
    ("<i4", -2_000_000_001), ("<f4", -3e20)])
@pytest.mark.parametrize("photometric, count, extra", [
    (1, 1, []), (2, 4, [2]), (2, 4, [0]), (1, 6, [0] * 5)], ids=["gray", "rgb+alpha", "rgb+infrared", "6 bands"])
def test_a_tiff_keeps_the_value_of_its_samples(tmp_path, dtype, value, photometric, count, extra):
    pixel = [value] * count
    if extra:  # opaque alpha, or 0 in a data band, which must not be treated as transparent
        pixel[-1] = (1 if dtype == "<f4" else numpy.iinfo(dtype).max) if extra == [2] else 0
    body = make_tiff(solid(pixel, dtype), photometric, {EXTRA: extra} if extra else {})
    for ops in SINGLE if LONG else [",".join(SINGLE)]:
        samples, tags = read_tiff(run(tmp_path, body, ops))
        assert samples.dtype == dtype and (tags[PHOTOMETRIC], list(tags.get(EXTRA, []))) == (photometric, extra), ops
        assert numpy.allclose(samples, pixel, rtol=1e-6, atol=0), (ops, middle(samples))


# ---- colours ----------------------------------------------------------------

def lab(dtype, *alpha):
    """Returns a Lab TIFF of BROWN, converted by Little CMS. In TIFF, a and b are signed."""
    to_lab = ImageCms.buildTransform(SRGB, ImageCms.createProfile("LAB"), "RGB", "LAB")
    light, a, b = ImageCms.applyTransform(Image.new("RGB", (1, 1), BROWN[:3]), to_lab).tobytes()
    pixel = [light, a, b] if dtype == "u1" else [light * 257, a << 8, b << 8]
    return make_tiff(solid([*pixel, *alpha], dtype), 8, {EXTRA: [2]} if alpha else {})


def two_colours(first, second):
    """Returns a 1-bit TIFF with a palette. All pixels have the second colour."""
    palette = [257 * colour[band] for band in range(3) for colour in (first, second)]
    return make_tiff(numpy.full((SIDE, SIDE // 8, 1), 255, "u1"), 3, {256: [SIDE], BITS: [1], PALETTE: palette})


BROWN, GRAY = (200, 120, 40, 255), (90, 90, 90, 255)
BROWN_ALPHA, GRAY_ALPHA = (200, 120, 40, 153), (90, 90, 90, 153)
ICCP = chunk(b"iCCP", b"name\0\0" + zlib.compress(swapped()))


def scaled(pixel, white):
    return [value * white / 255 for value in pixel]


INPUTS = {
    "png gray 16": (make_png([90 * 257], 16), GRAY),
    "png gray+alpha": (make_png([90, 153], 8), GRAY_ALPHA),
    "png gray+alpha 16": (make_png([90 * 257, 153 * 257], 16), GRAY_ALPHA),
    "png rgb 16": (make_png(scaled(BROWN[:3], 65535), 16), BROWN),
    "png rgba": (make_png(BROWN_ALPHA, 8), BROWN_ALPHA),
    "png rgba 16": (make_png(scaled(BROWN_ALPHA, 65535), 16), BROWN_ALPHA),
    "png rgba profile": (make_png((40, 120, 200, 153), 8, ICCP), BROWN_ALPHA),
    "png rgba 16 profile": (make_png(scaled((40, 120, 200, 153), 65535), 16, ICCP), BROWN_ALPHA),
    "png gray with a profile for rgb": (make_png([90], 8, ICCP), GRAY),
    "png palette": (save(Image.new("RGB", (SIDE, SIDE), BROWN[:3]).quantize(2), "PNG"), BROWN),
    "gif": (save(Image.new("RGB", (SIDE, SIDE), BROWN[:3]).quantize(2), "GIF"), BROWN),
    "jpeg profile": (save(Image.new("RGB", (SIDE, SIDE), (40, 120, 200)), "JPEG", icc_profile=swapped()), BROWN),
    "webp rgba": (save(Image.new("RGBA", (SIDE, SIDE), BROWN_ALPHA), "WEBP", lossless=True), BROWN_ALPHA),
    "tiff white is 0": (make_tiff(solid([165], "u1"), 0), GRAY),
    "tiff white is 0, 16": (make_tiff(solid([165 * 257], "<u2"), 0), GRAY),
    "tiff white is 0, 32": (make_tiff(solid([165 * 0x1010101], "<u4"), 0), GRAY),
    "tiff white is 0, 8 in 32": (make_tiff(solid([165], "<i4"), 0), GRAY),
    "tiff white is 0, float+alpha": (make_tiff(solid(scaled([165, 153], 1), "<f4"), 0, {EXTRA: [2]}), GRAY_ALPHA),
    "tiff 4 bits": (make_tiff(numpy.full((SIDE, SIDE // 2, 1), 0x55, "u1"), 1, {256: [SIDE], BITS: [4]}),
                    (85, 85, 85, 255)),
    "tiff two grays": (two_colours((20, 20, 20), GRAY), GRAY),
    "tiff two colours": (two_colours((0, 0, 255), BROWN), BROWN),
    "tiff rgb 32": (make_tiff(solid(scaled(BROWN[:3], 2**32 - 1), "<u4"), 2), BROWN),
    "tiff rgb signed 16": (make_tiff(solid(BROWN[:3], "<i2"), 2), BROWN),
    "tiff rgba float": (make_tiff(solid(scaled(BROWN_ALPHA, 1), "<f4"), 2, {EXTRA: [2]}), BROWN_ALPHA),
    "tiff rgba 16 multiplied": (make_tiff(solid(scaled((120, 72, 24, 153), 65535), "<u2"), 2, {EXTRA: [1]}),
                                BROWN_ALPHA),
    "tiff rgba float multiplied": (make_tiff(solid(scaled((120, 72, 24, 153), 1), "<f4"), 2, {EXTRA: [1]}),
                                   BROWN_ALPHA),
    "tiff rgb 16 profile": (make_tiff(solid(scaled((40, 120, 200), 65535), "<u2"), 2, {PROFILE: swapped()}), BROWN),
    "tiff ycbcr": (save(Image.new("RGB", (SIDE, SIDE), BROWN[:3]).convert("YCbCr"), "TIFF"), BROWN),
    "tiff lab": (lab("u1"), BROWN),
    "tiff lab 16": (lab("<u2"), BROWN),
    "tiff lab+alpha": (lab("u1", 153), BROWN_ALPHA),
    "tiff lab+alpha 16": (lab("<u2", 153 * 257), BROWN_ALPHA),
    "tiff ycbcr jpeg": (save(Image.new("RGB", (SIDE, SIDE), BROWN[:3]).convert("YCbCr"), "TIFF", compression="jpeg"),
                        BROWN),
    "tiff rgba 32 multiplied": (make_tiff(solid(scaled((120, 72, 24, 153), 2**32 - 1), "<u4"), 2, {EXTRA: [1]}),
                                BROWN_ALPHA),
    "tiff cmyk": (make_tiff(solid([0, 0, 0, 0], "u1"), 5), (255, 255, 255, 255)),
    "tiff cmyk 16+alpha": (make_tiff(solid([0, 0, 0, 0, 153 * 257], "<u2"), 5, {EXTRA: [2]}), (255, 255, 255, 153)),
}


OPERATIONS = ["flip:h", "scale:0.5", "scale:1.7", "blur:2", "rotate:30", "sharpen", "gray"]


@pytest.mark.not_core
@pytest.mark.long_form
@pytest.mark.parametrize("name", INPUTS)
def test_a_solid_colour_is_preserved(tmp_path, name):
    """The short form covers each operation and each format, the long form each pair of them."""
    body, colour = INPUTS[name]
    short = [("flip:h", "tiff"), ("scale:0.5,blur:2", "png"), ("rotate:30,sharpen", "jpeg"), ("gray", "tiff"),
             ("scale:1.7", "webp")]
    for ops, target in itertools.product(OPERATIONS, TARGETS) if LONG else short:
        file = run(tmp_path, body, f"{ops},convert:{target}", quality=98)
        # The TIFF kept a sample type that displayed() cannot read.
        if target == "tiff" and read_tiff(file)[0].dtype not in ("u1", "<u2"):
            file = run(tmp_path, file, "convert:png")
        want = numpy.array(grayed(colour) if ops == "gray" else colour, float)
        if target == "jpeg":  # JPEG is flattened onto white
            want = 255 - (255 - want) * want[3] / 255
            want[3] = 255
        assert numpy.abs(displayed(file) - want).max() <= (5 if ops == "gray" else 3), (ops, target, displayed(file))


@pytest.mark.parametrize("pixel, extra, colour", [
    ([*BROWN[:3], 7], [0], BROWN), ([*BROWN_ALPHA, 7], [2, 0], BROWN_ALPHA),
    ([*BROWN[:3], 7, 153], [0, 2], BROWN_ALPHA)])
@pytest.mark.parametrize("dtype", ["u1", "<i4"])
def test_a_data_band_is_not_treated_as_alpha(tmp_path, pixel, extra, colour, dtype):
    file = run(tmp_path, make_tiff(solid(pixel, dtype), 2, {EXTRA: extra}), "scale:0.5,convert:png", strip=1)
    assert numpy.abs(displayed(file) - colour).max() <= 1


def cicp(primaries, curve):
    return chunk(b"cICP", bytes([primaries, curve, 0, 1]))


@pytest.mark.parametrize("body, ops, words", [
    (make_tiff(solid([1, 2, 3], "u1"), 1, {EXTRA: [0, 0]}), "convert:png", "3 bands, and some are neither colour"),
    (make_tiff(solid([1, 2, 3, 4], "u1"), 2, {EXTRA: [0]}), "rotate:30", "4 bands, and some are neither colour"),
    (make_tiff(solid([1, 2, 3, 4], "u1"), 2, {EXTRA: [0]}), "convert:png", "4 bands, .* strip=1"),
    (make_tiff(solid([1, 2, 3], "u1"), 9), "flip:h", "ICCLab or ITULab; save it as RGB"),
    (make_tiff(solid([0, 1, 1, 0], "<f4"), 5), "flip:h", "CMYK with signed, floating-point"),
    (make_png([1, 2, 3], 16, cicp(9, 16)), "convert:jpeg", "HDR")],
    ids=["bands", "infrared", "lost band", "ICCLab", "CMYK", "PQ"])
def test_an_image_that_cannot_be_converted_correctly_is_refused(tmp_path, body, ops, words):
    with pytest.raises(Refused, match=words):
        run(tmp_path, body, ops)


# ---- profiles ---------------------------------------------------------------

def altered(at, value):
    return swapped()[:at] + value + swapped()[at + len(value):]


@pytest.mark.not_core(but=["PNG-illuminant"])
@pytest.mark.parametrize("profile", [
    altered(76, struct.pack(">I", 54060)), altered(64, b"\0\1\0\0"),
    altered(0, struct.pack(">I", len(swapped()) + 1)) + b"\0"], ids=["illuminant", "intent", "odd length"])
@pytest.mark.parametrize("source", ["PNG", "JPEG", "TIFF", "WEBP"])
def test_a_profile_that_libpng_rejects_is_kept(tmp_path, profile, source):
    body = save(Image.new("RGB", (SIDE, SIDE)), source, icc_profile=profile)
    for target in TARGETS if source == "PNG" else ["png"]:
        out = Image.open(io.BytesIO(run(tmp_path, body, f"scale:0.5,convert:{target}", strip=1)))
        assert out.info.get("icc_profile") == profile, target


def chrm(*points):
    return chunk(b"cHRM", struct.pack(">8I", *(round(value * 100000) for value in points)))


def gama(gamma):
    return chunk(b"gAMA", struct.pack(">I", round(gamma * 100000)))


# The colours are those that the formulas of CSS Color 4 give for a98-rgb, prophoto-rgb and display-p3.
@pytest.mark.not_core(but=["Adobe RGB"])
@pytest.mark.parametrize("chunks, colour", [
    ([gama(256 / 563), chrm(0.3127, 0.329, 0.64, 0.33, 0.21, 0.71, 0.15, 0.06)], (145, 90, 56)),
    ([gama(1 / 1.8), chrm(0.3457, 0.3585, 0.7347, 0.2653, 0.1596, 0.8404, 0.0366, 0.0001)], (184, 97, 69)),
    ([cicp(12, 13), gama(1)], (138, 88, 54)),
    ([chrm(0.3127, 0.329, 0.68, 0.32, 0.265, 0.69, 0.15, 0.06)], (138, 88, 54)),
    ([chrm(*[0] * 8)], (131, 90, 60))], ids=["Adobe RGB", "ProPhoto", "cICP", "cHRM alone", "no colours"])
def test_the_primaries_of_a_png_become_a_profile(tmp_path, chunks, colour):
    body = make_png([131, 90, 60], 8, *chunks)
    for file in run(tmp_path, body, "convert:tiff"), run(tmp_path, body, "flip:h", strip=1):
        assert numpy.abs(displayed(file)[:3] - colour).max() <= 2, displayed(file)
    kept = run(tmp_path, body, "scale:0.5")
    assert all(each in kept for each in chunks) and b"iCCP" not in kept


@pytest.mark.parametrize("body, ops, background, colour", [
    (make_png([9, 9, 9], 8, ICCP), "rotate:45", "c87828", BROWN),
    (make_png([9, 9, 9, 0], 16, ICCP), "convert:jpeg", "c87828", BROWN),
    (make_png([9], 16, gama(1)), "rotate:45,convert:tiff", "5a5a5a", GRAY)], ids=["corner", "behind", "gray"])
def test_the_background_colour_is_in_srgb(tmp_path, body, ops, background, colour):
    assert numpy.abs(displayed(run(tmp_path, body, ops, background=background), at=(1, 1)) - colour).max() <= 3


# ---- resolution -------------------------------------------------------------

def resolution(file):
    """Returns (x, y, is per inch) from the file's header, or None if the header has no resolution."""
    picture = Image.open(io.BytesIO(file))
    info, tags = picture.info, picture.getexif()
    if picture.format == "JPEG":
        found = (*info["jfif_density"], info["jfif_unit"] == 1)
    elif picture.format == "PNG":
        found = (*info["dpi"], True) if "dpi" in info else (*info.get("aspect", (1, 1)), False)
    else:
        unit = tags.get(296, 2)
        factor = 2.54 if unit == 3 else 1
        has_unit = unit > 1 and (282 in tags or picture.format == "TIFF")  # Pillow defaults a TIFF to 1 dpi
        found = (*(float(tags.get(tag, 1)) * factor for tag in (282, 283)), has_unit)
    return None if found == (1, 1, False) else found


def exif(tags):
    made = Image.Exif()
    made.update(tags)
    return made.tobytes()


def blank(kind, **options):
    return save(Image.new("RGB", (32, 32)), kind, **options)


@pytest.mark.not_core(but=["JPEG without"])
@pytest.mark.parametrize("body, want", [
    *(pytest.param(blank(kind), None, id=f"{kind} without") for kind in ("PNG", "JPEG", "TIFF", "WEBP", "GIF")),
    pytest.param(blank("JPEG", dpi=(72, 72)), (72, 72, True), id="72"),
    pytest.param(blank("TIFF", resolution_unit=3, x_resolution=100, y_resolution=50), (127, 254, True), id="cm"),
    pytest.param(blank("TIFF", resolution_unit=1, x_resolution=2, y_resolution=1), (1, 2, False), id="TIFF shape"),
    pytest.param(make_png([9], 8, chunk(b"pHYs", struct.pack(">IIB", 2, 1, 0))), (1, 2, False), id="PNG shape"),
    pytest.param(blank("PNG", exif=exif({282: 300, 283: 150})), (150, 300, True), id="PNG with EXIF"),
    pytest.param(blank("WEBP", exif=exif({282: 300, 283: 150})), (150, 300, True), id="WebP with EXIF"),
    pytest.param(blank("JPEG", dpi=(300, 150), exif=exif({271: "Camera"})), (150, 300, True), id="EXIF lacks it"),
    pytest.param(blank("JPEG", dpi=(300, 150), exif=exif({282: 72, 283: 72})), (150, 300, True), id="EXIF has 72"),
    pytest.param(blank("JPEG", dpi=(96, 96), exif=exif({282: 300, 283: 150})), (150, 300, True), id="JFIF has 96")])
def test_the_resolution_is_that_of_the_input(tmp_path, body, want):
    for target in TARGETS:
        got = resolution(run(tmp_path, body, f"rotate:90,convert:{target}"))
        assert got == (want and pytest.approx(want, abs=0.02)), target


def test_a_very_high_resolution_is_not_clamped(tmp_path):
    body = blank("TIFF", dpi=(25_400_000, 25_400_000))
    for target in "png", "tiff", "webp":
        assert resolution(run(tmp_path, body, f"convert:{target}")) == pytest.approx((25_400_000, 25_400_000, True))
    assert resolution(run(tmp_path, body, "convert:jpeg")) is None  # too large for JFIF; it is in EXIF


def test_a_cmyk_jpeg_keeps_its_resolution_in_a_lossless_rotation(tmp_path):
    body = save(Image.new("CMYK", (32, 32)), "JPEG", dpi=(300, 300))
    assert Image.open(io.BytesIO(run(tmp_path, body, "rotate:90"))).info["dpi"] == (300, 300)


def test_exif_keeps_its_tags_when_it_gets_a_resolution(tmp_path):
    body = blank("JPEG", dpi=(300, 300), exif=exif({271: "Camera maker", 305: "Program", 34665: {33434: 0.5}}))
    tags = Image.open(io.BytesIO(run(tmp_path, body, "convert:webp"))).getexif()
    assert (tags[271], tags[282], tags[305], tags.get_ifd(34665)[33434]) == ("Camera maker", 300, "Program", 0.5)
