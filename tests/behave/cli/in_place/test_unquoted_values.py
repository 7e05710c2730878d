# SPDX-License-Identifier: Apache-2.0
"""A sweep refuses a value that may run as code. Real programs show which lines run it."""

import json
import random
import shlex
import subprocess

import pytest

from cli import LOCAL, PROGRAM, USAGE, Client
from scripted_gateway import gateway  # noqa: F401 (a fixture)
from sweeps import lines, offline_client

CODE = "a$(touch marker).txt"
ORDINARY = ["c d.txt", "e (1).txt", "R&D (old).dat", "it's"]
ODD_NAMES = [CODE, "b;touch marker", "`touch marker`", "x\ntouch marker", *ORDINARY]
REFUSAL = ":code}"


@pytest.fixture
def client(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ODD_NAMES:
        (tmp_path / name).touch()
    (tmp_path / "my data").mkdir()
    (tmp_path / "wrap").write_text('eval "$1"\n')
    (tmp_path / "text").write_text("x\n")
    (tmp_path / "Makefile").write_text("all:\n\tcat $(IN)\n")
    yield from offline_client()


def plan(client, words, *values):
    """Returns the command lines, or None if the sweep is refused for a value."""
    ended = subprocess.run([PROGRAM, "sweep", "--dry-run", "--json", "--", *words, ":::", *values], env=client.env,
                           input="", capture_output=True, text=True, timeout=120, check=False)
    if ended.returncode:
        assert (ended.returncode, ended.stdout) == (USAGE, "") and REFUSAL in ended.stderr, ended.stderr
        return None
    return [json.loads(run)["arg"] for run in ended.stdout.splitlines()]


def runs_code(commands, folder):
    for words in commands:
        subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=False)
    return (folder / "marker").exists()


@pytest.mark.parametrize(("line", "value"), [
    ("flock lock -c 'cat {}'", CODE),
    *[pytest.param(line, CODE, marks=pytest.mark.not_core) for line in (
        "timeout 60 flock -w 0.5 lock -c 'cat \"{}\"'", "flock lock -c '{} x'", "flock lock -c ./{}",
        "flock lock -c {}", "script -qc 'cat {}' /dev/null", "script --command='cat {}' /dev/null", "sh wrap 'cat {}'",
        "sh -c {}", "nice sh -c {}", "sh -c 'nice sh -c \"{} x\"'", "flock lock -c \"sh -c 'cat {}'\"",
        "flock lock -c \"flock other -c 'cat {}'\"", "sh -c 'flock lock -c \"cat {}\"'", "sh -c 'echo cat {} | sh'",
        "sh -c 'echo cat {} | cat | nice sh -e'", "sh -c 'cat <<E | sh\ncat {}\nE'", "sh -c 'sh <<E\n{} x\nE'",
        "sh -c 'eval \"cat $1\"' sh {}", "sh -c 'f={}; eval cat $f'", "sh -c 'sh -c \"cat $*\"' sh {}",
        "env F={} sh -c 'flock lock -c \"cat ${F}\"'", "env -S \"sh -c 'cat {}'\"",
        "sh -c 'echo {} | xargs -d , -I@ sh -c \"cat @\"'",
        "python3 -c 'from subprocess import run; run(\"cat {}\", shell=True)'",
        "python3 -c 'import os; c = \"cat {}\"; os.system(c)'", "python3 -c 'import os; os.system(\"cat \" + \"{}\")'",
        "sh -c \"python3 -c 'import os; c = \\\"cat {}\\\"; os.system(c)'\"",
        "python3 -c 'import os; os.system(\"flock lock -c \\\"cat {}\\\"\")'",
        "awk 'BEGIN { \"cat {}\" | getline }'", "sh -c 'eval \"$(echo cat {})\"'", "sh -c 'eval cat `basename {}`'",
        "sh -c 'f=$(basename \"$1\"); flock lock -c \"cat $f\"' sh {}", "sh -c 'c=\"cat {}\"; sh -c \"$c\"'",
        "sh -c 'f=./{}; eval cat $f'", "sh -c 'for f in {}; do eval cat $f; done'", "sh -c 'eval cat ${1%.txt}' sh {}",
        "sh -c '{ echo cat {}; echo true; } | sh'", "sh -c 'for i in 1; do echo cat {}; done | sh'",
        "sh -c 'ls \"$1\" | xargs -I@ sh -c \"cat @\"' sh {}", "prlimit flock lock -c ./{}",
        "sh -c 'echo cat {} | sh -s x'", "awk -v f={} 'BEGIN { system(\"cat \" f) }'")],
    *[pytest.param(*case, marks=pytest.mark.not_core) for case in (
        ("flock lock -c 'cat {}'", "x\ntouch marker"), ("flock lock -c \"cat '{}'\"", "'`touch marker`'"),
        ("sed s/x/{}/ text", "touch marker/e;#"), ("sed -e 's|y|z|i;s|x|{}|' text", "touch marker|e;#"),
        ("sed '1i{}' text", "a\n1e touch marker"), ("sh -c 'sed -n \"{}p\" text'", "1e touch marker #"),
        ("perl -pe 's/x/\"{}\"/' text", "/;system q(touch marker);#"), ("perl -ne print {}", "touch marker|"),
        ("make IN={}", "`touch marker`"), ("bash -c 'time eval cat {}'", CODE), ("sh wrap 'cat<{}'", CODE),
        ("bash -c '[[ {} -gt 1 ]]'", "a[$(touch marker)]"),
        ("bash -c \"(( '{}' ))\"", CODE), ("sh wrap '{} -i x.txt'", CODE), ("sh wrap 'cat {} x.txt'", CODE),
        ("sh wrap 'absent {}'", "a&touch marker"), ("sh wrap 'absent {}'", CODE), ("sh wrap '{} x'", "touch marker&b"),
        ("sh wrap 'absent {}'", "a&t'ouc'h marker"),
        ("flock ./lock make IN={}", "`touch marker`"),
        ("tar cf t.tar --checkpoint=1 text {}", "--checkpoint-action=exec=touch marker"))]])
