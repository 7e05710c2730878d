# SPDX-License-Identifier: Apache-2.0
"""Ordinary shell command lines and the files that they need, for test_like_a_shell.py. The expected result of
each is whatever it produces in a local shell."""

from dataclasses import dataclass, field

INPUT = "pear 2\napple 3\nplum 1\n"


class Link(str):
    """The target of a symbolic link, given in place of a file's content."""


@dataclass
class Line:
    words: list
    files: dict = field(default_factory=dict)  # name -> content; content that starts with "#" is executable
    env: str = "plain"
    is_long: bool = False


def bash(text, files=None, **more):
    return Line(["bash", "-ec", text], files or {}, **more)


def script(text, files=None, **more):
    """A Python script, which the preloaded interpreter runs."""
    return Line(["python3", "job.py"], {"job.py": text, **(files or {})}, **more)


DATA = {"data/a.txt": "needle\n", "data/old/b c.txt": "needle\nhay\n", "top.txt": "hay\n", ".hidden": "x\n",
        "data/latest": Link("a.txt"), "tool.sh": "#!/bin/sh\necho tool \"$@\"\n"}

FILES = {
    "find": bash(r"find . -printf '%y %p\n' | sort; find data -type f -size -2 | wc -l", DATA),
    "grep -r": bash("grep -rl needle . | sort", DATA),
    "tar": bash("tar c --sort=name --mtime=@0 --owner=0 --group=0 data top.txt tool.sh | cksum", DATA),
    "cp -r": bash("cp -r data top.txt $TMPDIR; find $TMPDIR/data $TMPDIR/top.txt -type f | wc -l", DATA),
    "stat": bash("stat -c '%n %F %a %h' data top.txt tool.sh data/latest; du -b top.txt; realpath --relative-to=. data",
                 DATA),
    "a path through ..": bash("cd data/old; cat ../../top.txt; ls ../..", DATA),
    "changes to sent files": bash("echo more >> top.txt; sed -i s/needle/pin/ data/a.txt; mv data/old new; gzip new/*; "
                                  "rm .hidden; cat top.txt data/latest; rm -r data; ls -AR", DATA),
    "os.walk": script("import os, pathlib\nprint(sorted((top, sorted(names)) for top, _, names in os.walk('.')))\n"
                      "print(sorted(pathlib.Path().rglob('*.txt')), pathlib.Path(__file__).resolve().parent == "
                      "pathlib.Path.cwd())", DATA),
    "git": bash("git init -q .; git add .; git write-tree; git -c user.name=a -c user.email=a@b commit -qm one; "
                "git status --short", DATA),
    "modes": bash("echo 'echo made' > new.sh; chmod +x new.sh; ./new.sh; install -m 750 top.txt b; chmod -R go= data; "
                  "stat -c %a b data/old data/a.txt", DATA),
    "modes of new files": bash("touch a; mkdir b; stat -c %a a b"),
    "modes of new files in Python": script("import os; open('a', 'w'); print(os.stat('a').st_mode)"),
    "times": bash("touch -d @1000000000 top.txt; cp -p top.txt b; touch -h -d @5 data/latest; tar cf c b tool.sh; "
                  "rm b tool.sh; tar xf c; ./tool.sh; stat -c %Y b data/latest; touch b; find b -newer top.txt", DATA),
    "shutil": script("import os, shutil\nos.utime('top.txt', (7, 7)); os.truncate('top.txt', 2)\n"
                     "os.utime('tool.sh', (9, 9)); shutil.copy2('tool.sh', 'b'); shutil.copytree('data', 'c', True)\n"
                     "print(os.stat('b').st_mtime, oct(os.stat('b').st_mode), open('top.txt').read())\n"
                     "try: os.chmod('missing', 0)\nexcept OSError as error: print(error)", DATA),
}

SHELL = {
    "coreutils": bash("sort -k2 | tee >(wc -l > /dev/null) | cut -d' ' -f1 | paste -s; seq 9999 | sort -rS 10k | "
                      "md5sum; date -ud @0; echo ä | wc -m; id -un; mktemp > /dev/null; TZ=Asia/Tokyo date -d @0"),
    "standard streams by name": bash("cat /dev/stdin > /dev/stdout; diff <(echo a) <(echo a); cat <<< here"),
    "pipes and locks": bash("mkfifo p; echo a > p & cat p; flock lock echo b; yes | head -1; ln lock twin; rm twin"),
    "xargs": bash("seq 6 | xargs -P3 -n1 ./tool.sh | sort", DATA),
    "signals": bash("timeout 0.1 sleep 60 || echo $?; sleep 60 & kill -9 $!; wait $! || echo $?; "
                    "sh -c 'kill -TERM $$' || echo $?"),
    "a script without #!": Line(["./plain"], {"plain": "#\necho plain\n"}),
    "zsh": Line(["zsh", "-fc", "cat <<< a; cat =(echo b)"]),
    "groff": bash("groff -Tascii -man"),
    "the system's name": bash(". /etc/os-release; echo $ID"),
    "awk and perl": bash("awk '{s += $2} END {print s}' {in}; perl -MFile::Temp=tempfile -MDigest::MD5=md5_hex "
                         "-e 'tempfile(UNLINK => 1, TMPDIR => 1); print md5_hex(<>)' {in}"),
}

