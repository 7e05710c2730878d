#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Turns a minimal Debian into the guest. It runs in a chroot, because it would take minutes in the emulator.
set -eu
cd /opt/guest

dpkg --install millrace.deb
python3 -m compileall -q /usr/share/millrace
install hold /usr/local/bin/
useradd --create-home researcher

echo guest >/etc/hostname
echo 127.0.0.1 localhost guest >/etc/hosts
: >/etc/resolv.conf
: >/etc/fstab
systemd-machine-id-setup

mkdir -p /srv/nfs /var/lib/nfs/v4recovery
install -d -o millrace -g millrace /srv/nfs/blobs /var/lib/millrace/blobs
install -d -o researcher -g researcher /srv/nfs/home
echo '/srv/nfs 127.0.0.1(rw,sync,fsid=0,no_subtree_check,no_root_squash)' >/etc/exports

# Each service costs seconds at each boot.
rm -r /etc/systemd/system/*.wants
systemctl --quiet mask getty.target timers.target systemd-logind modprobe@.service systemd-binfmt systemd-random-seed \
    systemd-update-utmp systemd-update-utmp-runlevel systemd-journal-flush
install -m 644 ./*.service /etc/systemd/system/
systemctl --quiet enable agent remote-fs.target
/usr/lib/systemd/systemd-update-done
