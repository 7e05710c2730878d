# SPDX-License-Identifier: Apache-2.0
"""Matrix products on a real fleet: CSV and TSV as input and result, and large integers in JSON."""
import json

import numpy
import pytest
from cli import REFUSED, Client
from python_client import millrace


@pytest.fixture(scope="module")
def fleet(standing_fleet):
    standing_fleet.start_worker(MILLRACE_SLOTS=2)
    return standing_fleet


def multiply(fleet, a, b, **query):
    """Multiplies two JSON matrices and returns the parsed result."""
    path = "/matrix_multiplication" + "".join(f"?{name}={value}" for name, value in query.items())
    job = fleet.call("POST", path, json={"A": a, "B": b}).json()["id"]
    assert fleet.wait_end(job)["state"] == "completed"
    return json.loads(fleet.result(job).content)


# ---- the product as a table ------------------------------------------------------------


@pytest.mark.parametrize("accept, expected", [
    ("text/csv", "1.5,-2\n0.1,1e+300\n"),
    ("text/tab-separated-values", "1.5\t-2\n0.1\t1e+300\n"),
    ("text/html, text/csv;q=0.5", "1.5,-2\n0.1,1e+300\n"),
])
def test_product_is_returned_as_csv_or_tsv(fleet, accept, expected):
    job = fleet.submit_matrix([[1.5, -2], [0.1, 1e300]], [[1, 0], [0, 1]])
    fleet.wait_end(job)
    answer = fleet.result(job, headers={"Accept": accept})
    assert answer.text == expected and answer.headers["Content-Type"] == accept.split(", ")[-1].split(";")[0]
    assert fleet.result(job, headers={"Accept": "text/csv"}, params={"rows": "1:2", "cols": ":1"}).text == "0.1\n"


# ---- integers in JSON ----------------------------------------------------------------------------


@pytest.mark.parametrize("a, b", [
    ([[400, 1]], [[250], [0]]),  # not 1e+05
    ([[123456789, 1]], [[987654321], [2]]),
    ([[3037000499, -3037000498]], [[3037000499], [3037000499]]),  # products are beyond 2^53, their sum is not
    ([[1e300]], [[1]]),
    ([[123456789.0]], [[987654321]]),  # written as a float
])
def test_product_is_that_of_pythons_integers_and_floats(fleet, a, b):
    assert repr(multiply(fleet, a, b)) == repr({"C": [[sum(x * y[0] for x, y in zip(a[0], b))]]})


def test_tiles_of_integers_in_blobs_are_exact(fleet):
    tables = {"A": b"3037000499\n1\n" * 70000, "B": b"3037000499\n"}
    job = fleet.call("POST", "/matrix_multiplication?tile_m=70001&tile_n=1", files=tables).json()["id"]
    assert fleet.wait_end(job)["tiles"]["done"] == 2
    assert fleet.result(job).json() == {"C": [[3037000499**2], [3037000499]] * 70000}


def test_product_of_integers_beyond_int64_fails(fleet):
    job = fleet.call("POST", "/matrix_multiplication", json={"A": [[2**62]], "B": [[2]]}).json()["id"]
    error = fleet.wait_end(job)["error"]
    assert error["code"] == "overflow" and "(1.0)" in error["detail"]


# ---- the client --------------------------------------------------------------------------


@pytest.fixture(name="client")
def _client(fleet):
    return Client(fleet.gateways[0].url)


def test_matmul_reads_and_writes_tables(client, tmp_path):
    (tmp_path / "sizes.csv").write_bytes("\ufeffBreite;Höhe\r\n0,5;1,5\r\n2,5;3,5\r\n".encode())
    (tmp_path / "factors.tsv").write_bytes("1\t0\r\n0\t2\r\n".encode("utf-16"))
    for name, content in (("c.csv", "0.5,3\n2.5,7\n"), ("C.TSV", "0.5\t3\n2.5\t7\n")):
        client.run("matmul", tmp_path / "sizes.csv", tmp_path / "factors.tsv", "-o", tmp_path / name)
        assert (tmp_path / name).read_text() == content
    numpy.savez(tmp_path / "both.npz", A=numpy.eye(2), B=numpy.full((2, 2), 7, dtype="u1"))
    client.run("matmul", tmp_path / "both.npz", tmp_path / "both.npz", "-o", tmp_path / "c.npy")
    assert (numpy.load(tmp_path / "c.npy") == 7).all()


def test_output_file_extension_selects_the_result_format(client, fleet, tmp_path):
    job = fleet.submit_matrix([[1, 2]], [[3], [4]])
    fleet.wait_end(job)
    client.run("result", job, "-o", tmp_path / "C.NPY")
    assert numpy.load(tmp_path / "C.NPY").tolist() == [[11]]
    client.run("result", job, "-o", tmp_path / "c.csv")
    assert (tmp_path / "c.csv").read_text() == "11\n"
    job = client.out("submit", "hash", "iterations=1", "-f", tmp_path / "c.csv")
    client.run("result", "-w", job, "-o", tmp_path / "hash.csv")  # a hash has no table form
    assert json.loads((tmp_path / "hash.csv").read_text())["value"]


def test_table_error_is_printed_as_one_line(client, tmp_path):
    (tmp_path / "a.csv").write_bytes("Länge;Höhe\r\n1,5;\r\n2,5;3,5\r\n".encode("cp1252"))
    refused = client.run("matmul", tmp_path / "a.csv", tmp_path / "a.csv", "-o", tmp_path / "c.csv", status=REFUSED)
    assert refused.stderr == ("millrace: 400 bad-body: part A: row 2, column 2 is empty; "
                              "every field must have a number\n")
    (tmp_path / "a.csv").write_bytes("1,5;2\r\n2,5;Größe\r\n".encode("cp1252"))
    refused = client.run("matmul", tmp_path / "a.csv", tmp_path / "a.csv", "-o", tmp_path / "c.csv", status=REFUSED)
    assert "part A: row 2, column 2: 'Gr" in refused.stderr and "is not a number" in refused.stderr


# ---- header= and labels= -------------------------------------------------------------------

YEARS = {"A": b"2021,2022\n1.5,2.5\n0.25,0.5\n", "B": b"one,1\ntwo,0\n"}


def test_command_refuses_a_doubtful_table_until_it_is_told(client, tmp_path):
    for name, content in YEARS.items():
        (tmp_path / name).write_bytes(content)
    words = "matmul", tmp_path / "A", tmp_path / "B", "-o", tmp_path / "c.csv"
    assert "part A: row 1 (2021, 2022) looks like the names" in client.run(*words, status=REFUSED).stderr
    assert not client.run(*words, "--header", "1,auto", "--labels", "0,1").stderr
    assert (tmp_path / "c.csv").read_text() == "1.5\n0.25\n"


def test_python_refuses_a_doubtful_table_until_it_is_told(fleet):
    with millrace.Client(fleet.gateways[0].url) as python:
        with pytest.raises(millrace.Refused, match="header=1,auto"):
            python.submit("matrix", YEARS)
        assert python.submit("matrix", YEARS, header=0, labels="0,1").array().tolist() == [[2021], [1.5], [0.25]]
        with pytest.raises(millrace.Refused, match="only for tables"):
            python.submit("matrix", {"A": [[1], [2]], "B": [[3]]}, header=1)