# The sleeps simulate background work that outlasts the program itself.
BUSY = "python3 -c 'import time\nend = time.time() + 6\nwhile time.time() < end: pass'"
LEFTOVERS = {
    "a compressor in >()": bash(": > {out}; seq 2000 > >(sleep 1; gzip -n >> {out})"),
    "a filter in >()": bash("exec > >(sleep 1; sort); cat"),
    "late output": bash("(sleep 1; echo late) & echo early"),
    "a late result": bash("(sleep 1; echo late > {out}) > /dev/null 2>&1 &"),
    "a writer in its own session": bash("setsid sh -c 'echo a; sleep 1; echo b' > {out} &"),
    "a child of Python": script("import subprocess\nsubprocess.Popen('sleep 1; echo late', shell=True)"),
    "a fork of Python": script("import os, time\nif not os.fork():\n time.sleep(1)\n print('late')"),
    "output that trickles": bash("for i in $(seq 12); do read -t 1 <> <(:) || echo $i; done &", is_long=True),
    "a result that trickles": bash("for i in $(seq 12); do sleep 1; echo $i >> {out}; done &", is_long=True),
    "many writers": bash("for i in $(seq 150); do (sleep 3; echo a) >> {out} & done", is_long=True),
    "many that pause": bash("for i in $(seq 70); do (sleep 4; echo a) & done", is_long=True),
    "many that have ended": bash("(sleep 1; for i in $(seq 150); do (: &); done; read -t 2 <> <(:) || echo late) &",
                                 is_long=True),
    "a long pause": bash("(sleep 7; echo late) & echo early", is_long=True),
    "a long pause with the result open": bash("(read -t 12 <> <(:) || echo late) > {out} &", is_long=True),
    "a long computation": bash(f"({BUSY}; echo late > {{out}}) &", is_long=True),
}

SHADOW = "print('own', __name__)\n"
POOLS = """
import concurrent.futures, multiprocessing, multiprocessing.pool
from multiprocessing import shared_memory
def square(x): return x * x
def add(total, queue):
    with total.get_lock(): total.value += 1
    queue.put('done')
if __name__ == '__main__':
    for context in multiprocessing, multiprocessing.get_context('spawn'):
        with context.Pool(2) as pool: print(pool.map(square, range(5)))
        total, queue = context.Value('i', 1), context.Queue()
        child = context.Process(target=add, args=(total, queue))
        child.start(); print(queue.get(), total.value); child.join()
    with concurrent.futures.ProcessPoolExecutor(2) as pool: print(sum(pool.map(square, range(5))))
    with multiprocessing.pool.ThreadPool(2) as pool: print(pool.map(square, range(5)))
    one = shared_memory.SharedMemory(create=True, size=8); one.buf[0] = 7
    other = shared_memory.SharedMemory(one.name); print(other.buf[0]); other.close(); one.close(); one.unlink()
"""
PYTHON = {
    "shadowing a preloaded module": script("import resource, json",
                                           {"resource.py": SHADOW, "json/__init__.py": SHADOW}),
    "shadowing with -c": Line(["python3", "-c", "import signal"], {"signal.py": SHADOW}),
    "shadowing with -m": Line(["python3", "-m", "socket"], {"socket.py": SHADOW}),
    "shadowing beside a script in a folder": Line(
        ["python3", "app/job.py"], {"app/job.py": "import json", "app/json.py": SHADOW, "app/__init__.py": ""}),
    "shadowing via sys.path": script("import sys; sys.path.insert(0, 'lib'); import json", {"lib/json.py": SHADOW}),
    "shadowing an import of the library": script("import subprocess", {"selectors.py": SHADOW + "raise SystemExit"}),
    "shadowing a listed module": script("import pandas", {"pandas.py": SHADOW}, env="science"),
    "shadowing in a zip file": bash("python3 -m zipapp app; python3 app.pyz",
                                    {"app/__main__.py": "import json", "app/json.py": SHADOW}),
    "a relative PYTHONPATH": script("import helper", {"lib/helper.py": SHADOW}, env="lib"),
    "the main module": script("import sys\nprint(__spec__, __cached__, __package__, type(__loader__), sys.orig_argv, "
                              "sys.stdin.seekable(), sys.stdout.encoding, sys.flags)"),
    "pools": script(POOLS),
    "pools where multiprocessing was loaded before": script(POOLS, env="science"),
    "pools of a new interpreter": bash("python3 -I job.py", {"job.py": POOLS}),
    "asyncio and sqlite": script(
        "import asyncio, sqlite3\nasync def main():\n child = await asyncio.create_subprocess_exec('true')\n"
        " print(await child.wait())\nasyncio.run(main())\nbase = sqlite3.connect('a.db')\n"
        "print(base.execute('pragma journal_mode=wal').fetchall(), base.execute('create table t(a)').fetchall())"),
    "pandas": script("import pandas, sys\ntable = pandas.read_csv(sys.stdin, sep=' ', names=['fruit', 'n'])\n"
                     "table['at'] = pandas.to_datetime(table.n, unit='D', utc=True).dt.tz_convert('Europe/Berlin')\n"
                     "table.to_csv('t.csv.gz'); print(pandas.read_csv('t.csv.gz'), table.describe())", env="science"),
    "scikit-learn": script(
        "import joblib, numpy\nfrom sklearn import cluster, ensemble\nx = numpy.arange(40.).reshape(20, 2)\n"
        "print(joblib.cpu_count() > 0, cluster.KMeans(2, n_init=1, random_state=0).fit(x).inertia_)\n"
        "print(ensemble.RandomForestClassifier(4, n_jobs=2, random_state=0).fit(x, x[:, 0] > 9).predict(x))\n"
        "print(joblib.Parallel(2)(joblib.delayed(abs)(-n) for n in range(4)))", env="science"),
    "matplotlib": Line(["python3", "-c", "import matplotlib, os, sys; from matplotlib import pyplot\n"
                        "assert matplotlib.get_cachedir().startswith(os.environ['HOME'])\n"
                        "pyplot.plot([1, 3, 2]); pyplot.title('pear'); pyplot.savefig(sys.argv[1], format='png')",
                        "{out}"]),
}

