# SPDX-License-Identifier: Apache-2.0
"""The guest as a host of the fleet: the package's units, `millrace join`, the client, and mounts of NFS."""

import hashlib
import shlex
import warnings

from fleet.access.token_file import ports_of
from head_fleet import LISTS, SETTINGS
from virtual_machine import VirtualMachine

USER, HOME = "researcher", "/home/researcher"
ETC, AUTHORITY = "/etc/millrace", "/etc/authority.pem"
DROP_IN = "/etc/systemd/system/millrace-worker.service.d/test.conf"
JOIN_LOG = "/run/join.log"
GATEWAY_PORT = 26080
NFS_OPTIONS = "port=26049,nfsvers=4.1,hard"


def assignments(settings):
    return [f"{name}={value}" for name, value in settings.items()]


class GuestHost(VirtualMachine):
    """Transient units of tests have names that begin with `test-`."""

    def __init__(self, fleet, disk):
        super().__init__(fleet.host, disk)
        self._fleet = fleet
        self._is_configured = False
        self._drop_in = ()
        self._undo = []

    def begin_test(self, kernel):
        if self.kernel != kernel:
            self.boot(kernel)
        self.set_clock()
        if not self._is_configured:
            self._configure()
            self._is_configured = True

    def end_test(self):
        undo, self._undo = self._undo, []
        self.sh("\n".join(["systemctl stop millrace-worker millrace-api 'test-*'", *reversed(undo)]))

    def change(self, script, undo):
        """Runs the second script after the test, when the daemons have stopped."""
        self.sh(script)
        self._undo.append(undo)

    def logs(self):
        return self.sh(f"journalctl --boot --lines=60 --output=cat; cat {JOIN_LOG} || true")

    def _write_settings(self, name, settings):
        self.write(f"{ETC}/{name}.env", "\n".join(assignments(settings)))

    def _configure(self):
        fleet, token = self._fleet, self._fleet.token
        files = {AUTHORITY: token.authority, f"{ETC}/worker.key": token.key, f"{HOME}/key": fleet.key,
                 f"{ETC}/keys": f"local:{hashlib.sha256(fleet.key.encode()).hexdigest()}",
                 f"{HOME}/token": (fleet.data / "token").read_text(),
                 **{f"{ETC}/{name}.json": text for name, text in LISTS.items()}}
        for path, text in files.items():
            self.write(path, text)
        login, ports = f"{token.password}@{fleet.host.address}", ports_of(token.port)
        self._write_settings("common", {
            "MILLRACE_AMQP_URL": f"amqps://guest:{login}:{ports['RabbitMQ']}/%2F", "MILLRACE_TLS_CA_FILE": AUTHORITY,
            "MILLRACE_REDIS_URL": f"rediss://:{login}:{ports['Redis']}/0",
            "MILLRACE_COMMANDS_FILE": f"{ETC}/commands.json", **SETTINGS})
        self._write_settings("api", {
            "MILLRACE_PLAIN_HTTP": 1,
            "MILLRACE_LISTEN": self.address, "MILLRACE_PORT": GATEWAY_PORT, "MILLRACE_API_KEY_FILE": f"{ETC}/keys",
            "MILLRACE_BLOB_DIR": "/var/lib/millrace/blobs", "MILLRACE_UNFETCHED_SECONDS": "30d"})  # as under `up`
        self.sh(f"chown {USER} {HOME}/*; chmod 600 {HOME}/*; millrace-enable-python")

    def configure_worker(self, *drop_in, **settings):
        """drop_in: lines for the section Service. Without a blob directory, the worker gets blobs from the head."""
        if "MILLRACE_BLOB_DIR" not in settings:
            settings.update(MILLRACE_BLOB_URL=self._fleet.url, MILLRACE_BLOB_KEY_FILE=f"{ETC}/worker.key",
                            MILLRACE_BLOB_DIR="/var/cache/millrace/blobs")
        self._write_settings("worker", {"MILLRACE_KINDS": "run", "MILLRACE_SLOTS": 2, "MILLRACE_GRACE_SECONDS": 0,
                                        **settings})
        if drop_in != self._drop_in:
            self.write(DROP_IN, "\n".join(("[Service]", *drop_in)))
            self.sh("systemctl daemon-reload")
            self._drop_in = drop_in

    def start_worker(self, *drop_in, **settings):
        self.configure_worker(*drop_in, **settings)
        self.sh("systemctl restart millrace-worker")
        self.wait_until("[ -e /run/millrace-worker/ready ]")

    def worker_log(self):
        """Since the unit's last start."""
        return self.sh("journalctl --sync; journalctl --output=cat "
                       "_SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID millrace-worker)")

    def start_unit(self, name, command, *properties):
        options = shlex.join(f"--property={line}" for line in properties)
        self.sh(f"systemd-run --collect --unit=test-{name} {options} {command}")

    def join(self, flags, *properties, **env):
        """Starts `millrace join` as the user, in a unit with these properties. Returns its output so far.

        RabbitMQ ends a TLS handshake after 5 s of real time, which the guest may exceed. With --idle, `join` retries.
        """
        variables = shlex.join(assignments({"MILLRACE_KINDS": "run", "MILLRACE_GRACE_SECONDS": 0, **env}))
        self.change(f": >{JOIN_LOG}", undo=f"rm {JOIN_LOG}")
        self.start_unit("join", f"env {variables} millrace join --token @{HOME}/token --idle 1h {flags}",
                        f"User={USER}", "KillMode=mixed", "OOMPolicy=continue", f"StandardOutput=append:{JOIN_LOG}",
                        *properties)
        self.wait_until(f"grep -q ^joined {JOIN_LOG} || [ ! -e /run/systemd/transient/test-join.service ]")
        printed = self.sh(f"cat {JOIN_LOG}")
        assert "joined https:" in printed, printed
        if "`join` keeps trying" in printed:
            warnings.warn(f"`join` has not reached the fleet at once:\n{printed}", stacklevel=2)
        return printed

    def as_user(self, script, home=HOME):
        """Runs a script in the user's home, with the client's settings for the fleet. Returns its stdout."""
        env = {"HOME": home, "PATH": "/usr/bin:/usr/local/bin", "MILLRACE_URL": self._fleet.url,
               "MILLRACE_API_KEY": f"@{HOME}/key", "MILLRACE_TLS_GATEWAY_CA_FILE": AUTHORITY}
        return self.sh(shlex.join(["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups",
                                   "env", "-i", f"--chdir={home}", *assignments(env), "sh", "-ec", script]))

    def mount_nfs(self, path, *options):
        """Each mount has its own caches, as if it were on another host."""
        self.change("systemctl start file-server; mount --mkdir -t nfs4 "
                    f"-o {','.join((NFS_OPTIONS, 'nosharecache', *options))} 127.0.0.1:/ {path}", undo=f"umount {path}")
