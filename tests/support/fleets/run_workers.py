# SPDX-License-Identifier: Apache-2.0
"""Fixtures for tests of a host's caches. The test file provides `no_workers`, a fleet that has only a gateway."""

import subprocess

import pytest


@pytest.fixture
def start_worker(no_workers):
    workers = []

    def start(*arguments, **settings):
        workers.append(no_workers.start_worker(*arguments, **{"MILLRACE_KINDS": "run", "MILLRACE_SLOTS": 2} | settings))
        return workers[-1]
    yield start
    for worker in workers:
        worker.stop()


@pytest.fixture
def small_disk(tmp_path):
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", tmp_path], check=False, text=True,
                             capture_output=True)
    if mounted.returncode:
        pytest.skip(f"no tmpfs can be mounted here: {mounted.stderr.strip()}")
    yield tmp_path
    subprocess.run(["umount", "--lazy", tmp_path], check=True)
