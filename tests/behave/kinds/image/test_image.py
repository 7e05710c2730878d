# SPDX-License-Identifier: Apache-2.0
"""Kind image against Pillow: sizes, pixels, metadata, and what is refused. Every run is in the jail."""

import io
import os
import random
import struct

import numpy
import pytest
from PIL import Image, ImageCms, ImageOps, IptcImagePlugin, PngImagePlugin, features

from images import (FORMATS, array, distance, draw, image, jpeg_with, png_bomb, refusal, run,  # noqa: F401 (fixtures)
                    save)

LOSSLESS = {"PNG": {}, "TIFF": {}, "WEBP": {"lossless": True, "exact": True}}
ORIENTATION = 0x0112
MAKE = 0x010f
IPTC, PHOTOSHOP_TAG = 33723, 34377


@pytest.mark.parametrize("format", FORMATS)
@pytest.mark.parametrize("ops, size", [
    ("", (96, 64)), ("rotate:90", (64, 96)), ("rotate:-180", (96, 64)), ("rotate:45", (113, 113)), ("scale:0.5", (48, 32)),
    ("scale:2", (192, 128)), ("fit:48", (48, 32)), ("fit:1000x16", (24, 16)), ("fit:1000", (96, 64)),
    ("thumbnail:32", (32, 32)), ("thumbnail:200x10", (200, 10)), ("thumbnail:7x50", (7, 50)), ("crop:10x20+86+44", (10, 20)),
    ("flip:h", (96, 64)), ("flip:v", (96, 64)), ("gray", (96, 64)), ("blur:2", (96, 64)), ("sharpen", (96, 64)), ("sharpen:2", (96, 64)),
    ("rotate:30,scale:0.5,crop:20x20+5+5,blur:1,rotate:10,gray,flip:v,rotate:90", (23, 23))])
def test_sizes(image, format, ops, size):
    out = image(save(draw(), format), ops)
    assert (out.format, out.size) == (format, size)


@pytest.mark.parametrize("format", FORMATS)
@pytest.mark.parametrize("side", [1, 2, 3, 5, 8, 9])
def test_what_is_thin_may_be_made_much_smaller(image, format, side):
    for width, height in ((side, 300), (300, side)):
        body = save(draw(width, height), format)
        for ops, factor in (("scale:0.01", 0.01), ("scale:0.1", 0.1), ("scale:0.2", 0.2), ("fit:7", 7 / 300)):
            size = tuple(max(1, int(factor * length + 0.5)) for length in (width, height))
            assert image(body, ops).size == size, (width, height, ops)
        assert image(body, "thumbnail:1").size == (1, 1)


def with_modes(formats, but):
    return [(format, mode) for format in formats for mode in ("L", "RGB", "RGBA") if (format, mode) != but]


@pytest.mark.parametrize("source, mode", with_modes(FORMATS, but=("JPEG", "RGBA")))  # JPEG has no transparency
@pytest.mark.parametrize("target", FORMATS)
def test_every_format_becomes_every_other(image, source, target, mode):
    before = draw(mode=mode)
    out = image(save(before, source), f"convert:{target.lower()}")
    assert out.format == target
    want = Image.open(io.BytesIO(save(before, source))).convert(mode)
    if mode == "RGBA" and target == "JPEG":
        want = Image.alpha_composite(Image.new("RGBA", want.size, (255, 255, 255, 255)), want).convert("RGB")
    assert distance(out.convert(want.mode), want) < (4 if target in ("JPEG", "WEBP") else 1)


