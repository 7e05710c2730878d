# SPDX-License-Identifier: Apache-2.0
"""The worker names the cause of a missing sandbox, and `up` and `join` pass it on."""

import shlex
import subprocess

import pytest
from fleet import sandbox

from harness import BUILD
from lacking import lacking

WORKER = f"{BUILD}/millrace-worker"


def after(line):
    """The prefix for a command that runs after this shell line, in namespaces that keep its changes from the host."""
    return ["unshare", "--map-root-user", "--mount", "sh", "-ec", f'{line}; exec "$@"', "-"]


def with_mock_sysctl(name, value):
    return after(f"mount -t tmpfs mock /proc/sys/kernel; echo {value} > /proc/sys/kernel/{name}")


CAUSES = {
    "user.max_user_namespaces is 0": after("echo 0 > /proc/sys/user/max_user_namespaces"),
    "user.max_pid_namespaces is 0": after("echo 0 > /proc/sys/user/max_pid_namespaces"),
    "unprivileged_userns_clone is 0": with_mock_sysctl("unprivileged_userns_clone", 0) + lacking("namespaces"),
    "AppArmor profile": with_mock_sysctl("apparmor_restrict_unprivileged_userns", 1) + lacking("mount"),
    "seccomp filter": lacking("namespaces"),
    "pivot_root": lacking("pivot_root"),
    "read-only": lacking("remount"),
}


@pytest.mark.not_core
@pytest.mark.parametrize("cause", CAUSES)
def test_the_cause_is_named(cause):
    done = subprocess.run([*CAUSES[cause], *lacking("linux-4.18"), WORKER, "--sandbox"], stdout=subprocess.PIPE,
                          text=True, check=False)
    assert done.returncode == 1 and done.stdout.startswith("none: ") and "Linux 5.13" in done.stdout
    assert [one for one in CAUSES if one in done.stdout] == [cause]


def test_one_owner_must_be_asked_for(tmp_path, capsys, monkeypatch):
    assert sandbox.worker_settings(WORKER, False) == {} and capsys.readouterr().err == ""
    confined = tmp_path / "worker"
    confined.write_text(f'#!/bin/sh\nexec {shlex.join([*lacking("namespaces,landlock"), WORKER])} "$@"\n')
    confined.chmod(0o755)
    allowed, refused = ({"MILLRACE_ONE_OWNER": "1"}, "without a sandbox"), ({}, "With --one-owner")
    for flag, variable, (settings, words) in (False, "", refused), (True, "0", allowed), (False, "1", allowed):
        monkeypatch.setenv("MILLRACE_ONE_OWNER", variable)
        assert sandbox.worker_settings(confined, flag) == settings
        warning = capsys.readouterr().err
        assert "seccomp filter" in warning and words in warning
