# SPDX-License-Identifier: Apache-2.0
"""A Kubernetes cluster of one node that runs real pods: the control plane, a kubelet, kube-proxy and containerd.

All of it shares a new network namespace with the test, which so reaches the addresses of Services and pods. There is
no route out. The node also has its own mounts, processes and cgroups (boot.sh), and ends with this interpreter.
"""

import contextlib
import json
import os
import subprocess
from pathlib import Path

import pytest

import api_server
import cgroups
import network
from addons import DOMAIN, Addons
from fleet.process import Process, Program
from harness import eventually
from node_images import CACHE, PAUSE, stand_in, temporary_folder

ADDRESS = "192.0.2.1"
POD_RANGE = "10.244.0.0/16"
# The parent `unshare` stays outside the cgroups: in v2, the node's root must have no process.
BOOT = ["unshare", "--mount", "--pid", "--uts", "--ipc", "--mount-proc", "--kill-child=KILL", "sh", "-ec",
        'for cgroup in $CGROUPS; do echo 0 >"$cgroup/cgroup.procs"; done; exec unshare --cgroup "$0" "$1"',
        str(Path(__file__).with_name("boot.sh"))]
CONTAINERD = """\
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{folder}/cni"}}
"""
# Routed: on a bridge, Services would need the kernel module br_netfilter.
CNI = {"cniVersion": "0.4.0", "name": "pods", "plugins": [
    {"type": "ptp", "ipam": {"type": "host-local", "subnet": POD_RANGE, "routes": [{"dst": "0.0.0.0/0"}]}}]}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "address": ADDRESS,
    "authorization": {"mode": "AlwaysAllow"}, "clusterDNS": [ADDRESS], "clusterDomain": DOMAIN, "resolvConf": "",
    "cgroupDriver": "cgroupfs", "failCgroupV1": False, "failSwapOn": False, "protectKernelDefaults": True,
    "oomScoreAdj": 0, "volumePluginDir": "/var/lib/kubelet/volume-plugins",
    # The host's disk may be nearly full, and a deleted image could not be pulled again.
    "imageGCHighThresholdPercent": 100, "evictionHard": {"nodefs.available": "100Mi"},
}


def container_runtime():
    """The folders with Debian's containerd and runc. Installed, they would start a daemon and replace Docker's."""
    home = CACHE / "runtime"
    if not home.exists():
        with temporary_folder() as folder:
            subprocess.run(["apt-get", "-qq", "download", "containerd", "runc"], cwd=folder, check=True)
            for package in Path(folder).glob("*.deb"):
                subprocess.run(["dpkg", "--extract", package, "files"], cwd=folder, check=True)
            Path(folder, "files").rename(home)
    return [str(home / "usr/bin"), str(home / "usr/sbin")]


def add_routes(machine):
    """Packets for a pod or Service that does not exist go to a bridge without ports."""
    machine.run("ip", "link", "add", "node", "up", "type", "bridge")
    machine.run("ip", "address", "add", f"{ADDRESS}/24", "dev", "node")
    for addresses in api_server.SERVICE_RANGE, POD_RANGE:
        machine.run("ip", "route", "add", addresses, "dev", "node")


def start_controllers(server):
    common = (f"--kubeconfig={server.env['KUBECONFIG']}", "--leader-elect=false", "--secure-port=0")
    server.start("kube-scheduler", *common)
    server.start("kube-controller-manager", *common, f"--root-ca-file={server.certificate}",
                 f"--flex-volume-plugin-dir={server.folder / 'volume-plugins'}", "--pvclaimbinder-sync-period=2s",
                 "--node-monitor-grace-period=1h")  # on a busy machine, a late heartbeat would make all pods unready


class Node:
    """`server` is its cluster's ApiServer. Its programs write to node.log in that server's folder."""

    def __init__(self, server, folder, runtime, own_cgroups):
        self.server, self._log = server, server.folder / "node.log"
        (folder / "cni").mkdir()
        (folder / "cni" / "pods.conflist").write_text(json.dumps(CNI))
        (folder / "containerd.toml").write_text(CONTAINERD.format(pause=PAUSE, folder=folder))
        authentication = {"x509": {"clientCAFile": str(server.certificate)}}
        (folder / "kubelet.json").write_text(json.dumps(KUBELET | {"authentication": authentication}))
        self._env = server.env | {"PATH": os.pathsep.join([*runtime, server.env["PATH"]]), "NODE_ADDRESS": ADDRESS,
                                  "CGROUPS": " ".join(map(str, own_cgroups))}
        self._process = Process(Program("node", [*BOOT, str(folder)], self._env, str(self._log)))

    def is_ready(self):
        if not self._process.is_alive():
            pytest.fail(f"the node has ended: {self._log.read_text()[-3000:]}")
        return " Ready " in self.server.kubectl("get", "nodes").stdout

    def load(self, archive):
        self.server.run("nsenter", f"--target={self._process.pid}", "--mount", "ctr", "--namespace=k8s.io", "images",
                        "import", archive, env=self._env)

    def close(self):
        self._process.kill()


@contextlib.contextmanager
def running(folder, archives):
    """Yields a ready Node that has the images in these archives. Meanwhile this thread is in its network namespace."""
    with contextlib.ExitStack() as stack:
        # In a container /tmp is an overlay, which cannot hold containerd's overlays.
        disk = Path(stack.enter_context(temporary_folder()))
        own_cgroups = stack.enter_context(cgroups.created())
        runtime, archives = container_runtime(), [stand_in(PAUSE, "pause"), *archives]  # while there is a route out
        machine = network.Machine("network", ADDRESS, folder)
        stack.callback(machine.holder.kill)
        add_routes(machine)
        stack.enter_context(network.inside(machine))
        server = stack.enter_context(api_server.running(folder, ADDRESS))
        start_controllers(server)
        stack.enter_context(contextlib.closing(Addons(server, disk / "volumes")))
        node = stack.enter_context(contextlib.closing(Node(server, disk, runtime, own_cgroups)))
        eventually(node.is_ready, deadline=120, every=1, what="the node is ready")
        for archive in dict.fromkeys(archives):
            node.load(archive)
        yield node