@pytest.mark.parametrize("format, mode", with_modes(LOSSLESS, but=("WEBP", "L")))  # WebP has no gray
def test_turns_flips_and_crops_keep_each_pixel(image, format, mode):
    before = draw(97, 51, mode, noise=20)
    for ops, want in [("rotate:90", before.transpose(Image.ROTATE_270)), ("rotate:180", before.transpose(Image.ROTATE_180)),
                      ("rotate:270", before.transpose(Image.ROTATE_90)), ("rotate:-90", before.transpose(Image.ROTATE_90)),
                      ("flip:h", before.transpose(Image.FLIP_LEFT_RIGHT)), ("flip:v", before.transpose(Image.FLIP_TOP_BOTTOM)),
                      ("rotate:90,flip:v,rotate:90",
                       before.transpose(Image.ROTATE_270).transpose(Image.FLIP_TOP_BOTTOM).transpose(Image.ROTATE_270)),
                      ("crop:31x17+5+9", before.crop((5, 9, 36, 26)))]:
        out = image(save(before, format, **LOSSLESS[format]), ops)
        assert (array(out) == array(want)).all(), ops


def test_a_crop_in_the_middle_of_a_million_rows_costs_about_as_much_as_reading_them(image):
    rows = numpy.arange(1_000_000, dtype=numpy.uint32).astype(numpy.uint8).reshape(-1, 1)
    tall = save(Image.fromarray(rows), "TIFF")
    image(tall, "flip:h")
    reading = run.cpu
    assert (array(image(tall, "thumbnail:1x10")).ravel() == rows[499_995:500_005, 0]).all()
    assert run.cpu < 5 * reading


def test_a_lossy_webp_is_written_with_loss_and_a_quality_has_its_way(tmp_path):
    before = draw(256, 256, noise=60)
    lossless = save(before, "WEBP", lossless=True)
    sizes = [len(run(tmp_path, lossless, "flip:h")), len(run(tmp_path, lossless, "flip:h", quality=90)),
             len(run(tmp_path, lossless, "flip:h", quality=10)), len(run(tmp_path, save(before, "WEBP"), "flip:h"))]
    assert sizes[0] > sizes[1] > sizes[3] > sizes[2]


# ---- JPEG without loss ------------------------------------------------------

def tagged(picture, orientation, **options):
    exif = Image.Exif()
    exif[ORIENTATION] = orientation
    exif[MAKE] = "Camera"
    return save(picture, "JPEG", exif=exif.tobytes(), **options)


@pytest.mark.parametrize("subsampling", [0, 1, 2])
@pytest.mark.parametrize("ops", ["rotate:90", "rotate:180", "rotate:270", "flip:h", "flip:v", "rotate:90,flip:h"])
def test_a_jpeg_comes_back_from_its_turns_bit_by_bit(tmp_path, subsampling, ops):
    file = save(draw(96, 64, noise=30), "JPEG", quality=80, subsampling=subsampling)
    for _ in range(4):
        file = run(tmp_path, file, ops)
    first = Image.open(io.BytesIO(save(draw(96, 64, noise=30), "JPEG", quality=80, subsampling=subsampling)))
    assert (array(Image.open(io.BytesIO(file))) == array(first)).all()


def test_a_jpeg_that_ends_within_a_block_is_decoded_and_encoded(image):
    file = save(draw(97, 51), "JPEG", quality=95)
    out = image(file, "rotate:90")
    assert out.size == (51, 97)
    assert distance(out, Image.open(io.BytesIO(file)).transpose(Image.ROTATE_270)) < 2
    assert out.quantization != Image.open(io.BytesIO(file)).quantization


