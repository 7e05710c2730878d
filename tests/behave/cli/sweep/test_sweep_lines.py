# SPDX-License-Identifier: Apache-2.0
"""The command lines of `millrace sweep`, without a fleet. Real shells, Python and its csv module say what is right."""

import csv
import io
import itertools
import random
import subprocess

import pytest

from cli import LOCAL, USAGE
from shell_lines import HOSTILE
from sweeps import lines, offline_client, planned


@pytest.fixture
def client():
    yield from offline_client()


def output_of(argv, folder):
    return subprocess.run(argv, cwd=folder, capture_output=True, check=True, text=True).stdout


# ---- sources


def test_lists__give_their_product_with_the_last_one_fastest(client):
    runs = planned(client, "--", "fit", "--degree", "{1}", "--alpha={2}", "{index}", ":::", 1, 2, 3, ":::", 0.1, 0.5)
    product = list(enumerate(itertools.product("123", ("0.1", "0.5")), 1))
    assert runs == [{"index": n, "values": {"degree": degree, "alpha": alpha},
                     "arg": ["fit", "--degree", degree, f"--alpha={alpha}", str(n)]} for n, (degree, alpha) in product]


def test_table_range_and_list__combine_with_the_table_slowest(client):
    got = lines(client, "--params", "-", "--array", "7-8", "--", "f", "{k}{index}{1}", ":::", "a", "b", input="k\nx\ny")
    assert got == [["f", "".join(values)] for values in itertools.product("xy", "78", "ab")]


@pytest.mark.parametrize("source", [[], ["::::", "-"]])
def test_lines__are_trimmed_and_blank_ones_skipped_unless_nul_ends_them(client, source):
    assert lines(client, "--", "f", *source, input=' a, "b" \r\n\n \t\nlast\n\n') == [["f", 'a, "b"'], ["f", "last"]]
    assert lines(client, "-0", "--", "f", *source, input=" a \0\0") == [["f", " a "], ["f", ""]]


def test_command_without_placeholders__gets_the_values_as_arguments(client):
    assert lines(client, "--", "f", "-v", ":::", "a", ":::", "b c") == [["f", "-v", "a", "b c"]]


def test_other_braces__stay_text(client):
    code = "awk '{print $1}' ${1} {a,b} {1}"
    assert lines(client, "--", "sh", "-c", code, ":::", "x") == [["sh", "-c", "awk '{print $1}' ${1} {a,b} x"]]


@pytest.mark.parametrize(("words", "remedy"), [
    (["f", "{2}", ":::", "a"], "the placeholders of this sweep are {1}, {index}"),
    (["f", "--seed={sed}", ":::", "a"], "{sed} stands for nothing"),
    (["f", "out{1:03d}.csv", ":::", "a"], "{1:03d} stands for nothing"),
    (["f", "{#}.png", ":::", "a"], "{#} is written {index} here; the placeholders of this sweep are {1}, {index}"),
    (["f", "gpu{%}", ":::", "a"], "{%} stands for nothing"),
    (["f", "{-1}", ":::", "a"], "{-1} stands for nothing"),
    (["f", "{.}", ":::", "a", ":::", "b"], "does not say which value"),
    (["f", "{}", ":::", "a", ":::", "b"], "does not say which value"),
    (["f", ":::"], "has no values"),
    (["f", "::::"], "has no file"),
    ([":::", "a"], "give the command"),
    (["sh", "-c", "echo $(({1} + 1))", ":::", "$(id)"], "pass it as an argument of its own"),
    (["f", ":::", "a", "x" * 5000], "run 2: the command line has more than 4096 bytes"),
])
def test_wrong_line__is_refused_with_the_remedy_before_anything_is_sent(client, words, remedy):
    assert remedy in client.run("sweep", "--", *words, status=USAGE, input="").stderr


@pytest.mark.parametrize("name", ["", "a/b", "a,b", "..", "00000000-0000-7000-8000-000000000000"])
def test_name_that_no_verb_could_find__is_refused(client, name):
    assert "cannot be the name" in client.run("sweep", "--name", name, "--", "f", ":::", 1, status=USAGE).stderr


def test_more_than_a_million_runs__need_yes(client):
    refusal = client.run("sweep", "--array", "1-1000", "--", "f", ":::", *range(1001), status=USAGE).stderr
    assert "1,001,000 runs; nothing was sent. Add --yes" in refusal
    refusal = client.run("sweep", "--yes", "--", "f", *[":::", *range(100)] * 12, status=USAGE).stderr
    assert "may have 1,000,000,000 runs" in refusal


@pytest.mark.parametrize(("words", "remedy"), [
    (["{learning_rate}"], "{learning_rate} stands for nothing"), (["s_{SEED}"], "{SEED} stands for nothing"),
    (["{seed:.2f}"], "{seed:.2f} stands for nothing"), (["{learning", "rate}"], "put it in quotes")])
