# SPDX-License-Identifier: Apache-2.0
"""Tables as parts of a multipart form, in the formats in which people, Windows and spreadsheets save them."""
import csv
import io
import random

import numpy
import pytest
from harness import LONG
from matrix_probe import FORM, Probe, to_file

ROUNDS = 4000 if LONG else 400
EXPECTED = [[0.5, 1.5, 2.5], [3.5, 4.5, 5.5]]


@pytest.fixture(name="probe", scope="module")
def _probe():
    probe = Probe()
    yield probe
    probe.close()


def read(probe, content, **options):
    """Parses `content` as operand A. Returns (array, None), or (None, error detail)."""
    if isinstance(content, str):
        content = content.encode()
    accepted, detail = probe.ask(FORM, [("A", content), ("B", b'{"random":{"rows":3,"cols":1,"seed":1}}')], **options)
    if accepted:
        return accepted.operands()[0], None
    return None, detail


PLAIN = "0.5,1.5,2.5\n3.5,4.5,5.5\n"
GERMAN = "0,5;1,5;2,5\r\n3,5;4,5;5,5\r\n"
HEADER = ". If these are names, say header=1,auto (millrace matmul: --header)"
LABELS = ". If these are names, say labels=1,auto (millrace matmul: --labels)"


@pytest.mark.parametrize("content", [
    PLAIN, PLAIN.rstrip("\n"), PLAIN.replace("\n", "\r\n"), PLAIN.replace("\n", "\r"), PLAIN + "\n\n",
    PLAIN.replace("\n", ",\n"), PLAIN.replace(",", ", "), PLAIN.replace(",", "\t"),
    PLAIN.replace(",", " "), PLAIN.replace(",", "|"), "  0.5   1.5 2.5\n  3.5   4.5 5.5  \n", GERMAN,
    GERMAN.replace(";", "\t"),
    GERMAN.replace(";", " "), '"0.5","1.5","2.5"\n"3.5","4.5","5.5"\n', '"0,5","1,5","2,5"\n"3,5","4,5","5,5"\n',
    "5e-1,+1.5,25E-01\n3.5000,4.5,.55e1\n", "0.5,1.5,2.5\n\n3.5,4.5,5.5\n",
    # headers and titles
    "x,y,z\n" + PLAIN, '"x","y, in m","z ""3"""\n' + PLAIN, '"x\n(m)",y,z\n' + PLAIN, "sep=;\r\n" + GERMAN,
    "x;y;z\n" + GERMAN,
    "Messung 3\r\n\r\nx;y;z\r\nm;s;kg\r\n" + GERMAN, "Station;12;;\r\nx;y;z\r\n" + GERMAN, "# x 3 4\n" + PLAIN,
    'Rohr 5" innen\n' + PLAIN, "[m],[s],[kg]\n" + PLAIN, "\n [Data]\n" + PLAIN,
    # JSON
    str(EXPECTED), "\r\n[\r\n  [0.5, 1.5, 2.5],\r\n  [3.5, 4.5, 5.5]\r\n]\r\n".encode("utf-16"),
    # encodings
    "\ufeff" + PLAIN, ("\ufeffx,y,z\n" + PLAIN).encode("utf-16-le"), ("\ufeff" + GERMAN).encode("utf-16-be"),
    PLAIN.encode("utf-16-le"), PLAIN.encode("utf-16-be"), ("Größe;Länge;€\r\n" + GERMAN).encode("cp1252"),
    "высота;y;z\r\n".encode("cp1251") + GERMAN.encode(), ("高さ,y,z\r\n" + PLAIN).encode("cp932"),
    "0,5\u00a0;1,5;2,5\n3,5;4,5;5,5".encode(), "0,5\u00a0;1,5;2,5\n3,5;4,5;5,5".encode("cp1252"),
])
def test_every_format_gives_the_same_numbers(probe, content):
    array, detail = read(probe, content)
    assert array is not None, detail
    assert array.tolist() == EXPECTED


