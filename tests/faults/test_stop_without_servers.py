# SPDX-License-Identifier: Apache-2.0
"""A worker gets SIGTERM while its servers disappear, as in an uninstall."""

import contextlib
import json
import signal
import urllib.parse

import psutil
import pytest

from harness import eventually
from proxy import Proxy

GIVE_UP_SECONDS = 60


def await_program(worker):
    """Returns the shell of the worker's job, once that has set its trap."""
    def find():
        with contextlib.suppress(psutil.NoSuchProcess):
            below = psutil.Process(worker.pid).children(recursive=True)
            return [one.parent() for one in below if one.name() == "sleep"]
        return []
    return eventually(find, deadline=60, every=0.2)[0]


def end_program(worker):
    shell = await_program(worker)
    shell.send_signal(signal.SIGUSR1)
    shell.wait(30)


@pytest.mark.timeout(GIVE_UP_SECONDS + 180)
def test_a_stopping_worker_gives_up_only_results_that_will_be_computed_again(servers, make_fleet, tmp_path):
    """One test for all cases, because each has to wait out the same minute."""
    commands = tmp_path / "commands.json"
    script = 'trap "exit 0" USR1; echo done; while sleep 1; do :; done'
    commands.write_text(json.dumps({"hold": {"argv": ["/bin/sh", "-c", script]}}))
    fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=commands, MILLRACE_GRACE_SECONDS=1800)
    fleet.start_gateway()
    with contextlib.ExitStack() as stack:
        store, broker = proxies = [stack.enter_context(contextlib.closing(Proxy(urllib.parse.urlsplit(url).port)))
                                   for url in (servers.redis_url, servers.amqp_url)]

        def start(params=None, **env):
            worker = fleet.start_worker(MILLRACE_REDIS_URL=store.url(servers.redis_url), MILLRACE_SLOTS=1,
                                        MILLRACE_AMQP_URL=broker.url(servers.amqp_url), MILLRACE_KINDS="command", **env)
            job = fleet.submit("command", b"x", command="hold", **params or {})
            await_program(worker)
            worker.sigterm()
            eventually(lambda: worker.events("worker-stops"))
            return worker, job

        computing, last_loss = start(), start(MILLRACE_LOSSES_MAX=0)
        with_deadline, (leaving, dropped) = start({"deadline": 3600}), start()
        for proxy in proxies:
            proxy.refusing = True
            proxy.cut()
        for worker in last_loss[0], with_deadline[0], leaving:
            end_program(worker)

        leaving.wait(GIVE_UP_SECONDS + 60)
        assert leaving.returncode == 0 and leaving.events("worker-gives-up")
        store.refusing = broker.refusing = False
        end_program(computing[0])
        for worker, job in computing, last_loss, with_deadline:
            record = fleet.wait_end(job)
            assert (record["state"], record["attempt"]) == ("completed", 1) and not worker.events("worker-gives-up")

    end_program(fleet.start_worker())
    record = fleet.wait_end(dropped)
    assert (record["state"], record["attempt"]) == ("completed", 2) and fleet.result(dropped).text == "done\n"
