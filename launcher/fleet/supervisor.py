# SPDX-License-Identifier: Apache-2.0
"""Brings a fleet up, keeps it alive, and takes it down.

    servers --> gateway and workers --> ready: URL --> watch --> workers, gateway, servers down

One loop, beside the threads of hangs.py: it sleeps until a signal (a child that ended is one) or
the next tick. The first SIGTERM or SIGINT lets the workers finish their jobs,
the second ends everything at once. Should the supervisor itself be killed, the
kernel kills its children (process.py), and the next `up` looks after the rest.
"""

import contextlib
import http.client
import json
import os
import select
import signal
import socket
import ssl
import time

from fleet import broker_files, disk, last_start, layout, logs, pools, process, relocation, settings
from fleet.access import in_place, invitations, listening, share
from fleet.daemons import Daemons
from fleet.folder import FIRST_START, Refused, free_port
from fleet.hangs import HangWatch
from fleet.keepers import Keeper, WorkerSet
from fleet.servers import RabbitMQ, Redis, in_url

TICK_SECONDS = 0.1
SCALE_SECONDS = 0.5
LOGS_SECONDS = 10
SERVER_START_SECONDS = 300  # RabbitMQ takes minutes on a machine that is busy; one that dies is noticed sooner
SERVER_STOP_SECONDS = 20  # RabbitMQ does not listen to SIGTERM while it starts
GATEWAY_STOP_SECONDS = 55  # for uploads, and requests that wait for Redis
HAND_BACK_SECONDS = 10  # for workers, after their grace time
READY_SECONDS = 120
SETTLE_SECONDS = 5


class Stopped(Exception):
    """A signal asked to stop before the fleet was ready."""


