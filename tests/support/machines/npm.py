# SPDX-License-Identifier: Apache-2.0
"""Installs pinned packages from the npm registry: the web page's checkers, and the generators of clients.

Only tests use them. Without npm or a reachable registry, those tests are skipped and the reason is reported."""

import os
import shutil
import subprocess

import pytest

from harness import REPOSITORY

HERE = os.path.join(REPOSITORY, "tests", "page")
PAGE = os.path.join(REPOSITORY, "api", "page")
NETWORK_ERRORS = ("ENOTFOUND", "ECONNREFUSED", "ETIMEDOUT", "EAI_AGAIN", "ECONNRESET", "ENETUNREACH")


def install(folder):
    """Copies tests/page and the web page into the folder, and installs node_modules there."""
    shutil.copytree(PAGE, os.path.join(folder, "page"))
    return install_project(HERE, folder)


def install_project(source, folder):
    """Copies a folder with a package-lock.json, and installs node_modules in the copy."""
    if not shutil.which("npm"):
        pytest.skip("npm is not installed")
    shutil.copytree(source, folder, dirs_exist_ok=True)
    done = subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=folder, check=False,
                          capture_output=True, text=True)
    if done.returncode and any(word in done.stderr for word in NETWORK_ERRORS):
        pytest.skip(f"no npm registry answers: {done.stderr.strip().splitlines()[0]}")
    assert done.returncode == 0, done.stderr
    return folder
