# SPDX-License-Identifier: Apache-2.0
"""Which tables get a warning: those with rows of missing values or with numbers as names, and hardly any others."""
import math
import re

import numpy
import pytest
from matrix_probe import FORM, Probe

DECIMALS = "0.5,1.5,2.5\n3.25,0.75,1.5\n"
COUNTS = "31,17,58\n44,90,12\n27,13,35\n"


@pytest.fixture(name="probe", scope="module")
def _probe():
    probe = Probe()
    yield probe
    probe.close()


def read(probe, text, operand="A"):
    """Sends the table beside a random operand that fits. Returns what the job would carry."""
    def ask(rows, cols):
        other = b'{"random":{"rows":%d,"cols":%d,"seed":1}}' % (rows, cols)
        return probe.ask(FORM, [(operand, text.encode()), ("B" if operand == "A" else "A", other)], 1 << 20)

    accepted, detail = ask(1, 1)
    if sides := re.match(r"A is \d+ x (\d+) and B is (\d+)", detail or ""):
        accepted, detail = ask(int(sides[1]), int(sides[2]))
    assert accepted, detail
    return accepted


def test_warnings_name_the_place_the_reading_and_the_remedy(probe):
    parts = [("A", b"Prices\n\n2021,2022\n1.5,2.5\n,\n,\n"), ("B", b'"x"\n"7" 0.5\n"4" 1.5\n""\n')]
    accepted, _ = probe.ask(FORM, parts)
    assert [operand.tolist() for operand in accepted.operands()] == [[[2021, 2022], [1.5, 2.5]], [[7, 0.5], [4, 1.5]]]
    assert accepted.warning == (
        "part A: row 3 (2021, 2022) was read as the first row of the matrix, but looks like column names; if so, "
        "delete it or begin it with '# ' (pandas: header=False; R: col.names=FALSE). "
        "part A: row 5 and 1 more have no numbers and were skipped, so the matrix lacks these rows; fill in their "
        "missing values, or delete them. "
        "part B: column 1 (7, 4) was read as the first column of the matrix, but looks like row names; if so, write "
        "the table without it (pandas: index=False; R: row.names=FALSE). "
        "part B: row 4 has no numbers and was skipped, so the matrix lacks that row; fill in its missing values, or "
        "delete it.")


@pytest.mark.parametrize("operand", "AB")
@pytest.mark.parametrize("text, row", [
    ("x,y,z\n,,\n" + DECIMALS, 2), (",,\n" + DECIMALS, 1), ("x,y,z\n" + DECIMALS + ",,\n", 4),
    ("Title\n\nx,y,z\n,,\n\n" + DECIMALS, 4), ("x;y\r\n;\r\n0,5;1,5\r\n", 2), ("x\ty\n\t\n1\t2\n", 2),
    ('"x","y"\n"",""\n"1","2"\n', 2), ("x,y,z\n--,--,--\n" + DECIMALS, 2), ("x,y,z\n..,NA,..\n" + DECIMALS, 2),
    ("x y z\n  \n1 2 3\n", 2), ("1 2 3\n  \n4 5 6\n", 2), ("1 2\n3 4\n ", 3),
    ('x\n""\n1\n2\n', 2), ('""\n1\n2\n', 1), ('"x"\n\n1\n2\n', 2), ('x\n1\n2\n""\n', 4),
])
def test_row_of_missing_values(probe, text, row, operand):
    assert read(probe, text, operand).warning.startswith(f"part {operand}: row {row} has no numbers")


def test_a_wrong_shape_is_explained_by_the_warning(probe):
    _, detail = probe.ask(FORM, [("A", b'"x"\n"7" 0.5\n"4" 1.5\n'), ("B", b"2.5")])
    assert detail.startswith("A is 2 x 2 and B is 1 x 1") and "; part A: column 1 (7, 4)" in detail


def numbered(index, row="{},0.5,1.5\n"):
    return "".join(row.format(i) for i in index)


@pytest.mark.parametrize("operand", "AB")
@pytest.mark.parametrize("text", [
    '"x" "y"\n"2" 0.5 1.5\n"4" 2.5 3.5\n', '"x"\n"3" 5\n"1" 7\n', '"x" "y"\n"1" 5 6\n', '"9" 5 6\n"2" 7 8\n',
    "x y\n7 5 6\n2 1 8\n", "x y\n7 0.5 6\n7.1 0.5 6\n", "x\n7 0.5\n2 1.5\n", "x\ty\n7\t5\t6\n7\t1\t8\n",
    "x,y\n0.25,5,6\n0.5,1,8\n", " x\n7 5\n2 1\n", ",x,y\r\r\n0,5,6\r\r\n1,7,8\r\r\n",
    "       x    y\n0.5  1.5  2.5\n0.1  3.5  4.5\n", "     x  y\nkey      \n7    5  6\n2    1  8\n",
    "Unnamed: 0,x,y\n7,5,6\n2,1,8\n", "index,x,y\n" + numbered([3, 1]), "day,x,y\n" + numbered([20240131, 20240201]),
    numbered(range(3)), numbered(range(1, 5)), numbered([2, 3, 7, 11, 12]), numbered([3, 0, 4, 1, 2]),
    numbered([2023, 2022, 2021]), "".join(f"{i},{row}\n" for i, row in enumerate(COUNTS.split() * 2)),
])
def test_row_names(probe, text, operand):
    assert re.fullmatch(f"part {operand}: column 1 [^:]* row names; .*FALSE..", read(probe, text, operand).warning)


