# SPDX-License-Identifier: Apache-2.0
"""Image metadata is kept byte for byte, unless it contains or describes the image as it was before the operations."""

import base64
import io
import struct

import numpy
import pytest
from PIL import Image, PngImagePlugin

from harness import IS_SANITIZED
from images import FORMATS, Refused, chunk, draw, image, jpeg_with, run, save  # noqa: F401 (image is a fixture)

BYTE, TEXT, SHORT, LONG, RATIO, ANY = 1, 2, 3, 4, 5, 7
SIZES = {TEXT: 1, SHORT: 2, LONG: 4, RATIO: 8, ANY: 1, BYTE: 1}
WIDTH, HEIGHT, MAKE, ORIENTATION, X_DPI, Y_DPI, UNIT, EXIF = 256, 257, 271, 274, 282, 283, 296, 34665
MAKER_NOTE, PIXEL_WIDTH, PIXEL_HEIGHT, LENS = 37500, 40962, 40963, 42036
PREVIEW = save(draw(160, 120, noise=90), "JPEG", quality=60)  # an embedded preview, which must not leak
SECRET = PREVIEW[-900:-400]


def directory(at, tags, order, next=0):
    """Returns a TIFF directory for the offset `at`, followed by its values. tags: {id: (type, bytes)}, in order."""
    values, entries = b"", b""
    values_at = at + 2 + 12 * len(tags) + 4
    for tag, (type, value) in tags.items():
        entries += struct.pack(order + "HHI", tag, type, len(value) // SIZES[type])
        if len(value) > 4:
            entries += struct.pack(order + "I", values_at + len(values))
            values += value + bytes(len(value) & 1)
        else:
            entries += value.ljust(4, b"\0")
    return struct.pack(order + "H", len(tags)) + entries + struct.pack(order + "I", next) + values


def exif(order="<", maker=b"Maker's own \0\1\2\3", thumbnail=PREVIEW, comment=b"words", places=(513, 514)):
    """Returns EXIF as a camera writes it: sizes, a lens, maker notes in an unknown format, and a thumbnail. places: the
    tags for the thumbnail's offset and length."""
    def short(value):
        return SHORT, struct.pack(order + "H", value)

    def number(value):
        return LONG, struct.pack(order + "I", value)

    inner = {MAKER_NOTE: (ANY, maker), 37510: (ANY, b"ASCII\0\0\0" + comment),
             PIXEL_WIDTH: number(96), PIXEL_HEIGHT: number(64), LENS: (TEXT, b"Lens 50 mm\0")}
    dpi = RATIO, struct.pack(order + "II", 300, 1)
    first = {MAKE: (TEXT, b"Camera\0"), ORIENTATION: short(1), X_DPI: dpi, Y_DPI: dpi, UNIT: short(2), EXIF: number(0)}
    inner_at = 8 + len(directory(8, first, order))
    first[EXIF] = number(inner_at)
    second_at = inner_at + len(directory(inner_at, inner, order))
    second = {259: short(6), places[0]: number(0), places[1]: number(len(thumbnail))}
    second[places[0]] = number(second_at + len(directory(second_at, second, order)))
    head = {"<": b"II*\0", ">": b"MM\0*"}[order] + struct.pack(order + "I", 8)
    return head + directory(8, first, order, second_at) + directory(inner_at, inner, order) + \
        directory(second_at, second, order) + thumbnail


def tags(picture):
    """Returns the EXIF tags, including those of the EXIF subdirectory."""
    found = picture.getexif()
    return {**found, **found.get_ifd(EXIF)}


def xmp(more=""):
    return ('<x:xmpmeta xmlns:x="adobe:ns:meta/"><r xmlns:tiff="http://ns.adobe.com/tiff/1.0/" tiff:Orientation="6" '
            f'tiff:ImageWidth="96"><exif:PixelYDimension>64</exif:PixelYDimension><dc:title>Tree</dc:title>{more}</r>'
            '</x:xmpmeta>').encode()


def files_with_preview():
    """Returns files of 96 x 64 pixels, each with PREVIEW embedded in a different place."""
    text = base64.b64encode(PREVIEW).decode()
    lines = "&#xA;".join(text[i:i + 76] for i in range(0, len(text), 76))
    block = b"8BIM\x04\x0c\0\0" + struct.pack(">I", len(PREVIEW) + 28) + bytes(28) + PREVIEW + bytes(len(PREVIEW) & 1)
    texts = PngImagePlugin.PngInfo()
    texts.add_text("Preview", text)
    packed = PngImagePlugin.PngInfo()
    packed.add_text("Raw profile type exif", "\nexif\n  %d\n%s\n" % (len(PREVIEW), PREVIEW.hex()), zip=True)
    packed_xmp, drawing = PngImagePlugin.PngInfo(), PngImagePlugin.PngInfo()
    packed_xmp.add_itxt("XML:com.adobe.xmp", xmp(f"<a>{text}</a>").decode(), zip=True)
    drawing.add_text("mxfile", "%3Cmxfile%3E" + "%0A".join(text[i:i + 40] for i in range(0, len(text), 40)))
    png = save(draw(), "PNG")
    return {
        "thumbnail": jpeg_with((0xe1, b"Exif\0\0" + exif())), "big-endian": jpeg_with((0xe1, b"Exif\0\0" + exif(">"))),
        "maker note": jpeg_with((0xe1, b"Exif\0\0" + exif(maker=b"Preview\0" + PREVIEW + b"more", thumbnail=b""))),
        "pixels": jpeg_with((0xe1, b"Exif\0\0" + exif(thumbnail=SECRET, places=(273, 279)))),
        "heat": jpeg_with((0xe1, b"FLIR\0\1\0\0" + SECRET)),
        "long": jpeg_with((0xe3, PREVIEW[:300].ljust(65000, b"\1")), (0xe4, SECRET)),
        "packed XMP": save(draw(), "PNG", pnginfo=packed_xmp), "drawing": save(draw(), "PNG", pnginfo=drawing),
        "EXIF's comment": jpeg_with((0xe1, b"Exif\0\0" + exif(comment=text.encode(), thumbnail=b""))),
        "JFXX": jpeg_with((0xe0, b"JFXX\0\x10" + PREVIEW)), "Photoshop": jpeg_with((0xed, b"Photoshop 3.0\0" + block)),
        "XMP": jpeg_with((0xe1, b"http://ns.adobe.com/xap/1.0/\0" + xmp(f'<g xmpGImg:image="{lines}"/>'))),
        "more XMP": jpeg_with((0xe1, b"http://ns.adobe.com/xmp/extension/\0" + bytes(40) + text.encode())),
        "signature": jpeg_with((0xeb, b"JP\0\1\0\0\0\1" + PREVIEW)), "comment": jpeg_with((0xfe, text.encode())),
        "unknown": jpeg_with((0xe7, b"Own\0" + PREVIEW)), "behind": save(draw(), "JPEG") + PREVIEW,
        "text": save(draw(), "PNG", pnginfo=texts), "packed text": save(draw(), "PNG", pnginfo=packed),
        "eXIf": save(draw(), "PNG", exif=exif()), "chunk": png[:33] + chunk(b"prVw", PREVIEW) + png[33:],
        "WebP": save(draw(), "WEBP", exif=exif(), xmp=xmp(f"<GImage:Data>{text}</GImage:Data>")),
        "TIFF": save(draw(), "TIFF", tiffinfo={37724: PREVIEW, 50000: PREVIEW, 34377: block,
                                               700: xmp(f"<a>{text}</a>")}),
    }


WITH_PREVIEW = files_with_preview()


def has_preview(file):
    """True if the file contains bytes of PREVIEW: raw, in hex, or in any of the three alignments of Base64."""
    return any(part in file for part in (SECRET[:20], SECRET[:30].hex().encode(), b"Raw profile", b"adobe.xmp\0\1",
                                         *(base64.b64encode(SECRET[start:start + 30]) for start in range(60))))


@pytest.mark.not_core(but=["thumbnail"])
@pytest.mark.parametrize("place", WITH_PREVIEW)
def test_an_embedded_preview_is_removed_wherever_it_is(tmp_path, place):
    assert has_preview(WITH_PREVIEW[place])
    for ops in ("crop:40x40+0+0", "blur:9,convert:tiff"):
        assert not has_preview(run(tmp_path, WITH_PREVIEW[place], ops)), ops


@pytest.mark.parametrize("ops", ["rotate:90", "flip:v", "rotate:1", "scale:0.5", "crop:40x40+0+0,convert:webp",
                                 "blur:9,convert:png"])
def test_any_change_of_the_pixels_removes_the_thumbnail(tmp_path, ops):
    assert not has_preview(run(tmp_path, WITH_PREVIEW["thumbnail"], ops))


@pytest.mark.parametrize("order, ops, size", [
    (">", "rotate:90", (64, 96)), ("<", "scale:0.5", (48, 32)), ("<", "convert:webp", (96, 64)),
    (">", "crop:40x40+0+0,convert:png", (40, 40)), (">", "scale:2,convert:tiff", (192, 128))])
def test_camera_exif_is_kept_and_its_sizes_are_updated(image, order, ops, size):
    out = image(jpeg_with((0xe1, b"Exif\0\0" + exif(order))), ops)
    found = tags(out)
    assert (found[PIXEL_WIDTH], found[PIXEL_HEIGHT]) == out.size == size
    assert found[MAKE] == "Camera" and found[LENS] == "Lens 50 mm" and found[MAKER_NOTE] == b"Maker's own \0\1\2\3"
    assert found.get(ORIENTATION, 1) == 1 and found[X_DPI] == 300


def test_maker_notes_keep_their_offset(tmp_path):
    """Offsets inside maker notes count from the start of EXIF."""
    before = exif(thumbnail=b"")
    out = run(tmp_path, jpeg_with((0xe1, b"Exif\0\0" + before)), "scale:0.5")
    after = out[out.index(b"Exif\0\0") + 6:]
    assert after.index(b"Maker's own") == before.index(b"Maker's own")


def test_reencoding_keeps_exif_unchanged(tmp_path):
    before = exif()
    for params in ({}, {"quality": 50}, {"ops": "convert:png"}, {"ops": "convert:webp"}):
        assert before in run(tmp_path, jpeg_with((0xe1, b"Exif\0\0" + before)), **params)


@pytest.mark.not_core(but=["JPEG"])
@pytest.mark.parametrize("format", FORMATS)
def test_xmp_is_kept_and_its_sizes_and_orientation_are_updated(tmp_path, format):
    body = jpeg_with((0xe1, b"http://ns.adobe.com/xap/1.0/\0" + xmp())) if format == "JPEG" else \
        save(draw(), format, tiffinfo={700: xmp()}) if format == "TIFF" else \
        save(draw(), format, xmp=xmp()) if format == "WEBP" else None
    if not body:
        body = save(draw(), "PNG")
        body = body[:33] + chunk(b"iTXt", b"XML:com.adobe.xmp\0\0\0\0\0" + xmp()) + body[33:]
    want = xmp().replace(b'tion="6"', b'tion="1"').replace(b'"96"', b'"192"').replace(b">64<", b">128<")
    for target in FORMATS if format == "WEBP" else [format]:
        assert want in run(tmp_path, body, f"scale:2,convert:{target.lower()}"), target
    assert b"Tree" not in run(tmp_path, body, "scale:2", strip=1)


def test_named_regions_are_removed_by_crop_and_rotate(tmp_path):
    regions = '<mwg-rs:Regions rdf:parseType="Resource"><a mwg-rs:Name="Jane"/></mwg-rs:Regions>'
    body = jpeg_with((0xe1, b"http://ns.adobe.com/xap/1.0/\0" + xmp(regions)))
    for ops, is_kept in (("scale:0.5", True), ("crop:40x40+0+0", False), ("rotate:90", False)):
        out = run(tmp_path, body, ops)
        assert b"Tree" in out and (b"Jane" in out) == is_kept, ops


def test_png_texts_and_tiff_tags_are_kept(image):
    texts = PngImagePlugin.PngInfo()
    texts.add_text("Title", "A tree")
    texts.add_itxt("Author", "Jürgen", "de", "Autor")
    texts.add_text("Long", "words and words " * 500, zip=True)
    body = save(draw(), "PNG", pnginfo=texts)
    assert image(body, "scale:0.5").text == Image.open(io.BytesIO(body)).text
    body = save(draw(), "TIFF", tiffinfo={270: "A tree", 315: "Jürgen", 33432: "free", 65000: "own"})
    out = image(body, "crop:9x9+0+0")
    assert [out.tag_v2[tag] for tag in (270, 33432, 65000)] == ["A tree", "free", "own"] and 315 in out.tag_v2
    out = image(save(draw(), "TIFF", tiffinfo={270: "A tree", 33432: "free"}), "convert:jpeg")
    assert tags(out)[270] == "A tree" and tags(out)[33432] == "free"


@pytest.mark.parametrize("source, target", [("JPEG", "JPEG"), ("JPEG", "WEBP"), ("PNG", "TIFF"), ("TIFF", "PNG")])
def test_the_resolution_is_kept_and_rotates_with_the_image(image, source, target):
    def dpi(picture):
        found = picture.getexif()
        return picture.info.get("dpi") or (found[X_DPI], found[Y_DPI])

    body = save(draw(), source, dpi=(204, 98))  # a fax
    for ops, want in (("scale:0.5", (204, 98)), ("rotate:90", (98, 204))):
        out = image(body, f"{ops},convert:{target.lower()}")
        assert numpy.allclose([float(value) for value in dpi(out)], want, atol=0.6), ops


def big_tiff(tags):
    """Returns a BigTIFF of one black pixel with these EXIF tags."""
    first = [(256, SHORT, 1), (257, SHORT, 1), (258, SHORT, 8), (259, SHORT, 1), (262, SHORT, 1), (273, LONG, 8),
             (277, SHORT, 1), (278, SHORT, 1), (279, LONG, 1), (EXIF, 18, 16 + 8 + 10 * 20 + 8)]

    def entries(rows):
        return struct.pack("<Q", len(rows)) + b"".join(struct.pack("<HHQQ", id, type, 1, value)
                                                       for id, type, value in rows) + bytes(8)
    return b"II+\0\x08\0\0\0" + struct.pack("<Q", 16) + entries(first) + entries(tags)


def test_the_exif_of_a_bigtiff_is_kept(image):
    for target in ("tiff", "png"):
        assert tags(image(big_tiff([(34855, SHORT, 400)]), f"convert:{target}"))[34855] == 400  # the ISO speed


def test_a_geotiff_keeps_its_georeference_or_is_refused(image):
    scale, corner = (0.5, 0.5, 0.0), (0.0, 0.0, 0.0, 4000.0, 9000.0, 0.0)
    body = save(draw(), "TIFF", tiffinfo={33550: scale, 33922: corner, 33432: "free"})
    for ops in "sharpen", "fit:5000":
        found = image(body, ops).tag_v2
        assert (found[33432], found[33922], found[33550]) == ("free", corner, scale), ops
    for ops in "crop:9x9+50+5", "scale:0.5", "flip:h":
        with pytest.raises(Refused, match="GeoTIFF.*strip=1"):
            image(body, ops)
        assert 33922 not in image(body, ops, strip=1).tag_v2, ops


def files_with_huge_metadata():
    """Returns files whose metadata repeats one small item as often as fits."""
    places = struct.pack("<I", 8) * 500_000
    strips = b"II*\0\x08\0\0\0" + directory(8, {MAKE: (TEXT, bytes(4_000_000))}, "<", 4_000_026)
    strips += directory(len(strips), {273: (LONG, places), 279: (LONG, struct.pack("<I", 3_999_000) * 500_000)}, "<")
    png = save(draw(), "PNG")
    return {
        "segments": jpeg_with(*[(0xe0, b"")] * 2_000_000),
        "chunks": png[:33] + chunk(b"prVw", PREVIEW[:99]) * 70_000 + png[33:],
        "numbers": save(draw(), "WEBP", xmp=b'tiff:ImageWidth="10"' * 400_000),
        "areas": save(draw(), "WEBP", xmp=b"<MP:RegionInfo</MP:RegionInfo>" * 250_000),
        "blocks": save(draw(), "TIFF", tiffinfo={34377: b"8BIM\x04\x0c\0\0\0\0\0\0" * 650_000}),
        "strips": save(draw(), "WEBP", exif=strips)}


@pytest.mark.not_core
@pytest.mark.skipif(IS_SANITIZED, reason="a sanitizer's memmem checks the whole buffer on each call")
def test_cpu_time_is_linear_in_the_size_of_the_metadata(tmp_path):
    for name, body in files_with_huge_metadata().items():
        run(tmp_path, body, "crop:9x9+0+0")
        assert run.cpu < 10, name
