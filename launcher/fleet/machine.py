# SPDX-License-Identifier: Apache-2.0
"""The CPUs and the memory that this process may use, and the settings of a worker that offers them.

The smallest limit counts: that of the machine, of each cgroup from ours to the root, and of a scheduler's allocation,
which not every cluster enforces.
"""

import os
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path("/")  # of /proc and /sys
MIB = 1 << 20
SLOTS_MAX = 1024  # of MILLRACE_SLOTS
JOBS_SHARE = 0.9  # of the memory; the rest is for the worker, the servers and the system
MOUNTS_V1 = {"cpu": ("cpu", "cpu,cpuacct", "cpuacct,cpu"), "memory": ("memory",)}  # below /sys/fs/cgroup
MOUNTS_V2 = ("", "unified")
CPU_FILES = ("cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us")
MEMORY_FILES = ("memory.max", "memory.high", "memory.limit_in_bytes")
ALLOCATED_CPUS = ("NSLOTS", "LSB_DJOB_NUMPROC", "PBS_NUM_PPN")  # of Grid Engine, LSF and Torque
ALLOCATION_IDS = ("SLURM_JOB_ID", "SLURM_STEP_ID", "SLURM_PROCID", "PBS_JOBID", "JOB_ID", "SGE_TASK_ID", "LSB_JOBID",
                  "LSB_JOBINDEX")


def cpus() -> int:
    """Whole CPUs, at least 1."""
    limits = [len(os.sched_getaffinity(0))]
    for group in _cgroups("cpu"):
        match _numbers(group, *CPU_FILES):
            case [quota, period]:
                limits.append(quota // period)
    if allocated := _slurm("CPUS_ON_NODE"):
        limits.append(allocated // _slurm_tasks())
    limits += filter(None, map(_variable, ALLOCATED_CPUS))
    if "PBS_JOBID" in os.environ and (allocated := _variable("NCPUS")):  # build scripts set this name too
        limits.append(allocated)
    return max(1, min(limits))


def memory() -> int:
    """Bytes, without swap."""
    limits = [whole()[1]]
    for group in _cgroups("memory"):
        limits += _numbers(group, *MEMORY_FILES)
    if allocated := _slurm("CPUS_ON_NODE"):  # the shell of salloc, on a login node, has only the other variables
        mib = _slurm("MEM_PER_NODE") or _slurm("MEM_PER_CPU") * allocated  # 0: the whole node
        limits.append((mib * MIB or limits[0]) // _slurm_tasks())
    return min(limits)


def whole() -> tuple[int, int]:
    """The machine's CPUs and bytes of memory, whatever our limits."""
    return os.cpu_count() or 1, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE")


def part() -> str:
    """Processes for which this text is the same share the CPUs of `cpus` and the bytes of `memory`."""
    limited = [group for group in _cgroups("cpu") if len(_numbers(group, *CPU_FILES)) == 2]
    limited += [group for group in _cgroups("memory") if memory() in _numbers(group, *MEMORY_FILES)]
    return repr([sorted(os.sched_getaffinity(0)), limited, *map(os.environ.get, ALLOCATION_IDS)])


def worker_settings(slots: int | None = None, memory: int | None = None, workers: int = 1) -> dict[str, str]:
    """The size of each of so many workers. Without `slots` or `memory` (bytes) they share the machine equally."""
    return {"MILLRACE_SLOTS": str(slots or min(max(1, cpus() // workers), SLOTS_MAX)),
            "MILLRACE_MEMORY_TOTAL": str(_memory_of_worker(memory, workers))}


def describe(settings: dict[str, str]) -> str:
    """The result of worker_settings in words."""
    slots, gib = int(settings["MILLRACE_SLOTS"]), int(settings["MILLRACE_MEMORY_TOTAL"]) / (1 << 30)
    return f"{slots} slot{'s' * (slots > 1)} and {gib:.1f} GiB"


def _memory_of_worker(wanted: int | None, workers: int) -> int:
    available = memory()
    if wanted and wanted * workers > available:
        print(f"warning: --memory offers jobs {wanted * workers // MIB} MiB, but only {available // MIB} MiB can be "
              "used here, so the kernel may kill them", file=sys.stderr, flush=True)
    return wanted or max(1, int(available * JOBS_SHARE) // workers // MIB) * MIB


def _cgroups(controller: str) -> Iterator[Path]:
    """The folders of our cgroup and its ancestors. Some do not exist: a container may have its own at the top."""
    for line in _read(ROOT / "proc/self/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers and controller not in controllers.split(","):
            continue
        group = Path(path.lstrip("/"))
        for mount in MOUNTS_V1[controller] if controllers else MOUNTS_V2:
            yield from (ROOT / "sys/fs/cgroup" / mount / each for each in (group, *group.parents))


def _numbers(folder: Path, *names: str) -> list[int]:
    """Those in these files, without "max" and -1, which mean no limit."""
    return [int(word) for name in names for word in _read(folder / name).split() if word.isdecimal()]


def _read(path: Path) -> str:
    try:
        return os.fsdecode(path.read_bytes())
    except OSError:
        return ""


def _slurm(name: str) -> int:
    return _variable(f"SLURM_{name}")


def _variable(name: str) -> int:
    text = os.environ.get(name, "")
    return int(text) if text.isdecimal() else 0


def _slurm_tasks() -> int:
    """How many copies of this command srun has started on this node. They share its part of the allocation."""
    return len(os.environ.get("SLURM_GTIDS", "").split(","))
