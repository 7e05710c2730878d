# SPDX-License-Identifier: Apache-2.0
"""How a private RabbitMQ and a private Redis are started.

Everything they write lies under the fleet's folder, everything they listen on
is loopback unless an address or a share.Listener is given, and nothing of a server that the
distribution may have started (port 5672, 6379, epmd on 4369, /etc/rabbitmq,
/var/lib/rabbitmq) is used.
"""

import glob
import os
import shutil
import socket
import ssl
import subprocess
import urllib.parse

from fleet import amqp_login, disk, layout, machine, modes, relocation, settings
from fleet.folder import Refused
from fleet.process import Program

# The script behind Debian's wrapper: that one insists on the user rabbitmq.
RABBITMQ_SERVER = ("/usr/lib/rabbitmq/bin/rabbitmq-server", "/opt/rabbitmq/sbin/rabbitmq-server")
REDIS_REPAIR = os.path.join(os.path.dirname(os.path.abspath(__file__)), "redis-repair")
FIRST = []  # folders whose programs are taken before the system's; tests/support/harness.py names one for other versions

# In Erlang terms, since reading rabbitmq.conf costs 0.3 s at each start.
# consumer_timeout: a week, above the longest job there can be; it closes the
# channel of a consumer that has not acked for so long. wal_max_size_bytes: the
# default of 512 MiB is for servers with disks of their own.
# dead_letter_worker_publisher_confirm_timeout: a delayed message that expires
# while the broker boots may find no exchange yet, and is tried again after this
# time, by default three minutes. channel_max: a worker opens four for each slot.
RABBITMQ_CONFIG = """\
[{{rabbit, [{{consumer_timeout, 604800000}},
           {{dead_letter_worker_publisher_confirm_timeout, 5000}},
           {{default_user, <<"{user}">>}}, {{default_pass, <<"{password}">>}},
           {{channel_max, 8191}},
           {{disk_free_limit, 67108864}},
           {{vm_memory_high_watermark, 0.4}}{shared}]}},
 {{rabbitmq_prometheus, [{{tcp_config, [{{ip, "{address}"}}, {{port, {metrics_port}}}]}}]}},
 {{ra, [{{wal_max_size_bytes, 67108864}}]}}].
"""
RABBITMQ_SHARED = """,
           {{auth_mechanisms, ['PLAIN']}},
           {{ssl_listeners, [{{"{address}", {port}}}]}},
           {{ssl_options, [{{certfile, {certificate}}}, {{keyfile, {key}}}, {{versions, ['tlsv1.3', 'tlsv1.2']}}]}}"""
# Left out until the user has its new password, so that no other machine can log in with the old one.
RABBITMQ_REMOTE_LOGIN = ", {loopback_users, []}"

# Idle Erlang threads spin by default, and RabbitMQ turns that off only for the server. With all CPUs busy, a spinning
# rabbitmqctl needs a minute.
NO_BUSY_WAITING = "+sbwt none +sbwtdcpu none +sbwtdio none"
SCHEDULERS_MAX = 8  # Erlang starts two threads for each core of the machine, and login nodes limit a user's threads

# RabbitMQ loads all modules of these applications at its start, one by one. Loading them in one call saves a third of
# the start's CPU time. Only ERL_AFLAGS comes before the boot on the command line. Other Erlang programs read it too, so
# the list is an argument of the node alone.
PRELOADED = ("kernel stdlib sasl compiler syntax_tools tools inets ssl public_key xmerl mnesia os_mon ra ranch osiris "
             "cuttlefish observer_cli rabbit_common rabbitmq_prelaunch rabbit")
PRELOAD = ("catch code:ensure_modules_loaded([list_to_atom(filename:rootname(File)) || "
           "{ok, [Names]} <- [init:get_argument(preloaded)], Name <- Names, "
           "Folder <- [code:lib_dir(list_to_atom(Name))], is_list(Folder), "
           'File <- filelib:wildcard("*.beam", Folder ++ "/ebin")])')