C_PROJECT = {"Makefile": "bin/sum: src/sum.o\n\tmkdir -p bin\n\t$(CC) -o $@ $^ -lm\n",
             "src/sum.c": '#include <stdio.h>\n'
                          'int main(void) { return printf("%d\\n", getchar()) < 0 || !tmpfile(); }\n'}
JAVA = """
import java.nio.file.*;
public class Main {
    public static void main(String[] words) throws Exception {
        java.util.logging.Logger.getGlobal().info("started");
        System.out.println(java.security.MessageDigest.getInstance("SHA-256").digest(new byte[0])[0]);
        System.out.println(java.util.UUID.randomUUID().version() + " " + java.time.ZoneId.of("Europe/Berlin"));
        System.out.println(javax.crypto.Cipher.getMaxAllowedKeyLength("AES"));
        System.out.println(Files.walk(Path.of("data")).filter(Files::isRegularFile).count());
        System.out.println(Files.size(Files.createTempFile("a", "b")));
        System.out.println(new ProcessBuilder("true").start().waitFor());
    }
}
"""
NODE = """
const fs = require('fs'), {Worker} = require('worker_threads');
fs.copyFileSync('tool.sh', 'copy.sh');
console.log(fs.readdirSync('.', {withFileTypes: true}).filter(one => one.isFile()).map(one => one.name));
console.log(require('crypto').createHash('md5').update(fs.readFileSync(0)).digest('hex'), require('./lib'));
console.log(require('child_process').execFileSync('./copy.sh', ['a']).toString());
new Worker('console.log("thread")', {eval: true});
"""
R = """
table <- read.table(file("stdin")); print(summary(table$V2)); print(list.files(recursive = TRUE))
print(unlist(parallel::mclapply(1:3, sqrt, mc.cores = 2))); writeLines("a", tempfile()); print(getOption("papersize"))
png("a.png"); plot(table$V2); invisible(dev.off()); print(unname(tools::md5sum("a.png")))
"""
LANGUAGES = {
    "make": bash("make -j2; bin/sum; make; make -q && echo current; touch -d tomorrow src/sum.c; make -n", C_PROJECT),
    "Node": Line(["node", "job.js"], {"job.js": NODE, "lib/index.js": "module.exports = 7", **DATA}),
    "Java": Line(["java", "-XX:TieredStopAtLevel=1", "-Xmx200m", "Main.java"], {"Main.java": JAVA, **DATA}),
    "R": Line(["Rscript", "job.R"], {"job.R": R, **DATA}),
}

LINES = FILES | SHELL | LEFTOVERS | PYTHON | LANGUAGES

# Values that a shell would change unless they are quoted.
HOSTILE = ["two words", "$HOME", "$(touch ran)", "`touch ran`", "; touch ran", "a'b", 'a"b', "back\\slash", "ends\\",
           "*", "~", "#", "-n", "{1}", "{out}", "{", "}", "$", "a\nb", "a\tb", "größe", "!!", "%s", "a&b|c>ran", ""]