@pytest.mark.not_core
@pytest.mark.parametrize("content, detail", [
    ("0.5,,2.5\n3.5,4.5,5.5\n", "row 1, column 2 is empty; every field must have a number" + HEADER),
    ("x,y,z\n0.5,1.5,2.5\n3.5,4.5\n", "row 3, column 3 is empty; every field must have a number"),
    ("x,y,z\r\n0.5,1.5,2.5\r\n3.5,,5.5\r\n", "row 3, column 2 is empty; every field must have a number"),
    ("x,y,z\n1,2,3\n,,\n4,5,6\n", "row 3 has no numbers; fill in its missing values, or delete it"),
    ("1\n2\n\n3\n", "row 3, column 1 is empty; every field must have a number"),
    ("x;y\n1,5;\n2,5;3,5\n", "row 2, column 2 is empty; every field must have a number"),
    ("1,2,\n3,4,5\n", "row 1, column 3 is empty; every field must have a number"),
    ("x,y,z\n1,2,\n3,4,\n", "row 2, column 3 is empty; every field must have a number"),
    ("1,2,3\n4,5,6,7\n", "row 2, column 4: the rows above have 3 columns"),
    ("1,2,3\n4,five,6\n", "row 2, column 2: 'five' is not a number"),
    ("a,1,2\nb,3,4\n", "row 1, column 1: 'a' is not a number" + LABELS),
    ("x;y\na;1,5\nb;2,5\n", "row 2, column 1: 'a' is not a number" + LABELS),
    ("1,2,3\nSum,5,6\n", "row 2, column 1: 'Sum' is not a number"),
    ("1,2,3\n4,NA,6\n", "row 2, column 2: 'NA' stands for a missing number; every field must have one"),
    ("1;2;3\n4;#DIV/0!;6\n", "row 2, column 2: '#DIV/0!' stands for a missing number; every field must have one"),
    ("NaN 1 2\n3 4 5\n", "row 1, column 1: 'NaN' stands for a missing number; every field must have one" + HEADER),
    ("0,5;1,5\n1.234,5;2\n", "row 2, column 1: '1.234,5' may be read in two ways; write numbers without separators of "
     "thousands"),
    ('x,y\n"1,234",5.5\n', "row 2, column 1: '1,234' may be read in two ways; write numbers without separators of "
     "thousands" + LABELS),
    ('0,5;1.5\n', "row 1, column 2: '1.5' has another decimal mark than the numbers before it"),
    ("x\ty\tz\n900\t1\t2\n1.250\t3\t4\n", "every point has three digits after it, so it may be read in two ways; write "
     "numbers without separators of thousands, or add a 0 to one decimal"),
    ("1,2,1e999\n", "row 1, column 3: '1e999' lies beyond the range of float64"),
    ('1,2\n3,"4\n5,6\n', "row 2, column 2: '\"4\n5,6\n' is not a number"),
    ("1,2\n3," + "5" * 5000, "row 2, column 2: '" + "5" * 40 + "' is not a number"),
    ("words alone\n", "there is no row of numbers in this text"),
    ("\n\n", "there is no row of numbers in this text"),
    ("word " * 250000, "there is no row of numbers in the first MiB"),
    ("a\n" * 5001 + PLAIN, "more than 5000 lines at the start have no row of numbers"),
    ("[[1, 2], [3, 4]", "byte 15: the document ends too early"),
    ("[[1]],", "byte 5: expected nothing more, found ','"),
    ("x\n1,5\n2,5\n", "row 2: '1,5' below one name may be one number or two; write a decimal point, or a name for each "
     "column"),
    (b"\xef\xbb\xbf", "it is empty"),
    (b"1,2\n3,4\0\n", "row 2, column 2: '4"),
])
def test_invalid_field_is_rejected_with_its_row_and_column(probe, content, detail):
    array, got = read(probe, content)
    assert array is None
    assert got.startswith("part A: " + detail) and (got == "part A: " + detail or b"\0" in content)


@pytest.mark.parametrize("content, expected", [
    ("5\n0,5\n1,5\n", [[5], [0.5], [1.5]]),
    ("x\n0.5\n2\n", [[0.5], [2]]),
    ("1,2\n3,4\n", [[1, 2], [3, 4]]),
    ("Title\n\n1,2\n3,4\n", [[1, 2], [3, 4]]),
    ("1,234;0,5\n", [[1.234, 0.5]]),
    ('"0,5","1,234"\n', [[0.5, 1.234]]),
    ("1,500\t2,250\n3,5\t4\n", [[1.5, 2.25], [3.5, 4]]),
    ("1,500;2,250\n", [[1.5, 2.25]]),
    ("1.250;2.5\n", [[1.25, 2.5]]),
    ("1.250,2.500\n", [[1.25, 2.5]]),
    ("900,1.250\n40,2.500\n", [[900, 1.25], [40, 2.5]]),
    ("0,1.250\n1.250,0\n", [[0, 1.25], [1.25, 0]]),
    ("900\n1.125\n", [[900], [1.125]]),
    ("\u22121,5;2e\u22121\n", [[-1.5, 0.2]]),
    ("7", [[7]]),
])
def test_comma_is_read_as_separator_or_decimal_mark(probe, content, expected):
    accepted, detail = probe.ask(FORM, [("A", b'{"random":{"rows":1,"cols":%d,"seed":1}}' % len(expected)),
                                        ("B", content.encode())])
    assert accepted, detail
    assert accepted.operands()[1].tolist() == expected


@pytest.mark.parametrize("content", ["1,500\t2,250\n300\t400\n", "45,000 -52,300\n", "a|b\n7|1,000\n",
                                     "1.250;2.500\n300;\u221245.000\n"])
