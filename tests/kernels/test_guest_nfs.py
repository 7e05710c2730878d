# SPDX-License-Identifier: Apache-2.0
"""Blobs and homes on Linux's NFS. Two mounts with separate caches stand for two hosts."""

import pytest

import run_jobs
from guest_host import ETC, GATEWAY_PORT, NFS_OPTIONS
from harness import eventually
from virtual_machine import SECONDS

pytestmark = pytest.mark.part("kernels")

UNITS = "millrace-api millrace-worker"
BLOBS = "/var/lib/millrace/blobs"
LONG_MEMORY = "actimeo=3600"  # so that a slow run cannot pass because a cache has expired
LARGE_BYTES = 1_000_000  # a result of this size is a blob


def use_gateway(fleet, guest):
    fleet.use_gateway(f"http://{guest.address}:{GATEWAY_PORT}")
    eventually(lambda: fleet.call("GET", "/readyz").ok, SECONDS, every=1, what="the gateway in the guest")


def send_program(fleet, name):
    return run_jobs.send(fleet, main=f"head -c {LARGE_BYTES} /dev/zero  # {name}")


def check_program(fleet, program):
    assert fleet.output(fleet.start("sh main", program=program, attempts=1)) == "\0" * LARGE_BYTES


def test_daemons_start_on_fresh_mounts_and_find_blobs_that_nfs_remembers_as_missing(fleet, guest):
    """The blob directory is in a folder of root, so NFS answers a mkdir with EACCES until it has cached the name."""
    for name in "gateway", "worker":
        guest.mount_nfs(f"/mnt/{name}", LONG_MEMORY)
    guest.start_unit("api", "env MILLRACE_BLOB_DIR=/mnt/gateway/blobs millrace-api", "User=millrace",
                     *(f"EnvironmentFile={ETC}/{name}.env" for name in ("python", "common", "api")))
    use_gateway(fleet, guest)
    guest.start_worker("ReadWritePaths=/mnt/worker", MILLRACE_BLOB_DIR="/mnt/worker/blobs")
    assert guest.sh("systemctl show -P NRestarts millrace-worker") == "0\n"

    program = send_program(fleet, "stored elsewhere")
    # Both mounts miss the files. Then they appear on the server, as if another gateway had stored them.
    guest.sh("""cd /srv/nfs/blobs; files=$(ls -d ??/*); tar -cf /run/blobs.tar $files
                are_missing() { for file in $files; do for name in gateway worker; do
                    [ ! -e /mnt/$name/blobs/$file ]; done; done; }
                (cd /mnt/gateway/blobs; rm $files); are_missing
                tar -xf /run/blobs.tar; are_missing""")
    check_program(fleet, program)


def test_a_sweep_runs_in_place_on_a_worker_with_another_mount_of_the_home(guest):
    """The second sweep finds a worker that has cached the folders."""
    home = "/mnt/desk/home"
    for name in "desk", "worker":
        guest.mount_nfs(f"/mnt/{name}")
    guest.join("--in-place --slots 2", "BindPaths=/mnt/worker:/mnt/desk", HOME=home)
    of_desk, of_worker = guest.sh("stat -c %d /mnt/desk /mnt/worker").split()
    assert of_desk != of_worker
    for study in "first", "second":
        printed = guest.as_user(f"""mkdir {study}; cd {study}; echo a >a; echo b >b
                                    echo 'echo $STUDY $(cat $1) >$1.out; stat -c %d .' >job.sh
                                    STUDY={study} millrace sweep --in-place -- sh job.sh ::: a b
                                    cat *.out""", home)
        assert printed.splitlines() == [of_worker, of_worker, f"{study} a", f"{study} b"]
    assert guest.sh("find /srv/nfs/home -name voucher -o -name '.nfs*'") == ""


def test_at_boot_the_units_wait_for_the_blob_directory(fleet, guest, kernel):
    """With nofail, remote-fs.target does not wait for the mount."""
    line = f"127.0.0.1:/blobs {BLOBS} nfs4 {NFS_OPTIONS},nofail,x-systemd.requires=file-server.service"
    guest.configure_worker(MILLRACE_BLOB_DIR=BLOBS)
    guest.change(f"echo {line} >/etc/fstab; touch /srv/late; systemctl --no-reload enable {UNITS}",
                 undo=f"systemctl stop {BLOBS}; : >/etc/fstab; rm -f /srv/late; systemctl disable {UNITS}")
    guest.boot(kernel)
    guest.wait_until("[ \"$(systemctl list-jobs | awk '$4 == \"running\" {print $2}')\" = file-server.service ]")
    assert guest.try_sh(f"systemctl is-active {UNITS}").stdout.split() == ["inactive", "inactive"]

    guest.sh("rm /srv/late")
    use_gateway(fleet, guest)
    check_program(fleet, send_program(fleet, "after the boot"))
    assert guest.sh(f"unshare --mount sh -ec 'umount {BLOBS}; ls -A {BLOBS}'") == ""