def test_a_line_that_would_run_a_value_is_refused_until_it_says_code(client, tmp_path, line, value):
    if "/" not in value:
        (tmp_path / value).touch()
    assert plan(client, shlex.split(line), "12", value) is None
    assert plan(client, shlex.split(line), "12")
    raw = [word.replace("{}", value) for word in shlex.split(line)]
    assert plan(client, shlex.split(line.replace("{}", "{:code}")), value) == [raw]
    assert runs_code([raw], tmp_path)


@pytest.mark.parametrize("line", ["gzip -k {}", *[pytest.param(line, marks=pytest.mark.not_core) for line in (
    "cat", "cp {} 'copy of {}'", "echo 'file {}'", "flock lock gzip -c {}", "flock lock sh -c 'cat {} >> all'",
    "sh -c 'cat {} | sh wrap'", "sh -c 'echo {} | sh wrap'", "sh -c 'echo {} | grep sh'", "sh -c 'echo {} || sh'",
    "sh -c 'cat \"$1\"' sh {}", "sh -c 'eval cat {}'", "grep ssh {}", "true --out={}.x", "nice sh -c '{} x'",
    "sh -c 'eval \"$(echo true)\"; echo \"file {}\" | wc'", "true --title 'Plot of {}'", "true {} 'a b'",
    "sh -c 'awk \"{print \\$1}\" \"$1\"' sh {}", "make -n -f {}", "sh -c 'true --axis \"of $1\"' sh {}",
    "env F={} sh -c \"flock lock -c 'cat \\\"$F\\\"'\"", "sh -c 'f={}; cat \"$f\"; eval \"echo $g\"'",
    "bash -c 'flock lock -c \"cat ${1@Q}\"' bash {}", "true 'my data/{}'", "true --via ssh {}",
    "sh -c 'echo {} | xargs -d , -I@ echo @'", "sed s/a/b/ {}", "sed -n -e p ./{}", "perl -pe s/a/b/ {}",
    "bash -c '[[ -f {} ]] && echo $((1 + 1))'", "timeout 1m echo 'done with {}'", "env true --mode parallel {}",
    "bash -c 'eval cat \"$(printf %q {})\"'", "sh -c 'n=$(wc -l < {}); eval echo $n'",
    "sh -c 'f=$(basename {} .txt); g=$f; f=$g; for h in \"$f\"; do cat \"${h%.dat}\"; done'",
    "sed 1d {}", "sed -i 2d {}", "stdbuf -o 0 ./absent --mode parallel {}", "tar cf '{} backup.tar' {}",
    "sh -c 'cd \"new folder/{}\"'", "sh -c 'echo {} | xargs -d , -I@ gzip -c @'",
    "sh -c 'echo {} | xargs -d , -I@ sh -c '\\''cat \"$1\"'\\'' sh @'")]])