def test_placeholder_that_is_almost_right__is_refused(client, words, remedy):
    line = "sweep", "--params", "-", "--", "f", "{seed}", *words
    assert remedy in client.run(*line, input="seed,learning rate\n1,2\n", status=USAGE).stderr


def test_script_that_is_not_sent__is_named_by_a_dry_run(client, tmp_path):
    (tmp_path / "fit.py").touch()
    told = client.run("sweep", "--dry-run", "--", "python3", "fit.py", ":::", "a", cwd=tmp_path).stderr
    assert "--with fit.py -- python3 fit.py ::: a" in told
    assert not client.run("sweep", "--dry-run", "--with", ".", "--", "f", "fit.py", ":::", "-v", cwd=tmp_path).stderr


def test_local_file_that_is_only_printed__gets_no_warning(client, tmp_path):
    (tmp_path / "f").touch()
    assert not client.run("sweep", "--dry-run", "--", "echo", ":::", "f", cwd=tmp_path).stderr


def test_command_without_dashes_before_it__is_told_so(client):
    assert 'come after "--"' in client.run("sweep", "python3", "fit.py", "--seed", "{1}", status=USAGE).stderr


# ---- a value never changes the meaning of a line


@pytest.mark.parametrize("shell", ["sh", "bash"])
@pytest.mark.parametrize("code", [
    "printf '[%s]' {1}", "printf '[%s]' \"{1}\"", "printf '[%s]' '{1}'", "printf %s [{1}]",
    "x={1}; printf '[%s]' \"$x\"", "printf %s \"$(printf '[%s]' {1})\""])
def test_value_in_a_shell_line__arrives_unchanged(client, tmp_path, shell, code):
    got = [output_of(argv, tmp_path) for argv in lines(client, "--", shell, "-c", code, ":::", *HOSTILE)]
    assert got == [f"[{value}]" for value in HOSTILE]
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("code", ["print(end='[{1}]')", 'print(end="[{1}]")'])
def test_value_in_a_python_string__arrives_unchanged(client, tmp_path, code):
    command, values = ["--", "/usr/bin/python3", "-Sc", code, ":::"], [value for value in HOSTILE if "\n" not in value]
    got = [output_of(argv, tmp_path) for argv in lines(client, *command, *values)]
    assert got == [f"[{value}]" for value in values]
    assert "cannot be quoted" in client.run("sweep", *command, "a\nb", status=USAGE).stderr


def test_printed_lines__run_in_a_shell_as_the_jobs_would(client, tmp_path):
    script = client.run("sweep", "--dry-run", "--", "printf", "[%s]", "{1}", ":::", *HOSTILE).stdout
    assert output_of(["sh", "-c", script], tmp_path) == "".join(f"[{value}]" for value in HOSTILE)


# ---- tables


def table_values(client, tmp_path, content, *command, options=()):
    (tmp_path / "runs.csv").write_bytes(content)
    runs = planned(client, *options, "--params", tmp_path / "runs.csv", "--", "f", *command)
    return [run["values"] for run in runs]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize(("separator", "quoting"), [
    (",", csv.QUOTE_MINIMAL), (";", csv.QUOTE_ALL), ("\t", csv.QUOTE_MINIMAL)])
def test_table_that_python_wrote__has_the_same_values(client, tmp_path, encoding, line_end, separator, quoting):
    rng = random.Random(5)
    cells = ["007", "1,5", "a;b", "a\tb", 'say "hi"', "größe", "日本", "=1+1", "x|y", "two, \nlines", "{seed}"]
    rows = [{"seed": str(n), "learning rate": rng.choice(cells), "größe": rng.choice(cells)} for n in range(40)]
    text = io.StringIO()
    writer = csv.DictWriter(text, list(rows[0]), delimiter=separator, quoting=quoting, lineterminator="\n")
    writer.writeheader()
    writer.writerows(rows)
    content = text.getvalue().replace("\n", line_end).encode(encoding)
    assert table_values(client, tmp_path, content, "{seed}", "{learning rate}", options=["--numbers", "text"]) == rows


@pytest.mark.parametrize("content", [
    b"a,b\n1,2", b"sep=;\na;b\n1;2\n", b"\n\na,b\n\n1,2\n,\n\n", b"a , b\n 1, 2 \n",
    b"a,b,,\n1,2,,\n", b'"a","b"\n"1", "2"\n'])
def test_table_as_people_save_it__is_read(client, tmp_path, content):
    assert table_values(client, tmp_path, content, "{a}") == [{"a": "1", "b": "2"}]


@pytest.mark.not_core
def test_table_of_pandas__keeps_its_unnamed_first_column(client, tmp_path):
    assert table_values(client, tmp_path, b",a\n0,x\n", "{a}") == [{"column1": "0", "a": "x"}]


