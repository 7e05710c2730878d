# SPDX-License-Identifier: Apache-2.0
"""The modes of the clients' files, and what other users have put into the folders that get them."""

import fcntl
import os

import pytest

from cli import JOB, LOCAL
from in_place import Shell, start_gateway
from python_client import millrace

OTHER_USER = 54321
MAP = "millrace map --set A=secret in out -- cat {in}"
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file to another user")


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("shared-folders"))
    fleet.start_worker()
    return fleet


@pytest.fixture
def sh(fleet, tmp_path):
    sh = Shell(fleet, tmp_path / "study")
    sh("mkdir -p in/sub out own; echo new > in/sub/a; echo mine > own/a")
    return sh


def plant(sh, name, target):
    link = sh.folder / name
    link.parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to(sh.folder / target)
    os.lchown(link, OTHER_USER, OTHER_USER)


def mode(path):
    return path.stat().st_mode & 0o7777


@pytest.mark.parametrize(("name", "words"), [("out/1", "sweep --out out -- echo ::: new"),
                                             ("out/x", "run --out out/x -- echo new")])
def test_a_draft_is_not_written_through_a_link_with_the_process_id(sh, name, words):
    sh(f"umask 027; ln -s ../own/a {name}.part-$$; exec millrace {words}")
    assert (sh.words("own/a"), sh.words(name), mode(sh.folder / name)) == (["mine"], ["new"], 0o640)


@needs_root
@pytest.mark.not_core(but=["result", "temporaries"])
@pytest.mark.parametrize(("name", "target", "line", "status"), [
    pytest.param("out/x", "own/a", "millrace run --out out/x -- echo new", LOCAL, id="result"),
    pytest.param("out/.millrace/tmp", "own", MAP, LOCAL, id="temporaries"),
    ("out/1", "own/a", "millrace sweep --out out -- seq ::: 100000", LOCAL),
    ("out/.millrace", "own", MAP, LOCAL),
    ("out/.millrace/lock", "own/a", MAP, LOCAL),
    ("out/sub", "own", MAP, JOB),
    ("log", "own/b", MAP.replace("map", "map --joblog log"), LOCAL),
    ("keys", "own/a", "millrace key new ann --append keys", LOCAL)])
def test_another_users_link_to_our_files_is_not_followed(sh, name, target, line, status):
    plant(sh, name, target)
    done = sh(line, status)
    assert "another user's link" in done.stdout + done.stderr
    assert (os.listdir(sh.folder / "own"), sh.words("own/a")) == (["a"], ["mine"])


@needs_root
def test_a_link_to_a_file_of_its_owner_is_followed(sh):
    plant(sh, "out/x", "own/a")
    os.chown(sh.folder / "own/a", OTHER_USER, OTHER_USER)
    sh("millrace run --out out/x -- echo new")
    assert sh.words("own/a") == ["new"]


@pytest.mark.parametrize(("umask", "state", "output"), [("022", 0o600, 0o644), ("002", 0o660, 0o664)])
def test_only_who_may_write_the_state_of_a_map_can_lock_and_read_it(sh, umask, state, output):
    files = [sh.folder / "out" / name for name in (".millrace/lock", ".millrace/journal", "sub/a")]
    sh(f"umask {umask}; {MAP}")
    assert [mode(file) for file in files] == [state, state, output]
    for file in files:
        file.chmod(output)
    sh(MAP.replace("map", "map --resume"))
    assert [mode(file) for file in files] == [state, state, output]


def test_pruning_does_not_empty_a_folder_through_a_link(sh):
    sh("mkdir root; touch -d '60 days ago' own/voucher; ln -s ../own root/00000000-0000-7000-8000-000000000000\n"
       "MILLRACE_IN_PLACE_DIR=$PWD/root millrace prune")
    assert sh.words("own/a") == ["mine"]


@pytest.mark.not_core
def test_a_reader_that_locks_the_key_file_is_reported(sh):
    sh("touch keys")
    with open(sh.folder / "keys", "rb") as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        assert "keys stays locked" in sh("millrace key new ann --append keys", LOCAL).stderr


def test_caches_are_private_under_any_umask(sh):
    sh.env["PYTHONPATH"] = os.path.dirname(millrace.__path__[0])
    sh("umask 0; export XDG_CACHE_HOME=$PWD/new/cache XDG_STATE_HOME=$PWD/new/state\n"
       "python3 -c 'from millrace import packer; from millrace._executor import ledger; ledger.Ledger()\n"
       "packer.write_cache(packer.cache_folder(\"data\") + \"/id\", \"text\")'\n"
       "head -c 3000000 /dev/urandom > large; millrace run --with large -- true")
    made = list((sh.folder / "new").rglob("*"))
    assert {"data", "programs", "collected-1"} <= {path.name for path in made}
    assert {mode(path) for path in made} == {0o600, 0o700}


def test_python_keeps_a_private_file_private(sh):
    (path := sh.folder / "own/a").chmod(0o600)
    with millrace.Client(sh.fleet.gateways[0].url, key="one") as client:
        client.fetch("/stats", path)
    assert (mode(path), path.read_text()[0]) == (0o600, "{")