class Supervisor:
    def __init__(self, folder, options, say):
        self._folder = folder
        self._options = options
        self._say = say
        self._keepers = []  # servers, then the gateway: all but the workers
        self._own = None  # the WorkerSet of this machine
        self._signals = 0
        self._is_recorded = True  # who runs
        self._servers = []
        self._reserve = disk.Reserve(folder.path)
        self._log_sizes = {}  # before this start
        self._share = None  # a Share, with --share
        listen = os.environ.get("MILLRACE_LISTEN", "127.0.0.1")
        self._host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(listen, listen)
        self._daemons = Daemons(folder, options, self._host)
        self._is_secure = options.tls or options.share is not None or bool(os.environ.get("MILLRACE_TLS_CERT_FILE"))
        self._wake, self._waker = socket.socketpair()

    # -- the story ---------------------------------------------------------

    def run(self, on_ready):
        """Returns when all is down again. on_ready(url) is called once it serves."""
        grace_seconds = round(settings.grace_seconds()) + HAND_BACK_SECONDS
        for warning in self._folder.open():
            self._say(f"warning: {warning}")
        self._folder.state["grace_seconds"] = grace_seconds  # `down` is as patient
        self._log_sizes = logs.sizes(self._folder.file("log"))
        process.adopt_orphans()
        self._listen_to_signals()
        try:
            self._refuse_early()
            if self._options.new_token:
                invitations.announce_revocation(self._folder, self._say)
                share.forget_secrets(self._folder)
            self._start_servers()
            self._start_daemons()
            broker_files.complete_start(self._folder)
            self._folder.state.update({"url": self.url, last_start.KEY: self._options.start})
            self._folder.write()
            on_ready(self.url)
            self._watch()
        except Stopped:
            pass
        finally:
            self._take_down()

    @property
    def url(self):
        return f"{'https' if self._is_secure else 'http'}://{in_url(self._host)}:{self._options.port}"

    # -- up ----------------------------------------------------------------

    def _refuse_early(self):
        """Everything that can be known to fail, before anything is started."""
        settings.refuse_unknown()
        last_start.refuse_dropped(self._folder.state.get(last_start.KEY, {}), self._options)
        if self._options.tls and os.environ.get("MILLRACE_TLS_CERT_FILE"):
            raise Refused("MILLRACE_TLS_CERT_FILE names a certificate: --tls would make another one")
        if self._options.new_token and "MILLRACE_AMQP_URL" in os.environ:
            raise Refused("--new-token must give the folder's own RabbitMQ a new password; unset MILLRACE_AMQP_URL")
        for program in ("millrace-api", "millrace-worker"):
            layout.program(program)
        port = self._options.port
        if self._options.share is not None:
            self._share = share.Share(self._folder, self._options.share, port, self._options.environments)
            self._options.port = self._share.port
            return
        listening.refuse_unprotected(self._is_secure)
        share.refuse_readable_unshared(self._folder, port, self._options.environments)
        if port == 0:
            self._options.port = free_port()
        elif not process.port_is_free(port, os.environ.get("MILLRACE_LISTEN", "127.0.0.1")):
            raise Refused(f"port {port} is in use; choose another by --port (0: any free one)")

    def _start_servers(self):
        """Private ones, except where the environment names one that exists."""
        broker_files.begin_start(self._folder, self._say)
        password = self._folder.password()
        listeners = self._share.listeners(password) if self._share else {}
        if "MILLRACE_AMQP_URL" not in os.environ:
            rabbitmq = RabbitMQ(self._folder, password=password, listener=listeners.get("RabbitMQ"))
            if reason := relocation.why_unsafe(self._folder.path):
                self._say(f"warning: move the data folder before the next start. {reason}")
            self._servers.append(rabbitmq)
            self._keepers += [Keeper(rabbitmq.epmd),
                              Keeper(rabbitmq.node, prepare=lambda: broker_files.repair(self._folder, rabbitmq))]
        if "MILLRACE_REDIS_URL" not in os.environ:
            redis = Redis(self._folder, password=password, listener=listeners.get("Redis"))
            self._servers.append(redis)
            self._keepers.append(Keeper(redis.node, prepare=self._reserve.free_if_needed))
        # Redis is asked first: it starts sooner, and shows whether the certificate is refused.
        self._wait_until(lambda: all(server.is_ready() for server in reversed(self._servers)),
                         SERVER_START_SECONDS, "the servers")
        for server in self._servers:
            if isinstance(server, Redis):
                for line in logs.repairs(server.node.log, self._log_sizes.get(server.node.log, 0)):
                    self._say(line)
            elif self._folder.has_old_password:
                server.change_password()
        self._folder.keep_password(password)

    def _start_daemons(self):
        options = self._options
        gateway, worker = self._daemons.prepare(self._servers, self._share, self.url)
        self._keepers.append(Keeper(gateway))
        self._own = WorkerSet(self._folder, worker, options.workers[0], options.workers[1], options.slots,
                              options.stabilise)
        self._own.grow_to(options.workers[0])
        self._wait_until(self._are_workers_ready, READY_SECONDS, "the gateway and the workers")
        self._wait_until(self._are_workers_listed, SETTLE_SECONDS, None)
        self._wait_until(self._is_ready, READY_SECONDS, "the gateway and the workers")
        self._wait_until(self._is_settled, SETTLE_SECONDS, None)
        pools.warn_of_removed(self._get("/stats", SETTLE_SECONDS) or {}, self._say)
        if refusal := (self._get("/readyz", SETTLE_SECONDS) or {}).get("refusal"):
            self._say(f"warning: new jobs are refused: {refusal}")

    def _is_ready(self):
        return self._are_workers_ready() and self._get("/readyz") is not None

    def _is_settled(self):
        return all(server.is_settled() for server in self._servers)

    def _are_workers_ready(self):
        return all(worker.is_ready() for worker in self._own.workers)

    def _are_workers_listed(self):
        """Until then the gateway accepts jobs of any size. It caches the list at /readyz, so that is asked later."""
        listed = {worker["pid"] for worker in (self._get("/stats") or {}).get("workers", ())}
        return all(worker.pid in listed for worker in self._own.workers)

    def _wait_until(self, is_true, seconds, what):
        """what: for the complaint when time runs out; None goes on without one."""
        deadline = time.monotonic() + seconds
        while not is_true():
            self._step(is_starting=True)
            if self._signals:
                raise Stopped
            for keeper in self._all_keepers():
                if keeper.deaths >= (1 if self._is_server(keeper) else 3):
                    raise Refused(f"{keeper.program.name} does not start ({keeper.last_end}). {self._excerpt(keeper)}")
            if time.monotonic() > deadline:
                if what is None:
                    return
                raise Refused(f"{what} did not get ready within {seconds} s; see {self._folder.file('log')}\n"
                              + "\n".join(map(self._excerpt, self._all_keepers())))
            self._sleep(0.02)

    def _is_server(self, keeper):
        return any(keeper.program is server.node for server in self._servers)

    def _excerpt(self, keeper):
        return logs.excerpt(keeper.program.log, self._log_sizes.get(keeper.program.log, 0))

    # -- while it is up ----------------------------------------------------

    def _watch(self):
        scale_at = logs_at = prune_at = 0.0
        watches = [HangWatch(server, keeper, self._folder.path, self._accepts_by)
                   for server in self._servers for keeper in self._keepers if keeper.program is server.node]
        for watch in watches:
            watch.start()
        while not self._signals:
            for watch in watches:
                watch.kill_if_hung(self._say)
            if time.monotonic() >= logs_at:
                logs_at = time.monotonic() + LOGS_SECONDS
                logs.bound(self._folder.file("log"))
                if "MILLRACE_REDIS_URL" not in os.environ:
                    self._reserve.take()
                if self._daemons.certificates:
                    self._daemons.certificates.renew_if_due(self._say)
            if time.monotonic() >= prune_at:
                prune_at = time.monotonic() + in_place.PRUNE_SECONDS
                in_place.prune(self.url, self._folder.file("tls", "authority.pem"))
            if self._own.least < self._own.most and time.monotonic() >= scale_at:
                scale_at = time.monotonic() + SCALE_SECONDS
                # Without Redis, which this loop must restart, /scaling fails at once, but the gateway holds /stats.
                scaling = self._get("/scaling")
                stats = scaling and self._get("/stats")
                if stats:  # no answer: as many as before
                    self._own.scale(scaling, stats, self._say)
            self._step()
            self._sleep(TICK_SECONDS)

    def _accepts_by(self):
        answer = self._get("/readyz", 2, statuses=(200, 503)) or {}
        return "outbox" if answer.get("code") == "broker-down" else answer.get("accepts_by", "")  # even a full one

    def _all_keepers(self):
        return self._keepers + (self._own.workers if self._own else [])

    def _step(self, is_starting=False):
        if self._daemons.keys:
            self._daemons.keys.refresh(self._say)
        now = time.monotonic()
        # A server that ends during the start is not started again, so its keeper must not announce that.
        changed = [keeper.step(now, (lambda _: None) if is_starting and self._is_server(keeper) else self._say)
                   for keeper in self._keepers]
        if self._own:
            changed.append(self._own.step(now, self._say))
        running = [keeper.process for keeper in self._all_keepers() if keeper.process]
        process.reap_orphans({child.pid for child in running})
        if any(changed) or not self._is_recorded:
            self._record(running)

    def _record(self, running):
        """A disk that is full must not end what runs; it is noted when there is room again."""
        try:
            self._folder.record(running)
            self._is_recorded = True
        except OSError as error:
            if self._is_recorded:
                self._say(f"who runs cannot be noted in {self._folder.path}: {error}")
            self._is_recorded = False

    def _get(self, path, seconds=0.5, statuses=(200,)):
        """The document at path, or None. No proxy, no patience: supervision must go on."""
        connection = self._connection(seconds)
        try:
            connection.connect()
            if listening.other_user(connection.sock) is not None:  # who has taken the port while the gateway restarts
                return None
            headers = {"Authorization": f"Bearer {self._daemons.keys.scaler_key}"} if self._daemons.keys else {}
            connection.request("GET", path, headers=headers)
            answer = connection.getresponse()
            body = answer.read()
            if answer.status not in statuses:
                return None
            return json.loads(body)
        except (OSError, http.client.HTTPException, ValueError):
            return None
        finally:
            connection.close()

    def _connection(self, seconds):
        if not self._is_secure:
            return http.client.HTTPConnection(self._host, self._options.port, timeout=seconds)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # the default one would load all authorities at each poll
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # our own child, whatever name it shows
        return http.client.HTTPSConnection(self._host, self._options.port, timeout=seconds, context=context)

    def _listen_to_signals(self):
        self._waker.setblocking(False)
        signal.set_wakeup_fd(self._waker.fileno(), warn_on_full_buffer=False)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        for number in process.stop_signals():
            signal.signal(number, self._count_signal)

    def _count_signal(self, *_):
        self._signals += 1

    def _sleep(self, seconds):
        if select.select([self._wake], [], [], seconds)[0]:
            self._wake.recv(4096)

    # -- down --------------------------------------------------------------

    def _take_down(self):
        asked = self._signals
        if self._own and self._own.workers and asked:
            self._say("stopping; running jobs may finish (again: at once)")
        remaining = list(self._keepers)
        if self._own:
            self._stop_all(self._own.workers, self._folder.state["grace_seconds"], asked)
            self._stop_all([remaining.pop()], GATEWAY_STOP_SECONDS, asked)  # the gateway was started last
        seconds = SERVER_STOP_SECONDS if self._own else 0  # before that, no server has served yet
        for keeper in reversed(remaining):  # epmd last
            self._stop_all([keeper], seconds, asked)
        process.kill_orphans()
        self._daemons.clean_up()
        if self._own:  # RabbitMQ has served, and was stopped in order
            with contextlib.suppress(OSError):
                broker_files.complete_start(self._folder)
        if FIRST_START not in self._folder.state:
            self._folder.state.pop("supervisor", None)
        self._record([])
        self._folder.unlock()

    def _stop_all(self, keepers, seconds, asked):
        """SIGTERM, and SIGKILL after that time or at a further signal."""
        keepers = list(keepers)
        for keeper in keepers:
            keeper.terminate()
        deadline = time.monotonic() + seconds
        while not all(keeper.is_gone() for keeper in keepers):
            self._step()
            if time.monotonic() > deadline or self._signals > asked:
                break
            self._sleep(TICK_SECONDS)
        for keeper in keepers:
            keeper.kill()