def test_a_safe_line_takes_any_name(client, tmp_path, line):
    assert not runs_code(plan(client, shlex.split(line), *ODD_NAMES), tmp_path)


@pytest.mark.not_core
@pytest.mark.parametrize("line", [
    "python3 -c 'print(\"file {}\")'", "python3 -c 'import os; os.system(\"cat {}\")'", "sed '1i{}' text",
    "python3 -c 'import os; os.system(\"true > {}\")'", "awk -v f={} 'BEGIN { print f }'",
    "python3 -c 'print(\" | \".join(open(\"{}\")))'"])
def test_a_safe_line_takes_any_name_of_one_line(client, tmp_path, line):
    assert not runs_code(plan(client, shlex.split(line), *[name for name in ODD_NAMES if "\n" not in name]), tmp_path)


# From `man parallel_examples`. Here a line with shell operators needs `sh -c`.
@pytest.mark.not_core
@pytest.mark.parametrize("line", [
    "lame {} -o {.}.mp3", "lame {} -o mydir/{/.}.mp3", "mv {} destdir", "rm pict{}.jpg", "gzip --best",
    "convert -geometry 120 {} thumb_{}", "convert -geometry 120 {} {.}_thumb.jpg", "zcat {} >{.}",
    'echo -n {}" "; ls {}|wc -l', '(echo -n {}" "; ls {}|wc -l) >{}.dir', "a={}; name=${a##*/};",
    'mv {} "$(echo {} | tr "[:upper:]" "[:lower:]")"', "wget {} 2>/dev/null || grep -n {} urlfile",
    "rm {} && touch {}", "if [ ! -e {} ] ; then echo {}; fi", "[ -f {1}:{1} ] || echo {1}:{1} does not exist",
    "mkdir {.}; cd {.}; unzip ../{}", "zcat {} | bzip2 >{.}.bz2 && rm {}", "eval convert +append {}_1.jpg line{}.jpg",
    "lynx -listonly -image_links -dump {}", "do_step1 {} scale {.}.jpg ; do_step2 <{} {.}", "diff {1} {1} | wc -l",
    "grep -H -n STRING {}", "rsync -zR -Ha ./{} fooserver:/dest-dir/", "rsync -Havessh fooserver:src/*{}.png destdir/",
    "cmd -o {1} -i {1}", "sort -m {} ; rm {}", "echo This is job {}"])
def test_examples_of_gnu_parallel_take_any_name(client, line):
    assert plan(client, ["bash", "-c", line], *ODD_NAMES)
    assert set(line) & set("<>|;&") or plan(client, shlex.split(line), *ODD_NAMES)


@pytest.mark.not_core
@pytest.mark.parametrize(("line", "value", "is_refused"), [
    *[(line, "x;y", True) for line in (
        "ssh host 'cat {}'", "ssh -p 22 host cat {}", "env A=1 ssh host cat d/{}", "sh -c 'A=1 ssh host cat {}'",
        "sh -c 'ssh host cat \"$1\"' sh {}", "sh -c 'ssh host <<E\ncat {}\nE'", "tcsh -fc 'cat {}'", "watch cat {}",
        "./wrap ssh host cat {}", "find . -exec ssh host cat {} ';'", "ssh host sh -c 'cat {}'", "ssh host cat {/.}",
        "ssh 127.0.0.1 ./{}", "sh -c 'echo cat {} | ssh -p 22 host'", "sh -c 'echo {} | xargs ssh host cat'",
        "sh -c 'c=\"cat {}\"; ssh host \"$c\"'",
        "su ann -c 'cat {}'", "sbatch -p big --wrap 'cat {}'", "sbatch --wrap=./{}", "sh -c 'sbatch <<E\ncat {}\nE'")],
    ("julia -e 'f(\"{}\")'", 'x");run("', True), ("root 'fit.C(\"{}\")'", 'x",f("', True),
    ("ssh host \"cat '{}'\"", "it's", True), ("ssh host cat {}", "c d.txt", True),
    ("ssh host \"cat '{}'\"", CODE, False), ("ssh host 'fit {}'", "-a 1", True), ("ssh host {}", "ls | wc", False),
    ("ssh -i {} host true", "c d.txt", False), ("ssh host cat {/}", "a;b/c", False), ("ssh host cat {.}", "a.;", False),
    ("sh -c {}", "ls | wc", False), ("sbatch job.sh {}", CODE, False), ("fit 'model {}'", "e (1).txt", False),
    ("sh -c 'parallel gzip ::: {}'", CODE, False), ("fit {}", "--rate=1", False), ("sed s/x/{}/", r"a\/b", True),
    ("sh -c {/}", "d/x;y", True), ("rsync -e ssh src {}", CODE, False), ("sh -c 'echo {} | ssh host wc'", CODE, False),
    ("sh -c 'sed \"s/x/$(basename {})/\"'", "d/e (1).txt", False),
    ("sh -c 'sed \"s/x/${1##*/}/\"' sh {}", "d/e (1).txt", False),
    ("sed -n {}p", "1,5", False), ("sed {} text", "s/a/b/;p", False)])
