# SPDX-License-Identifier: Apache-2.0
"""The guest's disk: a cached Debian of this machine's release, on which each run installs the build's package."""

import re
import shutil
import subprocess
from pathlib import Path

import rootfs
from guest_cache import cached
from harness import BUILD
from network import PATH
from suite import private_apt

FILES = Path(__file__).with_name("disk")
PACKAGES = ("systemd-sysv", "dbus", "procps", "nfs-kernel-server")
UNUSED = ("doc", "locale", "man")  # folders of /usr/share
# From version 254 on, systemd covers more of a service's /proc. tests/deploy has Debian 12's own version, 252.
BACKPORTS = ("systemd", "systemd-sysv", "libsystemd0", "libsystemd-shared") if rootfs.OWN == "bookworm" else ()

# An overlay keeps the cached folder unchanged.
INSTALL = """
mount --mkdir -t tmpfs none layers
mkdir layers/upper layers/work
mount --mkdir -t overlay -o "lowerdir=$1,upperdir=layers/upper,workdir=layers/work" none root
cp -r files root/opt/guest
unshare --mount-proc=root/proc --pid --fork chroot root sh /opt/guest/install.sh
mke2fs -q -t ext4 -d root disk 4G
"""


def pack(folder):
    """Makes the Debian package in the folder, without the slow compression, and returns its path."""
    subprocess.run(["cpack", "-G", "DEB", "-B", folder, "-D", "CPACK_DEBIAN_COMPRESSION_TYPE=gzip"], cwd=BUILD,
                   check=True)
    return next(folder.glob("millrace_*.deb"))


def dependencies(package):
    """Their names. Of alternatives, the first."""
    field = subprocess.check_output(["dpkg-deb", "--field", package, "Depends"], text=True)
    return sorted(re.findall(r"(?:^|, )([^\s,]+)", field))


def debian_for(package):
    """Returns a root folder that has all that the package needs."""
    suite, (mirror,) = f"{rootfs.OWN}-backports", rootfs.mirror() or [private_apt.MIRROR]
    names = [*PACKAGES, *dependencies(package), *(f"{name}/{suite}" for name in BACKPORTS)]
    options = ["--variant=essential", f"--include={','.join(names)}", "--dpkgopt=force-unsafe-io",
               "--mode=unshare",  # otherwise a killed run leaves its mounts in the cache
               f'--setup-hook=echo deb {mirror} {suite} main >>"$1"/etc/apt/sources.list',
               *(f"--dpkgopt=path-exclude=/usr/share/{name}/*" for name in UNUSED)]
    return cached("debian", options, lambda folder: rootfs.bootstrap(rootfs.OWN, folder, *options))


def make(package, folder):
    """Returns the path of a new disk image in the folder."""
    shutil.copytree(FILES, folder / "files")
    shutil.copy(package, folder / "files/millrace.deb")
    subprocess.run(["cc", "-O1", "-o", folder / "files/hold", FILES / "hold.c"], check=True)
    subprocess.run(["unshare", "--mount", "--net", "sh", "-ec", INSTALL, "install", debian_for(package)], cwd=folder,
                   env={"PATH": PATH}, umask=0o022, check=True)
    return folder / "disk"
