# SPDX-License-Identifier: Apache-2.0
"""The verb `invite`: adds, lists and revokes the colleagues of a shared fleet (docs/reference/invitations.md)."""

import argparse
import base64
import fcntl
import json
import os
import re
import secrets
from pathlib import Path

from fleet import flags, last_start, layout, modes
from fleet.access import exposure, invitations, opening
from fleet.access.invitations import Guest
from fleet.access.key_check import KeyCheck
from fleet.access.program_access import write_private
from fleet.access.token_file import Token
from fleet.folder import Folder, Refused
from fleet.servers import in_url

KEY_BYTES = 20  # so that a line that a mail program has wrapped still has the dot, and is reported as cut off
URLS_MAX = 16  # of the clients


def add_parser(verbs: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    invite = verbs.add_parser("invite", help="let a colleague use the shared fleet", allow_abbrev=False)
    invite.add_argument("name", nargs="?", type=_name, metavar="NAME", help="without it, list who is invited")
    flags.add_data(invite)
    either = invite.add_mutually_exclusive_group()
    either.add_argument("--env", metavar="NAME,..", help="also allow these entries of your own list of environments")
    either.add_argument("--revoke", action="store_true", help="end the invitation of NAME")
    invite.set_defaults(run=_run)


def _name(text: str) -> str:
    if not re.fullmatch(invitations.NAME, text):
        raise argparse.ArgumentTypeError("use up to 64 ASCII letters and digits, and . _ - @ after the first")
    return text


def _run(options: argparse.Namespace) -> int:
    folder = Folder(options.data)
    if not options.name and (options.revoke or options.env is not None):
        raise Refused(f"name the colleague; `{layout.COMMAND} invite` lists them")
    if not os.path.exists(folder.file("token")):
        raise _not_shared(folder)
    folder.refuse_planted()
    token = invitations.token_of(folder)
    with open(modes.open_lock(folder.file("invite.lock")), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not options.name:
            _list(folder, token)
        elif options.revoke:
            _revoke(folder, token, options.name)
        else:
            _invite(folder, token, options.name, options.env)
    return 0


def _not_shared(folder: Folder) -> Refused:
    return Refused(f"no shared fleet runs on {folder.path}; start it with `{layout.COMMAND} up --share`, or name its "
                   "folder with --data")


def _key_check(folder: Folder, token: Token) -> KeyCheck:
    """A start with only --tls has the same port and authority, but ignores invitations."""
    start = folder.read().get(last_start.KEY)
    return KeyCheck(folder, token, may_be_shared=start is None or "--share" in start)


def _conflict(folder: Folder, token: Token, name: str) -> str | None:
    keys = Path(folder.file("gateway-keys"))
    return invitations.conflict(name, token, keys.read_text("utf-8") if keys.exists() else "")


def _list(folder: Folder, token: Token) -> None:
    for name, guest in invitations.read(folder).items():
        reason = _conflict(folder, token, name)
        print(name + f" --env {guest.environments}" * bool(guest.environments)
              + f" (suspended: {reason})" * bool(reason))


def _revoke(folder: Folder, token: Token, name: str) -> None:
    guests = invitations.read(folder)
    if name not in guests:
        raise Refused(f"{name} has no invitation; `{layout.COMMAND} invite` lists them")
    check, guest = _key_check(folder, token), guests.pop(name)
    invitations.write(folder, guests)
    try:
        if check.host:
            check.await_rejected(guest.key)
    except Refused as reason:
        raise Refused(f"the invitation of {name} is removed, but its key still works: {reason}") from None
    print(f"revoked the invitation of {name}. Its jobs stay; `millrace cancel --sender {name}` ends them")


def _invite(folder: Folder, token: Token, name: str, env: str | None) -> None:
    """Changes nothing if it fails."""
    path, wanted = f"{name}.invitation", (env or "").replace(",", " ").split()
    if reason := _conflict(folder, token, name):
        raise Refused(f"{reason}; choose another name")
    if unknown := [one for one in wanted if one not in token.environments]:
        raise Refused(f"the fleet has no environment {unknown[0]!r}; it has {', '.join(token.environments) or 'none'}")
    if opened := [one for one in wanted if one.endswith(opening.OPEN) and opening.is_open(token.environments[one])]:
        raise Refused(f"{opened[0]} has the network or folders of `up`, which are the owner's alone; {name} gets "
                      f"{opened[0].removesuffix(opening.OPEN)} without --env")
    exposure.refuse_readable({path: "run this command in another folder"}, token.environments)
    check, before = _key_check(folder, token), invitations.read(folder)
    if not check.host:
        raise _not_shared(folder)
    guest = before.get(name) or Guest(invitations.PREFIX + secrets.token_hex(KEY_BYTES), "")
    if env is not None:
        guest = guest._replace(environments=",".join(wanted))
    invitations.write(folder, before | {name: guest})
    try:
        allowed = check.await_accepted(guest.key, [one for one in wanted if "uv" not in token.environments[one]])
        write_private(os.path.abspath(path), _text(guest.key, token))
    except BaseException:
        invitations.write(folder, before)
        raise
    print(f"wrote {path}{', with the same key as before' * (name in before)}. Send it privately. {name} then needs "
          f"only this, for millrace and Python:\n    export MILLRACE_API_KEY=@$PWD/{path}")
    if not allowed:
        print(f"warning: {name} can send no programs, since no environment allows it; repeat this with --env NAME")
    if shown := exposure.readable_in_home({one: entry for one, entry in token.environments.items() if one in allowed}):
        print(f"{name}'s programs can read these parts of your home:", *shown, sep="\n    ")


def _text(key: str, token: Token) -> str:
    hosts = token.hosts[:-1][:URLS_MAX - 1] + token.hosts[-1:]  # the last is the name, which outlasts the addresses
    fields = {"urls": ",".join(f"https://{in_url(host)}:{token.port}" for host in hosts), "authority": token.authority}
    return f"{key}.{base64.b64encode(json.dumps(fields).encode()).decode()}\n"
