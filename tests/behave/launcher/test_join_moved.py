# SPDX-License-Identifier: Apache-2.0
"""A joined worker follows a fleet that gets another address, name or port, and keeps its running job."""

import psutil
import pytest

from descendants import descendants_called
from harness import eventually
from lab import open_lab

UP = "millrace up --share --workers 0 --detach"
LARGE_JOB = "head -c 1000000 /dev/urandom > in; millrace run -- cat < in | cmp - in"  # through the gateway's blobs


@pytest.mark.timeout(1800)
def test_a_worker_follows_its_fleet_and_keeps_its_job(tmp_path):
    with open_lab(["desk", "node"], tmp_path, homes={"node": "desk"}) as lab:
        desk, node = lab.machines

        def move_to(address, name):
            desk.run("sh", "-ec", f"ip address flush dev bridge; ip address add {address}/24 dev bridge")
            (node.root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{address} {name}\n")

        desk.sh(UP, deadline=400)
        joined = node.start("millrace join --slots 2").wait_for("joined https://192.0.2.1:8080")
        desk.sh("millrace sweep --name long --detach -- sh -c 'sleep 3000; echo {1}' ::: kept")
        [sleep] = eventually(lambda: descendants_called("sleep", psutil.Process(joined.pid)), 120)

        move_to("192.0.2.77", "desk")
        joined.wait_for("to desk:8080").wait_for("connected again")
        desk.sh(LARGE_JOB)

        desk.sh("millrace down")
        move_to("192.0.2.78", "unknown")
        desk.env["MILLRACE_URL"] = "https://127.0.0.1:8081"
        desk.sh(f"{UP} --port 8081", deadline=400)  # the gateway gets RabbitMQ's port, and that gets Redis's
        joined.wait_for("to 192.0.2.78:8081")
        desk.sh(LARGE_JOB)

        sleep.kill()
        assert desk.sh("millrace wait long >&2; millrace results long") == "kept\n"


@pytest.mark.timeout(1800)
def test_a_fleet_that_starts_before_its_network_is_reached_at_its_usual_address(tmp_path):
    with open_lab(["desk", "node"], tmp_path, homes={"node": "desk"}) as lab:
        desk, node = lab.machines
        (node.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        desk.sh(f"{UP} && millrace down", deadline=400)
        desk.run("ip", "address", "flush", "dev", "bridge")
        desk.sh(UP, deadline=400)
        desk.run("ip", "address", "add", f"{desk.address}/24", "dev", "bridge")
        node.start("millrace join").wait_for(f"joined https://{desk.address}")