@pytest.mark.parametrize("operand", "AB")
@pytest.mark.parametrize("text", [
    *(f"{names}\n{data}" for data in (DECIMALS, COUNTS) for names in (
        "2021,2022,2023", "2023,2020,2010", "2021.0,2022.0,2023.0", "20240130,20240131,20240201",
        "202411,202412,202501", "400,450,500", "400.5,401.0,401.5", "0,10,50", "1,2,3", '"7","3","5"')),
    "7,3,5\n" + DECIMALS, "1,2,5\n0.5,2,2.5\n3.25,0.75,1.5\n", "0.1,0.3,1\n0.52,1.57,2.51\n3.25,0.75,1.53\n",
    "0,1,2,3\n5,2,8,1\n3,9,0,4\n", "2021;2022\r\n1,5;2\r\n", "a,a,b\n2021,2022,2021\n" + DECIMALS,
    "0,1,2\n3,0.5,1.25\n7,2.5,0.75\n2,1.5,3.5\n",
    "Sales\n\n2021,2022,2023\n" + DECIMALS,
])
def test_column_names(probe, text, operand):
    assert re.match(rf"part {operand}: row \d [^:]* column names", read(probe, text, operand).warning)


@pytest.mark.parametrize("text", ["0\n0.4\n0.6\n", "2021\n1.5\n2.5\n", "0,1\n0.5,1.5\n2.5,3.25\n"])
def test_one_or_two_names_count_only_in_a_whose_rows_nothing_checks(probe, text):
    assert "column names" in read(probe, text, "A").warning
    assert not read(probe, text, "B").warning


@pytest.mark.parametrize("text", [
    DECIMALS, COUNTS, "x,y,z\n" + DECIMALS + "\n\n", "\n" + COUNTS, "1 2\n\n3 4\n", "\n1\n2\n\n", "7",
    "Title,,\n,,\nx,y,z\n" + DECIMALS, "Title,,\n,,\n" + DECIMALS, ",,\nx,y,z\n" + DECIMALS, "My data\n\n1\n2\n",
    "x,y,z\nm,s,kg\n" + DECIMALS, ",size,size\nn,x,y\n" + COUNTS, "1,2,\n3,4,\n", "x,y,\n1,2,3\n4,5,6\n",
    "Berlin, March\n" + DECIMALS, "Matrix A\n1 2 3\n4 5 6\n7 8 9\n", "A\n1 2\n3 4\n", "A =\n2 0 1\n5 3 4\n",
    '"1","2"\n"3","4"\n', '"0,5",1\n"1,5",2\n', '"1","2"\n"0,5","1,5"\n', "x,y,z\n1,2,3\n" + DECIMALS,
    "year,x,y\n" + numbered(range(2018, 2024)), "# t,x,y\n" + numbered(range(6)), "index,x\n101.5,3\n99.25,4\n",
    "1,2,3\n4,5,6\n7,8,9\n", "1,2\n3.5,4.5\n", "1,2,3\n4.5,5.5,6.5\n", "1,0.5\n2,1.5\n3,2.5\n", "100,200,300\n1,2,3\n",
    "0,1,2\n1,0,3\n4,-3,8\n", "1,2,3,4\n2,1,0,3\n4,0,2,1\n", "1,0,0\n0.5,0.25,0.25\n0.2,0.3,0.5\n",
    "2001,2002,2003\n2004,2005,2006\n", "0.0,1,2\n0.125,1.375,2.625\n0.875,0.625,0.375\n",
    "2021,2022,2023\n", "2021.0,2022,2023\n" + DECIMALS, numbered(["0.0", 1, 2, 3, 4]),
])
def test_ordinary_table_gets_no_warning(probe, text):
    assert not read(probe, text).warning


def written(array, form="%g"):
    return "".join(",".join(form % number for number in row) + "\n" for row in array)


@pytest.mark.not_core
@pytest.mark.parametrize("n", [2, 3, 4, 6, 9, 20])
def test_structured_matrices_get_no_warning(probe, n):
    i, j = numpy.indices((n, n))
    vandermonde = numpy.vander(numpy.arange(1.0, n + 1), increasing=True)
    for array in (numpy.eye(n), i * n + j + 1, (j * n + i) * 100, (i + 1) * (j + 1), 1 / (i + j + 1), abs(i - j),
                  i + j + 1, (j - i) % n + 1, numpy.maximum(i, j), numpy.triu(i * n + j + 1), vandermonde,
                  vandermonde.T, vandermonde[:, ::-1], numpy.vectorize(math.comb)(i + j, i), 0.5**abs(i - j)):
        for form in "%g", "%.18e":
            assert not read(probe, written(array, form)).warning, array


@pytest.mark.not_core
def test_random_matrices_rarely_get_a_warning_and_named_ones_never(probe):
    rng = numpy.random.default_rng(1)
    arrays = [array for shape in rng.choice([1, 2, 3, 3, 4, 5, 8, 20], (150, 2)) for array in (
        rng.integers(-9, 10, shape), rng.integers(0, 3000, shape), rng.standard_normal(shape),
        rng.uniform(0, 10, shape).round(1), numpy.c_[numpy.ones(shape[0]), rng.standard_normal(shape).round(2)])]
    assert sum(bool(read(probe, written(array)).warning) for array in arrays) <= len(arrays) / 200
    for array in arrays:
        assert not read(probe, ",".join(["x"] * array.shape[1]) + "\n" + written(array)).warning, array
