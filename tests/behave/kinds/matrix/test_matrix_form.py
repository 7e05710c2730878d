# SPDX-License-Identifier: Apache-2.0
"""The form intake of matrices against NumPy's own files: parts A and B as .npy, cut anywhere."""

import io
import random
import zipfile

import numpy
import pytest

from harness import LONG
from matrix_probe import FORM, Probe, Random, to_file

ROUNDS = 5000 if LONG else 500
DTYPES = ("<f8", "<f4", "<i8", "<i4")
VERSIONS = ((1, 0), (2, 0), (3, 0))


@pytest.fixture
def probe():
    probe = Probe()
    yield probe
    probe.close()


def make_array(dice, rows, cols, dtype=None):
    numbers = numpy.random.default_rng(dice.randrange(2**32)).integers(-2**31, 2**31, (rows, cols))
    array = numpy.array(numbers, dtype=dtype or dice.choice(DTYPES), order=dice.choice("CF"))
    if array.dtype.kind == "f" and dice.random() < 0.3:
        array[0, 0] = dice.choice((numpy.nan, numpy.inf, -numpy.inf))
    return array


def same(got, wanted):
    return got.dtype == wanted.dtype and got.shape == wanted.shape and got.tobytes() == wanted.tobytes()


def to_archive(save=numpy.savez, **arrays):
    buffer = io.BytesIO()
    save(buffer, **arrays)
    return buffer.getvalue()


def refusal(probe, *parts, **options):
    taken, detail = probe.ask(FORM, parts, **options)
    assert taken is None
    return detail


