# SPDX-License-Identifier: Apache-2.0
"""The verb `up`: runs the supervisor, in the foreground or detached, and tells the user how to reach the fleet."""

import argparse
import contextlib
import os
import signal
import sys
from collections.abc import Callable
from typing import Any

from fleet import flags, last_start, layout, machine, offers, pools, process, sandbox
from fleet.access import in_place, opening, program_access, share
from fleet.folder import Folder, Refused
from fleet.scaler import STABILISATION_SECONDS
from fleet.supervisor import Supervisor

DEFAULT_SLOTS = 1 if layout.IS_RUN_SCRIPT else 0


def add_parser(verbs: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    up = verbs.add_parser("up", help="start a fleet and keep it running until Ctrl-C", allow_abbrev=False)
    up.add_argument("--port", type=flags.port, default=os.environ.get("MILLRACE_PORT", str(flags.DEFAULT_PORT)),
                    help="of the gateway; 0 takes a free one (default 8080)")
    flags.add_data(up)
    up.add_argument("--workers", type=flags.workers, metavar="MIN..MAX",
                    help="worker processes, as many as the backlog asks for (default 1..CPUs)")
    flags.add_size(up, DEFAULT_SLOTS)
    up.add_argument("--pools", metavar="LIST", help=f"as in {pools.EXAMPLE}; this machine's workers serve `default`")
    up.add_argument("--stabilise", type=flags.seconds, metavar="SECONDS", default=STABILISATION_SECONDS,
                    help="a worker goes when none of the last SECONDS needed it (default %(default)g)")
    up.add_argument("--tls", action="store_true",
                    help="the gateway speaks HTTPS, with a certificate of its own authority")
    up.add_argument("--detach", action="store_true", help="return once it is ready; ./run down stops it")
    up.add_argument("--drop-settings", action="store_true",
                    help="start without the keys, TLS, storage, access or retention of the last start")
    share.add_arguments(up)
    sandbox.add_argument(up)
    in_place.add_argument(up)
    opening.add_arguments(up)
    up.set_defaults(run=_up)


def _up(options: argparse.Namespace) -> int:
    options.data = os.path.abspath(options.data)
    options.start = last_start.of(options)
    options.environments = _environments(options)
    pools.declare(options)
    options.workers = options.workers or (1, machine.cpus() if layout.IS_RUN_SCRIPT else 1)
    options.slots = DEFAULT_SLOTS if options.slots is None else options.slots
    options.worker_settings = _worker_size(options)
    options.slots = int(options.worker_settings["MILLRACE_SLOTS"])
    if options.workers[1]:
        worker = os.path.join(layout.PROGRAMS, "millrace-worker")
        options.worker_settings |= sandbox.worker_settings(worker, options.one_owner)
    if options.detach:
        return _up_detached(options)

    def tell(url: str) -> None:
        _say(f"ready: {url}")
        _tell_names(options, url)

    _supervise(options, tell)
    return 0


def _environments(options: argparse.Namespace) -> dict[str, dict[str, Any]]:
    """Those that `up` lists itself."""
    is_shared, has_own_list = options.share is not None, program_access.ENVIRONMENTS in os.environ
    is_listing = not has_own_list and (is_shared or program_access.is_automatic(os.environ))
    added = opening.fields(options, is_listing)
    return opening.apply(program_access.entries(os.environ), added, is_shared) if is_listing else {}


def _worker_size(options: argparse.Namespace) -> dict[str, str]:
    """The workers of `millrace up` share the machine. Those of `./run up` offer MILLRACE_MEMORY_MAX for each slot."""
    size = machine.worker_settings(options.slots, options.memory, max(1, options.workers[1]))
    if layout.IS_RUN_SCRIPT:
        size.update(MILLRACE_SLOTS=str(options.slots or machine.cpus()), MILLRACE_MEMORY_TOTAL=str(options.memory))
    return size


def _supervise(options: argparse.Namespace, on_ready: Callable[[str], None]) -> None:
    offers.announce(options.worker_settings, options.workers[1])
    Supervisor(Folder(options.data), options, _say).run(on_ready)


def _tell_names(options: argparse.Namespace, url: str) -> None:
    """What makes the clients and their gateway known to a shell; not for programs, which read the other lines."""
    names = [("PYTHONPATH", layout.PYTHON_CLIENT)]
    if layout.IS_RUN_SCRIPT or not layout.IS_ON_PATH:  # /usr/bin in front would hide a virtual environment
        names.insert(0, ("PATH", layout.PROGRAMS))
    lines = [f'{name}="{path}${{{name}:+:${name}}}"' for name, path in names if os.path.isdir(path)]
    lines.append(f"MILLRACE_URL={url}")
    if options.share is not None:
        text, variables = share.describe(Folder(options.data), url)
        lines += variables
        print(text, file=sys.stderr, flush=True)
    elif options.tls:
        authority = Folder(options.data).file("tls", "authority.pem")
        lines.append(f'MILLRACE_TLS_CA_FILE="{authority}"')
        print(f'any other: curl --cacert "{authority}" {url}/readyz', file=sys.stderr, flush=True)
    if line := program_access.describe_builder(Folder(options.data), os.environ):
        print(line, file=sys.stderr, flush=True)
    if options.workers[1] and not layout.IS_RUN_SCRIPT:
        print(_describe_size(options), file=sys.stderr, flush=True)
        if excess := offers.describe_excess():
            print(f"warning: {excess}", file=sys.stderr, flush=True)
    if others := [name for name in pools.parse(os.environ.get(pools.SETTING, "")) if name != pools.DEFAULT]:
        print(f"jobs of other pools ({', '.join(others)}) wait for `{layout.COMMAND} join --pool NAME`"
              + ", which needs `up --share`" * (options.share is None), file=sys.stderr, flush=True)
    print("the clients, for this shell: export " + " ".join(lines), file=sys.stderr, flush=True)


def _describe_size(options: argparse.Namespace) -> str:
    seconds, memory = (f"{name}={os.environ[name]}" if os.environ.get(name) else default for name, default in
                       (("MILLRACE_TIMEOUT_SECONDS", "one hour"), ("MILLRACE_MEMORY_MAX", "4 GiB")))
    return (f"{'each' if options.workers[1] > 1 else 'the'} worker has {machine.describe(options.worker_settings)}; "
            f"a job may take {seconds} and {memory}, unless it has --param timeout=TIME or --param memory=SIZE")


def _say(text: str) -> None:
    with contextlib.suppress(OSError):  # the fleet outlives the reader of its output
        print(text, flush=True)


def _up_detached(options: argparse.Namespace) -> int:
    """The supervisor is a child; its output comes through a pipe, which it closes when it is ready or has failed."""
    reader, writer = os.pipe()
    stops = process.stop_signals()
    signal.pthread_sigmask(signal.SIG_BLOCK, stops)  # one that comes now waits until it meets the child, too
    child = os.fork()
    if child == 0:
        os.close(reader)
        os.setsid()
        signal.pthread_sigmask(signal.SIG_UNBLOCK, stops)
        for stream in (1, 2):
            os.dup2(writer, stream)
        os.close(writer)
        os._exit(_supervise_detached(options))
    os.close(writer)
    for number in stops:
        signal.signal(number, lambda *_: os.kill(child, signal.SIGTERM))
    signal.pthread_sigmask(signal.SIG_UNBLOCK, stops)
    with os.fdopen(reader, encoding="utf-8", errors="replace") as lines:
        for line in lines:
            print(line, end="", flush=True)
    if url := Folder(options.data).ready_url(child):
        _tell_names(options, url)
        return 0
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) or 1


def _supervise_detached(options: argparse.Namespace) -> int:
    def leave_terminal(url: str) -> None:
        _say(f"ready: {url}")
        log = Folder(options.data).open_log()
        null = os.open(os.devnull, os.O_RDONLY)
        for target, source in ((0, null), (1, log), (2, log)):
            os.dup2(source, target)

    try:
        _supervise(options, leave_terminal)
    except (Refused, OSError) as reason:
        _say(f"millrace: {reason}")
        return 1
    return 0
