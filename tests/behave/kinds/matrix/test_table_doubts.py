# SPDX-License-Identifier: Apache-2.0
"""Which tables are refused as doubtful: those with rows of missing values or with numbers as names, and hardly any
others. header= and labels= say what is meant."""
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


def ask(probe, text, operand="A", **params):
    """Sends the table beside a random operand that fits. Returns (its rows, None), or (None, the refusal)."""
    def beside(rows, cols):
        other = b'{"random":{"rows":%d,"cols":%d,"seed":1}}' % (rows, cols)
        return probe.ask(FORM, [(operand, text.encode()), ("B" if operand == "A" else "A", other)], 1 << 20, **params)

    accepted, detail = beside(1, 1)
    if sides := re.match(r"A is \d+ x (\d+) and B is (\d+)", detail or ""):
        accepted, detail = beside(int(sides[1]), int(sides[2]))
    return accepted and accepted.operands()["AB".index(operand)].tolist(), detail


def refusal(probe, text, operand="A", **params):
    return ask(probe, text, operand, **params)[1] or ""


def test_refusals_name_the_place_and_the_parameters_that_settle_it(probe):
    parts = [("A", b"Prices\n\n2021,2022\n1.5,2.5\n"), ("B", b'"x"\n"7" 0.5\n"4" 1.5\n')]
    assert probe.ask(FORM, parts)[1] == (
        "part A: row 3 (2021, 2022) looks like the names of the columns. Say header=3,auto if these are names, or "
        "header=0,auto if they are data (millrace matmul: --header)")
    assert probe.ask(FORM, parts, header="3,auto", labels="0,auto")[1] == (
        "part B: column 1 (7, 4) looks like the names of the rows. Say labels=0,1 if these are names, or labels=0,0 "
        "if they are data (millrace matmul: --labels)")
    accepted, _ = probe.ask(FORM, parts, header="3,auto", labels="0,1")
    assert [operand.tolist() for operand in accepted.operands()] == [[[1.5, 2.5]], [[0.5], [1.5]]]
    accepted, _ = probe.ask(FORM, parts, header="0", labels="0")
    assert [operand.tolist() for operand in accepted.operands()] == [[[2021, 2022], [1.5, 2.5]], [[7, 0.5], [4, 1.5]]]


@pytest.mark.parametrize("text, params", [
    ("1,2\n5,6\n7,8\n", {"header": "1"}), ("x,y\n5,6\n7,8\n", {"header": "1"}), ("x,y\n5,6\n7,8\n", {"header": "0"}),
    ("5%;1,5\r\n5;6\r\n7;8", {"header": "1,0"}), ("x,y\n,\n5,6\n7,8\n", {"header": "2"}),
    ("Title\nx,y\n5,6\n7,8\n", {"header": "1"}), (",0,1\n0,5,6\n1,7,8\n", {"header": "1", "labels": "1"}),
    ('"1" "2"\n"a b" 5 6\n"c" 7 8\n', {"header": "1", "labels": "1"}), (",x,y\n0,5,6\n1,7,8\n", {"labels": "1"}),
    ("New York,5,6\nRome,7,8\n\n", {"labels": "1"}), ("# 1 2\n  a  5 6\n  b  7 8\n", {"labels": "1"}),
    ("Title;;;\n;;;\nday;n;x;y\n1.2.2024;1.5;5,0;6\n2.2.2024;;7;8\n", {"labels": "2"}),
    ("x y\n1 5 6\n2 7 8\n", {"labels": "1,auto"}), ("a|5,0|6\nb|7|8\n", {"labels": "1"}),
])
def test_header_and_labels_are_left_out(probe, text, params):
    assert ask(probe, text, **params) == ([[5, 6], [7, 8]], None)


