# SPDX-License-Identifier: Apache-2.0
"""Folders as researchers have them, each with the line that runs it under GNU parallel. None knows of Millrace."""

from typing import NamedTuple


class Study(NamedTuple):
    line: str  # the command and its sources of values, as typed in a shell
    files: dict  # a text that starts with #! is executable
    setup: str = ""  # a shell line that the researcher has run before


STUDIES = {
    "python: random walks": Study("python3 sim.py --seed {1} --drift {2} ::: 1 2 3 ::: 0 -0.5", {
        "walks/__init__.py": "def walk(rng, drift):\n    return (rng.normal(size=200) + drift).cumsum()\n",
        "sim.py": """
import argparse, os
import numpy as np
from walks import walk
p = argparse.ArgumentParser()
p.add_argument("--seed", type=int)
p.add_argument("--drift", type=float)
a = p.parse_args()
x = walk(np.random.default_rng(a.seed), a.drift)
os.makedirs(f"results/drift={a.drift}", exist_ok=True)
os.makedirs("figures", exist_ok=True)
np.save(f"results/drift={a.drift}/run_{a.seed}", x)
log = open(f"run_{a.seed}_{a.drift}.log", "w")
log.write(f"max {x.max()}")
print(a.seed, a.drift, round(x[-1], 4))
"""}),
    "python: tables and plots": Study("python3 src/plot.py {} {/.} ::: raw/*.csv", {
        "raw/Zürich 2024.csv": "day,rain\n1,3\n2,0\n3,8\n", "raw/St. John's.csv": "day,rain\n1,1\n2,9\n",
        "out/Zürich 2024.csv": "from last week\n",
        "src/plot.py": """
import sys
from pathlib import Path
import matplotlib.pyplot as plt
import pandas as pd
OUT = Path(__file__).resolve().parent.parent / "out"
table = pd.read_csv(sys.argv[1])
table.describe().to_csv(OUT / f"{sys.argv[2]}.csv")
table.plot(x="day")
plt.savefig(OUT / f"{sys.argv[2]}.png", dpi=30)
print(sys.argv[2], table.rain.mean())
"""}),
    "python: a pool and a database": Study("./count.py {1} {2} ::: small large :::+ 50 500", {
        "count.py": """#!/usr/bin/env python3
import json, multiprocessing, os, sqlite3, sys, tempfile
def is_prime(n):
    return all(n % d for d in range(2, n))
if __name__ == "__main__":
    name, numbers = sys.argv[1], range(2, int(sys.argv[2]))
    with multiprocessing.Pool(2) as pool:
        found = pool.map(is_prime, numbers)
    with sqlite3.connect(name + ".db") as db:
        db.execute("create table primes (n, prime)")
        db.executemany("insert into primes values (?, ?)", zip(numbers, found))
    with tempfile.NamedTemporaryFile("w", dir=".", delete=False) as file:
        json.dump({"primes": sum(found)}, file)
    os.replace(file.name, name + ".json")
    open(name + ".version", "w").write("1.2\\n")
    print(name, sum(found))
"""}),
    "python: training that resumes": Study("python3 -m train {} :::: configs.txt", {
        "configs.txt": "a\nb\n", "runs/a/metrics.txt": "epoch 0\n", "config.ini": "[train]\nepochs = 2\n",
        "train.py": """
import configparser, os, pickle, shutil, sys
folder = os.path.join("runs", sys.argv[1])
os.makedirs(folder, exist_ok=True)
shutil.copy2("config.ini", folder)
os.chdir(folder)
config = configparser.ConfigParser()
config.read("config.ini")
with open("metrics.txt", "a+") as metrics:
    metrics.seek(0)
    for epoch in range(len(metrics.readlines()), config.getint("train", "epochs")):
        pickle.dump([epoch], open(f"epoch{epoch}.pkl", "wb"))
        print("epoch", epoch, file=metrics)
        print(sys.argv[1], epoch)
os.symlink(f"epoch{epoch}.pkl", "latest.pkl")
"""}),
    "R: a bootstrap": Study("Rscript boot.R ::: 11 12", {
        "R/helpers.R": "slope <- function(d) cov(d$speed, d$dist) / var(d$speed)\n",
        "boot.R": """
source("R/helpers.R")
seed <- as.integer(commandArgs(TRUE)[1])
set.seed(seed)
slopes <- replicate(20, slope(cars[sample(nrow(cars), replace = TRUE), ]))
dir.create("output", showWarnings = FALSE)
saveRDS(slopes, sprintf("output/boot_%03d.rds", seed))
print(summary(slopes))
"""}),
    "R: a report beside each input": Study("./report.R {} {//} {.}_means.csv ::: sites/*/counts.tsv", {
        "sites/north/counts.tsv": "kind\tn\nelk\t3\nelk\t5\nfox\t1\n", "sites/south/counts.tsv": "kind\tn\nfox\t7\n",
        "report.R": """#!/usr/bin/env Rscript
args <- commandArgs(trailingOnly = TRUE)
d <- read.delim(args[1])
write.csv(aggregate(n ~ kind, d, mean), args[3])
cat(args[2], nrow(d), "\\n")
setwd(args[2])
sink("report.txt")
str(d)
"""}),
    "C: a binary with snapshots": Study("./heat {} ::: 0.1 0.25", {"heat.c": r"""
#include <stdio.h>
#include <stdlib.h>
int main(int argc, char **argv) {
    static double u[50000] = {[100] = 1};
    char name[99];
    for (int step = 0; step < 3; step++) {
        for (int i = 1; i < 49999; i++) u[i] += atof(argv[1]) * (u[i - 1] - 2 * u[i] + u[i + 1]);
        sprintf(name, "snap/a%s_%04d.bin", argv[1], step);
        fwrite(u, sizeof u, 1, fopen(name, "wb"));
    }
    printf("%g", u[100]);
}
"""}, "mkdir snap && cc -o heat heat.c"),
    "C: built by make for each size": Study("make N={} ::: 4 8", {
        "grid.c": '#include <stdio.h>\nint main(void) { printf("%d cells\\n", N * N); }\n',
        "Makefile": "cells_$(N).txt: grid_$(N)\n\t./$< > $@\ngrid_$(N): grid.c\n\t$(CC) -DN=$(N) -o $@ $<\n"}),
    "shell: paired reads and a large reference": Study("bash align.sh {1} {2} {1/.} ::: fq/*_1.fq :::+ fq/*_2.fq", {
        "fq/x_1.fq": "ACGT\nTTGA\n", "fq/x_2.fq": "ACGT\n", "fq/y_1.fq": "GG\n", "fq/y_2.fq": "CC\n",
        "align.sh": """set -euo pipefail
scratch=$(mktemp -d)
trap 'rm -r "$scratch"' EXIT
mkdir -p aligned
find ref -type f -name '*.fa' -printf '%p %s\\n' > "ref/genome.$3.fai"
sort "$1" "$2" | uniq -c > "$scratch/counts"
gzip -n < "$scratch/counts" > "aligned/$3.gz"
mv "$scratch/counts" "aligned/$3.counts"
touch "aligned/$3.done"
echo "$3 $(tail -c 8 ref/genome.fa)"
"""}, "mkdir ref && seq 9000000 > ref/genome.fa"),
    "shell: a copy of a template for each case": Study("./case.sh ::: 300 350 ::: water oil", {
        "template/input.txt": "T = @T@\n", "template/solve": "#!/bin/sh\nawk '{print $3 * 8.314}' input.txt\n",
        "case.sh": """#!/bin/sh
cd "$(dirname "$0")"
cp -a template "$2-$1" && cd "$2-$1"
sed -i "s/@T@/$1/" input.txt
./solve | tee solve.log
ln solve.log final.log
"""}),
}
