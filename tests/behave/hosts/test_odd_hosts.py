# SPDX-License-Identifier: Apache-2.0
"""Three hosts that differ join a workstation's fleet. No work fails, although one is drained and one loses power."""

import pytest

import lab_study as study
from harness import eventually
from lab import open_lab
from suite import conda

pytestmark = [pytest.mark.part("systems"), pytest.mark.timeout(1800),
              pytest.mark.skipif(not conda.is_available(), reason="micromamba is not installed")]

RUNS, CALLS = 200, 1000
BROKEN_NUMPY = "raise ImportError('libopenblas.so.0: cannot open shared object file')"


@pytest.fixture(scope="module")
def newest_python():
    return conda.install("numpy", "cloudpickle")


@pytest.fixture
def lab(newest_python, tmp_path):
    with open_lab(["desk", "equal", "newer", "broken"], tmp_path, opt={"python": newest_python}) as opened:
        desk, equal, newer, broken = opened.machines
        for host in desk, equal, broken:
            study.install(host)
        study.install(newer, "/opt/python/bin/python3")
        next(broken.home.glob("venv/lib/*/site-packages")).joinpath("numpy.py").write_text(BROKEN_NUMPY)
        desk.sh("millrace up --share --detach --slots 1")
        yield opened


def join(desk, host):
    host.write("token", (desk.home / ".millrace/fleet/token").read_text())
    return host.start("millrace join --token @token --slots 2").wait_for("joined")


def start_work(desk, equal, newer):
    """Returns at half of the work, with the two Python clients and the number of a call that waits on `equal`."""
    for host in desk, equal, newer:
        study.hold(host, "call", range(100, CALLS))
        study.hold(host, "run", range(RUNS // 2, RUNS))
    first = study.start_calls(desk, range(CALLS // 2), "calls-1")
    call = min(study.wait_held(equal, "call"))
    study.hold(equal, "call", [call])  # the other slots become free for runs
    study.hold(desk, "call", ())
    study.start_sweep(desk, "squares", RUNS)
    study.wait_held(equal, "run")
    return [first, study.start_calls(desk, range(CALLS // 2, CALLS), "calls-2")], call


@pytest.mark.parametrize("drained, killed", [("newer", "equal"), ("equal", "newer")])
def test_hosts_that_differ__fail_no_run_and_no_call_while_one_is_drained_and_one_killed(lab, drained, killed):
    desk, equal, newer, broken = lab.machines
    hosts = {host.name: host for host in lab.machines}
    joins = {host.name: join(desk, host) for host in (equal, broken, newer)}
    assert [name for name, joined in joins.items() if "python3 has Python" in joined.output()] == ["newer"]
    clients, held_call = start_work(desk, equal, newer)
    held_runs = {name: study.wait_held(hosts[name], "run") for name in (drained, killed)}

    desk.sh(f"millrace drain {drained}")
    lab.cut(hosts[killed])  # so the servers see no connection close
    hosts[killed].power_off()
    assert joins[drained].is_alive()
    for host in lab.machines:
        study.release(host)

    assert joins[drained].exit_status() == 0
    ran_on = study.check_results(desk.sh("millrace results squares --wait", deadline=300), RUNS)
    assert [(client.exit_status(300), client.output()) for client in clients] == [(0, "")] * 2
    called_on = study.check_results(desk.sh("cat calls-1 calls-2"), CALLS)
    assert set(called_on) <= {"desk", "equal"}
    assert called_on[held_call] == ("equal" if drained == "equal" else "desk")
    runs = study.records_of_runs(desk, "squares")
    assert all(ran_on[number] == drained for number in held_runs[drained])
    assert all("worker-lost" in study.endings(runs[number]) for number in held_runs[killed])
    assert ran_on[RUNS // 2:].count(drained) <= 2, "the drained host took new runs"
    jobs = study.ask(desk, "ls --limit 5000")
    assert {(job["state"], job["errors"], job["attempt"] - job["losses"]) for job in jobs} == {("completed", 0, 1)}
    assert 1 <= sum(job["losses"] for job in jobs) <= 2, "only the killed host's two slots lose a job"
    eventually(lambda: set(study.workers(desk)) == {"desk", "broken"}, deadline=60)
    assert "libopenblas" in desk.sh("millrace workers")
