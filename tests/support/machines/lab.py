# SPDX-License-Identifier: Apache-2.0
"""Several hosts on which an ordinary user runs commands: the machines of network.py, with no route out.

    with open_lab(["desk", "lab-1"], folder) as lab:
        desk, other = lab.machines
        desk.sh("millrace up --share --detach")
        other.write("token", (desk.home / ".millrace/fleet/token").read_text())
        joined = other.start("millrace join --token @token")
        joined.wait_for("joined")

Each host has its own name, processes, home, /tmp and /run, and resolves the names of the others. The user may be
unable to reach the checkout, so it is mounted read-only at /opt/checkout. All processes of a host, detached ones too,
end with the lab or with this interpreter.
"""

import contextlib
import functools
import os
import signal
import subprocess
from pathlib import Path

import psutil
import pytest

from fleet.process import Process, Program, children_of
from fleet.servers import NO_BUSY_WAITING
from harness import BUILD, REPOSITORY, eventually, patience
from network import PATH, Machine, Network, why_not_here

USER, UID, HOME = "researcher", 4242, "/home/researcher"
CHECKOUT = "/opt/checkout"
PROGRAMS = f"{CHECKOUT}/{os.path.relpath(BUILD, REPOSITORY)}"
AS_USER = ["setpriv", f"--reuid={UID}", f"--regid={UID}", "--clear-groups"]
INIT = ["unshare", "--pid", "--mount-proc", "--kill-child",
        "env", "--ignore-signal=CHLD", "sleep", "infinity"]  # the kernel reaps its orphans

# Entry by entry, since the folder itself may be closed to the user, like one from mktemp.
MOUNT_CHECKOUT = """
mkdir "$2"
cd "$1"
for name in *; do
    if [ -d "$name" ]; then mkdir "$2/$name"; else : >"$2/$name"; fi
    mount --bind --read-only "$name" "$2/$name"
done
"""
# The sources are relative, since one of these mounts may hide the host's folder.
MOUNTS = f"""
cd "$1"
mount --bind "$2" .{HOME}
for path in etc/hosts etc/passwd etc/group opt home tmp; do mount --no-canonicalize --rbind $path /$path; done
mount -t tmpfs -o mode=755 none /run
mount -t tmpfs none /dev/shm
"""


class Started(Process):
    """A command in the background. Its stdout and stderr go to one file."""

    def output(self):
        return Path(self.program.log).read_text(errors="replace")

    def wait_for(self, text, deadline=120):
        eventually(lambda: text in self.output() or not self.is_alive(), deadline, what=f"{text!r} from {self.name}")
        assert text in self.output(), f"{self.name}: {self.status()}\n{self.output()}"
        return self

    def exit_status(self, deadline=120):
        eventually(lambda: not self.is_alive(), deadline, what=f"the end of {self.name}")
        return self.returncode

    def signal(self, number):
        """nsenter passes no signal on to its child."""
        if self.is_alive():
            for child in children_of(self.pid):
                os.kill(child, number)


class LabHost(Machine):
    """`home` and `tmp` are the paths at which a test sees these folders. `env` is the user's environment."""

    def __init__(self, name, address, folder, opt, homes):
        super().__init__(name, address, folder)
        self.root = Path(self.folder)
        self.home, self.tmp = Path(folder, homes.get(name, name) + HOME), self.root / "tmp"
        self.env = {"PATH": f"{PROGRAMS}:/usr/bin:/bin", "HOME": HOME, "USER": USER, "LOGNAME": USER,
                    "LANG": "C.UTF-8", "ERL_AFLAGS": NO_BUSY_WAITING,
                    **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}}
        self.started = []
        self._mount(opt)
        self._init = self.start_as_root(*INIT)
        self._first = eventually(self._first_process, what=f"the first process of {name}")
        self.within = ["nsenter", f"--target={self._first.pid}", "--net", "--uts", "--mount", "--pid", "--"]

    def _mount(self, opt):
        for path in "etc", "opt", "home", HOME[1:], "tmp":
            (self.root / path).mkdir()
            (self.root / path).chmod(0o1777 if path == "tmp" else 0o755)
        os.chown(self.home, UID, UID)
        for name, text in {"passwd": f"{Path('/etc/passwd').read_text()}{USER}:x:{UID}:{UID}::{HOME}:/bin/bash\n",
                           "group": f"{Path('/etc/group').read_text()}{USER}:x:{UID}:\n", "hosts": ""}.items():
            (self.root / "etc" / name).write_text(text)
        self.run("sh", "-ec", MOUNT_CHECKOUT, "checkout", REPOSITORY, f"{self.root}{CHECKOUT}")
        for name, source in opt.items():
            self.run("mount", "--mkdir", "--bind", "--read-only", str(source), f"{self.root}/opt/{name}")
        self.run("sh", "-ec", MOUNTS, "mounts", self.folder, str(self.home))

    def _first_process(self):
        assert self._init.is_alive(), self._init.output()
        return next((child for child in psutil.Process(self._init.pid).children() if child.name() == "sleep"), None)

    def _as_user(self, line, env):
        variables = (f"{name}={value}" for name, value in {**self.env, **env}.items())
        return [*AS_USER, "env", "-i", f"--chdir={HOME}", *variables, "/bin/bash", "-c", line]

    def try_sh(self, line, stdin="", deadline=180, **env):
        """Runs a line of bash as the user, in the home folder."""
        return subprocess.run([*self.within, *self._as_user(line, env)], env={"PATH": PATH}, input=stdin, text=True,
                              capture_output=True, timeout=deadline * patience(), check=False)

    def sh(self, line, **more):
        """Like try_sh, but the line must succeed. Returns its stdout."""
        done = self.try_sh(line, **more)
        assert done.returncode == 0, f"{self.name}: {line}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def start(self, command, **env):
        """Starts one command as the user, in the home folder."""
        return self.start_as_root(*self._as_user(f"exec {command}", env), name=command)

    def start_as_root(self, *words, name=""):
        log = f"{self.root}/{len(self.started)}.log"
        program = Program(f"{name or words[0]} on {self.name}", [*self.within, *words], {"PATH": PATH}, log)
        self.started.append(Started(program))
        return self.started[-1]

    def write(self, name, text, mode=0o600):
        """A file of the user, in an existing folder of the home."""
        file = self.home / name
        file.write_text(text)
        file.chmod(mode)
        os.chown(file, UID, UID)

    def power_off(self):
        """Kills all its processes at once. The host cannot be used afterwards."""
        with contextlib.suppress(psutil.NoSuchProcess):
            self._first.send_signal(signal.SIGKILL)
        for started in self.started:
            started.exit_status()


@contextlib.contextmanager
def open_lab(names, folder, opt=None, homes=None):
    """Yields a Network of LabHosts, or skips the test.

    opt: {NAME: folder}, which each host has read-only at /opt/NAME.
    homes: {host: an earlier host}, whose home it shares.
    """
    if reason := why_not_here():
        pytest.skip(f"no network namespaces here: {reason}")
    make_host = functools.partial(LabHost, opt=opt or {}, homes=homes or {})
    lab = Network(names, folder, make_host)
    try:
        for host in lab.machines:  # as on Debian and Ubuntu, a host's own name is a loopback address
            lines = (f"{'127.0.1.1' if other is host else other.address} {other.name}\n" for other in lab.machines)
            (host.root / "etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(lines))
        yield lab
    finally:
        for host in lab.machines:
            for started in host.started:  # pytest shows this if a test has failed
                print(f"--- {started.name}: {started.status() or 'running'}\n{started.output()[-4000:]}")
            host.power_off()
        lab.close()