# The node takes the password from its own configuration: all users can see arguments, and the rabbitmqctl of RabbitMQ 4
# hangs when it is to read one from a pipe.
CHANGE_PASSWORD = ("{ok, User} = application:get_env(rabbit, default_user), "
                   "{ok, Password} = application:get_env(rabbit, default_pass), "
                   "ok = rabbit_auth_backend_internal:change_password(User, Password, User), "
                   'rabbit_networking:close_all_connections("the password has changed")')
ALLOW_REMOTE_LOGIN = ", application:set_env(rabbit, loopback_users, [])"

NOT_IN_PATHS = "'\"`$\\\n"  # it asks `df` for the room on its disk through a shell, and waits for ever where that fails


class RabbitMQ:
    """Two programs: epmd, which answers for the node's name, and the node.

    epmd is started by us and not by Erlang, which would make a daemon of it
    that outlives everybody. The user is made with the data; one called guest is
    refused beyond loopback. metrics_port: where it tells Prometheus its numbers, 0 for nowhere.
    """

    def __init__(self, folder, address="127.0.0.1", user="guest", password="guest", metrics_port=0, listener=None):
        if set(folder.path) & set(NOT_IN_PATHS):
            raise Refused(f"RabbitMQ cannot keep its data in {folder.path}: no path with one of {NOT_IN_PATHS}")
        ports = folder.state["ports"]
        self.address, self.port = address, ports["amqp"]
        self.url = f"amqp://{user}:{password}@{address}:{self.port}/%2F"
        env = self._environment(folder, address)
        server = os.path.realpath(_find(*RABBITMQ_SERVER))
        relocation.adopt(env)
        if not metrics_port:
            env.update(_needed_plugins(server, folder.file("rabbitmq", "plugins")))
        self.epmd = Program("epmd", [_find("epmd")], env, folder.file("log", "epmd.log"))
        # Erlang loads code from its working directory, and ours may hold files that jobs have sent back.
        self.node = Program("rabbitmq", [server], env, folder.file("log", "rabbitmq.log"), cwd="/",
                            umask=modes.OTHERS)
        self._shared = "" if not listener else RABBITMQ_SHARED.format(
            address=listener.address, port=listener.port,
            certificate=relocation.erlang_term(listener.certificate.path, env).decode(),
            key=relocation.erlang_term(listener.certificate.key, env).decode())
        self._config = {"user": user, "password": password, "address": address, "metrics_port": metrics_port}
        self._write_config(is_open=bool(listener) and not folder.has_old_password)
        _write(folder.file("rabbitmq", "enabled_plugins"), "[rabbitmq_prometheus].\n" if metrics_port else "[].\n")

    def _write_config(self, is_open):
        shared = self._shared + (RABBITMQ_REMOTE_LOGIN if is_open else "")
        _write(self.node.env["RABBITMQ_ADVANCED_CONFIG_FILE"], RABBITMQ_CONFIG.format(**self._config, shared=shared))

    @staticmethod
    def _environment(folder, address):
        home = folder.file("rabbitmq")
        schedulers = min(machine.cpus(), SCHEDULERS_MAX)
        ports = folder.state["ports"]
        return {
            **clean_environment(),
            "HOME": home,  # where the cookie is
            "ERL_AFLAGS": f"{NO_BUSY_WAITING} +S {schedulers}:{schedulers} -eval '{PRELOAD}'",
            "ERL_CRASH_DUMP": os.path.join(home, "erl_crash.dump"),
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(ports["epmd"]),
            "RABBITMQ_ADVANCED_CONFIG_FILE": os.path.join(home, "advanced.config"),
            "RABBITMQ_ALLOW_INPUT": "1",  # the script becomes the node, instead of standing between it and our signals
            "RABBITMQ_CONFIG_FILE": os.path.join(home, "none"),
            "RABBITMQ_CONF_ENV_FILE": "/dev/null",
            "RABBITMQ_DIST_PORT": str(ports["dist"]),
            "RABBITMQ_ENABLED_PLUGINS_FILE": os.path.join(home, "enabled_plugins"),
            "RABBITMQ_GENERATED_CONFIG_DIR": os.path.join(home, "config"),
            "RABBITMQ_LOGS": "-",
            "RABBITMQ_LOG_BASE": home,
            "RABBITMQ_MNESIA_BASE": os.path.join(home, "data"),
            "RABBITMQ_NODENAME": folder.state["node"],
            "RABBITMQ_NODE_IP_ADDRESS": address,
            "RABBITMQ_NODE_PORT": str(ports["amqp"]),
            "RABBITMQ_PID_FILE": os.path.join(home, "pid"),
            "RABBITMQ_SCHEDULER_BIND_TYPE": "u",  # bound to a core, its threads wait behind others while another idles
            "RABBITMQ_SCHEMA_DIR": os.path.join(home, "schema"),
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS":
                f"-preloaded {PRELOADED} -start_epmd false -kernel inet_dist_use_interface {{127,0,0,1}}",
            "RABBITMQ_SERVER_START_ARGS": "-noinput",
        }

    def is_ready(self):
        """It opens its port last: when it greets, it serves."""
        return _ask(self.address, self.port, amqp_login.GREETING).startswith(b"\x01\x00\x00")

    def answers(self, seconds: float) -> bool:
        return amqp_login.succeeds(self.address, self.port, self._config["user"], self._config["password"], seconds)

    def change_password(self):
        """Of a broker whose data are older than the password. Takes some seconds."""
        tool = os.path.join(os.path.dirname(self.node.argv[0]), "rabbitmqctl")
        code = f"{CHANGE_PASSWORD}{ALLOW_REMOTE_LOGIN if self._shared else ''}."
        done = subprocess.run([tool, "-q", "eval", code], env=self.node.env, cwd=self.node.cwd, check=False,
                              capture_output=True, text=True, stdin=subprocess.DEVNULL)
        if done.returncode:
            raise Refused(f"RabbitMQ does not take a new password: {done.stderr.strip() or done.stdout.strip()}")
        self._write_config(is_open=bool(self._shared))

    def is_settled(self):
        return not self.unsaved_queues()

    def unsaved_queues(self):
        """The folders of the quorum queues that kill -9 would lose, because they were declared just now.

        The names of quorum queues reach names.dets a second or two after the
        declaration (seen with 3.10). A node killed before comes back with a
        queue that has no leader, for ever, and without its messages.
        """
        try:
            with open(os.path.join(self.quorum_data(), "names.dets"), "rb") as file:
                names = file.read()
            return {name for name in self.quorum_folders() if name.encode() not in names}
        except FileNotFoundError:
            return set(self.quorum_folders())

    def quorum_folders(self):
        """The names of the folders in its data, one for each quorum queue."""
        try:
            return [entry.name for entry in os.scandir(self.quorum_data()) if entry.is_dir()]
        except FileNotFoundError:
            return []

    def quorum_data(self):
        node = self.node.env["RABBITMQ_NODENAME"]
        return os.path.join(self.node.env["RABBITMQ_MNESIA_BASE"], node, "quorum", node)


