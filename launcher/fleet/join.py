# SPDX-License-Identifier: Apache-2.0
"""The verb `join`: reads a token, checks that its fleet is reachable, and configures one worker for it.

No message quotes an argument that it has not understood, since that may be a pasted token.
"""

import argparse
import json
import math
import os
import re
import shlex
import stat
import subprocess
import sys
import tempfile
import time
import urllib.parse
from pathlib import Path

from fleet import flags, layout, machine, offers, pools, sandbox, settings
from fleet.access import exposure, in_place, lists, share, token_file
from fleet.access.token_file import Entries, Token
from fleet.folder import Folder, Refused
from fleet.joining import adapt, time_limit, reach
from fleet.joining.private_folder import SCRATCH, PrivateFolder, avoid_memory, private_folder
from fleet.joining.tracker import MOVED_FILE, PAUSE_SECONDS, Tracker, addresses
from fleet.joining.worker import JoinedWorker, warn

# The passwords go only to the token's servers, and no port is opened on the network.
IGNORED = ("MILLRACE_GATEWAY_URL", "MILLRACE_TLS_GATEWAY_CA_FILE", "MILLRACE_LISTEN")
FIRST_OF_FORMAT = [0, 7]  # the first release with the format of common/store/lua/lib/formats.lua
STDIN = "/dev/stdin"
NO_ARGUMENT = "a token is never an argument, because all users can see those: use --token @FILE, or --token - for stdin"