@pytest.mark.parametrize("text, params, words", [
    ("Sales,,\n1,2,3\n" + COUNTS, {"header": "1"}, "no row above row 2 has a name for each column"),
    ("x,y\n1,2\n", {"header": "2"}, "no row of numbers in this text, apart from"),
    ("x,y\n,\n1,2\n", {"header": "1"}, "row 2 has no numbers"),
    ("x,y\n1,2\n,\n", {"header": "1", "labels": "0"}, "row 3 has no numbers"),
    (",2021,2022\n0,5,6\n", {"header": "1"}, "labels=1,auto"),
    ("2021 2022\n1 5 6\n2 7 8\n", {"header": "1"}, "add labels"),
    (",0,1\n0,5,6\n1,7,8\n", {"labels": "1"}, "header=1,auto"), ("n,4,1\n0,5,6\n", {"labels": "1"}, "header=1,auto"),
    ("n,x,y\na,,\nb,1,2\n", {"labels": "1"}, "row 2 has no numbers"), ("a,1,2\nb\n", {"labels": "1"}, "row 2 has no"),
    ("a,1,2\nb,3\n", {"labels": "1"}, "row 2, column 3 is empty"), ("a,1,x\nb,3,4\n", {"labels": "1"}, "column 3: 'x'"),
    ("1", {"header": "yes"}, "header must have a number"), ("1", {"labels": "1,"}, "labels must have a number"),
    ("1,2", {"labels": "1,1"}, "labels is 1 for B, which is not a table"),
])
def test_header_and_labels_hide_no_other_mistake(probe, text, params, words):
    assert words in refusal(probe, text, **params)


def test_one_count_is_not_applied_to_two_tables(probe):
    _, detail = probe.ask(FORM, [("A", b"a,1\n"), ("B", b"2,3\n")], labels="1")
    assert detail == "A and B are both tables, so labels needs a value for each: 1,0 or 0,1 or 1,1"


@pytest.mark.parametrize("operand", "AB")
@pytest.mark.parametrize("text, row", [
    ("x,y,z\n,,\n" + DECIMALS, 2), (",,\n" + DECIMALS, 1), ("x,y,z\n" + DECIMALS + ",,\n", 4),
    ("Title\n\nx,y,z\n,,\n\n" + DECIMALS, 4), ("x;y\r\n;\r\n0,5;1,5\r\n", 2), ("x\ty\n\t\n1\t2\n", 2),
    ('"x","y"\n"",""\n"1","2"\n', 2), ("x,y,z\n--,--,--\n" + DECIMALS, 2), ("x,y,z\n..,NA,..\n" + DECIMALS, 2),
    ("x y z\n  \n1 2 3\n", 2), ("1 2 3\n  \n4 5 6\n", 2), ("1 2\n3 4\n ", 3),
    ('x\n""\n1\n2\n', 2), ('""\n1\n2\n', 1), ('"x"\n\n1\n2\n', 2), ('x\n1\n2\n""\n', 4),
])
def test_row_of_missing_values(probe, text, row, operand):
    assert refusal(probe, text, operand).startswith(f"part {operand}: row {row} has no numbers")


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
    assert re.match(f"part {operand}: column 1 [^:]* names of the rows", refusal(probe, text, operand))
    assert ask(probe, text, operand, labels="0")[0]


@pytest.mark.parametrize("operand", "AB")
@pytest.mark.parametrize("text", [
    *(f"{names}\n{data}" for data in (DECIMALS, COUNTS) for names in (
        "2021,2022,2023", "2023,2020,2010", "2021.0,2022.0,2023.0", "20240130,20240131,20240201",
        "202411,202412,202501", "400,450,500", "400.5,401.0,401.5", "0,10,50", "1,2,3", '"7","3","5"')),
    "7,3,5\n" + DECIMALS, "1,2,5\n0.5,2,2.5\n3.25,0.75,1.5\n", "0.1,0.3,1\n0.52,1.57,2.51\n3.25,0.75,1.53\n",
    "0,1,2,3\n5,2,8,1\n3,9,0,4\n", "2021;2022\r\n1,5;2\r\n", "a,a,b\n2021,2022,2021\n" + DECIMALS,
    "0,1,2\n3,0.5,1.25\n7,2.5,0.75\n2,1.5,3.5\n", "0,1,2\n1,0,3\n4,-3,8\n", "2021.0,2022,2023\n" + DECIMALS,
    "Sales\n\n2021,2022,2023\n" + DECIMALS,
])
def test_column_names(probe, text, operand):
    assert re.match(rf"part {operand}: row \d [^:]* names of the columns", refusal(probe, text, operand))
    assert ask(probe, text, operand, header="0")[0]