def test_lines_that_are_only_planned(client, line, value, is_refused):
    assert (plan(client, shlex.split(line), value) is None) == is_refused


@pytest.mark.parametrize("line", ["python3 fit.py --note 'Fit of {}' {}", *[
    pytest.param(line, marks=pytest.mark.not_core) for line in (
        "sort -o '{.} sorted.txt' {}", "pandoc {} -o '{.} final.pdf'", "python3 fit.py -o 'new results/{.}.csv' {}",
        "Rscript plot.R {} 'Sales of {.}'", 'samtools sort -o "sorted {/}" {}', 'mail -s "Result for {}" me',
        "sh -c 'python3 fit.py -o \"{.} fitted.csv\" {}'", "sh -c 'plot \"Sales of {.}\"'",
        "python3 -c 'import platform; print(platform.system(), \"{}\")'", "qsub job.sh {}", "bsub -i {}",
        "bsub -q long -o {.}.log -i {} fit")]])
def test_text_that_is_no_command_takes_ordinary_names(client, line):
    assert plan(client, shlex.split(line), *ORDINARY, "salt & pepper.txt")


@pytest.mark.not_core
@pytest.mark.parametrize("line", [
    "mywrap 'gzip {}'", "adb shell 'cat {}'", "adb shell 'absent {}'", "mywrap 'absent -x {}'",
    "mywrap 'A=1 absent {}'", "mywrap 'absent {} | wc'", "mywrap '/bin/cat {}'", "mywrap 'source {}'",
    "qsub -b y gzip {}", "bsub -K gzip -i {}", "bsub -E {} fit",
    "python3 -c 'import os; c = \"cat {}\"; os.system(c); platform.system()'"])
def test_text_like_a_command_is_refused_for_an_ampersand(client, line):
    assert plan(client, shlex.split(line), "R&D (old).dat") is None


@pytest.mark.not_core
@pytest.mark.parametrize(("line", "value", "message"), [
    ("mywrap 'gzip {}'", "R&D", """if mywrap runs that argument, a part of the value 'R&D' becomes code; """
                                """write sh -c '... "$1"' sh {}, or {:code}"""),
    ("ssh lab rm {}", "remote notes.txt", """ssh may split or expand the value 'remote notes.txt'; """
                                          """write bash -c '... "${1@Q}"' bash {}, or {:code}"""),
    ("sed s/NAME/{}/", "R&D", "sed would read a part of the value 'R&D' as syntax")])
def test_the_refusal_names_cause_and_remedy(client, line, value, message):
    assert message in client.run("sweep", "--", *shlex.split(line), ":::", value, input="", status=USAGE).stderr


@pytest.mark.not_core
@pytest.mark.parametrize(("line", "value", "is_refused"), [
    ("sed s/x/{}/ text", "R&D (old).dat", True), ("sed s/x/{}/ text", r"a\tb", True), ("sed '1c{}' text", r"a\b", True),
    ("sh -c 'sed \"s/x/$1/\" text' sh {}", "R&D", True), ("sed s/x/{}/ text", "e [1]* (2).txt", False),
    ("sed '1c{}' text", "R&D", False), ("sed 's/x/{}/;s/{}/&/' text", "e (1).txt", False),
    ("sh -c 'echo {} | sed -n \"/{}/p\"'", "R&D (old).dat", False),
    ("sh -c 'echo {} | sed -n \"/{}/p\"'", "e[1]", True),
    ("sh -c 'echo {} | sed -nE \"/{}/p\"'", "e (1)", True)])
