# SPDX-License-Identifier: Apache-2.0
"""launcher/fleet/machine.py and flags.py: the size of a worker, on a simulated machine with 64 cores and 64 GiB."""

import argparse
import os
import subprocess

import pytest

from fleet import flags, machine, offers
from harness import BUILD

GIB = 1 << 30
REAL = machine.whole()[1]  # the C code sees this machine's memory


@pytest.fixture(autouse=True)
def simulate(tmp_path, monkeypatch):
    sysconf = os.sysconf
    pages = 64 * GIB // sysconf("SC_PAGESIZE")
    monkeypatch.setattr(machine, "ROOT", tmp_path)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(64))
    monkeypatch.setattr(os, "sysconf", lambda name: pages if name == "SC_PHYS_PAGES" else sysconf(name))
    for name in [name for name in os.environ if name.startswith(("SLURM_", "PBS_", "LSB_", "NSLOTS"))]:
        monkeypatch.delenv(name)


@pytest.mark.parametrize(("groups", "files", "cpus", "gib"), [
    ("0::/a/b", {"a/b/cpu.max": "max 100000", "a/b/memory.max": "max"}, 64, 64),
    ("0::/a/b", {"a/cpu.max": "250000 100000", "a/b/memory.max": 9 * GIB, "a/memory.max": 8 * GIB}, 2, 8),
    ("0::/a/b", {"a/b/memory.max": 9 * GIB, "a/b/memory.high": "max", "a/memory.high": 3 * GIB}, 64, 3),
    ("0::/of/the:host", {"cpu.max": "50000 100000", "memory.max": GIB}, 1, 1),
    ("4:memory:/a/b\n3:cpu,cpuacct:/c\n2:cpuset:/d\n0::/",
     {"memory/a/b/memory.limit_in_bytes": 2**63 - 4096, "memory/a/memory.limit_in_bytes": 6 * GIB,
      "memory/d/memory.limit_in_bytes": GIB, "cpu/cpu.cfs_quota_us": -1, "cpu/cpu.cfs_period_us": 100000,
      "cpu/c/cpu.cfs_quota_us": 400000, "cpu/c/cpu.cfs_period_us": 100000}, 4, 6),
], ids=["unlimited", "v2", "high", "container", "v1"])
def test_the_smallest_limit_of_nested_cgroups_counts(tmp_path, groups, files, cpus, gib):
    for name, text in {tmp_path / "proc/self/cgroup": groups, **files}.items():
        path = tmp_path / "sys/fs/cgroup" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{text}\n")
    milli, memory = map(int, subprocess.check_output([f"{BUILD}/rules-probe", "cgroups", tmp_path]).split())
    assert (max(1, milli // 1000) if milli > 0 else 64, memory) == (cpus, REAL if gib == 64 else min(gib * GIB, REAL))
    assert (machine.cpus(), machine.memory()) == (cpus, gib * GIB)


@pytest.mark.parametrize(("variables", "cpus", "gib"), [
    ("CPUS_ON_NODE=8 MEM_PER_NODE=10240 GTIDS=0", 8, 10),
    ("CPUS_ON_NODE=8 MEM_PER_CPU=2048", 8, 16),
    ("CPUS_ON_NODE=8 MEM_PER_NODE=0", 8, 64),
    ("CPUS_ON_NODE=8 MEM_PER_CPU=2048 GTIDS=4,5,6,7", 2, 4),
    ("CPUS_ON_NODE=128 MEM_PER_NODE=999999", 64, 64),
    ("MEM_PER_NODE=1024", 64, 64),
])
def test_an_allocation_of_slurm_counts(monkeypatch, variables, cpus, gib):
    for each in variables.split():
        monkeypatch.setenv(*f"SLURM_{each}".split("="))
    assert (machine.cpus(), machine.memory()) == (cpus, gib * GIB)


@pytest.mark.parametrize(("cores", "workers", "slots"), [(64, 1, 64), (64, 4, 16), (2, 4, 1), (384, 1, 384),
                                                         (1920, 1, 1024)])
def test_workers_share_all_cores_and_most_memory(monkeypatch, cores, workers, slots):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(cores))
    size = machine.worker_settings(workers=workers)
    assert int(size["MILLRACE_SLOTS"]) == slots
    assert 57 * GIB < int(size["MILLRACE_MEMORY_TOTAL"]) * workers < 58 * GIB


@pytest.mark.parametrize("gib", [64, 65])
def test_flags_win_and_too_much_memory_gets_a_warning(capsys, gib):
    assert machine.worker_settings(3, gib * GIB) == {"MILLRACE_SLOTS": "3", "MILLRACE_MEMORY_TOTAL": str(gib * GIB)}
    assert ("only 65536 MiB" in capsys.readouterr().err) == (gib > 64)


def test_sizes_are_written_as_for_the_daemons():
    assert {flags.memory(text) for text in ("1.5G", "1.5 GiB", "1536mb", "1.5Gi", "1610612736")} == {3 * GIB // 2}
    for text in "24", "", "-1G", "1X", "300T", "1e99":
        with pytest.raises(argparse.ArgumentTypeError):
            flags.memory(text)


@pytest.mark.parametrize(("variables", "cpus"), [("PBS_JOBID=7.a NCPUS=4", 4), ("NCPUS=4", 64), ("NSLOTS=3", 3),
                                                 ("LSB_DJOB_NUMPROC=2", 2), ("PBS_NUM_PPN=5", 5), ("NSLOTS=128", 64),
                                                 ("NSLOTS=0", 64), ("NSLOTS=many", 64)])
def test_the_cpus_of_other_schedulers_count(monkeypatch, variables, cpus):
    for each in variables.split():
        monkeypatch.setenv(*each.split("="))
    assert machine.cpus() == cpus


@pytest.mark.parametrize(("joins", "excess"), [
    ([("1", 99, 99)], ""), ([("1", 4, 32), ("1", 4, 32)], ""), ([("1", 8, 1), ("2", 8, 1)], ""),
    ([("1", 8, 1), ("1", 8, 1)], "16 slots on 8 CPUs,"), ([("1", 8, 40), ("2", 8, 40)], "81920 MiB of 65536 MiB"),
])
def test_joins_that_together_exceed_their_allocation_or_machine_get_a_warning(monkeypatch, tmp_path, joins, excess):
    names = []
    monkeypatch.setattr(offers, "reserve", lambda name, purpose: names.append(f"0: 1 @millrace-{purpose}-{name}\n"))
    monkeypatch.setattr(os, "cpu_count", lambda: 64)
    monkeypatch.setenv("NSLOTS", "8")
    for allocation, slots, gib in joins:
        monkeypatch.setenv("JOB_ID", allocation)
        offers.announce(machine.worker_settings(slots, gib * GIB))
    (tmp_path / "proc/net").mkdir(parents=True)
    (tmp_path / "proc/net/unix").write_text("".join(names))
    assert excess in offers.describe_excess() if excess else not offers.describe_excess()
