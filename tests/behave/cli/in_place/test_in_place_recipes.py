# SPDX-License-Identifier: Apache-2.0
"""Lines with real tools print the same and leave the same files in place as under GNU parallel."""

import shlex
import shutil

import pytest

from in_place import Shell, start_gateway, start_willing
from suite import conda

# R and Open MPI listen on all addresses, so they get a network that has only loopback.
OFFLINE = """offline() { unshare -rn sh -c '/bin/ip link set lo up; exec "$@"' sh "$@"; }; export -f offline"""
# name: (a program that it needs, what the user does first, the line, which runs for 1, 2 and 3)
RECIPES = {
    "sqlite": ("sqlite3", "sqlite3 ../db 'create table t(n)'; trap \"sqlite3 ../db 'select sum(n) from t'\" EXIT",
               "sqlite3 -cmd '.timeout 60000' ../db \"insert into t values({})\""),
    "make": ("make", r"printf '%%.out: %%.in\n\trev $< > $@\n' > Makefile; touch -d 2001-01-01 1.out 2.in; touch 2.out",
             "make {}.out"),
    "R's cluster": ("Rscript", "",
                    "offline Rscript -e 'library(parallel); c <- makeCluster(1); "
                    "print(parSapply(c, as.numeric(commandArgs(TRUE)), sqrt)); stopCluster(c)' {}"),
    "R's profile": ("Rscript", "echo 'options(digits=3)' > ~/.Rprofile", "Rscript -e pi*{}"),
    "virtual environment": ("python3", "python3 -m venv --without-pip ~/env; . ~/env/bin/activate",
                            "python -c 'import sys; print(sys.prefix[-4:], sys.argv[1])' {}"),
    "manager": ("python3", "", "python3 -c 'import multiprocessing as m, sys; print(m.Manager().list(sys.argv))' {}"),
    "PYTHONPATH": ("python3", "echo 'import sys; print(sys.argv[1])' > ~/own.py; export PYTHONPATH=~",
                   "python3 -m own {}"),
    "own library": ("gcc", "echo 'int f(void) { return 7; }' | gcc -shared -o ~/libf.so -xc -\n"
                    "echo 'int f(void); int main(void) { return f() + N; }' > a.c\n"
                    "export LIBRARY_PATH=~ LD_LIBRARY_PATH=~", "gcc -DN={} a.c -lf -o ~/a{} && ~/a{}; echo $?"),
    "git": ("git", "git init -q ..; git config --global alias.sum hash-object", "git sum -w {}.in"),
    "gzip": ("gzip", "", "gzip -n {}.in"),
    "xz": ("xz", "export XZ_OPT='-0 --check=sha256'", "xz -k {}.in"),
    "tar": ("tar", "umask 077", "mkdir .d{}; tar c {}.in | tar x -C .d{} --no-same-permissions"),
    "perl": ("perl", "echo '$::k = 7;' > ~/Own.pm; export PERL5LIB=~", "perl -MOwn -i.bak -pe '$_ *= $::k' {}.in"),
    "node": ("node", "echo 'exports.k = 7' > ~/own.js; export NODE_PATH=~", "node -p \"require('own').k * {}\""),
    "java": ("java", "export JAVA_TOOL_OPTIONS=-Dlab.steps=5",
             "java -XshowSettings -Dlab.n={} -version 2>&1 | grep -F lab."),
    "vips": ("vips", "mkdir ~/scratch; ln -s ~/scratch out", "vips black out/{}.png {} 4; cksum < ~/scratch/{}.png"),
    "time zone": ("date", "export TZ=JST-9 LC_ALL=C", "date -d @{}"),
    "function": ("awk", "total() { awk '{ s += $1 } END { print s }' $1; }; export -f total", "total {}.in"),
    "shared table": ("flock", "trap 'sort -o all all' EXIT", "flock all cat {}.in >> all"),
    "own tool": ("sh", "mkdir ~/bin; cp /usr/bin/tac ~/bin/rev; PATH=~/bin:$PATH", "rev {}.in"),
}
# package of conda-forge: the line
CONDA_RECIPES = {"python": "python3 -c 'import sys; print(sys.version, sum([0.1] * 10), sys.argv[1])' {}",
                 "openmpi": "offline mpirun --allow-run-as-root --oversubscribe -np {} "
                            "printenv OMPI_COMM_WORLD_RANK | sort"}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("in-place"))
    start_willing(fleet, MILLRACE_SLOTS=2)
    return fleet


def outcome(fleet, home, script):
    home.mkdir()
    sh = Shell(fleet, home / "study")
    sh.env["HOME"] = str(home)
    printed = sh(f"for n in 1 2 3; do seq $n 20 > $n.in; done\n{OFFLINE}\n{script} ::: 1 2 3").stdout
    return printed, {path.relative_to(home): (path.stat().st_mode, path.is_file() and path.read_bytes())
                     for path in sh.folder.rglob("*")}


def assert_equal(fleet, folder, setup, line):
    line = shlex.quote(f"set -o pipefail; {line}")
    theirs = outcome(fleet, folder / "a", f"{setup}\nPARALLEL_SHELL=/bin/bash parallel --will-cite -k -j2 {line}")
    assert outcome(fleet, folder / "b", f"{setup}\nmillrace sweep --in-place -- bash -c {line}") == theirs


@pytest.mark.parametrize("name", RECIPES)
def test_recipe(fleet, tmp_path, name):
    program, setup, line = RECIPES[name]
    if not shutil.which(program):
        pytest.skip(f"{program} is not installed")
    assert_equal(fleet, tmp_path, setup, line)


@pytest.mark.part("systems")
@pytest.mark.skipif(not conda.is_available(), reason="micromamba is not installed")
@pytest.mark.parametrize("package", CONDA_RECIPES)
def test_recipe_in_a_conda_environment(fleet, tmp_path, package):
    setup = f'eval "$(micromamba shell activate --shell bash --prefix {conda.install(package)})"'
    assert_equal(fleet, tmp_path, setup, CONDA_RECIPES[package])
