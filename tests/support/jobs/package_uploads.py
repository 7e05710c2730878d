# SPDX-License-Identifier: Apache-2.0
"""Makes small archives of packages, uploads them, and finds them in a worker's cache."""

import gzip
import io
import json
import sys
import sysconfig
import tarfile

from run_jobs import KEY

SITE = "lib/python{}.{}/site-packages/".format(*sys.version_info)
ABI = sysconfig.get_config_var("SOABI")
MIB = 1 << 20


def archive(files, links=(), /, **manifest):
    """files: contents by their path in the virtual environment."""
    contents = {name: data.encode() if isinstance(data, str) else data for name, data in files.items()}
    manifest = {"format": 1, "abi": ABI, "files": len(files) + len(links), "bytes": sum(map(len, contents.values())),
                **manifest}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for name, data in {"manifest.json": json.dumps(manifest).encode(), **contents}.items():
            info = tarfile.TarInfo(name)
            info.size, info.mode = len(data), 0o755 if name.startswith("bin/") else 0o644
            tar.addfile(info, io.BytesIO(data))
        for name, target in links:
            info = tarfile.TarInfo(name)
            info.type, info.linkname = tarfile.SYMTYPE, target
            tar.addfile(info)
    data = packed.getvalue()
    return gzip.compress(data[:700], 1, mtime=0) + gzip.compress(data[700:], 1, mtime=0)


def upload(fleet, data, key=KEY):
    answer = fleet.call("PUT", "/packages", data=data, headers=key)
    assert answer.status_code in (200, 201), answer.text
    return answer.json()["id"]


def pear(fleet, version, size=0, key=KEY):
    return upload(fleet, archive({SITE + "pear.py": f"version = {version!r}", "share/data": bytes(size)}), key)


def cached(folder, packages=""):
    return sorted(folder.glob(f"millrace-packages-*/{packages}*"))
