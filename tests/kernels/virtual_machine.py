# SPDX-License-Identifier: Apache-2.0
"""A machine in qemu, plugged into the bridge of a lab (tests/support/machines/lab.py), which has no route out.

The CPU is emulated, so no KVM is needed. While the guest computes, its clock counts instructions, and while it is idle,
real time. So time limits inside the guest do not depend on the speed or the load of this machine.
"""

import json
import shlex
import socket
import subprocess
import time

import guest_kernels
from disk.agent import ADDRESS
from fleet.process import Process, Program
from harness import eventually, patience
from network import PATH, inside

QEMU = "qemu-system-x86_64"
SECONDS = 180  # the deadline of any one step
HARDWARE = ("-accel", "tcg", "-icount", "shift=1",  # 2 ns for each instruction
            "-cpu", "Westmere,+rdrand", "-m", "2G", "-nodefaults", "-display", "none", "-no-reboot", "-serial", "stdio",
            "-netdev", "tap,id=lab,ifname=guest,script=no,downscript=no",
            "-device", "virtio-net-pci,netdev=lab,romfile=")
# With norandmaps, qemu can reuse its translation of a library for the next process.
PARAMETERS = "console=ttyS0 quiet panic=-1 norandmaps mitigations=off cryptomgr.notests no_timer_check tsc=reliable"


class VirtualMachine:
    """`kernel` is the version that runs, or None if the machine is off."""

    address = ADDRESS[0]

    def __init__(self, head, disk):
        self._head, self._disk = head, disk
        self.console = disk.with_name("console.log")
        self.kernel = self._qemu = None
        head.run("ip", "tuntap", "add", "guest", "mode", "tap")
        head.run("ip", "link", "set", "guest", "master", "bridge", "up")

    def boot(self, kernel):
        """If the machine runs, it first syncs its disk and goes off."""
        if self.kernel:
            self.sh("sync")
        self.power_off()
        files = guest_kernels.fetch(kernel)
        line = [QEMU, *HARDWARE, "-kernel", files / "vmlinuz", "-initrd", files / "initrd",
                "-append", f"{PARAMETERS} address={self.address}/24",
                "-drive", f"file={self._disk},format=raw,if=virtio,cache=unsafe"]
        with inside(self._head):
            self._qemu = Process(Program("qemu", line, {"PATH": PATH}, str(self.console)))
        eventually(lambda: not self._qemu.is_alive() or self._answers(), SECONDS, every=1, what=f"Linux {kernel} boots")
        assert self._qemu.is_alive(), self.console.read_text(errors="replace")
        assert self.sh("uname -r").startswith(f"{kernel}.")
        self.kernel = kernel
        self.set_clock()

    def _answers(self):
        try:
            self.sh("true")
        except OSError:
            return False
        return True

    def set_clock(self):
        self.sh(f"date --set=@{time.time()}")

    def power_off(self):
        """The guest loses all that it has not written to its disk."""
        if self._qemu:
            self._qemu.kill()
        self.kernel = None

    def try_sh(self, script):
        """Runs a script as root, until a command fails."""
        with inside(self._head), socket.create_connection(ADDRESS, SECONDS * patience()) as connection:
            connection.sendall(script.encode())
            connection.shutdown(socket.SHUT_WR)
            with connection.makefile() as answer:
                return subprocess.CompletedProcess(script, *json.load(answer))

    def sh(self, script):
        """Like try_sh, but the script must succeed. Returns its stdout."""
        done = self.try_sh(script)
        assert done.returncode == 0, f"guest: {script}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def wait_until(self, condition):
        """Repeats a command until it succeeds, and returns its stdout. Polling from here would slow the guest down."""
        return self.sh(f"n=0; until {condition}; do [ $((n += 1)) -lt {SECONDS * patience():.0f} ]; sleep 1; done")

    def write(self, path, text):
        self.sh(f"printf %s {shlex.quote(text)} >{path}")