def _needed_plugins(server, links):
    """Settings for a start with what RabbitMQ itself needs, to which that folder gets links.

    It loads every plugin that it finds at each start, to look for feature flags, enabled or not: a third of its CPU time.
    """
    shutil.rmtree(links, ignore_errors=True)  # of an older RabbitMQ, perhaps
    modes.make_private_folder(links)
    for path in glob.glob(os.path.join(os.path.dirname(os.path.dirname(server)), "plugins", "*")):
        name = os.path.basename(path)
        if name.startswith("rabbitmq_prelaunch") or not name.startswith("rabbitmq_"):
            os.symlink(path, os.path.join(links, name))
    return {"RABBITMQ_PLUGINS_DIR": links} if os.listdir(links) else {}


SOCKET_PATH_BYTES = 107  # the most that the kernel takes


class Redis:
    """Reached by a socket in the folder, which costs half of what loopback TCP does, and by TCP.

    With a listener it has no port without TLS, because both would be bound to the same addresses.
    """

    def __init__(self, folder, address="127.0.0.1", password="", listener=None):
        self.address, self.port, self._password = address, folder.state["ports"]["redis"], password
        login = f":{password}@" if password else ""
        self.tcp_url = f"redis://{login}{address}:{self.port}/0"
        self._tls = listener and ssl.create_default_context(cafile=listener.certificate.authority)
        if listener:
            self.address = address if listener.address in ("0.0.0.0", "::") else listener.address
            self.port = listener.port
            self.tcp_url = f"rediss://{login}{in_url(self.address)}:{self.port}/0"
        path = folder.file("redis", "redis.sock")
        has_socket = len(os.fsencode(path)) <= SOCKET_PATH_BYTES
        self.url = f"unix://{login}{urllib.parse.quote(path)}" if has_socket else self.tcp_url
        options = {
            "port": self.port, "bind": address, "dir": folder.file("redis"),
            "appendonly": "yes", "appendfsync": "everysec" if settings.is_relaxed() else "always", "save": "",
            "maxmemory-policy": "noeviction", "daemonize": "no",
            "auto-aof-rewrite-min-size": "256mb",  # the default of 64 MB is reached by 100,000 jobs
            "hash-max-listpack-value": 2048,  # keeps the record of a run compact, although it has the message
        }
        if listener:
            options.update({"port": 0, "bind": listener.address, "tls-port": listener.port, "tls-auth-clients": "no",
                            "tls-cert-file": listener.certificate.path, "tls-key-file": listener.certificate.key})
        if has_socket:
            options.update(unixsocket=path, unixsocketperm=700)
        argv = [_find("redis-server", "valkey-server")]
        if password:  # not among the arguments, which all users see
            config = folder.file("redis", "password.conf")
            argv.append(glob.escape(config))  # Redis reads it as a pattern, and starts without a password if none matches
            _write(config, f"requirepass {password}\n")
        for name, value in options.items():
            argv += [f"--{name}", str(value)]
        if options["bind"] == "::":  # for Redis that is only IPv6
            argv.insert(argv.index("::"), "0.0.0.0")
        self.node = Program("redis", argv, clean_environment(), folder.file("log", "redis.log"),
                            wrapper=("/bin/sh", REDIS_REPAIR, folder.file("redis")), umask=modes.OTHERS)

    def is_ready(self):
        return b"+PONG" in self._ping(1)  # -LOADING while it reads its file

    def answers(self, seconds: float) -> bool:
        """An error counts too: it loads, runs a script, or retries a write."""
        return bool(self._ping(seconds))

    def _ping(self, seconds):
        login = f"AUTH {self._password}\r\n" if self._password else ""
        return _ask(self.address, self.port, f"{login}PING\r\n".encode(), self._tls, seconds)

    def is_settled(self):
        return True  # a write is in its file before it is answered