def test_marks_that_could_be_thousands_separators_are_rejected(probe, content):
    array, detail = read(probe, content)
    assert array is None and "without separators of thousands" in detail


@pytest.mark.parametrize("number", [
    "\u20131", "5%", "(1)", "1.0D+00", "$5", "5\u20ac", "\u00a35", "USD5", "1/2", "0x1F", "1_000",
    "1+2j", "1.5kg", "<0.01", '="1"', "[1]", "\uff11", "\u0661", "\u00bd", "\u200e1", "1e", "TRUE", "-nan",
    "-Infinity", "<NA>", "1.#INF", "np.float64(1.5)", "5k", "2j", "5EUR", "0xFF",
    pytest.param("9" * 5000, id="long")])
def test_first_row_of_unsupported_numbers_is_not_skipped_as_a_header(probe, number):
    for above in "", "x,y,z\n":
        for row in f"{number},{number},{number}\n", f"{number},NA,\n":
            array, detail = read(probe, above + row + PLAIN)
            assert array is None
            assert detail.startswith(f"part A: row {1 + bool(above)}, column 1: '{number[:40]}' is not")


@pytest.mark.not_core
@pytest.mark.parametrize("content, words", [
    ("5%\n3\n4\n", "'5%' is not a number" + HEADER),
    ("1.0D+00 2.0D+00 3.0D+00\n" + PLAIN, "row 1, column 1"),
    ("\u20131,2,3,4\n" + PLAIN, "row 1, column 1"),
    ("\u20131;\u20ac2;\u00a33\r\n".encode("cp1252") + GERMAN.encode(), "row 1, column 1"),
    ("0,1,2\n" + PLAIN, "header=1,auto"),
    ('"V1" "V2"\n"1" 0.5 1.5\n"2" 3.5 4.5\n', "labels=1,auto"),
    ('"x"\n"1" 0.5\n"2" 3.5\n', "labels=1,auto"),
    ("     a    b\n0  0.5  1.5\n1  3.5  4.5\n", "labels=1,auto"),
    (",x,y\n0,1.5,2.5\n1,3.5,4.5\n", "labels=1,auto")])
def test_ambiguous_header_is_rejected(probe, content, words):
    array, detail = read(probe, content)
    assert array is None and words in detail


@pytest.mark.parametrize("above", [
    "x1,x2,x3", "1st,2nd,3rd", "2020Q1,2020Q2,2020Q3", "mean,25%,50%", "#1,#2,#3", "1/s,1/m,1/kg", "(m),(s),(%)",
    "\u03b11,\u03b12,\u03b13", "\u9ad81,\u9ad82,\u9ad83", "Europe,info,nano", "# 5%,7%,9%", "2020-01-01",
    "1.2.2020 12:30", "2020 results", "-----", "Berlin, March", "450nm,500nm,550nm", "0h,24h,48h",
    "2020-01-01,2020-02-01,2020-03-01", "1/2/20,1/3/20,1/4/20", "9:00,9:30,10:00"])
def test_names_and_titles_may_have_digits(probe, above):
    array, detail = read(probe, above + "\n" + PLAIN)
    assert array is not None and array.tolist() == EXPECTED, detail


@pytest.mark.parametrize("content", ["1,2,3\n4,5,6\n", "a,b,c\n0,1,2\n" + PLAIN,
                                     "My data\n1 0 0\n0 1 0\n", "# x\n1 0 0\n2 1 0\n", "n a b\n1 0 0\n2 1 0\n"])
def test_consecutive_integers_can_be_data(probe, content):
    array, detail = read(probe, content)
    assert array is not None and array.shape == (sum(line[0].isdigit() for line in content.splitlines()), 3), detail


def random_table(rng, array):
    """Writes the array as a table with a random separator, decimal mark, line end, quoting, header and encoding."""
    separator, comma = rng.choice([(",", False), (";", True), (";", False), ("\t", True), ("\t", False), (" ", False)])
    end = rng.choice(["\n", "\r\n", "\r"])
    names = [rng.choice(["x", "Länge in m", "a", "Temperatur"]) + str(i) for i in range(array.shape[1])]
    rows = [[repr(float(value)).replace(".", "," if comma else ".") for value in row] for row in array]
    text = io.StringIO()
    quoting = rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
    writer = csv.writer(text, delimiter=separator, lineterminator=end, quoting=quoting)
    if rng.random() < 0.5:
        writer.writerow(names)
    writer.writerows(rows)
    return (text.getvalue() + end * rng.randrange(3)).encode(rng.choice(["utf-8", "utf-8-sig", "cp1252", "utf-16"]))


