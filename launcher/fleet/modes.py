# SPDX-License-Identifier: Apache-2.0
"""Closes a data folder to other users: one that its owner has made with mkdir, that a restore has opened, or that an
earlier release has written. The folder itself stays readable, because it may hold other files of its owner."""

import contextlib
import os
import shlex
import stat
from pathlib import Path

OTHERS = stat.S_IRWXG | stat.S_IRWXO
OTHERS_WRITE = stat.S_IWGRP | stat.S_IWOTH
BLOBS_SETTING = "MILLRACE_BLOB_DIR"
# What the launcher keeps in a data folder, except for the blobs and invite.lock, which `open_lock` replaces.
PRIVATE = ("cache", "curlrc", "environments.json", "gateway-keys", "host", "invitations", "lock", "log", "owner-key",
           "password", "program-keys", "rabbitmq", "ready", "redis", "state.json", "tls", "token", "worker-key")


def make_private_folder(path: str) -> None:
    """Whatever the umask, other users cannot write to the new folders above it either."""
    missing = [os.path.abspath(path)]
    while not os.path.lexists(parent := os.path.dirname(missing[-1])):
        missing.append(parent)
    for folder in reversed(missing):
        os.makedirs(folder, mode=0o700 if folder == missing[0] else 0o755, exist_ok=True)


def open_lock(path: str) -> int:
    """Returns the descriptor of a file that only this user can lock. After a chmod, others would keep their lock."""
    with contextlib.suppress(FileNotFoundError):
        if os.lstat(path).st_mode & OTHERS:
            os.unlink(path)
    return os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)


def planted(data: str) -> str | None:
    """The path of an entry that another user has put under one of our names, in a folder that lets others write."""
    for name in PRIVATE if _has_any(data, OTHERS_WRITE) else ():
        with contextlib.suppress(FileNotFoundError):
            if os.lstat(path := os.path.join(data, name)).st_uid not in (0, os.geteuid(), os.stat(data).st_uid):
                return path
    return None


def mend(data: str) -> list[str]:
    """Returns warnings: of what other users could reach until now, and of what they still can."""
    top, blobs, warnings = os.stat(data), os.path.join(data, "blobs"), []
    unwanted = {os.path.join(data, name): OTHERS for name in PRIVATE}
    if not top.st_mode & stat.S_ISVTX:  # as in /tmp, where nobody can replace our files
        unwanted[data] = OTHERS_WRITE
    if BLOBS_SETTING not in os.environ:
        make_private_folder(blobs)
    if os.path.isdir(blobs) and not _is_operators(blobs, data):
        if os.lstat(blobs).st_uid not in (0, os.geteuid(), top.st_uid):
            warnings.append(f"{blobs} belongs to another user. If that is intended, name it in {BLOBS_SETTING}; "
                            "otherwise remove it")
        elif _is_shared_by_group(blobs, top):
            warnings.append(f"the group of {blobs} can read the jobs' programs, variables and results. If that is "
                            f"intended, name it in {BLOBS_SETTING}; otherwise run chmod 700 {shlex.quote(blobs)}")
        else:
            unwanted[blobs] = OTHERS
    found = {path: bits for path, bits in unwanted.items() if _has_any(path, bits) and not _is_operators(path, data)}
    for path in [path for path in found if not Path(path).resolve().is_relative_to(Path(data).resolve())]:
        del found[path]  # a link to a folder that others may need, such as /tmp
        warnings.append(f"{path} leads to {Path(path).resolve()}, to which other users have access. Take that away "
                        "with chmod go-rwx, or link to a private folder")
    for path, bits in found.items():
        with contextlib.suppress(OSError):  # it is another user's, or its file system has no modes
            os.chmod(path, stat.S_IMODE(os.stat(path).st_mode) & ~bits)
    return warnings + _describe(data, found) if _is_reachable(data) else []


def _describe(data: str, found: dict[str, int]) -> list[str]:
    """found: the unwanted bits that each path had."""
    mended: list[str] = []
    still_open: list[str] = []
    for path, bits in found.items():
        name = "the folder itself" if path == data else os.path.basename(path)
        (still_open if _has_any(path, bits) else mended).append(name)
    return [f"other users {verb} access to these in {data}: {', '.join(names)}. Their modes {end}"
            for verb, names, end in (("had", mended, "are now corrected"),
                                     ("have", still_open, "cannot be changed; choose another --data")) if names]


def _has_any(path: str | Path, bits: int) -> bool:
    return os.path.exists(path) and bool(os.stat(path).st_mode & bits)


def _is_reachable(data: str) -> bool:
    real = Path(data).resolve()
    return all(_has_any(folder, stat.S_IXGRP | stat.S_IXOTH) for folder in (real, *real.parents))


def _is_operators(path: str, data: str) -> bool:
    """Whether it is the blob folder that the operator has named, or leads from the data folder to that."""
    named = os.environ.get(BLOBS_SETTING, "").strip()
    real, blobs = Path(path).resolve(), Path(named).resolve()
    return bool(named) and (blobs == real or path != data and blobs.is_relative_to(real))


def _is_shared_by_group(path: str, top: os.stat_result) -> bool:
    """Whether an operator has given it a group, an ACL or the setgid bit. A new folder inherits that bit and the group
    from its parent, and then counts as shared only if the group can write."""
    blobs, has_acl = os.stat(path), False
    with contextlib.suppress(OSError):
        has_acl = "system.posix_acl_access" in os.listxattr(path)
    has_setgid = blobs.st_mode & stat.S_ISGID and (blobs.st_mode & stat.S_IWGRP or not top.st_mode & stat.S_ISGID)
    has_group = blobs.st_gid not in (os.getegid(), top.st_gid)
    return bool(blobs.st_mode & stat.S_IRWXG and (has_setgid or has_group or has_acl))
