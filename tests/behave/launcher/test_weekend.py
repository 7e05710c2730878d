# SPDX-License-Identifier: Apache-2.0
"""Work that was left on `up` on Friday is there on Monday, although the fleet was down in between."""

import datetime
import json
import pathlib
import shutil
import subprocess
import sys

import pytest
from cli import environment
from harness import BUILD, IS_SANITIZED, REPOSITORY, patience
from local import FLEET, Local

MAP = "python3 -c 'import millrace; pool = millrace.Executor(); {}'"


class Desk:
    """One user's folder and fleet."""

    def __init__(self, folder):
        self.folder, self.fleet = folder, None
        self.env = {"XDG_STATE_HOME": f"{folder}/state", "XDG_CONFIG_HOME": f"{folder}/config", "TZ": "UTC"}
        (folder / "work").mkdir()

    def up(self, command=None, **settings):
        self.fleet = Local(self.folder / "data", "--in-place", "--workers", "1", "--slots", "2", **self.env, **settings)
        self.fleet.command = command or self.fleet.command
        self.fleet.up()

    def __call__(self, line):
        env = environment(MILLRACE_URL=self.fleet.url, PATH=f"{BUILD}:/usr/bin:/bin",
                          PYTHONPATH=f"{REPOSITORY}/clients/python", **self.env)
        done = subprocess.run(["bash", "-ec", line], cwd=self.folder / "work", env=env, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=120 * patience(), check=False)
        assert done.returncode == 0, (line, done.stdout, done.stderr)
        return done.stdout + done.stderr

    def date_after_end(self, group, days):
        end = datetime.datetime.fromisoformat(json.loads(self(f"millrace status --json {group}"))["finished"])
        return f"{end + datetime.timedelta(days):%Y-%m-%d %H:%M} UTC"

    def upload(self, size):
        return self.fleet.call("PUT", "/blobs", data=bytes(size)).status_code


@pytest.fixture
def desk(tmp_path):
    desk = Desk(tmp_path)
    yield desk
    desk.fleet.end()


@pytest.fixture
def friday(tmp_path):
    """The launcher's command for three days ago. Redis does not inherit LD_PRELOAD, so it gets a wrapper."""
    clock, wrapper = tmp_path / "early.so", tmp_path / "redis-server"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", clock, pathlib.Path(__file__).with_name("early_clock.c")],
                   check=True)
    # jemalloc's thread would spin: by the kernel's clock, each of its deadlines has passed.
    wrapper.write_text(f'#!/bin/sh\nLD_PRELOAD={clock} exec {shutil.which("redis-server")} "$@" '
                       '--jemalloc-bg-thread no\n')
    wrapper.chmod(0o755)
    return ["env", f"LD_PRELOAD={clock}", f"PYTHONPATH={REPOSITORY}/launcher", sys.executable, "-c",
            f"import runpy, fleet.servers; fleet.servers.FIRST.append('{tmp_path}'); "
            f"runpy.run_path('{FLEET}', run_name='__main__')"]


@pytest.mark.skipif(IS_SANITIZED, reason="a sanitizer must be the first library")
def test_fridays_work_is_there_on_monday_until_its_space_is_needed(desk, friday, tmp_path):
    desk.up(friday)
    assert "if space runs short" in desk("millrace sweep --name big --detach -- head -c {1} /dev/zero ::: 3000000")
    desk("""millrace wait big
        head -c 3000000 /dev/urandom > table; echo 'test $MENDED && echo mended' > fit.sh
        millrace sweep --name heavy --with table -- false ::: 1 || true
        millrace sweep --name bad --with fit.sh -- sh fit.sh ::: 1 || true
        WORD=private millrace sweep --name here --in-place -- sh -c 'test -e ready && echo $WORD {1}' ::: 1 || true""")
    desk(MAP.format('list(pool.map(abs, [-1, -2], name="calls"))'))
    job = desk("millrace submit -- sh -c 'echo logged >&2; echo single' 2>/dev/null").strip()
    desk(f"millrace wait {job}")
    assert desk.date_after_end("big", 2) < f"{datetime.datetime.now(datetime.UTC):%Y-%m-%d %H:%M}", "Redis' clock"
    desk.fleet.stop()
    desk("find ../data/blobs ../state -type f -exec touch -d '3 days ago' {} +")

    used = sum(path.stat().st_size for path in tmp_path.glob("data/blobs/*/*"))
    desk.up(MILLRACE_BLOB_QUOTA=str(used + 2_000_000), MILLRACE_RETENTION_SECONDS="1d")
    assert (f"kept until {desk.date_after_end('big', 30)}; if space runs short, they may go after "
            f"{desk.date_after_end('big', 1)}.") in desk("millrace status big")
    assert desk("millrace results big 2>/dev/null | wc -c") == "3000000\n"
    assert desk(f"millrace result {job} 2>/dev/null") == "single\n" and "logged\n" in desk(f"millrace logs {job}")
    assert "kept until" in desk(f"millrace status {job}") and job in desk("millrace ls --json")
    assert "[1, 2]" in desk(MAP.format('print(list(pool.attach("calls")))'))
    assert "mended" in desk("millrace retry bad --set MENDED=1; millrace results bad --wait")
    assert "private 1" in desk("touch ready; millrace prune; millrace retry here; millrace results here --wait")

    assert desk.upload(2 * used) == 507, "it can never fit, and so deletes nothing"
    assert desk.upload(3_000_000) == 201
    assert "has deleted 1 of" in desk("millrace status big") and "has deleted" not in desk("millrace status heavy")
    assert desk.upload(3_000_000) == 201
    assert "has deleted 1 of" in desk("millrace status heavy")

    desk("millrace sweep --name new -- true ::: 1")  # the operator has now set a time
    assert f"kept until {desk.date_after_end('new', 1)}.\n" in desk("millrace status new")
