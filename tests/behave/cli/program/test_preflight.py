# SPDX-License-Identifier: Apache-2.0
"""The client refuses a command that has something here which it would lack as a job, and accepts right lines."""

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from callers import KeyFile
from cli import JOB, OK, PROGRAM, USAGE, Client
from python_client import PACKAGE

SECRET = "5000123"
ZONE = "LAB-7:13"  # no system has it


@pytest.fixture(scope="module")
def disk(tmp_path_factory):
    top = tmp_path_factory.mktemp("disk")
    for name in ("data/a.fq", "listed/ref.fa", "conda/bin/align", "pyenv/shims/python3",
                 "pyenv/versions/3.1.4/bin/python3"):
        write(top / name, "#!/bin/sh\n")
    (top / "listed/link").symlink_to(top / "data")
    (top / "conda/bin/cat").symlink_to("/usr/bin/cat")
    subprocess.run(["/usr/bin/python3", "-m", "venv", "--without-pip", top / "venv"], check=True)
    return top


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, disk):
    keys = KeyFile(disk / "keys")
    keys.write(keys.line("ann", "admin"))
    write(disk / "list.json", json.dumps({
        "closed": {"interpreter": "/bin/sh", "keys": ["bob"], "folders": [f"{disk}/data"]},
        "py": {"interpreter": "/usr/bin/python3", "folders": [f"{disk}/listed"], "environment": {"SITE": SECRET}}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_API_KEY_FILE=keys.path,
                                MILLRACE_ENVIRONMENTS_FILE=disk / "list.json")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run")
    return fleet


@pytest.fixture
def client(fleet, disk, tmp_path, monkeypatch):
    write(tmp_path / "home/ref.fa", "A")
    write(tmp_path / "project/in.txt", "data\n")
    monkeypatch.chdir(tmp_path / "project")
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="key-of-ann", HOME=tmp_path / "home", LANG="C.UTF-8",
                  PATH=f"{disk}/conda/bin:/usr/bin:/bin", STEPS=SECRET, SITE="a", EMPTY="", PYTHONPATH="lib",
                  DATA=disk / "data", **{"BASH_FUNC_module%%": "() { :; }"})


@pytest.fixture
def causes(client, disk):
    """Of a sweep whose runs never start. The script is the file `job`, and DISK stands for the shared disk."""
    def of(line, script="", sent=".", **variables):
        write(Path("job"), script.replace("DISK", str(disk)))
        client.env.update({name: value.replace("DISK", str(disk)) for name, value in variables.items()})
        words = shlex.split((line if "-- " in line else f"-- {line}").replace("DISK", str(disk)))
        ended = subprocess.run([PROGRAM, "sweep", "--detach", "-p", "delay=1h", "--with", sent, *words,
                                *([] if ":::" in words else [":::", "1", "2"])],
                               env=client.env, input="", capture_output=True, text=True, check=False)
        told = ended.stderr.replace(str(disk), "DISK")
        of.advice = "".join(re.findall("mends it: (.*)", told))
        found = re.findall("^millrace: (?!.*mends it|nothing was started|left out of)(.*)", told, re.MULTILINE)
        assert SECRET not in told and ended.returncode == (USAGE if found and "--dry-run" not in words else OK), told
        return found
    return of


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def advised(told):
    return " ".join(re.findall(r"--(?:set|param|with) (?!\.)[^\s,]+", told))


def mended(client, *words, **more):
    """Pastes the command line of the refusal into a shell."""
    refusal = client.run(*words, status=USAGE, input="", **more)
    assert not refusal.stdout and "--go-without" in refusal.stderr
    [line] = re.findall("this mends it: millrace (.*)", refusal.stderr)
    return subprocess.run(["sh", "-c", f'"$0" {line}', PROGRAM], env=client.env, input="", capture_output=True,
                          text=True, check=True, **more)


def test_the_advised_line_gives_the_local_result(client):
    write(Path("job"), "cd $SLURM_SUBMIT_DIR\ncat in.txt\necho ${STEPS:-10} $1\ndate -d @0 +%R\n")
    client.env["TZ"] = ZONE
    line = "--with", "job", "--", "bash", "job", "{1}'s", ":::", "a b"
    ended = mended(client, "sweep", *line)
    assert (ended.stdout, ended.stderr) == (f"data\n{SECRET} a b's\n07:13\n", "1 of 1 done.\n")
    assert client.out("sweep", "--go-without", *line) == "10 a b's\n07:13"


@pytest.mark.parametrize("verb", [["run"], ["submit"], ["map", "in", "out"], ["schedule", "new", "--cron", "@yearly"]])
def test_every_verb_refuses_before_it_makes_a_job(client, verb):
    write(Path("in/a"), "")
    newest = client.out("ls", "--json")
    told = client.run(*verb, "--set", f"A={SECRET}{SECRET}", "--", "cat", "in.txt", status=USAGE, input="").stderr
    assert "--set A=<VALUE> --with in.txt" in told and SECRET not in told
    assert re.findall('"id":"(.*?)"', client.out("ls", "--json")) == re.findall('"id":"(.*?)"', newest)


@pytest.mark.not_core
def test_new_files_of_a_retry_or_a_map_are_checked_too(client):
    write(Path("in/a"), "")
    write(Path("job"), "exit 1")
    client.run("sweep", "--name", "again", "--with", "job", "--", "sh", "job", ":::", 1, status=JOB)
    client.run("map", "in", "out", "--with", "job", "--", "sh", "job", status=JOB)
    write(Path("job"), "[ -f in.txt ] && cat in.txt; date +%Z")
    client.env["TZ"] = ZONE
    mended(client, "retry", "again", "--with", "job")
    assert client.out("results", "again", "--wait").startswith("data\n")
    mended(client, "map", "in", "out", "--resume-failed")
    assert [path.read_text() for path in Path("out").glob("a*")] == ["data\nLAB\n"]


def test_each_cause_gets_one_line(causes):
    told = causes("bash job ::: DISK/data DISK/data/a.fq", "module load a; module load b; align $STEPS; align $STEPS")
    names = ["reads STEPS,", "function module;", "DISK/conda/bin/align,", "DISK/data, DISK/data/a.fq;"]
    for line, name in zip(told, names, strict=True):
        assert name in line
    assert causes.advice.startswith("millrace sweep --detach --param delay=1h --in-place -- bash job :::")


@pytest.mark.not_core
def test_in_place_is_advised_only_where_it_helps(causes):
    assert causes("--array 1 -- sh job", "f $SLURM_JOB_ID") and "--in-place" in causes.advice
    assert causes("sh job", "f $SLURM_JOB_ID") and not causes.advice


@pytest.mark.not_core
def test_the_number_of_the_task_is_named_for_a_script_that_another_starts(causes):
    write(Path("a.R"), 'Sys.getenv("SLURM_ARRAY_TASK_ID", "1")')
    assert "reads SLURM_ARRAY_TASK_ID" in causes("sh job", "Rscript a.R")[0]
    assert causes("env SLURM_ARRAY_TASK_ID={1} sh job", "Rscript a.R") == []


def test_a_slurm_script_gets_a_line_that_works(client):
    write(Path("job"), "echo $SLURM_ARRAY_TASK_ID")
    ended = mended(client, "sweep", "--with", "job", "--array", "1-2", "--", "sh", "job")
    assert (ended.stdout, ended.stderr) == ("1\n2\n", "2 of 2 done.\n")


@pytest.mark.not_core
@pytest.mark.parametrize("line, script, is_lost", [
    ("stata -b do job", "local n : env SLURM_ARRAY_TASK_ID", True), ("sh -c 'f job'", "$PBS_ARRAYID", True),
    ("python3 job", "dict(os.environ)['SGE_TASK_ID']", True), ("./job", "#!/bin/sh\nf $SGE_TASK_ID\n\0\0", True),
    ("sh job", "SGE_TASK_ID=${SGE_TASK_ID:-1}", True), ("env SGE_TASK_ID=1 sh job", "f $SGE_TASK_ID", True),
    ("--in-place --array 1 -- sh job", "f $SGE_TASK_ID", True),
    ("sh job", "# was: $SGE_TASK_ID\nf $1", False), ("python3 job", "n = getenv('SGE_TASK_ID', sys.argv[1])", False),
    ("sh job", 'export SGE_TASK_ID="$1"; f $SGE_TASK_ID', False), ("conda run sh job", "SGE_TASK_ID=${1}", False)])
def test_the_number_of_the_task_is_named_in_any_language_unless_an_argument_gives_it(client, line, script, is_lost):
    write(Path("job"), script)
    words = shlex.split(line if "-- " in line else f"--with . -- {line} ::: 1")
    assert ("start the command with" in client.run("sweep", "--dry-run", *words, input="").stderr) == is_lost


def test_in_place_only_limits_and_unset_variables_of_slurm_are_named(client):
    write(Path("job"), "#SBATCH --mem=1G\ncd $SLURM_SUBMIT_DIR\nalign $STEPS $SLURM_ARRAY_TASK_ID $SLURM_TMPDIR")
    told = client.run("sweep", "--dry-run", "--in-place", "--array", "1-2", "--", "sh", "job", input="").stderr
    assert advised(told) == "--param memory=1G --set SLURM_TMPDIR=VALUE" and told.count("\n") == 3


def test_a_refusal_of_a_path_agrees_with_the_sandbox(client, disk):
    for path in f"{disk}/data/a.fq", f"{disk}/listed/ref.fa", f"{disk}/listed/link/a.fq", "/etc/passwd", "/etc/shells":
        line = "--", "sh", "-c", f"cat {path} 2>/dev/null; true"
        client.run("run", *line, input="", status=OK if client.out("run", "--go-without", *line, input="") else USAGE)


LACKING = {
    "reads STEPS,": [
        ("sh -c 'f $STEPS {1}'", ""), ("./job", "STEPS=${STEPS:-1}"), ("timeout 5m bash -eu job", "f $((STEPS * 2))"),
        ("sh job", "cat <<E\nit's $STEPS\nE"), ("sh job", 'a="$(f "${b:-$STEPS}")"'), ("sh job", "printenv STEPS"),
        ("sh -c '. ./job {1}'", "f $# `g $STEPS`"), ("sh {1} ::: job", "case $1 in a) f;; *) f $STEPS;; esac"),
        ("python3 -u job", "n = 8 // int(os.environ.get(\n'STEPS', 1))"), ("python3 job", "'STEPS' in os.environ"),
        ("python3 job", "def get(name): return os.getenv(name)\nget('STEPS')"),
        ("make -f job", "STEPS ?= 1\na:;f $(STEPS)"),
        ("./job", "#!/usr/bin/env -S perl -w\nprint \"$ENV{STEPS}\""), ("R CMD BATCH job", 'Sys.getenv("STEPS")'),
        ("node job", "process.env.STEPS"), ("awk 'END { f(ENVIRON[\"STEPS\"]) }'", ""),
        ("sh job", "python3 - <<'E'\nos.environ['STEPS']\nE"), ("python3 job", "a;env=os.environ;env.get('STEPS', 1)"),
        ("python3 job", "from os import environ as E\nE['STEPS']"),
        ("sh -c 'R --no-save {1} < job'", "Sys.getenv('STEPS')")],
    "reads DATA,": [("sh job", "ls $DATA")],
    "show the path in DATA;": [("--set DATA -- sh job", "ls $DATA"), ("--set DATA=/usr/lib:DISK/data -- f", "")],
    "show DISK/data;": [
        ("f --in=DISK/data/", ""), ("f -IDISK/data", ""), ("f DISK/data/a", ""), ("grep -r x DISK/data", ""),
        ("sh job", "for f in DISK/data/*.fq; do :; done"), ("sh job", "D=DISK/data\nf $D/$1"),
        ("sh job", "f ${REF:-DISK/data}"), ("bash job", "all=(\n DISK/data/*\n)"),
        ("python3 job", "glob(f'DISK/data/{n}*')"), ("Rscript -e 1 -e 'list.files(\"DISK/data\")'", "")],
    "show DISK/conda/bin/align;": [("./job", "#!DISK/conda/bin/align"), ("sh job", ". DISK/conda/bin/align")],
    "show ~/ref.fa;": [("sh job", 'f "$HOME/ref.fa"'), ("sh job", "f < ~/ref.fa"),
                       ("python3 job", "Path.home() / 'ref.fa'")],
    "show ~/results;": [("sh job", "mkdir -p ~/results")],
    "show /var/tmp;": [("sh job", "f > /var/tmp/$1.txt")],
    "DISK/venv, ...;": [("f ::: DISK/data DISK/conda DISK/venv DISK/pyenv DISK/keys", "")],
    "leads to DISK/conda/bin/align,": [
        ("env A=1 nice -n 5 align", ""), ("sh job", "if true; then f | align; fi"), ("bash job", "f <(align)"),
        ("bash job", "source align"), ("sh job", "A=align\n$A"), ("./job", "#!/usr/bin/env align"),
        ("python3 job", "subprocess.run(['align', 'x'])"), ("make -f job o{1}", "a:\no%: in\n\t@align $< >$@"),
        ("make -f job -j 2", "A ?= align -x\n.PHONY: all\nall: \\\n step\nstep:; f $$(g) && $(A)")],
    "show ../home;": [("python3 job", "glob('../home/*.fa')"), ("sh job", "for f in ../home/*; do :; done"),
                      ("sh -c 'cat ../home/*{1}'", "")],
    "will not find ../home/ref.fa,": [("cat ../home/ref.fa", "")],
    "--set SLURM_NTASKS=VALUE": [("sh job", "f -n $SLURM_NTASKS")],
    "SLURM_ARRAY_TASK_COUNT": [("python3 job", "os.getenv('SLURM_ARRAY_TASK_COUNT', 1)")],
}


@pytest.mark.not_core
@pytest.mark.parametrize("named, line, script", [(named, *case) for named, cases in LACKING.items() for case in cases])
def test_what_a_job_lacks_is_named(causes, named, line, script):
    [told] = causes(line, script)
    assert named in told


@pytest.mark.not_core
@pytest.mark.parametrize("line, script", [
    ("sh job", "# $STEPS DISK/data align\necho '$STEPS' \\$STEPS STEPS $STEPS_MAX align DISK/data # $STEPS"),
    ("sh job", "STEPS=3; f $STEPS; for DATA in a; do f $DATA; done"),
    ("sh job", "while read -r STEPS; do f $STEPS; done"),
    ("sh job", "f $HOME $PATH $PWD $LANG $SITE $EMPTY $UNSET; export PYTHONPATH=src:$PYTHONPATH"),
    ("env STEPS=1 sh job", "f $STEPS"), ("--set STEPS -- sh job", "f $STEPS"), ("-p set=STEPS=1 -- sh job", "f $STEPS"),
    ("sh job", "cat <<'E'\nalign $STEPS\nE\ncat <<-E\n\talign DISK/data\n\tE"),
    ("cat job", "#SBATCH -t 5\nalign $STEPS"),
    ("python3 -m json.tool job", '["DISK/data"]'), ("sh in.txt job", "align"),
    ("make -f job", "STEPS := 1\na:;f $(STEPS)"),
    ("make -f job", ".PHONY: lint\nall:\n\tf \\\n\talign $\nlint:\n\talign DISK/data"),
    ("make -f job other", "all:; align\nother:; f $("), ("sh job", "f ../ ../none/a ../new; cd sub; f ../home"),
    ("bash job", "align() { :; }\nfunction module { :; }\nalign; module"),
    ("bash job", "case $1 in\n align|module) f;;\n align) g;;\nesac; steps=(align module); f \\\n align"),
    ("sh job", "/usr/bin/env f /dev/null /proc/cpuinfo /tmp /tmp/$$.x / /no/such DISK/listed/ref.fa 2>/dev/stderr"),
    ("python3 job", "print('DISK/data'); route('/var/no-such')"), ("sh job", "f $TZ $LC_ALL"),
    ("sh job", "sed -e /var/d -e /etc/d"), ("python3 job", "f(default='DISK/author/a.fq')"),
    ("sh job", "awk '/home/'; grep -v /var; f $1/var ${1%/var} http://a/var; mkdir ~/.cache/x"),
    ("python3 job", '"""os.getenv("STEPS")"""\nSTEPS = {"STEPS": a + "/var"}  # "DISK/data"\n"/".join(a)'),
    ("python3 job", "env = os.environ.copy(); env['STEPS'] = '1'"),
    ("python3 job", "os.environ['STEPS'] = '1'; os.getenv('STEPS')"), ("Rscript job", "paste0(folder, '/var/')"),
    ("sh job", 'f ${SLURM_CPUS_PER_TASK:-1}; [ -n "$SLURM_JOB_ID" ] && f $SLURM_JOB_ID'),
    ("sh job", ". ./job; " + "$(${a:-" * 500), ("sh job", "a=x\n" + "a=$a$a\n" * 99 + "cat <<"), ("perl job", "'\\"),
], ids=lambda text: text[:30])
def test_a_right_line_is_accepted(causes, line, script):
    assert causes(line, script) == []


@pytest.mark.not_core
@pytest.mark.parametrize("line, variables, named", [
    ("python3", {"PATH": "DISK/venv/bin:/usr/bin"}, "DISK/venv/bin/python3"), ("python3", {"PATH": "/bin"}, None),
    ("--env py -- python3", {"PATH": "DISK/venv/bin"}, None),
    ("--packages DISK/venv -- python3", {"PATH": "DISK/venv/bin"}, None),
    ("python3", {"PATH": "DISK/pyenv/shims:/usr/bin", "PYENV_VERSION": "system"}, None),
    ("python3", {"PATH": "DISK/pyenv/shims:/usr/bin", "PYENV_VERSION": "3.1"}, "3.1.4/bin/python3")])
def test_a_tool_is_named_only_if_it_differs(causes, line, variables, named):
    told = causes(line, **variables)
    assert len(told) == bool(named) and all(named in one for one in told), told


def test_jobs_have_the_zone_and_locale_of_the_client(client, tmp_path):
    shutil.copy("/usr/share/zoneinfo/Asia/Tokyo", tmp_path / "zone")
    client.env.update(TZ=f":{tmp_path}/zone", LC_COLLATE="POSIX", LC_TIME="no_SUCH")
    code = "import os, time; print(time.localtime(0).tm_hour, *map(os.getenv, ['TZ', 'LC_COLLATE', 'LC_TIME']))"
    ended = client.run("run", "--", "python3", "-c", code, input="")
    assert (ended.stdout, ended.stderr) == ("9 Asia/Tokyo POSIX C.UTF-8\n", "")
    assert client.out("run", "--set", "TZ=" + ZONE, "--", "date", "+%Z", input="") == "LAB"
    del client.env["TZ"]
    zone, hour = client.out("run", "--", "sh", "-c", "echo $TZ; date -d @0 +%z", input="").split()
    assert zone and subprocess.check_output(["date", "-d", "@0", "+%z"], env={}, text=True) == hour + "\n"
    assert "install tzdata" in client.run("run", "--set", "TZ=No/Such", "--", "date", input="", status=JOB).stderr


@pytest.mark.not_core
def test_a_locale_that_the_worker_lacks_fails_only_what_depends_on_it(client, tmp_path):
    shutil.copytree("/usr/lib/locale/C.utf8", tmp_path / "locales/xx_XX.UTF-8")
    client.env.update(LOCPATH=str(tmp_path / "locales"), LC_ALL="xx_XX.UTF-8")
    client.env["LSAN_OPTIONS"] = "detect_leaks=0"  # newlocale() of glibc leaks its copy of LOCPATH
    ended = client.run("run", "--", "bash", "-c", "perl -e 'print $ENV{LC_ALL}'", input="")
    assert (ended.stdout, ended.stderr) == ("C.UTF-8", "")
    assert "lacks the locale of LC_ALL=xx_XX" in client.run("run", "--", "sort", input="b\na\n", status=JOB).stderr
    for remedy in ["--set", "LC_ALL=C.UTF-8"], ["--go-without"]:
        assert client.out("run", *remedy, "--", "sort", input="b\na\n") == "a\nb"


@pytest.mark.parametrize("folder", ["lib", pytest.param("{}/home/lib", marks=pytest.mark.not_core)])
def test_an_exported_search_path_gets_a_line_that_works(client, tmp_path, folder):
    client.env["PYTHONPATH"] = folder.format(tmp_path)
    write(Path(client.env["PYTHONPATH"], "gain.py"), "GAIN = 2")
    write(Path("job"), "try:\n from gain import GAIN\nexcept ImportError:\n GAIN = 1\nprint(GAIN)")
    ended = mended(client, "run", "--with", "job", "--", "python3", "job")
    assert (ended.stdout, ended.stderr) == ("2\n", "")


@pytest.mark.not_core
@pytest.mark.parametrize("line, script, name, value, advice", [
    ("sh job", "python3 -m a", "PYTHONPATH", f"{PACKAGE}:DISK/data", "--with DISK/data --set PYTHONPATH=data"),
    ("sh job", "PYTHONPATH=a:$PYTHONPATH python3 -m ref", "PYTHONPATH", "DISK/listed", "--set PYTHONPATH"),
    ("./job", "#!/usr/bin/Rscript\nlibrary(a)", "R_LIBS_USER", "DISK/data", "--with DISK/data --set R_LIBS_USER=data"),
    ("./job", "\0libown.so.1\0", "LD_LIBRARY_PATH", "/no/such:.", "--set LD_LIBRARY_PATH"),
    ("python3 job", "", "PYTHONHASHSEED", "0", "--set PYTHONHASHSEED"),
    ("python3 job", "", "PYTHONPATH", f":{PACKAGE}:/no/such:.", ""), ("perl job", "", "PYTHONPATH", "DISK/data", ""),
    ("sh job", "PYTHONPATH=b python3 -m a", "PYTHONPATH", "DISK/data", ""),
    ("python3 job", "a = 1  # import a", "PYTHONPATH", "DISK/data", ""),
    ("./job", "\0libc.so.6\0", "LD_LIBRARY_PATH", ".", "")], ids=lambda text: ascii(text).replace(PACKAGE, "PACKAGE"))
def test_a_variable_that_only_a_tool_reads_is_named_if_it_has_an_effect(causes, line, script, name, value, advice):
    write(Path("libown.so.1"), "")
    causes(line, script, **{name: value})
    assert advised(causes.advice.partition("--with .")[2]) == advice


@pytest.fixture
def unsent(causes):
    """The files that the refusal asks to send besides the sweep's script."""
    def of(line, script):
        for name in "config.json", "old.csv", "data/a.csv", "sub/own.txt", "runs/1.csv", "helper.py":
            write(Path(name), "")
        [job] = re.findall(r"[\w/]*job", line)
        write(Path(job), script)
        causes(line + " ::: 1", script, sent=job)
        return re.findall(r"--with (\S+)", causes.advice)[1:]
    return of


def test_an_optional_file_of_a_script_is_named_until_it_is_sent(unsent, causes):
    script = 'settings = json.load(open("config.json")) if os.path.exists("config.json") else {}'
    assert unsent("python3 job", script) == ["config.json"]
    assert causes("python3 job", script) == []


@pytest.mark.not_core
@pytest.mark.parametrize("line, script, named", [
    ("python3 job", "if Path('in.txt').exists(): f()", "in.txt"), ("python3 job", "glob('data/*.csv')", "data/a.csv"),
    ("python3 job", "NAME = 'in.txt'\ndef f():\n return isfile(NAME)", "in.txt"),
    ("python3 job", "for n in ('a', 'in.txt'):\n parser.read(n)", "in.txt"),
    ("python3 job", "pd.read_csv('in.txt').to_csv('old.csv')", "in.txt"),
    ("python3 sub/job", "open(os.path.join(os.path.dirname(__file__), 'own.txt'))", "sub/own.txt"),
    ("python3 sub/job", "OWN = Path(__file__).parent / 'own.txt'\nOWN.read_text()", "sub/own.txt"),
    ("python3 job", "subprocess.run(a)\nf(default='config.json')", "config.json"),
    ("Rscript job", 'name <- "in.txt"\nif (file.exists(name)) f()', "in.txt"),
    ("sh job", "date; F=in.txt; [ -f $F ] && f", "in.txt"), ("sh sub/job", "cd sub; n=$(cat own.txt)", "sub/own.txt"),
    ("sh sub/job", '. "$(dirname "$0")/own.txt"', "sub/own.txt"), ("sh job", "f; g -c config.json", "config.json"),
    ("sh -c 'flock a sh -c \"f in.txt\"; sh job'", "", "in.txt"), ("sh -c 'f --output=a in.txt job'", "", "in.txt"),
    ("sh job", "simulate; [ -f in.txt ] && f", "in.txt"), ("sh job", "python3 -c 1; sort in.txt", "in.txt"),
    ("sh job", "awk -v a=1 1 in.txt", "in.txt"), ("sh job", "for f in *.txt; do g; done", "in.txt"),
    ("python3 job", "try:\n import os, helper\nexcept ImportError: pass", "helper.py"),
    ("python3 job", "os.listdir('data')", "data"), ("python3 job in.txt", "open(argv[1], 'w')", "in.txt"),
    ("python3 job", "print('config.json')", None), ("python3 job {1} runs/{1}.csv", "", None),
    ("sh -c 'echo in.txt; cp job old.csv; mkdir -p data; cd data'", "", None),
    ("sh -c 'convert job old.csv'", "", None), ("make -f job old.csv", "", None), ("sh -c 'a=in.txt; f job'", "", None),
    ("sh -c 'mkdir sub; cd sub; f ../job'", "", None), ("python3 job", "folder.glob('*.csv')", None),
    ("env A=in.txt sh job", "", "in.txt"), ("python3 job", "glob.glob('*.txt')", "in.txt"),
    ("python3 job", "import a;p=Path('in.txt');print(p.exists())", "in.txt"),
    ("python3 job", "len(list(Path('.').glob('*.txt')))", "in.txt"),
    ("python3 job", "p.add_argument('-i', '--in-file', default='in.txt')\nexists(a.in_file)", "in.txt"),
    ("python3 job", "p.add_argument('--table', default='old.csv')\nf.to_csv(a.table)", None),
    ("sh -c 'python3 job; cat old.csv'", "table.to_csv(name)", None),
    ("python3 job", "plt.savefig('old.csv'); print('in.txt')  # open('in.txt')", None),
    ("python3 job", "OUT = 'old.csv'\nif exists(OUT): load(OUT)\nopen(OUT, mode='a')", None),
    ("python3 job", "Path('config.json').open('w')\nopen(join(folder, 'in.txt'))", None),
    ("python3 job", "subprocess.run(a)\nopen('old.csv')", None), ("perl job", "open(my $f, '>', 'old.csv')", None),
    ("sh job", "simulate; cat old.csv; f in.txt", None), ("sh job", "echo {} > config.json; f config.json", None),
    ("sh job", '[ "$1" = in.txt ]', None), ("sh sub/job", "rm -f old.csv; [ -f old.csv ]; cd sub; cat in.txt", None),
    ("make -f job", "run: old.csv\n\tcat old.csv\nold.csv:\n\tsimulate", None),
    ("sh -c 'f; python3 job --out=old.csv'", "open('old.csv')", None)])
def test_a_file_that_is_not_sent_is_named_unless_it_may_be_an_output(unsent, line, script, named):
    assert unsent(line, script) == [named] * bool(named)


@pytest.mark.not_core
def test_a_file_of_variables_is_named_if_the_script_loads_it(causes):
    write(Path(".gitignore"), ".env")
    write(Path(".env"), "A=1")
    assert causes("python3 job", "load_dotenv()") and "--with .env" in causes.advice


@pytest.mark.parametrize("line, script, asks", [
    ("sh job", 'echo "$(git describe --always 2>/dev/null || echo unknown)"', True),
    *(pytest.param(*case, marks=pytest.mark.not_core) for case in [
        ("python3 job", "subprocess.check_output(['git', 'rev-parse', 'HEAD'])", True),
        ("python3 job", "git.Repo().head", True), ("make -f job", "V := $(shell git describe)\na:;f $(V)", True),
        ("python3 job", "table.describe()  # git", False), ("sh job", "git diff --no-index a b", False),
        ("--set COMMIT=a -- sh job", "f ${COMMIT:-$(git describe)}", False),
        ("--set N=1 -- sh job", "f ${N:-2} ${COMMIT:-$(git describe)}", True),
        ("sh job", "git init; git commit; git log", False), ("--with .git -- sh job", "git describe", False)])])
def test_a_question_to_git_is_named_in_a_repository(causes, line, script, asks):
    Path(".git").mkdir()
    write(Path(".git/HEAD"), "ref: refs/heads/main\n")
    assert ["asks git for the commit" in told for told in causes(line, script)] == [True] * asks
    shutil.rmtree(".git")
    assert not asks or causes(line, script) == []


@pytest.mark.not_core
@pytest.mark.skipif(not shutil.which("Rscript"), reason="needs Rscript")
def test_a_start_up_file_is_named_for_its_tool_and_can_be_sent(client, causes, tmp_path):
    write(tmp_path / "home/.Rprofile", "options(digits = 3)\n")
    write(tmp_path / "home/.config/matplotlib/matplotlibrc", "savefig.dpi: 300\n")
    assert causes("Rscript --vanilla job") == causes("python3 job") == []
    assert "matplotlibrc" in causes("python3 job", "import matplotlib")[0]
    write(Path("job"), "#!/usr/bin/Rscript\ncat(pi)")
    ended = mended(client, "run", "--with", ".", "--", "./job")
    assert (ended.stdout, ended.stderr) == ("3.14", "")


@pytest.mark.not_core
@pytest.mark.parametrize("lines, params", [
    ("--time=24:00:00|--mem=16G|-c 2", "cores=2 memory=16G timeout=1d"),
    ("-t90 --mem 512 # -c 4", "memory=512M timeout=90m"),
    ("-t 1:30", "timeout=90s"), ("-t 1|--time='0-2'", "timeout=2h"), ("-t 2-1:30", "timeout=2970m"),
    ("-n 2|--cpus-per-task=3|--mem-per-cpu=2gb", "cores=6 memory=12G"),
    ("--mem=0 -t UNLIMITED", "memory=SIZE timeout=TIME"),
    ("-n 1 -c 1 --time-min=5 -J a -t", ""), ("-J a\n##SBATCH -t 5\n# SBATCH -t 5\ntrue|-t 5", "")])
def test_each_sbatch_limit_gets_its_parameter(causes, lines, params):
    script = "#!/bin/sh\n\n" + "".join(f"#SBATCH {line}\n" for line in lines.split("|"))
    assert advised("".join(causes("--dry-run -- ./job", script))).replace("--param ", "") == params
    assert causes("--dry-run -p cores=1 -p memory=1G -p job.timeout=1 -- ./job", script) == []


@pytest.mark.not_core
def test_a_program_of_a_virtual_environment_gets_advice_that_works(client, disk):
    assert mended(client, "run", "--", "venv/bin/python3", "-c", "print(1)", cwd=disk).stdout == "1\n"
    client.env["PATH"] = f"{disk}/venv/bin:/usr/bin"
    assert mended(client, "run", "--", "python3", "-c", "print(1)").stdout == "1\n"


def test_only_a_key_that_may_use_an_environment_learns_its_folders(fleet, disk):
    answer = fleet.call("GET", "/environments", headers={"Authorization": "Bearer key-of-ann"})
    closed, allowed = answer.json()["environments"]
    assert not {"folders", "variables", "path"} & set(closed) and SECRET not in answer.text
    assert (allowed["folders"], allowed["variables"]) == ([f"{disk}/listed"], ["SITE"])