def in_url(host: str) -> str:
    return f"[{host}]" if ":" in host else host


def clean_environment():
    """What a server gets of ours: no settings of other servers, of systemd, of OpenBLAS."""
    kept = {"PATH", "LANG", "LC_ALL", "TMPDIR", "TZ", "USER", "LOGNAME", "HOME"}
    env = {name: value for name, value in os.environ.items() if name in kept}
    env["PATH"] = ":".join([*FIRST, *layout.SERVER_FOLDERS, "/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin"])
    return env


def _ask(address, port, question, tls=None, seconds=1):
    try:
        with (socket.create_connection((address, port), timeout=seconds) as plain,
              tls.wrap_socket(plain, server_hostname=address) if tls else plain as connection):
            connection.sendall(question)
            return connection.recv(64)
    except ssl.SSLCertVerificationError as error:  # waiting does not help
        raise Refused(f"the fleet's own certificate on port {port} is refused: {error.verify_message}. Check this "
                      "machine's clock. If it is right, --new-token makes a new authority and token") from None
    except OSError:
        return b""


def _find(*names):
    """The first of these programs that exists; PATH may be a poor one (no sbin)."""
    paths = [os.path.join(folder, os.path.basename(name))
             for folder in FIRST + layout.SERVER_FOLDERS for name in names]
    for name in names:
        paths += [os.path.join(folder, name)  # an absolute name stays as it is
                  for folder in ("/usr/local/bin", "/usr/bin", "/usr/sbin")]
    for path in paths:
        if os.access(path, os.X_OK):
            return path
    raise Refused(f"{os.path.basename(names[0])} is not installed. On Debian: sudo apt install rabbitmq-server "
                  "redis-server. Without root, use Millrace's conda package, which brings both, or name running "
                  "servers in MILLRACE_AMQP_URL and MILLRACE_REDIS_URL")


def _write(path, text):
    disk.replace(path, text.encode(), is_private=True)