@pytest.mark.parametrize("orientation", range(1, 9))
@pytest.mark.parametrize("size", [(96, 64), (97, 51)], ids=["blocks", "odd"])
@pytest.mark.parametrize("ops", ["", "rotate:90", "flip:v", "scale:0.5", "rotate:20", "thumbnail:10"])
def test_orientation_is_respected_and_reset(image, orientation, size, ops):
    before = draw(*size)
    file = tagged(before, orientation, quality=95)
    upright = ImageOps.exif_transpose(Image.open(io.BytesIO(file)))
    out = image(file, ops)
    exif = out.getexif()
    assert exif.get(ORIENTATION, 1) == 1 and exif[MAKE] == "Camera"
    want = {"": upright, "rotate:90": upright.transpose(Image.ROTATE_270), "flip:v": upright.transpose(Image.FLIP_TOP_BOTTOM),
            "scale:0.5": upright.resize(out.size, Image.LANCZOS), "rotate:20": out,
            "thumbnail:10": ImageOps.fit(upright, (10, 10), Image.LANCZOS)}[ops]
    assert distance(out, want) < (8 if out.size == (10, 10) else 5)
    if ops == "rotate:20":
        middle = upright.getpixel((upright.width // 2, upright.height // 2))
        assert numpy.abs(numpy.subtract(out.getpixel((out.width // 2, out.height // 2)), middle)).max() < 10


@pytest.mark.parametrize("format", ["PNG", "TIFF", "WEBP"])
def test_orientation_of_other_formats(image, format):
    exif = Image.Exif()
    exif[ORIENTATION] = 6
    file = save(draw(), format, exif=exif, **LOSSLESS[format]) if format != "TIFF" else save(draw(), format, tiffinfo={ORIENTATION: 6})
    out = image(file, "")
    assert (array(out) == array(draw().transpose(Image.ROTATE_270))).all()
    assert out.getexif().get(ORIENTATION, 1) == 1


# ---- metadata ---------------------------------------------------------------

SRGB = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()


@pytest.mark.parametrize("ops", ["rotate:90", "scale:0.5", "convert:png", "convert:webp", "convert:tiff"])
def test_metadata_is_kept_unless_it_is_to_be_stripped(image, ops):
    file = tagged(draw(), 1, icc_profile=SRGB)
    kept, stripped = image(file, ops), image(file, ops, strip=1)
    assert kept.info["icc_profile"] == stripped.info["icc_profile"] == SRGB
    assert kept.getexif()[MAKE] == "Camera"
    assert MAKE not in stripped.getexif()
    assert array(kept).tobytes() == array(stripped).tobytes()


def test_stripping_alone_keeps_the_coefficients(tmp_path, image):
    file = tagged(draw(noise=30), 1, comment=b"secret words")
    assert b"secret words" in run(tmp_path, file, "") and b"Camera" in run(tmp_path, file, "")
    out = run(tmp_path, file, "", strip=1)
    assert b"secret words" not in out and b"Camera" not in out
    assert (array(Image.open(io.BytesIO(out))) == array(Image.open(io.BytesIO(file)))).all()
    texts = PngImagePlugin.PngInfo()
    texts.add_text("Comment", "secret words")
    file = save(draw(), "PNG", pnginfo=texts)
    assert image(file, "flip:h").text == {"Comment": "secret words"}
    assert image(file, "flip:h", strip=1).text == {}


@pytest.mark.parametrize("ops", ["", "rotate:90", "scale:0.5"])
@pytest.mark.parametrize("code, mark", [(0xe0, b"JFXX\0\x10"), (0xe0, b"CIFF"), (0xee, b"Notes"), (0xe2, b"MPF\0")])
def test_stripping_leaves_no_segment_of_an_application(tmp_path, ops, code, mark):
    assert b"secret" not in run(tmp_path, jpeg_with((code, mark + b"secret words")), ops, strip=1)


CAPTION = b"\x1c\x02\x78\0\x07a plant"  # one field of IPTC
PHOTOSHOP = b"8BIM\x04\x04\0\0" + struct.pack(">I", len(CAPTION)) + CAPTION


def test_iptc_goes_along(image):
    file = jpeg_with((0xed, b"Photoshop 3.0\0" + PHOTOSHOP))
    assert IptcImagePlugin.getiptcinfo(image(file, "scale:0.5")) == {(2, 120): b"a plant"}
    assert image(file, "convert:tiff").tag_v2[PHOTOSHOP_TAG] == PHOTOSHOP
    file = save(draw(), "TIFF", tiffinfo={IPTC: CAPTION, PHOTOSHOP_TAG: PHOTOSHOP})
    out = image(file, "scale:0.5")
    assert out.tag_v2[IPTC] == CAPTION and out.tag_v2[PHOTOSHOP_TAG] == PHOTOSHOP
    file = save(draw(), "TIFF", tiffinfo={IPTC: CAPTION})
    assert IptcImagePlugin.getiptcinfo(image(file, "convert:jpeg")) == {(2, 120): b"a plant"}


# ---- what the operations do -------------------------------------------------

def test_rotation_turns_clockwise_and_shows_the_background(image):
    before = Image.new("RGB", (101, 101), (0, 0, 255))
    before.paste((255, 0, 0), (45, 0, 56, 20))  # a mark on top
    out = image(save(before, "PNG"), "rotate:45", background="00ff00")
    assert out.getpixel((1, 1)) == (0, 255, 0)
    centre = out.width // 2
    assert out.getpixel((centre + 30, centre - 30)) == (255, 0, 0)  # the mark is to the right of the top
    assert image(save(before, "PNG"), "rotate:45").getpixel((1, 1)) == (255, 255, 255)
    assert image(save(before, "JPEG"), "rotate:45", background="202020").getpixel((1, 1)) == (32, 32, 32)
    assert image(save(before.convert("L"), "PNG"), "rotate:45", background="808080").getpixel((1, 1)) == 128
    assert image(save(before.convert("RGBA"), "PNG"), "rotate:45").getpixel((1, 1))[3] == 0


def test_a_rotation_is_pillows(image):
    before = draw(200, 100)
    for angle in (10, 45, 123.4, -200):
        out = image(save(before, "PNG"), f"rotate:{angle}", background="000000")
        want = before.rotate(-angle, Image.BILINEAR, expand=True)
        assert abs(out.width - want.width) <= 2 and abs(out.height - want.height) <= 2
        side = 40
        def middle(picture):
            x, y = (picture.width - side) // 2, (picture.height - side) // 2
            return picture.crop((x, y, x + side, y + side))
        assert distance(middle(out), middle(want)) < 3


@pytest.mark.parametrize("mode", ["L", "RGB", "RGBA"])
def test_scaling_is_pillows(image, mode):
    before = draw(300, 200, mode)
    for ops, size in [("scale:0.5", (150, 100)), ("scale:0.1", (30, 20)), ("scale:1.7", (510, 340)), ("fit:77", (77, 51))]:
        out = image(save(before, "PNG"), ops)
        assert out.size == size and distance(out, before.resize(size, Image.LANCZOS)) < 2


def test_a_thumbnail_shows_the_middle(image):
    before = draw(300, 100)
    out = image(save(before, "PNG"), "thumbnail:50")
    assert distance(out, ImageOps.fit(before, (50, 50), Image.LANCZOS)) < 2


def test_a_large_jpeg_is_decoded_smaller_and_looks_the_same(image):
    before = draw(2000, 1500)
    for ops, size in [("scale:0.05", (100, 75)), ("fit:90", (90, 68)), ("thumbnail:64", (64, 64))]:
        out = image(save(before, "JPEG", quality=95), ops)
        want = ImageOps.fit(before, size, Image.LANCZOS) if "thumb" in ops else before.resize(size, Image.LANCZOS)
        assert out.size == size and distance(out, want) < 3


def test_transparent_pixels_do_not_shine_through(image):
    before = Image.new("RGBA", (64, 64), (255, 0, 0, 255))
    before.paste((0, 255, 0, 0), (0, 0, 32, 64))  # green, but not to be seen
    for ops in ("scale:0.5", "blur:3", "rotate:30"):
        out = array(image(save(before, "PNG"), ops))
        assert out[out[:, :, 3] > 8][:, 1].max() <= 2, ops


def test_gray_blur_and_sharpen(image):
    before = draw(noise=40)
    gray = image(save(before, "PNG"), "gray")
    assert gray.mode == "L" and distance(gray, before.convert("L")) < 12  # the weights differ a little
    assert array(image(save(before, "PNG"), "blur:3")).std() < array(before).std() < array(image(save(before, "PNG"), "sharpen:1")).std()


def test_depth_and_other_colours(image):
    deep = Image.fromarray((numpy.arange(64 * 64, dtype=numpy.uint16).reshape(64, 64) * 16))
    out = image(save(deep, "PNG"), "rotate:90")
    assert out.mode.startswith("I") and array(out).max() == 4095 * 16
    assert image(save(deep, "PNG"), "rotate:45,convert:jpeg").mode == "L"
    cmyk = draw().convert("CMYK")
    for ops in ("rotate:45", "convert:png", "convert:webp", "gray"):
        assert image(save(cmyk, "JPEG"), ops).mode in ("RGB", "L")
    assert distance(image(save(cmyk, "JPEG", quality=95), "convert:png"), draw()) < 60
    assert image(save(draw().convert("P"), "PNG"), "scale:0.5").mode == "RGB"
    assert image(save(draw().convert("1"), "TIFF"), "scale:0.5").size == (48, 32)


# ---- where the result goes --------------------------------------------------

@pytest.mark.parametrize("ops", ["rotate:90", "rotate:45", "convert:png", "convert:webp", "convert:tiff"])
def test_a_large_result_is_a_file_with_the_same_bytes(tmp_path, ops):
    file = save(draw(320, 320, noise=60), "JPEG")
    small = run(tmp_path, file, ops, jailed=False)
    assert run.words[0] == "room"
    large = run(tmp_path, file, ops, room_max=4096, jailed=False)
    assert run.words[0] == "file" and len(run.words[2]) == 32
    assert small == large


def test_a_result_without_room_is_refused(refusal):
    assert refusal(save(draw(320, 320, noise=60), "PNG"), "rotate:45", room_max=4096).startswith("result-too-large: ")


# ---- what is refused --------------------------------------------------------

@pytest.mark.parametrize("ops, words", [("crop:10x10+90+0", "operation 1, crop:10x10+90+0, reaches beyond an image of 96 x 64"),
                                        ("gray,crop:97x1+0+0", "operation 2"), ("scale:100,scale:100", "operation 2, scale, makes"),
                                        ("thumbnail:60000x60000", "makes 90000 x 60000 pixels"), ("scale:100,scale:4,rotate:45", "operation 2"),
                                        ("crop:96x2+0+0,thumbnail:20000x10,convert:webp", "20000 x 10 pixels is more than webp can hold")])
def test_sizes_that_cannot_be_are_refused_by_name(refusal, ops, words):
    told = refusal(save(draw(), "PNG"), ops)
    assert told.startswith("bad-parameter: ") and words in told


def jpeg_bomb():
    file = bytearray(save(draw(), "JPEG"))
    at = file.index(b"\xff\xc0") + 5
    file[at:at + 4] = struct.pack(">HH", 65500, 65500)
    return bytes(file)


def tiff_bomb():
    return save(draw(), "TIFF").replace(struct.pack("<HHII", 257, 4, 1, 64), struct.pack("<HHII", 257, 4, 1, 5_000_000))


@pytest.mark.parametrize("file, size", [(png_bomb(50000, 50000), "50000 x 50000"), (jpeg_bomb(), "65500 x 65500"),
                                        (tiff_bomb(), "96 x 5000000")], ids=["png", "jpeg", "tiff"])
@pytest.mark.parametrize("ops", ["", "scale:0.01", "rotate:90"])
def test_a_bomb_is_refused_by_its_head(refusal, file, size, ops):
    assert refusal(file, ops) == f"bad-body: the image says it has {size} pixels; the limit is 100000000"
    assert run.cpu < 1
    assert len(file) < 20000


@pytest.mark.parametrize("format", FORMATS)
@pytest.mark.parametrize("ops", ["", "rotate:90", "rotate:45", "scale:0.5"])
def test_a_file_that_is_cut_is_refused(refusal, format, ops):
    file = save(draw(160, 120, noise=50), format)
    for eighth in range(1, 8):
        told = refusal(file[:len(file) * eighth // 8], ops)
        assert told.startswith("bad-body: not an image that can be read: ") and len(told) > 45, (eighth, told)


@pytest.mark.parametrize("body", [b"x", b"<html/>", b"\x01" + os.urandom(5000)], ids=["letter", "page", "noise"])
def test_what_is_no_image_is_refused(refusal, body):
    assert refusal(body) == "bad-body: not an image that can be read: it begins like none of JPEG, PNG, WebP and TIFF"


@pytest.mark.parametrize("body, name", [
    (b"%PDF-1.4", "PDF"), (b'<?xml version="1.0"?><!-- a drawing --><svg/>', "SVG"), ("\ufeff<svg/>".encode("utf-16-le"), "SVG"),
    (save(draw(), "BMP"), "BMP"), (b"\0\0\0\x18ftypheic" + bytes(99), "HEIC"), (b"\0\0\0\x18ftypavif" + bytes(99), "AVIF"),
    (b"\0\0\0\x18ftypisom" + bytes(99), "a film"), (b"\xff\x0a" + bytes(99), "JPEG XL"), (save(draw(), "ICO"), "an icon"),
    (b"8BPS\0\1", "a Photoshop document"), (save(draw(), "TIFF", tiffinfo={254: 1}), "a camera's raw file")])
def test_other_formats_are_refused_by_name(refusal, body, name):
    told = refusal(body)
    assert told.startswith(f"bad-body: not an image that can be read: it is {name}") and " first" in told


def test_a_gif_becomes_a_png(image, refusal):
    before = draw().convert("P")
    out = image(save(before, "GIF"), "flip:h")
    assert out.format == "PNG" and distance(out.convert("RGB"), before.convert("RGB").transpose(Image.FLIP_LEFT_RIGHT)) < 1
    assert image(save(before, "GIF"), "scale:0.5,convert:webp").size == (48, 32)
    film = save(before, "GIF", save_all=True, append_images=[draw(noise=20).convert("P")])
    assert refusal(film) == "bad-body: the file holds 2 pages or frames; only files of one are taken"
    for has_cover in False, True:
        assert refusal(save(draw(), "PNG", save_all=True, append_images=[draw(noise=20)],
                            default_image=has_cover)) == refusal(film)


@pytest.mark.parametrize("head", [b"\xff\xd8\xff", b"\x89PNG\r\n\x1a\n", b"RIFF\0\1\0\0WEBPVP8 ", b"II*\0", b"MM\0*\0\0\0\x08"])
def test_noise_behind_a_head_is_refused(refusal, head):
    noise = random.Random(7)
    for length in (0, 1, 30, 2000):
        assert refusal(head + noise.randbytes(length), "rotate:45").startswith("bad-body: not an image that can be read: ")


def test_an_empty_file_is_refused(refusal):
    assert "the body is empty" in refusal(b"")


def test_more_than_one_page_is_refused(refusal):
    pages = [draw(), draw(), draw()]
    told = "bad-body: the file holds 3 pages or frames; only files of one are taken"
    assert refusal(save(pages[0], "TIFF", save_all=True, append_images=pages[1:])) == told
    if features.check("webp_anim"):
        pages = [draw(noise=n) for n in (1, 20, 40)]
        assert refusal(save(pages[0], "WEBP", save_all=True, append_images=pages[1:])) == told


@pytest.mark.parametrize("ops", ["rotate:45", "rotate:90", "flip:v", "convert:webp", "convert:tiff"])
def test_memory_is_bounded_and_says_so(refusal, ops):
    file = save(draw(3000, 2000), "PNG", compress_level=1)
    assert refusal(file, ops, memory_max=16 << 20).startswith("out-of-memory: this image takes ")


def test_long_images_need_little_memory(image):
    file = save(draw(4000, 8000), "PNG", compress_level=1)  # 92 MiB of pixels, line by line
    assert image(file, "scale:0.1,blur:1,convert:jpeg", memory_max=64 << 20).size == (400, 800)


def test_a_chain_takes_no_more_time_than_its_operations(tmp_path):
    file = save(draw(800, 600, noise=90), "JPEG")

    def seconds(count):
        run(tmp_path, file, ",".join(["blur:20"] * count))
        return run.cpu

    start = min(seconds(0) for _ in range(3))
    assert seconds(8) - start < 14 * (min(seconds(1) for _ in range(3)) - start)
