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

from collecting import LEDGER_WRITERS, REFUSED_ENTRIES, tree, write_ledger
from harness import BUILD
from lacking import lacking
from python_client import millrace  # noqa: F401 (puts the package on the path)
from millrace._executor.ledger import Origin
from millrace._executor.placing import Folder
from millrace._executor.verdict import By, Contents, Facts, Sent, Verdict, origin_of, verdict_of
from millrace._pickles.records import Written
from millrace.packer.hidden import CACHES, ZARR_FILES

ROOT = Path(__file__).parents[3]
OPENED = "", "w", "a"


@pytest.fixture(scope="module")
def verdicts():
    rows = itertools.product(By, Contents, Sent, OPENED, Origin, *[(False, True)] * 5)
    return {facts: verdict_of(facts) for facts in map(Facts._make, rows)}


def test_both_clients_decide_alike_for_all_inputs(verdicts):
    asked = b"".join(bytes(facts._replace(opened=OPENED.index(facts.opened))) for facts in verdicts)
    answers = iter(subprocess.check_output([f"{BUILD}/collect-probe"], input=asked))
    for facts, verdict in verdicts.items():
        assert [*itertools.islice(answers, 3)] == [verdict, origin_of(facts, False), origin_of(facts, True)], facts
    assert set(verdicts.values()) == set(Verdict)


def test_no_input_loses_the_rows_of_another_writer_silently(verdicts):
    for facts, verdict in verdicts.items():
        assert facts.is_writable or not verdict.replaces, facts
        if facts.sent == Sent.LOCAL or facts.writer in (By.SAME_RUN, By.SAME_PROCESS):
            continue
        if verdict.replaces:
            assert facts.writer not in (By.USER, By.OTHER_RUN) and facts.opened != "a", facts
        if verdict == Verdict.REPLACE:
            assert (facts.opened, facts.sent) == ("w", Sent.NONE), facts
        if verdict == Verdict.KEEP and facts.contents != Contents.BOTH_EMPTY:
            assert facts.contents == Contents.EQUAL and not facts.has_appends, facts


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
    assert "is not collected" in place(folder, "x", target.format(top=folder.path)).loss
    assert tree(folder.path) == {"up": "-> .."}


def test_an_existing_folder_is_entered_if_mkdir_refuses_it_as_on_nfs(folder):
    (folder.path / "d").mkdir()
    script = "import test_collect_rules as t; t.place(t.Folder(t.Path.cwd()), 'd/x', b'1')"
    subprocess.run([*lacking("mkdir"), sys.executable, "-c", script], cwd=folder.path, check=True,
                   env={**os.environ, "PYTHONPATH": os.pathsep.join([str(Path(__file__).parent), *sys.path])})
    assert tree(folder.path) == {"d/x": "1"}


@pytest.mark.parametrize("name", LEDGER_WRITERS)
def test_an_entry_of_release_0_4_0_says_whether_calls_appended(folder, tmp_path, name):
    writer, files = LEDGER_WRITERS[name]
    write_ledger(tmp_path, folder.path / "x", writer)
    place(folder, "x", b"new")
    assert tree(folder.path) == files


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
