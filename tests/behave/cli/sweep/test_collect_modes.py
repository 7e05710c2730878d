# SPDX-License-Identifier: Apache-2.0
"""Only the program makes a collected file private; the worker's umask and folders do not. The cases that both clients
share are in tests/support/clients/collecting.py."""

import pytest

from cli import Client
from run_jobs import start_gateway

pytestmark = pytest.mark.not_core

COPIES = "echo 1 >> sent; echo 1 >> secret; cp -r folder copy; cp {in} input; cp -r $MILLRACE_STATE state; touch new"
PAUSES = """[ ! -e $MILLRACE_STATE/key ] || exec cp $MILLRACE_STATE/key .
mkdir open; mkdir -m 700 closed; touch open/a closed/a b $MILLRACE_STATE/key
chmod 600 b $MILLRACE_STATE/key; exit 85"""


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("modes"))
    fleet.start_worker(MILLRACE_KINDS="run", within=["sh", "-c", 'umask 077; exec "$@"', "sh"])
    return fleet


def collect(fleet, folder, script, *options):
    """Returns the modes that a client with the umask 002 gives."""
    client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="one", XDG_STATE_HOME=folder / "ledger")
    client.run("run", "--env", "sh", *options, "--collect", "out", "--", "sh", "-c", script, input="", cwd=folder,
               umask=0o002)
    return {str(path.relative_to(folder / "out")): path.stat().st_mode & 0o777 for path in folder.glob("out/**/*")}


def test_copies_of_what_the_worker_has_made__follow_the_clients_umask(fleet, tmp_path):
    (tmp_path / "folder").mkdir()
    for name, mode in ("sent", 0o644), ("folder/a", 0o755), ("secret", 0o600):
        (tmp_path / name).touch()
        (tmp_path / name).chmod(mode)
    assert collect(fleet, tmp_path, COPIES, "--with", ".") == {
        "sent": 0o664, "secret": 0o600, "copy": 0o775, "copy/a": 0o775, "input": 0o664, "state": 0o775, "new": 0o664}


def test_checkpoint__makes_nothing_private_or_public(fleet, tmp_path):
    assert collect(fleet, tmp_path, PAUSES) == {
        "open": 0o775, "open/a": 0o664, "closed": 0o700, "closed/a": 0o664, "b": 0o600, "key": 0o600}


@pytest.mark.parametrize(("chmod", "mode"), [("600", 0o600), ("640", 0o660), ("644", 0o664)])
def test_private_out__stays_private_in_each_verb(fleet, tmp_path, chmod, mode):
    client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="one", XDG_STATE_HOME=tmp_path / "ledger")
    (tmp_path / "in").mkdir()
    for name in "in/a", "old":
        (tmp_path / name).write_text("1")
        (tmp_path / name).chmod(0o664)
    words = "--env", "sh", "--", "sh", "-c", f"echo 2 > {{out}}; chmod {chmod} {{out}}"
    for verb in (["run", "-o", "new"], ["run", "-o", "old"], ["run", "-o", "beside", "--collect", "."],
                 ["sweep", "--out", "swept", "--array", "1-1"], ["map", "in", "mapped"]):
        client.run(*verb, *words, *["{index}"] * ("sweep" in verb), input="", cwd=tmp_path, umask=0o002)
    paths = [tmp_path / name for name in ("new", "old", "beside", "swept/1")] + list(tmp_path.glob("mapped/a*"))
    assert [path.stat().st_mode & 0o777 for path in paths] == [mode] * 5
