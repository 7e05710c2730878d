# SPDX-License-Identifier: Apache-2.0
"""Lines as users of shells, GNU parallel and Slurm write them: their meaning, or the refusal and its remedy."""

import json
import os
import re
import shlex
import subprocess

import pytest

from cli import AWAY, LOCAL, PROGRAM, REFUSED, USAGE, peak_memory
from sweeps import lines, offline_client

FILES = {"seeds": "1\n2\n", "names": "ann\nbob\n", "runs": "seed\n7\n", "dots": "a,a.,dir\nx.y,z,d\n", "old.csv": "",
         "gaps": "a\n\nb\n", "ends": "a \n\tb\n \n\n", "caps": "SEED,N\n7,2\n",
         "nul": "first value\0second\0", "job.sh": 'echo "${SLURM_ARRAY_TASK_ID:-0}"\n'}


@pytest.fixture
def client(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    yield from offline_client()


def dry(client, line, stdin=""):
    """The commands, with blanks between the words and commas between the runs; and the warnings."""
    ended = client.run("sweep", "--dry-run", "--json", *shlex.split(line), input=stdin)
    return ", ".join(" ".join(json.loads(run)["arg"]) for run in ended.stdout.splitlines()), ended.stderr.splitlines()


@pytest.mark.parametrize(("line", "runs"), [
    ("-- f {} {.} {/} {//} {/.} ::: d/a.b", "f d/a.b d/a a.b d a"),
    ("--array 0-10:5 -- f", "f 0, f 5, f 10"),
    ("--array 9,1-6:2,2-3 -- f", "f 1, f 2, f 3, f 5, f 9"),
    ("--array 4 -- f", "f 4"),
    ("--array 1,3 -- f ::::+ names", "f 1 ann, f 3 bob"),
    ("--params dots -- f {a.} {a..} {a/.}", "f z z x"),
    ("-- f 'g({1.}, \"{2.}\")' '{2.}.pdf[0]' ::: a.b ::: c.d", 'f g(a, "c") c.pdf[0]'),
    ("-- sh -c 'f $(g {2.}); h {1}' ::: a ::: b.c", "sh -c f $(g b); h a"),
    (r"--params dots -- f '\input{{a/.}}' '\t{a/}'", r"f \input{x} \tx.y"),
    ("-- sh -c 'f {1} > old.csv; g ./old.csv' ::: a", "sh -c f a > old.csv; g ./old.csv"),
    ("-- sh -c 'f ${SGE_TASK_ID:-$1}' sh ::: 1", "sh -c f ${SGE_TASK_ID:-$1} sh 1"),
    ("-- sh -c 'f ${1:-$SGE_TASK_ID}' sh ::: 1", "sh -c f ${1:-$SGE_TASK_ID} sh 1"),
    ("-- f :::: gaps", "f a, f b"),
    ("-- f :::: ends ::::+ names", "f a ann, f b bob"),
    ("--params caps -p cores={n} -- sh -c 'f {seed} o{seed.}'", "sh -c f 7 o7"),
    ("--params caps -- python3 -c 'n = {N}; f(f\"{n} {seed}\")'", 'python3 -c n = 2; f(f"{n} {seed}")'),
    ("-- f {:literal} '{1:literal}{= a =:literal}' ::: a", "f {} {1}{= a =} a"),
    ("-p input=s3://b/{1:literal} -- f ::: a", "f a"),
    ("--collect {2} -- f {1} ::: a :::+ b", "f a"),
    ("-p name={1} -p label={x} -- f ::: a", "f a"),
    ("-p memory={2} -- f {1} ::: a ::: 1G", "f a"),
    ("-p input={} -p output=s3://b/{/} -- f ::: s3://a/k", "f"),
    ("-p output=s3://b/{2} -- f {1} ::: a :::+ b", "f a"),
    ("-p output=s3://b/{1}{index} --array 1-2 -- f {1} ::: a", "f a, f a"),
])
def test_right_line__has_no_warning(client, line, runs):
    assert dry(client, line) == (runs, [])


CODE = [
    "find {1} -exec wc {} ';' -print", "sh -c 'ls {1} | xargs -I{} wc {}'", "awk '{print $1}' {1}",
    "awk '/x/{n++}END{print}' {1}", "jq '{a: .b} | {}' {1}", "jq '.[]|{a1}' {1}", "grep -E 'a{3}b{2,}.{4}-{5}' {1}",
    "perl -pe 's{tmp/}{};s{x}{y.}' {1}", "python3 -c 'print({}, {3.}, \"{:d}\".format({1}))'",
    "bash -c 'echo {1..3} {a,b} ${1/} ${dir%.*} {1}'", "sh -c 'python3 -c \"d = {}\" {1}'",
    "f --to ckpt_{epoch}.pt {1}", "f '{\"a\":{}}' {1}", "grep -c '>' {1}", "cut -d '|' {1}", "tr '|' {1}",
    "perl -pe 's{x}{}' {1}", "sed -E 's/ {3}/x/' {1}", "f --format {:.2f} {1}",
    "expr {1} '<' 2", "f --sep ';' {1} '>=5' '<b>'", "f {1} -o old.csv --output=old.csv", "sh -c 'f {1} > old.csv'",
    "sh -c 'f {1} \"{0}\".format()'", "sh -c 'ls {1} | grep -E \"[0-9]{4}.csv\"'", "sh -c 'jq \". | {name} \" {1}'",
    "sh -c 'ls {1} | xargs -I {f} wc {f}'", "sh -c 'f {1} --to ckpt_{epoch}.pt'"]


@pytest.mark.parametrize("code", [
    "g({2.})", "for x in {2.}: print(x)", "double x{2.};", r"\input{dir/}", r"\graphicspath{{img/}{dir/}}",
    r"\href[x]{y}{dir.}", "s{dir/}{}"])
def test_part_that_may_be_code__is_refused_unless_it_is_literal_or_an_argument(client, code):
    line = "--params dots -- perl '%s' {1} {2.} {dir/} ::: a ::: b.c"
    told = client.run("sweep", *shlex.split(line % code), status=USAGE).stderr
    assert "an argument of its own" in told
    literal = told.split()[-1]
    mended = code.replace(literal.replace(":literal", ""), literal)
    assert dry(client, line % mended) == (f"perl {code} a b d", [])


@pytest.mark.parametrize("command", CODE)
def test_braces_and_operators_of_other_programs__stay_text_without_a_warning(client, command):
    expected = " ".join(shlex.split(command)).replace("{1}", "5") + " d"
    assert dry(client, f"--params dots -- {command} {{dir}} ::: 5") == (expected, [])


@pytest.mark.parametrize(("line", "error", "remedy", "mended"), [
    ("-- f {1} ::: a ::: 1 2", "`env RUN={2}`", ("f", "env RUN={2} f"), "env RUN=1 f a, env RUN=2 f a"),
    ("-p output=s3://b/{1} -- f ::: a b", "has no {1}", ("f", "f {1}"), "f a, f b"),
    ("-p output=s3://b/{1}{2} -- f {1} ::: a ::: b", "has no {2}", ("f", "f {2}"), "f b a"),
    ("-p output=s3://b/{index} --array 3 -- f", "has no {index}", ("f", "f {index}"), "f 3"),
    ("-p output=s3://b/{seed} --params runs -- f", "has no {seed}", ("f", "f {seed}"), "f 7"),
    ("-p label={1} -- f ::: a", "without label=", ("-p label={1}", ""), "f a"),
    ("-p job.callback=http://h/{1} -- f ::: a", "in the body", ("{1}", ""), "f a"),
    ("-p name={dir} --params dots -- f", "has no {a}", ("f", "f {a}"), "f x.y"),
    ("-p input=s3://b/{1} -- f ::: a ::: b", "has no {2}", ("f", "f {2}"), "f b"),
    ("-p output=s3://b/{sed} --params runs -- f {seed}", "{sed} in output", ("sed", "seed"), "f 7"),
    ("-p input=s3://b/{1:03d} -- f {1} ::: 1", "{1:03d} in input", (":03d", ""), "f 1"),
    ("-p name={}.csv -- f ::: 1", "{} in name", ("{}", "{1}"), "f 1"),
    ("--set A={.} -- f ::: a.b", "env A={.}", ("--set A={.} --", "-- env A={.}"), "env A=a f"),
    ("-p set=A={1} -- f ::: a", "env A={1}", ("-p set=A={1} --", "-- env A={1}"), "env A=a f"),
    ("--params seeds -- f {1}", "after ::::", ("--params seeds -- f {1}", "-- f {1} :::: seeds"), "f 1, f 2"),
    ("--params names -- f {}", "after ::::", ("--params names -- f {}", "-- f {} :::: names"), "f ann, f bob"),
    ("--params runs -- f {.}", "write {seed.}", ("{.}", "{seed.}"), "f 7"),
    ("-- f {} o{1} ::: a b", "{} in the command", ("{}", "{1}"), "f a oa, f b ob"),
    ("-- f {} o{1} ::: a", "write {:literal}", ("{}", "{:literal}"), "f {} oa"),
    ("-- sh -c 'f \"{}\" {1}' ::: a", "{} in the", ("{}", "{1}"), 'sh -c f "a" a'),
    ("-- f {1} x{-1} ::: a", "{-1} in the", ("-1", "1"), "f a xa"),
    ("-- f {1} {2/.} ::: a", "{2/.} in the", ("2", "1"), "f a a"),
    ("-- f {1} out_{2} ::: a", "{2} in the", ("2", "1"), "f a out_a"),
    ("-- f {..} ::: a.b", "{..} in the", ("..", "."), "f a"),
    ("--params runs -- f {seed} o_{sede}", "{sede} in the", ("sede", "seed"), "f 7 o_7"),
    ("--params runs -- sh -c 'f {seed} >o_{sede}'", "{sede:literal}", ("de}", "de:literal}"), "sh -c f 7 >o_{sede}"),
    ("--params runs -- sh -c 'f {seed} --rng={rng}'", "{rng} in the", ("{rng}", "{seed}"), "sh -c f 7 --rng=7"),
    ("-- f {= s/a/b/ =} ::: a", ":::+", ("{= s/a/b/ =} ::: a", "::: a :::+ b"), "f a b"),
    ("-- f ::: 1 2 :::+ a", "with 2 and 1 values", ("a", "a b"), "f 1 a, f 2 b"),
    ("--array 1 -- f ::::+ names", "with 1 and 2 values", ("1", "1-2"), "f 1 ann, f 2 bob"),
    ("-- f :::: gaps :::+ 1 2", "gaps, line 2 is blank", ("gaps", "ends"), "f a 1, f b 2"),
    ("-- f ::: 1 2 ::::+ gaps", "gaps, line 2 is blank", ("gaps", "ends"), "f 1 a, f 2 b"),
    ("-- f ::: a --yes", "come before", ("-- f ::: a --yes", "--yes -- f ::: a"), "f a"),
    ("--array 1 --array 2 -- f", "with commas", (" --array ", ","), "f 1, f 2"),
    ("-e a -p env=b -- f ::: 1", "give it once", ("-e a", ""), "f 1"),
    ("--allow-empty -- f :::: gaps", "only to the table", ("--allow-empty", ""), "f a, f b"),
    ("--numbers de --params runs -- f {seed}", "decimal-comma or text", ("de ", "text "), "f 7"),
])
def test_doubtful_line__is_refused_with_a_remedy_that_works(client, line, error, remedy, mended):
    ended = client.run("sweep", "--dry-run", *shlex.split(line), input="", status=USAGE)
    assert error in ended.stderr and not ended.stdout
    assert dry(client, line.replace(*remedy)) == (mended, [])


@pytest.mark.parametrize(("line", "runs", "remedy", "mended"), [
    ("-- f {} '|' g ::: a", "f a | g", ("f {} '|' g", "sh -c 'f {} | g'"), "sh -c f a | g"),
    ("-- f '>{}.txt' ::: a", "f >a.txt", ("f '", "sh -c 'f "), "sh -c f >a.txt"),
    ("-- 'f {}' ::: a", "f a", ("--", "-- sh -c"), "sh -c f a")])
def test_shell_syntax_without_a_shell__gets_a_remedy_that_works(client, line, runs, remedy, mended):
    got, [told, *_] = dry(client, line)
    assert got == runs and "sh -c" in told
    assert dry(client, line.replace(*remedy)) == (mended, [])


@pytest.mark.parametrize(("line", "status", "error", "remedy"), [
    ("--array 1-9%4 -- f", USAGE, "leave out %4", ("%4", "")),
    ("-- f :::+ a", USAGE, "leave out the +", ("+", "")),
    ("-- f :::a", USAGE, "put a blank", (":a", ": a")),
    ("-- f :::: nul", LOCAL, "add -0", ("--", "-0 --")),
    ("-- f {#} {1} ::: a", USAGE, "{index}", ("#", "index")),
    ("-- perl -pe 's{/}{_}' ::: a", USAGE, "s|/|_|", ("{/}{_}", "|/|_|")),
    ("-- sh -c 'echo $(({1}))' ::: 'a b'", USAGE, "of its own", ("$(({1}))'", "\"$1\"' sh {1}")),
    ("-p memory={1} -- f ::: 1G 2X", REFUSED, "run 2: memory", ("X", "G")),
    ("-p name={1} -- f ::: a d/b", REFUSED, "run 2: name must be a file name", ("{1}", "{1/}")),
    ("-p timeout={1} -- f ::: 1 1:30", REFUSED, "such as 90, 5m or 1h30m", ("1:30", "1h30m")),
    ("-p input=s3://{seed} --params runs -- f", REFUSED, "runs, line 2", ("//", "//b/")),
    ("-- f {} ::: a ::: b", USAGE, "are {1}, {2}", ("{}", "{1} {2}")),
    ("--set A={1} -- f ::: a", USAGE, "env A={1}", ("--set A={1} --", "-- env A={1}")),
    ("--params runs --set A={} -- f {seed}", USAGE, "env A={}", ("--set A={} --", "-- env A={seed}")),
    ("-d --tag -- f ::: a", USAGE, "`millrace results`", ("--tag", "")),
    ("-p input={1} -- f ::: old.csv", REFUSED, "use --with", ("-p input={1}", "--with old.csv")),
    ("-p output=tar -p output=s3://b/k -- f {1} ::: 1 2", USAGE, "would both write", ("/k", "/{1}")),
    ("-p output={1} -- f {1} ::: s3://b/k s3://b/k", USAGE, "would both write", ("={1}", "={1}{index}")),
])
def test_refused_line__passes_all_checks_with_its_remedy(client, line, status, error, remedy):
    assert error in client.run("sweep", *shlex.split(line), status=status).stderr
    client.run("sweep", "--patience", 0, *shlex.split(line.replace(*remedy)), status=AWAY)


@pytest.mark.parametrize("array", ["", "1,", "1-5:0", "3-1", "1:2", "-1", "1-2-3", "1, 2", "1-1000000001"])
def test_malformed_range__is_refused(client, array):
    assert "is not a range" in client.run("sweep", "--array", array, "--", "f", status=USAGE).stderr


@pytest.mark.parametrize("verb", ["sweep", "submit"])
def test_leading_zeros__are_refused_with_a_list_that_keeps_them(client, verb):
    told = client.run(verb, "--array", "008-012:2", "--", "f", status=USAGE).stderr
    assert subprocess.check_output(re.search(r"\$\((.*)\)", told)[1].split()) == b"008\n010\n012\n"


@pytest.mark.parametrize("command", ["sh job.sh", "sh -c 'sh job.sh'", "sh -c 'echo $SLURM_ARRAY_TASK_ID'"])
def test_slurms_variable__gets_a_command_that_sets_it(client, command):
    _, [_, told, _] = dry(client, f"--with . --array 3,5 -- {command}")
    line = told.partition("millrace sweep --dry-run --json ")[2]
    assert not dry(client, line)[1]
    assert [subprocess.check_output(argv) for argv in lines(client, *shlex.split(line))] == [b"3\n", b"5\n"]


def test_pipe_beside_an_array__is_neither_awaited_nor_read(client):
    line = "sweep", "--dry-run", "--array", "1", "--", "f"
    reading, writing = os.pipe()
    with open(reading, "rb", buffering=0) as pipe, open(writing, "wb", buffering=0) as writer:
        assert not client.run(*line, stdin=pipe).stderr
        writer.write(b"a\n")
        assert "add `:::: -`" in client.run(*line, stdin=pipe).stderr
        writer.close()
        ended = client.run(*line, "::::", "-", stdin=pipe)
    assert (ended.stdout, ended.stderr) == ("f 1 a\n", "")


@pytest.mark.parametrize("script", [
    'cat seeds | while read n; do "$@" ::: $n; done', '"$@" :::: /dev/stdin < seeds; true'])
def test_input_that_a_loop_or_a_list_reads__gets_no_warning(client, script):
    ended = subprocess.run(["sh", "-c", script, "sh", PROGRAM, "sweep", "--dry-run", "--", "f"], env=client.env,
                           capture_output=True, check=True, text=True)
    assert (ended.stdout, ended.stderr) == ("f 1\nf 2\n", "")


@pytest.mark.parametrize(("line", "ignored"), [
    ("run -f s3://b/a -f s3://b/c -- f", ["s3://b/a"]), ("ls --state failed --state pending", ["failed"]),
    ("result x -o a --output b", ["a"]), ("--key secret ls --key other", ["an earlier one"]),
    ("run -w runs -w names -p a=1 -p b=2 --set A=1 --set B=2 -e x -e x --json --json -- f", [])])
def test_repeated_option__is_reported_unless_all_values_count(client, line, ignored):
    told = client.run("--patience", 0, *line.split(), input="", status=AWAY).stderr
    assert re.findall("so (.*) is ignored", told) == ignored


def test_array_in_a_file_of_jobs__may_not_write_one_tar(client):
    job = {"kind": "run", "array": "1,3", "params": {"output": ["tar", "s3://b/k"]}}
    assert "put {index}" in client.run("submit", "--jobs", "-", input=json.dumps(job), status=LOCAL).stderr


@pytest.mark.parametrize(("text", "error"), [
    ("", "has no job"), (" \r\n\n", "has no job"), ('[{"kind": "spin"}]', "one object per line"),
    ('[\n{"kind": "spin"},\n{"kind": "spin"}\n]', "one object per line"),
    ('{\n  "kind": "spin"\n}', "one object per line"), ('{"kind": "spin", "array": "08-10"}', "leading zeros")])
def test_file_of_jobs_in_another_form__is_refused_once_before_anything_is_sent(client, text, error):
    [told] = client.run("submit", "--jobs", "-", input=text, status=LOCAL).stderr.splitlines()
    assert error in told


@pytest.mark.parametrize("use", ["$A", "a{}=$A\n", "cat /{}$A\n"])
def test_a_script_that_repeats_a_long_variable_takes_little_memory(client, tmp_path, use):
    def peak(value):
        (tmp_path / "long.sh").write_text(f"A={value}\n" + "".join(use.format(i) for i in range(18000)))
        return peak_memory(client, "sweep", "-n", "--", "sh", "long.sh", ":::", "1")

    assert peak("x" * 4000) < peak("x") + 30_000_000
