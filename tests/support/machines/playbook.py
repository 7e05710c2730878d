# SPDX-License-Identifier: Apache-2.0
"""Three hosts on one network, and the playbook run from this machine. `head` has RabbitMQ and the programs."""

import json
import os
import re
import shlex
import subprocess
import types

import requests

import host
import network
from harness import BUILD, REPOSITORY, eventually

ADDRESSES = {"head": "192.0.2.1", "left": "192.0.2.2", "right": "192.0.2.3"}
REDIS_TLS = ("--tls", "--cacert", "/etc/ssl/millrace-authority.pem")


def stage(folder):
    """Installs the programs where the playbook expects them with build_here=false."""
    subprocess.run(["cmake", "--install", BUILD, "--prefix", "/usr/local"], stdout=subprocess.DEVNULL,
                   env={**os.environ, "DESTDIR": str(folder)}, check=True)


class Site:
    def __init__(self, folder):
        self.folder, self.hosts, self.scheme = folder, {}, "https"
        stage(folder / "staging")

    def boot(self, name):
        """Creates the host, or replaces it with a newly installed one. The first must be head, which has the bridge."""
        if name in self.hosts:
            self.hosts.pop(name).close()
            (self.folder / name / "host").rmdir()
        disabled = () if name == "head" else ("rabbitmq-server", "epmd")
        made = self.hosts[name] = host.Host(name, ADDRESSES[name], str(self.folder / name), [], disabled=disabled)
        if name != "head":
            self.hosts["head"].connect(made)
        ssh = self.folder / name / "ssh"  # Ansible passes the remote command as the last argument
        ssh.write_text(f'#!/bin/sh\nshift $(($# - 1))\nexec {shlex.join(made.command("sh", "-c"))} "$1"\n')
        ssh.chmod(0o755)

    def try_play(self, *options, nodes=tuple(ADDRESSES), workers=("head",), tree=REPOSITORY):
        """Returns the ended process. nodes: the group millrace_redis. tree: the sources with the playbook."""
        groups = {"servers": ["head"], "gateways": ["head"], "workers": workers, "millrace_redis": nodes}
        hosts = {name: {"address": address, "ansible_ssh_executable": f"{self.folder}/{name}/ssh"}
                 for name, address in ADDRESSES.items()}
        inventory = {group: {"hosts": {name: hosts[name] for name in names}}
                     for group, names in groups.items() if names}
        inventory["all"] = {"vars": {
            "ansible_python_interpreter": "/usr/bin/python3", "ansible_user": "root", "ansible_pipelining": True,
            "ansible_ssh_transfer_method": "piped", "build_here": False, "refresh_packages": False,
            "secrets": f"{self.folder}/secrets", "staging": f"{self.folder}/staging",
            "gateway_settings": {"MILLRACE_HOLD_SECONDS": 45}}}  # so that the machine's speed does not decide
        (self.folder / "hosts.json").write_text(json.dumps(inventory))
        env = {**os.environ, "HOME": str(self.folder), "ANSIBLE_LOG_PATH": f"{self.folder}/ansible.log"}
        return subprocess.run(["timeout", "1500", "ansible-playbook", "-i", self.folder / "hosts.json", *options,
                               f"{tree}/deploy/hosts/site.yml"], env=env,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)

    def play(self, *options, **groups):
        """Returns how many tasks changed something."""
        done = self.try_play(*options, **groups)
        assert done.returncode == 0, done.stdout[-6000:] + done.stderr
        assert "host pattern" not in done.stderr
        return changes(done)

    def secret(self, name):
        return (self.folder / "secrets" / name).read_text().strip()

    def close(self):
        for each in self.hosts.values():
            each.close()


def changes(played):
    return sum(map(int, re.findall(r" changed=(\d+)", played.stdout)))


def assert_refused(played, message):
    assert played.returncode and message in played.stdout and not changes(played), played.stdout[-4000:]


def call(site, method, path, data=None):
    head = site.hosts["head"]
    with network.inside(types.SimpleNamespace(holder=head)), requests.Session() as session:
        session.trust_env = False
        return session.request(method, f"{site.scheme}://{head.address}:8080{path}", data=data, timeout=120,
                               verify=f"{site.folder}/secrets/tls/authority.pem",
                               headers={"Authorization": f"Bearer {site.secret('client.key')}"})


def submit(site, data=b"leaf"):
    answer = call(site, "POST", "/jobs/hash?iterations=1", data)
    assert answer.status_code == 202, answer.text
    return answer.json()["id"]


def assert_completed(site, *jobs):
    for job in jobs:
        eventually(lambda job=job: call(site, "GET", f"/jobs/{job}").json().get("state") == "completed",
                   deadline=60, what=job)
