# SPDX-License-Identifier: Apache-2.0
"""An apt with lists and a cache of its own, to download the packages of another Debian suite than this machine's."""

import os
from pathlib import Path

from suite.download import call

MIRROR = "http://deb.debian.org/debian"
KEYS = "/usr/share/keyrings/debian-archive-keyring.gpg"

CONFIG = """\
Dir::State "{folder}/state";
Dir::State::status "{folder}/state/status";
Dir::Cache "{folder}/cache";
Dir::Etc::sourcelist "{folder}/list.sources";
Dir::Etc::sourceparts "/dev/null";
Acquire::Languages "none";
APT::Sandbox::User "";
"""


def update(folder: Path, suite: str, mirror: str = MIRROR) -> dict[str, str]:
    """Fetches the suite's lists into the folder. Returns the environment in which apt uses them. Raises Unavailable."""
    for name in "state/lists/partial", "cache/archives/partial":
        (folder / name).mkdir(parents=True, exist_ok=True)
    files = {"state/status": "",  # nothing counts as installed
             "list.sources": f"Types: deb\nURIs: {mirror}\nSuites: {suite}\nComponents: main\nSigned-By: {KEYS}\n",
             "apt.conf": CONFIG.format(folder=folder)}
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    env = {**os.environ, "APT_CONFIG": str(folder / "apt.conf"), "LC_ALL": "C"}
    call(["apt-get", "update", "-qq", "--error-on=any"], env)
    return env
