# SPDX-License-Identifier: Apache-2.0
"""Saves a user's collected files with their ledger, and restores both in another home folder.

The ledger finds an entry by a hash of the file's absolute path, so a copy of it would be useless elsewhere. A recording
has each entry without that key. The layout here is that of release 0.4.0, and must not follow later changes.
"""

import hashlib
from pathlib import Path
from typing import Dict

LEDGER = ".local/state/millrace/collected-1"
FOLDER = "out"
BUCKETS, BUCKET_BYTES, ENTRY_BYTES, KEY_BYTES = 32768, 1024, 64, 16

Files = Dict[str, Dict[str, str]]  # name -> its `text`, and its `entry` in hex


def _key(path: Path) -> bytes:
    return hashlib.sha256(bytes(path.resolve())).digest()[:KEY_BYTES]


def _offset(key: bytes) -> int:
    return int.from_bytes(key[:2], "big") % BUCKETS * BUCKET_BYTES


def texts(home: Path) -> Dict[str, str]:
    return {path.name: path.read_text() for path in sorted((home / FOLDER).iterdir())}


def dump(home: Path) -> Files:
    ledger, files = (home / LEDGER).read_bytes(), {}
    for name, text in texts(home).items():
        key = _key(home / FOLDER / name)
        start = ledger.index(key, _offset(key), _offset(key) + BUCKET_BYTES)
        files[name] = {"text": text, "entry": ledger[start + KEY_BYTES:start + ENTRY_BYTES].hex()}
    return files


def load(home: Path, files: Files) -> None:
    (home / FOLDER).mkdir()
    (home / LEDGER).parent.mkdir(parents=True)
    buckets: Dict[int, bytes] = {}
    for name, file in files.items():
        (home / FOLDER / name).write_text(file["text"])
        key = _key(home / FOLDER / name)
        buckets[_offset(key)] = buckets.get(_offset(key), b"") + key + bytes.fromhex(file["entry"])
    with open(home / LEDGER, "wb") as ledger:
        for offset, entries in buckets.items():
            ledger.seek(offset)
            ledger.write(entries.ljust(BUCKET_BYTES, b"\0"))
