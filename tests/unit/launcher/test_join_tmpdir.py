# SPDX-License-Identifier: Apache-2.0
"""Where `join` puts its folder if /tmp is in memory."""

import tempfile

import pytest

from fleet import machine
from fleet.joining import private_folder
from harness import BUILD

TMPFS, DISK = "/dev/shm", str(BUILD)


@pytest.mark.parametrize(("usual", "is_set", "other", "chosen"), [
    (TMPFS, False, DISK, DISK), (TMPFS, True, DISK, TMPFS), (TMPFS, False, TMPFS, TMPFS),
    (TMPFS, False, "/missing", TMPFS), (DISK, False, TMPFS, DISK)], ids=["moved", "set", "both", "missing", "disk"])
def test_it_prefers_a_disk_or_warns(monkeypatch, usual, is_set, other, chosen):
    for name in "TMPDIR", "TEMP", "TMP":
        monkeypatch.setenv(name, usual if is_set else "")
    monkeypatch.setattr(tempfile, "tempdir", usual)
    monkeypatch.setattr(private_folder, "ON_DISK", other)
    monkeypatch.setattr(machine, "memory", lambda: 1 << 20)
    warnings = []
    private_folder.avoid_memory(warnings.append)
    assert (tempfile.gettempdir(), len(warnings)) == (chosen, chosen == TMPFS)