@pytest.mark.not_core
@pytest.mark.long_form
def test_random_tables_round_trip_in_memory_and_in_blobs(probe):
    rng = random.Random(20261222)
    for _ in range(ROUNDS):
        m, k, n = rng.randint(1, 7), rng.randint(2, 7), rng.randint(2, 7)
        numbers = numpy.random.default_rng(rng.randrange(2**32))
        a, b = numbers.standard_normal((m, k)) * 10.0**rng.randint(-9, 9), numbers.integers(-9, 9, (k, n)) / 4
        limit = rng.choice([16, 4096])
        parts = [("A", random_table(rng, a)), ("B", random_table(rng, b) if rng.random() < 0.7 else to_file(b))]
        accepted, detail = probe.ask(FORM, parts, limit, blobs={})
        assert accepted, (detail, parts)
        assert [operand.tolist() for operand in accepted.operands()] == [a.tolist(), b.tolist()], parts
        assert accepted.places() == (("blob", "blob") if 8 * (m * k + k * n) > limit else ("body", "body"))


@pytest.mark.not_core
@pytest.mark.long_form
def test_mutated_input_parses_the_same_however_it_is_chunked(probe):
    """The probe exits if two ways of chunking the input give different outcomes."""
    rng = random.Random(20261223)
    spare = [b'"', b";", b",", b"\t", b" ", b"\r", b"\n", b"\r\n", b"\0", b"-", b"1e", b"9" * 4097, b"\xff\xfe",
             b"\xa0", b"#",
             b"NA", b"PK\x03\x04", b"x" * 66000]
    archive = io.BytesIO()
    numpy.savez_compressed(archive, A=numpy.ones((2, 3)))
    for _ in range(ROUNDS):
        integers = numpy.arange(6, dtype=rng.choice(["<u2", ">f8", "<u8"])).reshape(2, 3)
        content = bytearray(rng.choice([random_table(rng, numpy.arange(6.0).reshape(2, 3) / 4), archive.getvalue(),
                                        to_file(integers)]))
        for _ in range(rng.randint(1, 4)):
            at = rng.randrange(len(content) + 1)
            content[at:at + rng.choice([0, 0, 1, 5])] = rng.choice([*spare, bytes([rng.randrange(256)])])
        read(probe, bytes(content), inline_max=rng.choice([16, 4096]), blobs={})


def test_rows_may_be_longer_than_the_format_detection_window(probe):
    array = numpy.arange(30000.0).reshape(2, 15000) / 2
    text = io.BytesIO()
    numpy.savetxt(text, array, delimiter=";", header="many numbers")
    parts = [("A", text.getvalue()), ("B", b'{"random":{"rows":15000,"cols":1,"seed":1}}')]
    accepted, detail = probe.ask(FORM, parts, 1 << 20)
    assert accepted, detail
    assert accepted.operands()[0].tolist() == array.tolist()


@pytest.mark.not_core
@pytest.mark.parametrize("start, name, command", [
    (b"PAR1\x15\x04", "a Parquet file", "pandas.read_parquet("),
    (b"\xd0\xcf\x11\xe0\xa1\xb1", "an Excel workbook", "pandas.read_excel("),
    (b"MATLAB 5.0 MAT-file Platform: posix", "a MATLAB file", "scipy.io.loadmat("),
    (b"\x89HDF\r\n", "an HDF5 file", "writematrix("),
    (b"%%MatrixMarket matrix coordinate\n1 1 1\n1 1 5\n", "a Matrix Market file", "scipy.io.mmread("),
    (b"\x1f\x8b\x08", "a gzip file", "gunzip "),
])
def test_unsupported_format_is_named_with_a_conversion_command(probe, start, name, command):
    _, detail = read(probe, start)
    assert detail.startswith(f"part A: this is {name}") and command in detail


def test_long_lines_of_names_are_told_from_numbers(probe):
    names, row = ",".join(f"V{i}" for i in range(3000)) + "\n", "0.5," * 2999 + "1.5\n"
    operand_b = ("B", b'{"random":{"rows":3000,"cols":1,"seed":1}}')
    accepted, detail = probe.ask(FORM, [("A", (names + row).encode()), operand_b], 1 << 20)
    assert accepted and accepted.operands()[0].tolist() == [[0.5] * 2999 + [1.5]], detail
    assert "row 2, column 3000: 'x' is not a number" in read(probe, names + row.replace("1.5", "x") + row)[1]


def test_size_limits_apply_to_tables(probe):
    assert read(probe, "1,2,3\n" * 9, inline_max=100)[1] == "the operands take more than 100 bytes, which is the limit"
    assert read(probe, "1,2,3\n", side_max=2)[1] == "row 1 of A has more than 2 numbers, which is the limit"
    assert read(probe, "1\n2\n3\n", side_max=2)[1] == "A has more than 2 rows, which is the limit"
