# SPDX-License-Identifier: Apache-2.0
"""Builds the package for pip (PEP 517 and 660) with Python alone: setuptools would have to be fetched from an index.

pip calls the functions without an underscore, in the folder of pyproject.toml. Each writes an archive into a folder and
returns its name. The same files give the same archive.

CMake runs `build_millrace.py FOLDER` there, which writes the wheel.
"""
from __future__ import annotations

import base64
import hashlib
import io
import re
import sys
import tarfile
import zipfile
from pathlib import Path
from typing import Any, Optional

if sys.version_info < (3, 11):
    raise SystemExit(f"millrace-fleet needs Python 3.11 or later, and this is {sys.version.split()[0]}")

import tomllib

Settings = Optional[dict[str, Any]]  # pip's config_settings; unused
PACKAGE = "millrace"
WHEEL = "Wheel-Version: 1.0\nGenerator: build_millrace\nRoot-Is-Purelib: true\nTag: py3-none-any\n"


def build_wheel(folder: str, settings: Settings = None, metadata: str | None = None) -> str:
    return _write_wheel(folder, {str(path): path.read_bytes() for path in _sources()})


def build_editable(folder: str, settings: Settings = None, metadata: str | None = None) -> str:
    """For `pip install --editable`: only the path of the source is installed."""
    return _write_wheel(folder, {f"{PACKAGE}.pth": f"{Path.cwd()}\n".encode()})


def build_sdist(folder: str, settings: Settings = None) -> str:
    name = _archive_name()
    files = {str(path): path.read_bytes() for path in [
        Path("pyproject.toml"), Path("README.md"), Path("LICENSE"), *_sources(), *sorted(Path("backend").glob("*.py"))]}
    with tarfile.open(Path(folder, f"{name}.tar.gz"), "w:gz", format=tarfile.PAX_FORMAT) as archive:
        for path, data in {**files, "PKG-INFO": _metadata()}.items():
            member = tarfile.TarInfo(f"{name}/{path}")
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return f"{name}.tar.gz"


def _write_wheel(folder: str, files: dict[str, bytes]) -> str:
    name = _archive_name()
    info = f"{name}.dist-info"
    files |= {f"{info}/METADATA": _metadata(), f"{info}/WHEEL": WHEEL.encode(),
              f"{info}/LICENSE": Path("LICENSE").read_bytes()}
    record = "".join(f"{path},sha256={_digest(data)},{len(data)}\n" for path, data in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    with zipfile.ZipFile(Path(folder, f"{name}-py3-none-any.whl"), "w", zipfile.ZIP_DEFLATED) as wheel:
        for path, data in files.items():
            member = zipfile.ZipInfo(path)  # has a fixed timestamp
            member.external_attr = 0o644 << 16
            wheel.writestr(member, data, zipfile.ZIP_DEFLATED)
    return f"{name}-py3-none-any.whl"


def _sources() -> list[Path]:
    return sorted(path for path in Path(PACKAGE).rglob("*") if path.suffix == ".py" or path.name == "py.typed")


def _project() -> dict[str, Any]:
    project: dict[str, Any] = tomllib.loads(Path("pyproject.toml").read_text(encoding="utf-8"))["project"]
    return project


def _archive_name() -> str:
    """NAME-VERSION. In file names a hyphen separates the fields, so the distribution's name has an underscore."""
    return f"{_project()['name'].replace('-', '_')}-{_version()}"


def _version() -> str:
    found = re.search(r'^__version__ = "(.+)"$', Path(PACKAGE, "_version.py").read_text(encoding="utf-8"), re.MULTILINE)
    assert found, f"{PACKAGE}/_version.py names no version"
    return found[1]


def _metadata() -> bytes:
    """Converts the fields of pyproject.toml to the core metadata format."""
    project = _project()
    lines = ["Metadata-Version: 2.1", f"Name: {project['name']}", f"Version: {_version()}",
             f"Summary: {project['description']}", f"License: {project['license']}",
             f"Requires-Python: {project['requires-python']}", "Description-Content-Type: text/markdown"]
    for extra, names in project["optional-dependencies"].items():
        lines += [f"Provides-Extra: {extra}", *(f'Requires-Dist: {name}; extra == "{extra}"' for name in names)]
    return "\n".join([*lines, "", Path("README.md").read_text(encoding="utf-8")]).encode()


def _digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()


if __name__ == "__main__":
    build_wheel(sys.argv[1])