@pytest.mark.parametrize("text", ["0\n0.4\n0.6\n", "2021\n1.5\n2.5\n", "0,1\n0.5,1.5\n2.5,3.25\n"])
def test_one_or_two_names_count_only_in_a_whose_rows_nothing_checks(probe, text):
    assert "names of the columns" in refusal(probe, text, "A")
    assert not refusal(probe, text, "B")


@pytest.mark.parametrize("text", [
    DECIMALS, COUNTS, "x,y,z\n" + DECIMALS + "\n\n", "\n" + COUNTS, "1 2\n\n3 4\n", "\n1\n2\n\n", "7",
    "Title,,\n,,\nx,y,z\n" + DECIMALS, "Title,,\n,,\n" + DECIMALS, ",,\nx,y,z\n" + DECIMALS, "My data\n\n1\n2\n",
    "x,y,z\nm,s,kg\n" + DECIMALS, ",size,size\nn,x,y\n" + COUNTS, "1,2,\n3,4,\n", "x,y,\n1,2,3\n4,5,6\n",
    "Berlin, March\n" + DECIMALS, "Matrix A\n1 2 3\n4 5 6\n7 8 9\n", "A\n1 2\n3 4\n", "A =\n2 0 1\n5 3 4\n",
    '"1","2"\n"3","4"\n', '"0,5",1\n"1,5",2\n', '"1","2"\n"0,5","1,5"\n', "x,y,z\n1,2,3\n" + DECIMALS,
    "year,x,y\n" + numbered(range(2018, 2024)), "# t,x,y\n" + numbered(range(6)), "index,x\n101.5,3\n99.25,4\n",
    "1,2,3\n4,5,6\n7,8,9\n", "1,2\n3.5,4.5\n", "1,2,3\n4.5,5.5,6.5\n", "1,0.5\n2,1.5\n3,2.5\n", "100,200,300\n1,2,3\n",
    "0,1\n1,0\n", "0,1,2\n", "1,2,3,4\n2,1,0,3\n4,0,2,1\n", "1,0,0\n0.5,0.25,0.25\n0.2,0.3,0.5\n",
    "2001,2002,2003\n2004,2005,2006\n", "2021,2022,2023\n",
])
def test_ordinary_table_is_accepted(probe, text):
    assert not refusal(probe, text)


def written(array, form="%g"):
    return "".join(",".join(form % number for number in row) + "\n" for row in array)


@pytest.mark.not_core
@pytest.mark.parametrize("n", [2, 3, 4, 6, 9, 20])
def test_structured_matrices_are_accepted(probe, n):
    i, j = numpy.indices((n, n))
    vandermonde = numpy.vander(numpy.arange(1.0, n + 1), increasing=True)
    for array in (numpy.eye(n), i * n + j + 1, (j * n + i) * 100, (i + 1) * (j + 1), 1 / (i + j + 1), abs(i - j) + 1,
                  i + j + 1, (j - i) % n + 1, numpy.maximum(i, j) + 1, numpy.triu(i * n + j + 1), vandermonde,
                  vandermonde.T, vandermonde[:, ::-1], numpy.vectorize(math.comb)(i + j, i), 0.5**abs(i - j)):
        for form in "%g", "%.18e":
            assert not refusal(probe, written(array, form)), array


@pytest.mark.not_core
def test_random_matrices_are_rarely_refused_and_named_ones_never(probe):
    rng = numpy.random.default_rng(1)
    arrays = [array for shape in rng.choice([1, 2, 3, 3, 4, 5, 8, 20], (150, 2)) for array in (
        rng.integers(-9, 10, shape), rng.integers(0, 3000, shape), rng.standard_normal(shape),
        rng.uniform(0, 10, shape).round(1), numpy.c_[numpy.ones(shape[0]), rng.standard_normal(shape).round(2)])]
    assert sum(bool(refusal(probe, written(array))) for array in arrays) <= len(arrays) / 200
    for array in arrays:
        assert not refusal(probe, ",".join(["x"] * array.shape[1]) + "\n" + written(array)), array