@pytest.mark.parametrize(("content", "problem"), [
    (b"", "has no row below"),
    (b"a,b\n", "has no row below"),
    (b"a,b\n1,2\n1\n", "line 3: the row has 1 cells"),
    (b"a,b\n1,5,2\n", "line 2: the row has 3 cells"),
    (b'a,b\n1,"2\n', "line 2: a quote is opened and never closed"),
    (b'a,b\n"1"x,2\n', "text follows a closing quote"),
    (b"a,b\n1,2\na,b\n", "line 3 repeats the names"),
    (b"a,b\n1,2\n,2\n", "line 3: {a} is '', an empty cell"),
    (b"a;b\n0,5;2\n", "line 2: {a} is '0,5'"),
    (b'a,b\n"-1,5E-3",2\n', "add --numbers decimal-comma"),
    (b'a,b\n"1,250.75",2\n', "without marks between thousands"),
    (b"a;b\n1 250,75;2\n", "without marks between thousands"),
    (b"a;b\n900;1\n1.250;2\n", "line 3: in a table with semicolons"),
    (b"a,b\nname,kg\noak,2\n", "line 2 has units"),
    (b"a,b\nname,[m/s^2]\noak,2\n", "line 2 has units"),
    ("a,b\nname,µg/m³\noak,2\n".encode(), "line 2 has units"),
    (b"a,b\n-,-\n1,2\n", "line 2 has units"),
    (b"a,b\noak,0.1\nelm,0.2\nTotal,0.3\n", "line 4 has the totals"),
    (b"a,b\ngr\xf6\xdfe,2\n", "save the file as UTF-8"),
    (b"PK\x03\x04\x14\x00\x06\x00\x08\x00\x00\x00!\x00", "save it as CSV"),
])
def test_damaged_table__is_refused_with_its_line(client, tmp_path, content, problem):
    (tmp_path / "runs.csv").write_bytes(content)
    assert problem in client.run("sweep", "--params", tmp_path / "runs.csv", "--", "f", "{a}", status=LOCAL).stderr


@pytest.mark.parametrize(("options", "table", "values"), [
    ("--numbers decimal-comma", "a;b\n0,5;1\n-1,250;1\nx,5;1", ["0.5", "-1.250", "x,5"]),
    ("--numbers text", 'a\n0,5\n"64,128,256"', ["0,5", "64,128,256"]),
    ("--allow-empty", "a,b\n,1", [""]),
    ("", "a;b;c\n1;0,5;", ["1"]),
    ("", "a;b\n1,2,3;1\n192.168.100.200;1", ["1,2,3", "192.168.100.200"]),
    ("", "a;b\n1.250;1\n0.125;1", ["1.250", "0.125"]),
    ("", "a,b\nNone,auto\n5,1.250", ["None", "5"]),
    ("", "a,b\n1/3,n/a\n0.5,1", ["1/3", "0.5"]),
    ("", "a,b,c,d,e,f,g,h,i\n/dev/null,sqrt(2),n/k,+5%,$SEED,(none),Jan/2020,min,2^8\n0,1,2,3,4,5,6,7,8",
     ["/dev/null", "0"]),
    ("", "a,b\nbase,-\nnew,1", ["base", "new"]),
    ("", "a,b\nnorth,2020\nsouth,2020\nTotal,2020", ["north", "south", "Total"]),
    ("", "a,b\nmin,1\nmax,2\nsum,3", ["min", "max", "sum"])])
def test_cells_that_are_clear_or_explained__are_passed(client, options, table, values):
    assert lines(client, *options.split(), "--params", "-", "--", "f", "{a}", input=table) == [["f", a] for a in values]


def test_point_beside_decimal_commas__is_refused(client):
    line = "sweep", "--numbers", "decimal-comma", "--params", "-", "--", "f", "{a}"
    assert "line 3: {a} is '1.250'" in client.run(*line, input="a\n0,5\n1.250", status=LOCAL).stderr


@pytest.mark.parametrize("name", ["in", "out", "state", "index"])
def test_column_named_like_a_placeholder__is_refused_only_if_it_is_used(client, name):
    table = f"a,{name}\n1,2\n"
    refusal = client.run("sweep", "--params", "-", "--", "f", "{a}", f"{{{name}}}", input=table, status=USAGE).stderr
    assert f"rename the column, for example to {name}_" in refusal
    assert lines(client, "--params", "-", "--", "f", "{a}", input=table) == [["f", "1"]]


def test_table_without_names__is_refused_instead_of_losing_its_first_row(client):
    assert "uses no column" in client.run("sweep", "--params", "-", "--", "f", input="1,2\n3,4\n", status=USAGE).stderr
