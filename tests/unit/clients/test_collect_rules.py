# SPDX-License-Identifier: Apache-2.0
"""Both clients decide alike about a collected file. Python's placing, with files and ledgers that are hard to get from
a fleet; test_collect_download.py has those of the C client."""
import hashlib
import itertools
import os
import re
import resource
import subprocess
import sys
from pathlib import Path

import pytest

from collecting import REFUSED_ENTRIES, tree
from harness import BUILD
from lacking import lacking
from python_client import millrace  # noqa: F401 (puts the package on the path)
from millrace._executor.ledger import Origin
from millrace._executor.placing import Folder
from millrace._executor.verdict import By, Contents, Facts, Sent, Verdict, origin_of, verdict_of
from millrace._pickles.records import Written
from millrace.packer.hidden import CACHES, ZARR_FILES

ROOT = Path(__file__).parents[3]


@pytest.fixture(scope="module")
def verdicts():
    rows = itertools.product(By, Contents, Sent, Origin, *[(False, True)] * 2)
    return {facts: verdict_of(facts) for facts in map(Facts._make, rows)}


def test_both_clients_decide_alike_for_all_inputs(verdicts):
    answers = iter(subprocess.check_output([f"{BUILD}/collect-probe"], input=b"".join(map(bytes, verdicts))))
    for facts, verdict in verdicts.items():
        origins = [origin_of(facts, verdict, is_extension) for is_extension in (False, True)]
        assert [*itertools.islice(answers, 3)] == [verdict, *origins], facts
    assert set(verdicts.values()) == set(Verdict)


def test_only_a_sent_file_or_one_of_the_same_command_line_is_replaced(verdicts):
    for facts, verdict in verdicts.items():
        if verdict.replaces:
            assert facts.is_writable and facts.writer != By.OTHER_RUN, facts
            assert facts.sent == Sent.LOCAL or facts.writer in (By.SAME_RUN, By.SAME_COMMAND), facts
        assert verdict != Verdict.KEEP or facts.contents != Contents.OTHER, facts


def test_both_clients_and_the_manual_list_the_same_names():
    lists = re.findall(r"\[\] = \{(.*?)\}", Path(ROOT, "common/job/collected.c").read_text(), re.DOTALL)
    assert [set(re.findall('"(.*?)"', one)) for one in lists] == [ZARR_FILES, CACHES]
    manual = Path(ROOT, "docs/reference/files.md").read_text()
    assert not [name for name in ZARR_FILES | CACHES if f"`{name}`" not in manual]


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "got").mkdir()
    return Folder(tmp_path / "got")


def place(folder, name, value, source="id", run=1, mode=""):
    """Bytes are the contents of a file, a text is the target of a link."""
    data, target = (b"", value) if isinstance(value, str) else (value, "")
    file = Written(name, 0, source, run, run, mode, None, hashlib.sha256(data).hexdigest(), len(data), target=target)
    return folder.place(file, [data])


@pytest.mark.parametrize("name", REFUSED_ENTRIES)
def test_a_hidden_entry_is_refused(folder, name):
    with pytest.raises(OSError, match="no name for"):
        place(folder, name, REFUSED_ENTRIES[name])
    assert not list(folder.path.iterdir())


@pytest.mark.parametrize("target", ["..", "../got/y", "{top}/y", "up/y", "later/.."])
def test_a_link_that_may_lead_out_is_left_out(folder, target):
    (folder.path / "up").symlink_to("..")
    assert "is not collected" in place(folder, "x", target.format(top=folder.path)).notice
    assert tree(folder.path) == {"up": "-> .."}


def test_an_existing_folder_is_entered_if_mkdir_refuses_it_as_on_nfs(folder):
    (folder.path / "d").mkdir()
    script = "import test_collect_rules as t; t.place(t.Folder(t.Path.cwd()), 'd/x', b'1')"
    subprocess.run([*lacking("mkdir"), sys.executable, "-c", script], cwd=folder.path, check=True,
                   env={**os.environ, "PYTHONPATH": os.pathsep.join([str(Path(__file__).parent), *sys.path])})
    assert tree(folder.path) == {"d/x": "1"}


def test_parts_that_later_calls_append_never_take_the_plain_name(folder):
    for source in "abc":
        assert not place(folder, "x", b"row", source=source, mode="a").conflict
    assert tree(folder.path) == dict.fromkeys(["x.run-1", "x.run-1-2", "x.run-1-3"], "row")


def test_a_ledger_that_cannot_be_written_is_no_longer_trusted(folder):
    place(folder, "x", b"1", source="earlier", mode="w")
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (10, limits[1]))
    try:
        for run in 1, 2:
            place(folder, "x", b"%d" % run, run=run, mode="w")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert tree(folder.path) == {"x": "1", "x.run-2": "2"}
