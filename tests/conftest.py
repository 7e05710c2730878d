# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the system tests, and the logs of a test that failed.

    servers          shared by the tests of a process, empty at the start of each;
                     the queues of an earlier test may still be declared
    bare_servers     the same without any queue
    private_servers  for a test that breaks servers and wants nobody to notice
    fleet            a Fleet on `servers`, with nothing running yet
    make_fleet       makes a Fleet on other servers, or with other settings
    standing_servers, make_standing_fleet
                     the same for tests that share one fleet, which saves the
                     start of its programs and the making of its queues
    renewed_fleet    such a one with a gateway, as new: without jobs and blobs
    working_fleet    the same with a worker
    start_fleet      makes one more beside it, with a gateway: for other settings,
                     and for programs that a test stops
    small_disk       a folder that is full soon
    slow_folder      a folder whose calls can be delayed or hung, and are recorded (slow_folder.py)
    s3               an S3 server (s3.py): the test runs once on Garage and once on SeaweedFS
    garage           Garage alone
"""

import os
import signal
import sys

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "support"))

from harness import Fleet, Gateway, Servers, Worker  # noqa: E402 - first: it puts the other modules on the path
from cluster import start_cluster, stop_cluster  # noqa: E402
from slow_folder import CAN_MOUNT, SlowFolder  # noqa: E402
from tmpfs import tmpfs  # noqa: E402
import cpu_times  # noqa: E402
import selection  # noqa: E402
import watchdog  # noqa: E402

LOG_LINES = 60  # of each process, the last ones

# A shell that starts the tests in the background has them ignore Ctrl-C, and nohup a hangup, and so would every program
# that they start.
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGHUP, signal.SIG_DFL)


def pytest_addoption(pluginmanager):
    for plugin in cpu_times, selection, watchdog:
        pluginmanager.register(plugin)


@pytest.fixture(scope="session")
def _shared_servers():
    servers = Servers()
    yield servers
    servers.close()


@pytest.fixture
def servers(_shared_servers):
    _shared_servers.reset()
    return _shared_servers


@pytest.fixture
def bare_servers(_shared_servers):
    _shared_servers.clear()
    return _shared_servers


@pytest.fixture
def private_servers():
    servers = Servers()
    yield servers
    servers.close()


@pytest.fixture
def broker_nodes(servers, tmp_path):
    """A RabbitMQ cluster of three."""
    nodes = start_cluster(servers.rabbitmq.program, [str(tmp_path)] * 3)
    yield nodes
    stop_cluster(nodes)


class Fleets:
    """Makes fleets, each with a folder of its own below this one, and ends them."""

    def __init__(self, folder):
        self._folder = folder
        self.made = []

    def __call__(self, servers, **env):
        folder = self._folder / f"fleet-{len(self.made) + 1}"
        folder.mkdir()
        self.made.append(Fleet(servers, folder, **env))
        return self.made[-1]

    def stop(self):
        for fleet in self.made:
            fleet.stop()


@pytest.fixture
def make_fleet(tmp_path, request):
    fleets = Fleets(tmp_path)
    request.node.fleets = fleets.made
    yield fleets
    fleets.stop()


@pytest.fixture(scope="module")
def standing_servers(_shared_servers):
    """For tests that leave each other in peace: emptied once for the file. None of its tests may take `servers`."""
    _shared_servers.reset()
    return _shared_servers


@pytest.fixture(scope="module")
def make_standing_fleet(tmp_path_factory):
    """Fleets that serve all tests of the file."""
    fleets = Fleets(tmp_path_factory.mktemp("standing"))
    yield fleets
    fleets.stop()


@pytest.fixture(scope="module")
def standing_fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    return fleet


@pytest.fixture
def renewed_fleet(standing_fleet):
    """What a test starts in it ends with the test."""
    standing = standing_fleet.gateways + standing_fleet.workers
    yield standing_fleet.renew()
    for group, stop in (standing_fleet.workers, Worker.stop_without_grace), (standing_fleet.gateways, Gateway.stop):
        for running in group:
            if running not in standing:
                stop(running)
        group[:] = [running for running in group if running in standing]


@pytest.fixture
def working_fleet(renewed_fleet):
    renewed_fleet.start_worker()
    return renewed_fleet


@pytest.fixture
def start_fleet(standing_servers, make_fleet):
    def start(**env):
        fleet = make_fleet(standing_servers, **env)
        fleet.start_gateway()
        return fleet.renew()
    return start


@pytest.fixture
def fleet(make_fleet, servers):
    return make_fleet(servers)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """A failure shows what its gateways and workers said, and what the broker complained of."""
    outcome = yield
    report = outcome.get_result()
    if report.failed:
        fleets = [*getattr(item, "fleets", ()), *getattr(item.funcargs.get("make_standing_fleet"), "made", ())]
        for fleet in fleets:
            for name, status, log in fleet.logs():
                report.sections.append((f"{name} ({status})", "\n".join(log.splitlines()[-LOG_LINES:])))
        for servers in {fleet.servers for fleet in fleets}:
            complaints = [line for line in servers.rabbitmq.log().splitlines() if "[info]" not in line and "[notice]" not in line]
            report.sections.append(("broker", "\n".join(complaints[-LOG_LINES:])))


@pytest.fixture
def small_disk(tmp_path):
    """A folder of 4 MB."""
    with tmpfs(tmp_path / "disk", 4) as folder:
        yield str(folder)


@pytest.fixture
def slow_folder(tmp_path):
    if not CAN_MOUNT:
        pytest.skip("needs root and FUSE")
    with SlowFolder(tmp_path / "backing", tmp_path / "slow") as folder:
        yield folder


def _s3_server(name):
    import s3  # botocore is slow to import, and most test processes do not need it
    kind = getattr(s3, name)
    if reason := kind.why_not_here():
        pytest.skip(reason)
    server = kind()
    yield server
    server.close()


@pytest.fixture(scope="session")
def _shared_garage():
    yield from _s3_server("Garage")


@pytest.fixture(scope="module")
def _shared_seaweedfs():
    """Ends with the file: its master can get into a busy loop, which would take a core from all later tests."""
    yield from _s3_server("SeaweedFS")


@pytest.fixture
def garage(_shared_garage):
    return _shared_garage.reset()


@pytest.fixture(params=["garage", "seaweedfs"])
def s3(request):
    return request.getfixturevalue(f"_shared_{request.param}").reset()