@pytest.mark.long_form
def test_numpys_files_come_back_in_every_version_type_and_order(probe):
    dice = random.Random(20261121)
    places = set()
    for _ in range(ROUNDS):
        m, k, n = (dice.randint(1, 9) for _ in range(3))
        a, b = make_array(dice, m, k), make_array(dice, k, n)
        parts = [("A", to_file(a, dice.choice(VERSIONS))), ("B", to_file(b, dice.choice(VERSIONS)))]
        originals = [content for _, content in parts]
        if dice.random() < 0.5:
            parts.reverse()
        limit = dice.randrange(8, 1200)
        taken, detail = probe.ask(FORM, parts, limit, blobs={})
        assert taken, detail
        assert (taken.m, taken.k, taken.n) == (m, k, n)
        assert all(same(got, wanted) for got, wanted in zip(taken.operands(), (a, b)))

        numbers = -(-a.nbytes // 8) * 8 + b.nbytes
        assert taken.places() == (("body", "body") if numbers <= limit else ("blob", "blob"))
        if numbers > limit:  # the files as they came
            assert sorted(taken.made.values()) == sorted(originals) and not taken.body
        else:
            assert not taken.made and len(taken.body) == numbers
            is_plain = all(x.dtype == "<f8" and (x.flags.c_contiguous) for x in (a, b))
            assert not taken.refs or not is_plain or min(a.shape + b.shape) == 1
        places.add(taken.places())
    assert len(places) == 2


def test_float64_in_c_order_is_the_plain_input(probe):
    a, b = numpy.arange(6.0).reshape(2, 3), numpy.arange(12.0).reshape(3, 4)
    taken, _ = probe.ask(FORM, [("B", to_file(b)), ("A", to_file(a))])
    assert taken.refs == b"" and taken.body == a.tobytes() + b.tobytes()


def test_parts_may_be_objects(probe):
    a = numpy.arange(6, dtype="<i4").reshape(2, 3)
    blobs = {"there": to_file(numpy.ones((3, 5), dtype="<f4"))}
    taken, _ = probe.ask(FORM, [("A", to_file(a)), ("B", b'{"random":{"rows":3,"cols":4,"seed":9}}')], blobs={})
    assert same(taken.operands()[0], a) and taken.operands()[1] == Random(3, 4, 9)
    taken, _ = probe.ask(FORM, [("B", b'{ "blob" : "there" }\n'), ("A", to_file(a))], 16, blobs=blobs)
    assert taken.places() == ("blob", "blob") and same(taken.operands()[0], a)
    assert same(taken.operands()[1], numpy.ones((3, 5), dtype="<f4"))
    taken, _ = probe.ask(FORM, [("A", b'{"random":{"rows":2,"cols":3,"seed":1}}'), ("B", b'{"blob":"there"}')],
                         blobs=blobs)
    assert taken.places() == ("random", "blob")

    assert refusal(probe, ("A", b'{"random":{"rows":2,"cols":3}}'), ("B", to_file(a))).startswith(
        'part A: byte 0: operand A lacks "seed"')
    assert refusal(probe, ("A", b'{"blob":"there"} x'), ("B", to_file(a)), blobs=blobs).startswith(
        "part A: byte 18: operand A: end of file expected")
    assert refusal(probe, ("A", b'{' + b" " * 100000), ("B", to_file(a))).startswith(
        "part A: byte 0: the object that stands for operand A has more than 4096 characters")
    assert refusal(probe, ("A", b'{"blob":"nowhere"}'), ("B", to_file(a)), blobs=blobs) == \
        "operand A: there is no blob 'nowhere'"


@pytest.mark.parametrize("dtype, becomes", [
    ("?", "<i4"), ("<i1", "<i4"), ("<u1", "<i4"), ("<i2", "<i4"), ("<u2", "<i4"), (">i2", "<i4"), (">i4", "<i4"),
    ("<u4", "<i8"), (">u4", "<i8"), ("<u8", "<i8"), (">i8", "<i8"), ("<f2", "<f4"), (">f2", "<f4"), (">f4", "<f4"),
    (">f8", "<f8")])
def test_other_types_become_one_that_holds_each_number(probe, dtype, becomes):
    dtype = numpy.dtype(dtype)
    values = [0, 1, 2, 5, 100, 127]
    if dtype.kind == "f":
        info = numpy.finfo(dtype)
        values = [-0.0, 0.1, info.max, info.tiny, info.tiny / 4, -numpy.inf]
    elif dtype.kind != "b":
        info = numpy.iinfo(dtype)
        values = [0, 1, info.min, min(info.max, 2**63 - 1), info.max // 3, 7]
    for order in "CF":
        a = numpy.array(values, dtype=dtype).reshape(2, 3, order=order)
        for limit in (16, 4096):
            taken, detail = probe.ask(FORM, [("A", to_file(a)), ("B", to_file(numpy.ones((3, 1))))], limit, blobs={})
            assert taken, detail
            got = taken.operands()[0]
            assert got.dtype == becomes and (got == a).all() and (numpy.signbit(got) == numpy.signbit(a.astype(becomes))).all()


@pytest.mark.parametrize("save", [numpy.savez, numpy.savez_compressed])
def test_arrays_of_an_archive(probe, save):
    a, b = numpy.arange(6.0).reshape(2, 3), numpy.arange(3000, dtype="<u2").reshape(3, 1000, order="F")
    both, lower = to_archive(save, A=a, B=b), to_archive(save, b=b, a=a)
    for one, other in ((both, both), (lower, lower), (to_archive(save, x=a), to_archive(save, arr_0=b)),
                       (to_file(a), to_archive(save, b=b, notes=numpy.array(["x"])))):
        for limit in (16, 1 << 20):
            taken, detail = probe.ask(FORM, [("A", one), ("B", other)], limit, blobs={})
            assert taken, detail
            got = taken.operands()
            assert same(got[0], a) and got[1].dtype == "<i4" and (got[1] == b).all()


def test_archives_that_are_no_operand_are_refused(probe):
    a = numpy.arange(400.0).reshape(2, 200)
    stored, packed = to_archive(x=a), to_archive(numpy.savez_compressed, x=a)
    other = ("B", b'{"random":{"rows":200,"cols":1,"seed":1}}')
    workbook = io.BytesIO()
    with zipfile.ZipFile(workbook, "w") as file:
        file.writestr("[Content_Types].xml", "<Types/>")
    for content, detail in (
            (to_archive(x=a, y=a), "the archive has several arrays; save one, or call the first of them A: "),
            (to_archive(b=a), "the archive has no array called A"),
            (workbook.getvalue(), "this is a workbook of Excel or LibreOffice; "),
            (workbook.getvalue().replace(b"[Content_Types]", b"[Content-Types]"), "this is a zip archive with "),
            (stored[:1000], "the archive is cut short"), (packed[:200], "the archive is cut short"),
            (stored[:1000] + bytes([stored[1000] ^ 1]) + stored[1001:], "the archive is damaged"),
            (packed[:600] + bytes([packed[600] ^ 1]) + packed[601:], "the archive is damaged"),
            (to_archive(x=numpy.ones(3)), "the array of the NumPy file has 1 dimension; ")):
        assert refusal(probe, ("A", content), other).startswith("part A: " + detail)


def test_unknown_missing_and_repeated_parts_are_refused_by_name(probe):
    file = to_file(numpy.ones((2, 2)))
    assert refusal(probe, ("A", file), ("C", file)) == "the form has a part 'C'; there are only A and B"
    assert refusal(probe, ("AB", file)) == "the form has a part 'AB'; there are only A and B"
    assert refusal(probe, ("", file)) == "the form has a part ''; there are only A and B"
    assert refusal(probe, ("A", file), ("A", file)) == "the form has the part A twice"
    assert refusal(probe, ("A", b'{"random":{"rows":2,"cols":2,"seed":1}}'), ("A", file)) == \
        "the form has the part A twice"
    assert refusal(probe, ("A", file)) == "the form has no part B"
    assert refusal(probe, ("B", file)) == "the form has no part A"
    assert refusal(probe) == "the form has no part A"


def test_parts_that_are_no_operands_are_refused(probe):
    a, b = numpy.ones((2, 3), dtype="<f4"), to_file(numpy.ones((3, 2)))
    file = to_file(a)
    for part, detail in ((b"", "part A is empty"), (file[:5], "part A is cut short within its NumPy header"),
                         (file[:100], "part A is cut short within its NumPy header"),
                         (file[:-1], "part A is cut short: 2 x 3 of f4 are 24 bytes after the header"),
                         (file[:128], "part A is cut short: 2 x 3 of f4 are 24 bytes after the header"),
                         (file + b"x", "part A is too long: 2 x 3 of f4 are 24 bytes after the header"),
                         (b"one,2,3", "part A: row 1, column 1: 'one' is not a number. If these are "
                          "names, say labels=1,auto (millrace matmul: --labels)"),
                         (to_file(a.astype(">f2"))[:-1], "part A is cut short: 2 x 3 of f2 are 12 bytes after the header"),
                         (to_file(a.astype(complex)), "part A: the numbers of the NumPy file are '<c16'; use bool, "
                          "integers of up to 64 bits, float16, float32 or float64"),
                         (to_file(numpy.array([[1, 2], [3, 2**63]], dtype="<u8")), "part A: row 1, column 1 is beyond "
                          "int64, the largest integers here"),
                         (to_file(numpy.array([[1, 2**63], [3, 4]], dtype=">u8", order="F")), "part A: row 0, column 1 is "
                          "beyond int64, the largest integers here"),
                         (to_file(numpy.array([[1, 2**63]], dtype="<u8")) + b"x", "part A: row 0, column 1 is beyond "
                          "int64, the largest integers here"),
                         (to_file(numpy.ones(6)), "part A: the array of the NumPy file has 1 dimension; an operand "
                          "has two, rows and columns"),
                         (to_file(numpy.ones((2, 3, 1))), "part A: the array of the NumPy file has 3 dimensions; an "
                          "operand has two, rows and columns"),
                         (to_file(numpy.ones((0, 3))), "part A: the array of the NumPy file is empty: 0 x 3")):
        for blobs in (None, {}):
            for limit in (16, 4096):
                if blobs is not None or limit == 4096:
                    assert refusal(probe, ("A", part), ("B", b), inline_max=limit, blobs=blobs) == detail
    assert refusal(probe, ("A", to_file(numpy.ones((2, 4)))), ("B", b)) == \
        "A is 2 x 4 and B is 3 x 2: A must have as many columns as B rows"
    assert refusal(probe, ("A", to_file(numpy.ones((2, 40)))), ("B", b), side_max=39) == \
        "A has 40 columns; at most 39 are taken"
    assert refusal(probe, ("A", file), ("B", b), inline_max=71) == \
        "the operands take more than 71 bytes, which is the limit"


def test_large_files_pass_as_they_are(probe):
    numbers = numpy.random.default_rng(3)
    a, b = numbers.standard_normal((500, 300)), numpy.asfortranarray(numbers.standard_normal((300, 400)))
    files = [to_file(a), to_file(b)]
    taken, _ = probe.ask(FORM, list(zip("AB", files)), blobs={})
    assert list(taken.made.values()) == files
    assert same(taken.operands()[0], a) and same(taken.operands()[1], b)


@pytest.mark.long_form
def test_what_is_taken_of_mutated_files_numpy_reads_alike(probe):
    """NumPy takes more; what is taken here must be what NumPy sees."""
    dice = random.Random(8)
    b = to_file(numpy.ones((3, 2)))
    spare = [b"'", b'"', b",", b"(", b")", b"{", b"}", b" ", b":", b"True", b"False", b"<", b">", b"f8", b"0", b"1",
             b"3", b"-", b"\n", b"[", b"]", b"\0", b"#"]
    taken_count = 0
    for _ in range(8 * ROUNDS):
        file = bytearray(to_file(make_array(dice, 2, 3, "<f8"), dice.choice(VERSIONS)))
        end = len(file) - 48
        for _ in range(dice.randint(1, 2)):
            at = dice.randrange(min(90, end))
            part = dice.choice(spare) if dice.random() < 0.7 else bytes([dice.randrange(256)])
            file[at:at + dice.choice((0, len(part)))] = part
            if dice.random() < 0.8 and len(file) > end + 48:  # blanks make up for what was put in
                del file[end - (len(file) - end - 48):end]
        taken, detail = probe.ask(FORM, [("A", bytes(file)), ("B", b)], blobs={})
        assert taken or detail
        if not taken:
            continue
        taken_count += 1
        got = taken.operands()[0]
        assert same(got, numpy.load(io.BytesIO(bytes(file))).astype(got.dtype)), bytes(file)
    assert taken_count > ROUNDS // 10
