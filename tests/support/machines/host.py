# SPDX-License-Identifier: Apache-2.0
"""A Debian host that a test may install things on: systemd in a container.

Its files are those of this machine, or of another folder, with a memory of
their own above them, so nothing is downloaded and nothing stays. Its network is
its own, without a way out. It ends with this interpreter, however that ends:
its processes live in a PID namespace whose first one dies with us.
"""

import os
import shutil
import subprocess
import uuid
from contextlib import suppress
from pathlib import Path

from fleet.process import Process, Program, children_of
from fleet.servers import NO_BUSY_WAITING
from harness import eventually

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

ALONE = ["unshare", "--mount", "--pid", "--mount-proc", "--kill-child=KILL"]
# A real host has these calls; the default list of systemd-nspawn 252 does not.
LANDLOCK = "--system-call-filter=landlock_create_ruleset landlock_add_rule landlock_restrict_self"
TRIAL = """\
mount -t tmpfs none /mnt && mkdir /mnt/above /mnt/work /mnt/root &&
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/above,workdir=/mnt/work /mnt/root
"""

# Removes this machine's server data, and disables its timers and all its services except RabbitMQ and Redis.
BOOT = """\
set -e
for cgroup in $CGROUPS; do echo 0 >"$cgroup/cgroup.procs"; done
mount -t tmpfs none "$1"
mkdir "$1/above" "$1/work" "$1/root"
mount -t overlay overlay -o "lowerdir=$3,upperdir=$1/above,workdir=$1/work" "$1/root"
cd "$1/root"
rm -rf var/lib/rabbitmq/mnesia var/lib/redis/* var/lib/millrace etc/millrace
find etc/systemd/system '(' -path '*/multi-user.target.wants/*' -o -path '*/timers.target.wants/*' ')' \\
    ! -name 'epmd.*' ! -name 'rabbitmq-server.*' ! -name 'redis-server.*' -delete
for unit in $DISABLED; do rm -f etc/systemd/system/*.wants/"$unit".*; done
mkdir -p etc/systemd/system.conf.d # for the rabbitmqctl in ExecStop of RabbitMQ's unit
printf '[Manager]\\nDefaultEnvironment="ERL_AFLAGS=%s"\\n' "$NO_BUSY_WAITING" >etc/systemd/system.conf.d/erlang.conf
# Only Debian's libraries: Redis's unit may not load the libstdc++ of a newer GCC that is installed elsewhere.
: >etc/ld.so.conf
chroot . ldconfig -X
echo "127.0.0.1 localhost $2" >etc/hosts
shift 3
exec systemd-nspawn --quiet --directory=. --boot --register=no --keep-unit --private-network --resolv-conf=off \\
    --timezone=off "$@"
"""


def why_not_here(*programs):
    """What is missing for such a host, and for a test that needs these programs; empty if nothing is."""
    for program in ("systemd-nspawn", "unshare", "ip", *programs):
        if not shutil.which(program, path=PATH):
            return f"{program} is not installed"
    tried = subprocess.run([*ALONE, "sh", "-c", TRIAL], capture_output=True, text=True, check=False)
    return tried.stderr.strip() or f"status {tried.returncode}" if tried.returncode else ""


def make_cgroups():
    """A new cgroup below ours in each hierarchy that systemd uses. Hosts in one cgroup would share the cgroups of units
    with the same name, and systemd cannot kill a unit whose cgroup has processes of another PID namespace."""
    root, name = Path("/sys/fs/cgroup"), f"host-{uuid.uuid4().hex}"
    mounts = {"name=systemd": root / "systemd", "": root / "unified" if (root / "unified").exists() else root}
    ours = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    parents = (mounts[hierarchy] / path.lstrip("/") for _, hierarchy, path in ours if hierarchy in mounts)
    cgroups = [parent / name for parent in parents if (parent / "cgroup.procs").exists()]  # else it is not mounted
    for cgroup in cgroups:
        cgroup.mkdir()
    return cgroups


def remove_cgroup(cgroup):
    """Returns False while processes are in it."""
    with suppress(OSError):
        for folder, _, _ in os.walk(cgroup, topdown=False):
            os.rmdir(folder)
    return not cgroup.exists()


class Host:
    """address: of its one network card. visible: folders of this machine that it sees, at the same place. files: the
    folder below its memory, which stays as it is. disabled: servers that do not start."""

    def __init__(self, name, address, folder, visible, files="/", disabled=()):
        self.address = address
        self._root = os.path.join(folder, "host")
        os.makedirs(self._root)
        binds = [f"--bind-ro={path}" for path in visible]
        self.log = os.path.join(folder, "host.log")
        self._cgroups = make_cgroups()
        env = {"PATH": PATH, "CGROUPS": " ".join(map(str, self._cgroups)), "NO_BUSY_WAITING": NO_BUSY_WAITING,
               "DISABLED": " ".join(disabled)}
        self._holder = Process(Program(name, [*ALONE, "sh", "-c", BOOT, "boot", self._root, name, files,
                                              f"--machine={name}", LANDLOCK, *binds], env, self.log))
        try:
            self._wait_booted()
            self.run("ip", "link", "add", "lan", "type", "bridge")
            self.run("ip", "address", "add", f"{address}/24", "dev", "lan")
            self.run("ip", "link", "set", "lan", "up")
        except BaseException:
            self.close()
            raise

    def _wait_booted(self):
        eventually(self._is_booted, deadline=300, what=f"systemd is up; see {self.log}")

    def _is_booted(self):
        if not self._holder.is_alive():
            raise RuntimeError(f"the host did not boot: {Path(self.log).read_text(errors='replace')[-3000:]}")
        pid = self._holder.pid
        for _ in range(2):  # unshare, nspawn, the init of the host
            children = children_of(pid)
            if not children:
                return False
            pid = children[-1]
        self.pid = pid
        self._enter = ["nsenter", f"--target={pid}", "--all", "--"]
        # Until the boot, pid is a helper that still has this machine's network, and perhaps its systemd.
        asked = self.try_run("sh", "-c", "grep -qx systemd /proc/1/comm && systemctl is-system-running")
        return asked.stdout.strip() in ("running", "degraded")

    def connect(self, other):
        """Joins the other host to this one's network."""
        self.run("ip", "link", "set", "lan", "address", "02:00:00:00:00:01")  # else it changes with the bridge's ports
        subprocess.run(["nsenter", f"--target={self.pid}", "--net", "ip", "link", "add", f"to{other.pid}", "up", "master", "lan",
                        "type", "veth", "peer", "name", "uplink", "netns", str(other.pid)], env={"PATH": PATH}, check=True)
        other.run("ip", "link", "set", "uplink", "master", "lan", "up")

    def command(self, *words):
        """The command line that runs these words on the host."""
        env = [f"PATH={PATH}", "HOME=/root", "LANG=C.UTF-8", f"ERL_AFLAGS={NO_BUSY_WAITING}"]
        return [*self._enter, "env", "-i", *env, *map(str, words)]

    def try_run(self, *words, **more):
        return subprocess.run(self.command(*words), capture_output=True, text=True, check=False, **more)

    def run(self, *words, **more):
        """What it printed."""
        done = self.try_run(*words, **more)
        assert done.returncode == 0, f"{' '.join(map(str, words))}: {done.returncode}\n{done.stdout[-6000:]}\n{done.stderr}"
        return done.stdout

    def close(self):
        self._holder.kill()
        eventually(lambda: all(map(remove_cgroup, self._cgroups)), deadline=120, what="the host's processes have ended")
