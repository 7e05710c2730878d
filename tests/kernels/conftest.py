# SPDX-License-Identifier: Apache-2.0
"""The fixtures of the part `kernels`. Its tests run one after the other, and share one fleet and one guest.

    fleet    a HeadFleet without workers
    guest    a GuestHost on which no daemon of Millrace runs. It has the newest kernel, or the test's parameter `kernel`
"""

import contextlib
import os
import platform
import shutil
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).parents[1] / "deploy"))

import guest_disk  # noqa: E402
from guest_host import GuestHost  # noqa: E402
from guest_kernels import NEWEST  # noqa: E402
from head_fleet import HeadFleet  # noqa: E402
from lab import open_lab  # noqa: E402
from network import PATH  # noqa: E402
from virtual_machine import QEMU  # noqa: E402


@pytest.fixture(scope="session")
def disk(tmp_path_factory):
    if os.geteuid() or platform.machine() != "x86_64" or not os.path.exists("/dev/net/tun"):
        pytest.skip("a guest needs root, x86-64 and /dev/net/tun")
    for program in QEMU, "mmdebstrap", "depmod", "mke2fs", "dpkg-shlibdeps":
        if not shutil.which(program, path=PATH):
            pytest.skip(f"{program} is not installed")
    folder = tmp_path_factory.mktemp("guest")
    made = guest_disk.make(guest_disk.pack(folder), folder)
    yield made
    made.unlink()


@pytest.fixture(scope="session")
def fleet(disk, tmp_path_factory):
    """It starts after the disk is made, which may skip the tests."""
    with open_lab(["head"], tmp_path_factory.mktemp("lab")) as lab:
        yield HeadFleet(lab.head)


@pytest.fixture(scope="session")
def shared_guest(fleet, disk):
    made = GuestHost(fleet, disk)
    yield made
    made.power_off()


@pytest.fixture
def kernel():
    return NEWEST


@pytest.fixture
def guest(shared_guest, fleet, kernel):
    shared_guest.begin_test(kernel)
    yield shared_guest
    fleet.reset()
    shared_guest.end_test()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.failed and (machine := (item.funcargs or {}).get("shared_guest")):
        with contextlib.suppress(OSError):  # it may not have booted
            report.sections.append(("console", machine.console.read_text(errors="replace")[-2000:]))
            report.sections.append(("journal", machine.logs()))
