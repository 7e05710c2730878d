# SPDX-License-Identifier: Apache-2.0
"""What the units let the daemons see, under a real systemd. A shell line runs in place of the daemon."""

from pathlib import Path

import pytest

import host
from harness import BUILD, IS_SANITIZED, REPOSITORY, eventually

SYSTEMD = Path(REPOSITORY, "deploy", "systemd")
LINE = """
[Service]
EnvironmentFile=
ExecStart=
ExecStart=/bin/sh /etc/line
"""
ONCE = LINE + "Type=oneshot\nRestart=no\nStandardOutput=truncate:/run/printed\n"


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    """Its /proc is not covered, as on a real host."""
    if reason := "sanitizers need calls that the units forbid" if IS_SANITIZED else host.why_not_here():
        pytest.skip(f"no host can be made: {reason}")
    made = host.Host("units", "192.0.2.1", str(tmp_path_factory.mktemp("units")), [str(BUILD)],
                     disabled=("epmd", "rabbitmq-server", "redis-server"))
    try:
        made.run("systemd-sysusers", "-", input=(SYSTEMD / "millrace.sysusers").read_text())
        made.run("install", f"{BUILD}/millrace-worker", "/usr/local/bin/")
        made.run("sh", "-ec", "while path=$(grep -om1 ' /proc/[^ ]*' /proc/mounts); do umount --lazy $path; done")
        yield made
    finally:
        made.close()


def start(machine, unit, line, drop_in):
    text = (SYSTEMD / f"{unit}.service.in").read_text().replace("@programs@", "/usr/local/bin")
    machine.run("tee", f"/etc/systemd/system/{unit}.service", input=text + drop_in)
    machine.run("tee", "/etc/line", input=line)
    machine.run("systemctl", "daemon-reload")
    machine.run("systemctl", "start", unit)


def printed_in(machine, unit, line, drop_in=""):
    start(machine, unit, line, drop_in + ONCE)
    return machine.run("cat", "/run/printed")


def test_the_worker_has_all_of_proc_and_cannot_change_the_kernel(machine):
    """The probe alone would miss a covered /proc here: the kernel also accepts the one outside the container."""
    line = """millrace-worker --sandbox
              grep -E ' /proc/| /sys[^ ]* [^ ]* rw' /proc/mounts
              find /proc/sys/kernel /proc/sys/vm /proc/sys/fs -writable ! -name ns_last_pid
              if hostname other 2>/dev/null || dmesg >/dev/null 2>&1; then echo allowed; fi"""
    assert printed_in(machine, "millrace-worker", line, (SYSTEMD / "programs.conf").read_text()) == "namespaces\n"


@pytest.mark.parametrize("unit", ["millrace-api", "millrace-worker"])
def test_the_blob_directory_is_mounted_first(machine, unit):
    machine.run("tee", "/etc/fstab", input="shared /var/lib/millrace/blobs tmpfs _netdev 0 0\n")
    assert printed_in(machine, unit, "df --output=source /var/lib/millrace/blobs").split()[-1] == "shared"
    assert "remote-fs.target" in machine.run("systemctl", "show", "--property=After", unit)
    machine.run("systemctl", "stop", "var-lib-millrace-blobs.mount")


def test_a_worker_that_crashes_is_replaced_unless_it_was_draining(machine):
    line = """echo start
              mkdir "$STATE_DIRECTORY/started" 2>/dev/null || touch "$MILLRACE_READY_FILE.drained"
              kill -9 $$"""
    for starts in 2, 3:  # the second time, an admin uses the host again
        start(machine, "millrace-worker", line, LINE + "RestartSec=0\nStandardOutput=append:/run/starts\n")
        eventually(lambda: machine.try_run("systemctl", "is-active", "millrace-worker").stdout == "inactive\n")
        assert machine.run("cat", "/run/starts") == "start\n" * starts