def add_parser(verbs: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    join = verbs.add_parser("join", help="run a worker for a fleet that was started with --share", allow_abbrev=False)
    join.add_argument("url", nargs="?", metavar="URL", help="the gateway (default: the token's first reachable host)")
    join.add_argument("--token", metavar="@FILE", default=f"@{layout.DEFAULT_DATA}/token",
                      help="- reads it from stdin (default %(default)s)")
    join.add_argument("--idle", type=_duration, metavar="DURATION",
                      help="leave when no job has run for so long; wait as long for a fleet that is down")
    join.add_argument("--for", type=_duration, metavar="DURATION", dest="seconds", default=math.inf,
                      help="leave within this time (default: the rest of Slurm's time limit)")
    join.add_argument("--pool", metavar="NAME", default=os.environ.get("MILLRACE_POOL", "").strip() or pools.DEFAULT,
                      help="take the jobs of this pool (default: %(default)s)")
    flags.add_size(join)
    sandbox.add_argument(join)
    in_place.add_argument(join)
    join.set_defaults(run=_join)


def _duration(text: str) -> float:
    if clock := re.fullmatch(r"(?:(\d+)-)?(\d+):(\d\d):(\d\d)", text):  # as in Slurm
        counts = map(int, clock.groups("0"))
        form = "".join(f"{count}{unit}" for count, unit in zip(counts, "dhms", strict=True) if count)
        raise argparse.ArgumentTypeError(f"{text!r} is not a duration; write it with units, as {form or '5m'}")
    if not 0 < (seconds := flags.seconds(text)) < math.inf:
        raise argparse.ArgumentTypeError(f"{text!r} is not a time above 0, such as 5m")
    return seconds


def _join(options: argparse.Namespace) -> int:
    started = time.monotonic()
    settings.refuse_unknown()
    if token_file.START.search(os.fsencode(f"{options.url} {options.token}")):
        raise Refused(f"{NO_ARGUMENT}. If others use this machine, restart the fleet with --new-token")
    if options.url and os.path.isfile(path := os.path.expanduser(options.url.removeprefix("@"))):
        raise Refused(f"{path} is a file; for a token, write --token @{path}, and for a host, https://HOST")
    program = layout.program("millrace-worker")
    plan = time_limit.plan(options.seconds, settings.grace_seconds(), os.environ, warn)
    idle = options.idle or settings.seconds("MILLRACE_LEAVE_IDLE_SECONDS", "0")
    token, known, token_path = _wait_for_fleet(options, program, started + min(idle, plan.stay_seconds))
    listed = _lists(token)
    avoid_memory(warn)
    _refuse_readable(token, token_path, listed[lists.ENVIRONMENTS])
    env = _settings(token, options) | sandbox.worker_settings(program, options.one_owner)
    env |= pools.worker_settings(options.pool, token.settings.get(pools.SETTING, ""), env, warn)
    in_place.configure(env, options.in_place, listed[lists.ENVIRONMENTS])
    plan = plan._replace(stay_seconds=max(0, started + plan.stay_seconds - time.monotonic()))
    env["MILLRACE_GRACE_SECONDS"] = str(plan.grace_seconds)
    offers.announce(env)
    if excess := offers.describe_excess():
        warn(excess)
    worker = JoinedWorker(Tracker(token, known, token_path, warn), plan)
    with private_folder() as folder:
        worker.run(program, env | _write_files(folder, token, listed), folder)
    return 0


def _wait_for_fleet(options: argparse.Namespace, program: str, deadline: float) -> tuple[Token, Token, str]:
    """Returns the token with the host that has answered, the whole token, and its path. Tries at least once."""
    path, has_warned = "", False
    while True:
        try:
            if not path or path != STDIN and not Path(path).is_fifo():  # a restart may change it
                known, path = _read_token(options.token)
            return _connect(_at_url(known, options.url) if options.url else known, program), known, path
        except reach.UnreachableError as cause:
            if (left := deadline - time.monotonic()) <= 0:
                raise
            if not has_warned:
                warn(f"{cause}\n`join` keeps trying for {math.ceil(left)} s.")
            has_warned = True
            time.sleep(min(PAUSE_SECONDS, left))


def _read_token(argument: str) -> tuple[Token, str]:
    """Also returns the path of its file."""
    is_stdin = argument in ("-", "@-")
    if not is_stdin and not argument.startswith("@"):
        raise Refused(NO_ARGUMENT)
    path = STDIN if is_stdin else os.path.expanduser(argument[1:])  # a shell leaves @~/token as it is
    if is_stdin and os.isatty(0):
        print("paste the token, then press Enter and Ctrl-D", file=sys.stderr, flush=True)
    try:
        with open(0 if is_stdin else path, "rb", closefd=not is_stdin) as file:
            saved, mode = file.read(token_file.FILE_BYTES_MAX + 1), os.fstat(file.fileno()).st_mode
    except OSError as error:
        is_coming = isinstance(error, FileNotFoundError) and Path(path).with_name("state.json").exists()
        refusal = reach.UnreachableError if is_coming else Refused  # a fleet writes it late in its start
        raise refusal(f"no token in {path}: {error.strerror}. `{layout.COMMAND} up --share` writes it on the fleet's "
                      "machine; copy it from there, and name it with --token @FILE") from None
    token = token_file.decode(saved, "the standard input" if is_stdin else path)
    if stat.S_ISREG(mode) and mode & (stat.S_IRGRP | stat.S_IROTH):
        raise Refused("other users can read the token, which gives full control of the fleet. Run "
                      f"`chmod 600 {shlex.quote(os.path.realpath(path))}`; if somebody may have read it, restart the "
                      "fleet with --new-token")
    return token, path


def _at_url(token: Token, url: str) -> Token:
    try:
        parts = urllib.parse.urlsplit(url if "://" in url else f"https://{url}")
        port = parts.port or token.port
        if parts.scheme == "https" and parts.hostname and port < 65534 and parts.path in ("", "/") and "@" not in url:
            return token._replace(hosts=[parts.hostname], port=port)
    except ValueError:
        pass
    raise Refused("the URL must be https://HOST[:PORT]; the token's file goes after --token")


def _connect(token: Token, program: str) -> Token:
    """Returns the token with only the host that has answered."""
    search = reach.Search(token)
    asked = subprocess.run([program, "--version"], capture_output=True, text=True, check=False)
    if asked.returncode:
        raise Refused(f"{program} does not run here: {asked.stderr.strip()}")
    gateway, version = search.wait(), asked.stdout.split()[-1]
    if [int(number) for number in re.findall(r"[0-9]+", gateway.version)] < FIRST_OF_FORMAT:
        raise Refused(f"the fleet has Millrace {gateway.version}, whose data this machine's {version} cannot use; "
                      "upgrade the fleet first")
    if gateway.version != version:
        warn(f"the fleet has Millrace {gateway.version}, and this machine has {version}; upgrade the older one")
    for text in gateway.warnings:
        warn(text)
    return token._replace(hosts=[gateway.host])


def _lists(token: Token) -> dict[str, Entries]:
    """By their settings. This machine's own lists replace the token's."""
    listed = {name: lists.read(name, os.environ) if name in os.environ else here(token, warn)
              for name, here in ((lists.ENVIRONMENTS, adapt.environments_here), (lists.COMMANDS, adapt.commands_here))}
    adapt.compare_pythons(token, listed[lists.ENVIRONMENTS], warn)
    return listed


def _refuse_readable(token: Token, path: str, environments: Entries) -> None:
    exposure.refuse_readable({path: "move the token", tempfile.gettempdir(): "set TMPDIR to another folder"},
                             environments)
    in_place.refuse_readable(environments)
    for data in map(Folder, {layout.DEFAULT_DATA, os.path.dirname(os.path.realpath(path))}):
        if os.path.exists(data.file("owner-key")):  # the home is shared with the fleet's machine
            share.refuse_readable(data, token.port, environments)


def _settings(token: Token, options: argparse.Namespace) -> dict[str, str]:
    gateway, broker, store = addresses(token)
    return {"MILLRACE_LOG": "warn",
            **adapt.settings_here(token, warn),
            **{name: value for name, value in settings.inherited().items() if name not in IGNORED},
            **machine.worker_settings(options.slots, options.memory),
            **({"MILLRACE_LEAVE_IDLE_SECONDS": str(math.ceil(options.idle))} if options.idle else {}),
            "MILLRACE_BLOB_URL": f"https://{gateway}",
            "MILLRACE_AMQP_URL": f"amqps://guest:{token.password}@{broker}/%2F",
            "MILLRACE_REDIS_URL": f"rediss://:{token.password}@{store}/0"}


def _write_files(folder: PrivateFolder, token: Token, listed: dict[str, Entries]) -> dict[str, str]:
    """Returns the settings that name them."""
    texts = {"MILLRACE_TLS_CA_FILE": token.authority, "MILLRACE_BLOB_KEY_FILE": token.key,
             **{name: json.dumps(entries) for name, entries in listed.items() if entries}}
    paths = {name: folder.write(name.lower(), text) for name, text in texts.items()}
    return paths | {"TMPDIR": str(folder.path / SCRATCH), "MILLRACE_BLOB_DIR": str(folder.path / "blobs"),
                    "MILLRACE_MOVED_FILE": str(folder.path / MOVED_FILE)}