def test_a_value_is_refused_if_sed_would_not_take_it_as_text(client, line, value, is_refused):
    assert (plan(client, shlex.split(line), value) is None) == is_refused
    words = [word.replace("echo {}", f"echo '{value}'").replace("{}", value) for word in shlex.split(line)]
    assert (subprocess.check_output(words, text=True) != value + "\n") == is_refused


@pytest.mark.not_core
@pytest.mark.parametrize("value", ["only there.txt", "*.txt"])
def test_a_value_stays_one_word_although_it_names_no_file_here(client, value):
    for line in "flock lock -c 'rm in/{}'", "ssh lab rm {}", "sh -c 'eval rm $1' sh {}":
        assert plan(client, shlex.split(line), value) is None
    for line in "flock lock -c 'rm \"in/{}\"'", "ssh lab rm {:code}", "make CFLAGS={}", "ssh lab {}":
        assert plan(client, shlex.split(line), value)


@pytest.mark.not_core
def test_the_work_for_one_command_is_limited(client):
    assert plan(client, ["sh", "-c", "f={}; " * 5 + 'cat "$f"; ' * 100], "c d.txt")
    words = "sh", "-c", "f={};" * 200 + "cat" + " $f" * 700
    assert "too long to check" in client.run("sweep", "--", *words, ":::", "c d", input="", status=USAGE).stderr


def test_code_is_inserted_as_it_is_beside_a_quoted_value(client):
    words = "--params", "-", "--", "sh", "-c", "ls {options:code} {file} {file/.:code}"
    assert lines(client, *words, input="options,file\n-l -a,d/e f.g\n") == [["sh", "-c", 'ls -l -a "d/e f.g" e f']]
    assert plan(client, ["sh", "-c", "{1:code} {2}"], "ssh host cat", ":::", CODE) is None


@pytest.mark.not_core
def test_random_names_in_random_nestings_are_refused_or_never_run(client, tmp_path):
    rng = random.Random(98)
    parts = ["$(touch marker)", "`touch marker`", ";touch marker;", "\ntouch marker\n", "|touch marker", *"'\"\\ #a."]
    runners = [["sh", "-c"], ["bash", "-c"], ["flock", "-s", "lock", "-c"], ["nice", "sh", "-c"], ["sh", "wrap"]]
    quotings = [shlex.quote, lambda word: '"' + "".join("\\" * (c in '\\"$`') + c for c in word) + '"']
    accepted = 0
    for _ in range(400):
        words = [*rng.choice(runners), rng.choice(["cat {}", "cat '{}'", 'cat "{}"', "cat x{.}y", "true <{/}"])]
        for _ in range(rng.randrange(3)):
            quote = rng.choice(quotings)
            words = [*rng.choice(runners), " ".join(quote(word) if " " in word else word for word in words)]
        name = "n" + "".join(rng.choices(parts, k=rng.randint(1, 4)))
        (tmp_path / name).touch()
        commands = plan(client, words, name) or []
        accepted += len(commands)
        assert not runs_code(commands, tmp_path), (words, name)
    assert 100 < accepted < 300


@pytest.mark.usefixtures("client")
@pytest.mark.parametrize(("before", "after", "status"), [
    (["--in-place"], [], LOCAL), ([], ["::::", "list"], USAGE), (["--params", "list"], [], LOCAL)])
def test_the_last_of_many_values_is_refused_before_any_request(gateway, tmp_path, before, after, status):  # noqa: F811
    text = "name\n" + "plain\n" * 12000 + CODE + "\n"
    (tmp_path / "list").write_text(text)
    name = "name" if "--params" in before else ""
    command = f"cat {{{name}}}"
    ended = Client(f"http://127.0.0.1:{gateway.server_port}", XDG_STATE_HOME=tmp_path).run(
        "sweep", *before, "--", "flock", "lock", "-c", command, *after, input=text, status=status)
    assert f"12002: flock may run a part of the value '{CODE}' as code" in ended.stderr
    assert f"{{{name}:code}}" in ended.stderr and not gateway.calls


def test_a_value_that_names_the_input_is_checked_at_in(client):
    line = "sweep", "--param", "name={1}", "--", "flock", "lock", "-c", "cat {in}", ":::", "plain", CODE
    assert f"run 2: flock may run a part of the name '{CODE}'" in client.run(*line, input="", status=USAGE).stderr
