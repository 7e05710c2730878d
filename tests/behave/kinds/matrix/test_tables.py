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
    ([[9007199254740993]], [[1]]),  # 2^53 + 1
    ([[1]], [[-9007199254740993]]),
    ([[3037000499]], [[3037000499]]),
    ([[9223372036854775807]], [[2]]),
    ([[10**30]], [[10**30 + 1]]),
    ([[94906267, 1]], [[94906267], [2]]),
])
def test_integers_beyond_float64_are_flagged_as_rounded(fleet, a, b):
    answer = multiply(fleet, a, b)
    assert answer["rounded"] is True
    exact = sum(x * y[0] for x, y in zip(a[0], b))
    assert answer["C"] == [[pytest.approx(exact, rel=1e-15)]]


@pytest.mark.parametrize("a, b", [
    ([[9007199254740992]], [[1]]),
    ([[2**62]], [[2]]),
    ([[3037000499, -3037000498]], [[3037000499], [3037000499]]),  # products are beyond 2^53, their sum is not
    ([[1e300]], [[1]]),
    ([[0.1]], [[3]]),
    ([[123456789012345678.5]], [[1]]),  # written as a float
])
def test_exact_and_float_products_are_not_flagged(fleet, a, b):
    answer = multiply(fleet, a, b)
    assert answer == {"C": [[sum(x * y[0] for x, y in zip(a[0], b))]]}


def test_tiled_products_beyond_2_to_the_53_are_flagged_as_rounded(fleet):
    assert multiply(fleet, [[3037000499], [1]], [[3037000499]], tile_m="1&tile_n=1")["rounded"] is True
    assert multiply(fleet, [[3], [1]], [[5]], tile_m="1&tile_n=1") == {"C": [[15], [5]]}


# ---- the client --------------------------------------------------------------------------


@pytest.fixture(name="client")
def _client(fleet):
    return Client(fleet.gateways[0].url)


def test_matmul_reads_and_writes_tables(client, tmp_path):
    (tmp_path / "sizes.csv").write_bytes("\ufeffBreite;Höhe\r\n0,5;1,5\r\n2,5;3,5\r\n;\r\n".encode())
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


# ---- warnings about tables -----------------------------------------------------------------

YEARS = {"A": b"2021,2022\n1.5,2.5\n0.25,0.5\n", "B": b"1\n0\n"}
WARNING = "part A: row 1 (2021, 2022) was read as the first row of the matrix"


def send(fleet, parts, key=None, **params):
    answer = fleet.call("POST", "/matrix_multiplication", files=parts, params=params, headers={"Idempotency-Key": key})
    assert answer.status_code == 202, answer.text
    return answer.json()


@pytest.mark.parametrize("params, rows", [({}, 0), ({"deadline": 600}, 0), ({"tile_m": 2, "tile_n": 1}, 0),
                                          ({"tile_m": 50000, "tile_n": 1}, 100000)],
                         ids=["bundle", "message", "tiles", "blob"])
def test_warning_is_in_the_answer_and_the_record(fleet, params, rows):
    fleet.await_bundles()
    answer = send(fleet, {**YEARS, "A": YEARS["A"] + b"0.5,1.5\n" * rows}, **params)
    assert answer["warning"].startswith(WARNING)
    record = fleet.wait_end(answer["id"])
    assert record["warning"] == answer["warning"]
    assert ("tiles" in record) == ("tile_m" in params)
    assert params or "params" not in record  # the record of a bundled job has none
    assert fleet.result(answer["id"]).json()["C"] == [[2021], [1.5], [0.25]] + [[0.5]] * rows


def test_repeat_has_the_warning_of_its_own_table(fleet):
    """The key's digest lacks the warning, so a repeat also matches what an earlier release has accepted."""
    as_data = {**YEARS, "A": YEARS["A"].replace(b"2021", b"2021.0")}
    first = send(fleet, as_data, "years")
    assert "warning" not in first and "warning" not in fleet.wait_end(first["id"])
    again = send(fleet, YEARS, "years")
    assert again["id"] == first["id"] and again["warning"].startswith(WARNING)
    first = send(fleet, YEARS, reuse=1)
    assert fleet.wait_end(first["id"])["warning"] == first["warning"]
    again = send(fleet, YEARS, reuse=1)
    assert (again["id"], again["reused"], again["warning"]) == (first["id"], True, first["warning"])


def test_command_prints_the_warning_once(client, fleet, tmp_path):
    for name, content in YEARS.items():
        (tmp_path / name).write_bytes(content)
    done = client.run("matmul", tmp_path / "A", tmp_path / "B", "-o", tmp_path / "c.csv")
    assert done.stderr.startswith("millrace: warning: " + WARNING) and done.stderr.count("\n") == 1
    assert (tmp_path / "c.csv").read_text() == "2021\n1.5\n0.25\n"
    assert WARNING in client.run("result", "-w", send(fleet, YEARS)["id"]).stderr


def test_python_warns_once_at_the_callers_line(fleet):
    with millrace.Client(fleet.gateways[0].url) as python:
        with pytest.warns(RuntimeWarning) as seen:
            job = python.submit("matrix", YEARS)
            assert len(seen) == 1
            assert job.wait().array().shape == (3, 1)
        assert len(seen) == 1 and WARNING in str(seen[0].message) and seen[0].filename == __file__
        with pytest.warns(RuntimeWarning, match="looks like column names"):
            python.job(job.id).array()
