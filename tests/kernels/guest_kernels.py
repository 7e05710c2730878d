# SPDX-License-Identifier: Apache-2.0
"""Debian's kernels, each with an initramfs that has all modules that the guest needs. So one disk serves them all."""

import functools
import lzma
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

import rootfs
from guest_cache import cached
from network import PATH
from suite import private_apt
from suite.download import Unavailable

RELEASES = {"5.10": "bullseye", "6.1": "bookworm", "6.12": "trixie"}
NEWEST = list(RELEASES)[-1]
METAPACKAGE = "linux-image-cloud-amd64"
# Those of NFS would double the time of a boot, so file-server.service loads them.
MODULES = {"boot": ("virtio_pci", "virtio_blk", "virtio_net", "ext4"), "nfs": ("nfsd", "nfsv4")}

# The kernel passes `address` from its command line.
INIT = """\
#!/busybox sh
set -e
for module in /boot-*.ko; do /busybox insmod $module; done
/busybox mkdir -p /dev /disk
/busybox mount -t devtmpfs none /dev
/busybox mount -t ext4 /dev/vda /disk
/busybox mount -t tmpfs -o mode=755 none /disk/run
/busybox cp /busybox /nfs-*.ko /disk/run/
/busybox ip address add $address dev eth0
/busybox ip link set eth0 up
exec /busybox switch_root /disk /sbin/init
"""


def unpack(release, folder):
    """Unpacks the release's kernel and its busybox, without their dependencies."""
    try:
        env = private_apt.update(folder / "apt", release, *rootfs.mirror())
    except Unavailable as reason:
        pytest.skip(f"no kernel of {release}: {reason}")
    needs = subprocess.check_output(["apt-cache", "depends", METAPACKAGE], env=env, text=True)
    image = re.search(r"Depends: (linux-image-\S+)", needs)[1]
    subprocess.run(["apt-get", "download", "-qq", image, "busybox-static"], env=env, cwd=folder, check=True)
    for name in "bin", "lib":  # the releases differ in which of the two paths they use
        (folder / "usr" / name).mkdir(parents=True)
        (folder / name).symlink_to(f"usr/{name}")
    for package in folder.glob("*.deb"):
        archive = subprocess.check_output(["dpkg-deb", "--fsys-tarfile", package])
        subprocess.run(["tar", "-x", "--keep-directory-symlink"], input=archive, cwd=folder, check=True)


def modules_in_order(root):
    """Maps the path of each needed module to the first group of MODULES that needs it."""
    version, = (path.name for path in root.glob("lib/modules/*"))
    subprocess.run(["depmod", "--basedir", root, version], env={"PATH": PATH}, check=True)
    found = {}
    for group, names in MODULES.items():
        plan = subprocess.check_output(["modprobe", "--dirname", root, "--set-version", version, "--config=/dev/null",
                                        "--show-depends", "--all", *names], env={"PATH": PATH}, text=True)
        for path in re.findall(r"^insmod (.*?) *$", plan, re.MULTILINE):
            found.setdefault(Path(path), group)
    return found


def initramfs(root):
    files = root / "initramfs"
    files.mkdir()
    for number, (module, group) in enumerate(modules_in_order(root).items()):
        content = lzma.decompress(module.read_bytes()) if module.suffix == ".xz" else module.read_bytes()
        (files / f"{group}-{number:03}.ko").write_bytes(content)
    shutil.copy(root / "bin/busybox", files)
    (files / "init").write_text(INIT)
    (files / "init").chmod(0o755)
    return subprocess.check_output("ls | ./busybox cpio -o -H newc", shell=True, cwd=files)


def fill(release, folder):
    with tempfile.TemporaryDirectory(dir=folder) as temporary:
        root = Path(temporary)
        unpack(release, root)
        shutil.copy(*root.glob("boot/vmlinuz-*"), folder / "vmlinuz")
        (folder / "initrd").write_bytes(initramfs(root))


def fetch(version):
    """Returns a folder with the files `vmlinuz` and `initrd`."""
    return cached(version, (METAPACKAGE, MODULES, INIT), functools.partial(fill, RELEASES[version]))
