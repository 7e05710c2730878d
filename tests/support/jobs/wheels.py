# SPDX-License-Identifier: Apache-2.0
"""Makes wheels, virtual environments and a package index, without a network.

    wheel = make_wheel(tmp_path, "greet", "1.0", {"greet.py": "def main(): print('hi')"}, scripts={"hi": "greet:main"})
    venv = make_venv(tmp_path / "venv", [wheel])
    with Index([wheel]) as index: ...        # index.url ends with /simple/
"""
from __future__ import annotations

import base64
import configparser
import csv
import ensurepip
import hashlib
import http.server
import importlib.util
import os
import re
import runpy
import subprocess
import sys
import sysconfig
import threading
import venv
import zipfile
from pathlib import Path

PACKER = Path(__file__).resolve().parents[3] / "clients" / "python" / "millrace" / "packer"
SCRIPT = "#!{python}\nimport sys\nfrom {module} import {function}\nsys.exit({function}())\n"


def make_wheel(folder, name, version, files, *, requires=(), scripts=None, tag="py3-none-any"):
    """Writes a wheel into folder and returns its path.

    files     texts or bytes by their names; NAME-VERSION.data/data/.. and ../scripts/.. are installed below the prefix
    requires  such as ["other>=2"]
    scripts   such as {"hi": "greet:main"}
    """
    stem = f"{re.sub(r'[-_.]+', '_', name)}-{version}"
    info = f"{stem}.dist-info"
    members = {
        **files,
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"
                            + "".join(f"Requires-Dist: {one}\n" for one in requires),
        f"{info}/WHEEL": f"Wheel-Version: 1.0\nGenerator: tests\nRoot-Is-Purelib: {str(tag.endswith('any')).lower()}\n"
                         + "".join(f"Tag: {tag.rpartition('-')[0]}-{one}\n" for one in tag.split("-")[2].split(".")),
    }
    if scripts:
        lines = [f"{script} = {target}\n" for script, target in scripts.items()]
        members[f"{info}/entry_points.txt"] = "[console_scripts]\n" + "".join(lines)
    members = {path: data.encode() if isinstance(data, str) else data for path, data in members.items()}
    record = "".join(f"{path},{_digest(data)},{len(data)}\n" for path, data in members.items()) + f"{info}/RECORD,,\n"
    path = Path(folder) / f"{stem}-{tag}.whl"
    path.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "w") as wheel:
        for member, data in {**members, f"{info}/RECORD": record}.items():
            wheel.writestr(zipfile.ZipInfo(member), data)
    return path


def make_wheel_of(folder, package):
    """Makes a wheel of a pure Python package that the tests can import, such as cloudpickle."""
    source = Path(importlib.util.find_spec(package).origin).parent
    files = {str(path.relative_to(source.parent)): path.read_bytes() for path in sorted(source.rglob("*.py"))}
    return make_wheel(folder, package, importlib.import_module(package).__version__, files)


def make_venv(prefix, wheels=(), *, python=sys.executable):
    """Makes a virtual environment with these wheels, but not their requirements, and returns its path."""
    if python == sys.executable:
        venv.create(prefix, symlinks=True)
    else:
        subprocess.run([python, "-m", "venv", "--without-pip", prefix], check=True)
    for wheel in wheels:
        install(prefix, wheel)
    return Path(prefix)


def site_packages(prefix):
    return next(Path(prefix).glob("lib/python*/site-packages"))


def install(prefix, wheel):
    """Installs a wheel as pip does, in a hundredth of its time."""
    prefix, site = Path(prefix), site_packages(prefix)
    with zipfile.ZipFile(wheel) as archive:
        members = {name: archive.read(name) for name in archive.namelist()}
    record = next(name for name in members if name.endswith(".dist-info/RECORD"))
    files = {}
    for name, data in members.items():
        if found := re.fullmatch(r"[^/]+\.data/(data|scripts)/(.+)", name):
            data = re.sub(rb"\A#!python\b", lambda _: b"#!" + bytes(prefix / "bin" / "python"), data)
            files[prefix / ("bin" if found[1] == "scripts" else "") / found[2]] = data
        elif name != record:
            files[site / name] = data
    points = configparser.ConfigParser()
    points.read_string(members.get(record.replace("RECORD", "entry_points.txt"), b"[console_scripts]").decode())
    for name, target in points["console_scripts"].items():
        module, function = target.split(":")
        files[prefix / "bin" / name] = SCRIPT.format(python=prefix / "bin" / "python", module=module,
                                                     function=function).encode()
    for path, data in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        if path.parent == prefix / "bin":
            path.chmod(0o755)
    with open(site / record, "w", newline="", encoding="utf-8") as file:
        rows = [(os.path.relpath(path, site), _digest(data), len(data)) for path, data in files.items()]
        csv.writer(file).writerows([*rows, (record, "", "")])


def install_editable(prefix, name, folder, version="1.0"):
    """Makes the modules in folder importable, as `pip install --editable` does for most build back ends."""
    stem = re.sub(r"[-_.]+", "_", name)
    origin = f'{{"url": "file://{folder}", "dir_info": {{"editable": true}}}}'
    files = {f"_{stem}.pth": f"{folder}\n", f"{stem}-{version}.dist-info/direct_url.json": origin}
    wheel = make_wheel(prefix, name, version, files)
    install(prefix, wheel)
    wheel.unlink()


def pip_wheels():
    """The wheels that venv installs, by name."""
    folder = Path(sysconfig.get_config_var("WHEEL_PKG_DIR") or Path(ensurepip.__file__).with_name("_bundled"))
    return {path.name.partition("-")[0]: path for path in folder.glob("*.whl")}


def make_packer(folder):
    """Writes the packer's zip file into folder and returns its path."""
    path = Path(folder) / "packer.zip"
    path.write_bytes(runpy.run_path(str(PACKER / "bundle.py"))["bundle"]())
    return path


def pack(prefix, file):
    """Writes the archive of a virtual environment to file, and returns its bytes. The packer's cache goes beside it."""
    file = Path(file)
    subprocess.run([Path(prefix) / "bin" / "python", "-I", "-S", make_packer(file.parent), "pack", prefix, file],
                   check=True, stdout=subprocess.DEVNULL, env={**os.environ, "XDG_CACHE_HOME": str(file.parent)})
    return file.read_bytes()


class Index:
    """Serves wheels on loopback as a simple index (PEP 503).

    login     "user:password" that each request must have
    wheels    the paths that it serves; may be changed while it runs
    requests  the paths that were asked for, in order
    """

    def __init__(self, wheels=(), *, login=None):
        self.wheels, self.requests = list(wheels), []
        index = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):  # noqa: N802
                index.requests.append(self.path)
                if login and self.headers["Authorization"] != "Basic " + base64.b64encode(login.encode()).decode():
                    status, body = 401, b""
                else:
                    status, body = index._answer(self.path)
                self.send_response(status)
                self.send_header("Content-Type", "application/zip" if self.path.endswith(".whl") else "text/html")
                self.send_header("Content-Length", str(len(body)))
                if status == 401:
                    self.send_header("WWW-Authenticate", 'Basic realm="index"')
                self.end_headers()
                if self.command == "GET":
                    self.wfile.write(body)

            do_HEAD = do_GET  # noqa: N815

            def log_message(self, *_):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.port = self._server.server_address[1]
        self.url = f"http://127.0.0.1:{self.port}/simple/"
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def _answer(self, path):
        for wheel in self.wheels:
            if path == f"/files/{wheel.name}":
                return 200, wheel.read_bytes()
        links = [f'<a href="/files/{one.name}#sha256={hashlib.sha256(one.read_bytes()).hexdigest()}">{one.name}</a>\n'
                 for one in self.wheels if path == f"/simple/{one.name.partition('-')[0].replace('_', '-').lower()}/"]
        return (200, f"<!DOCTYPE html>\n{''.join(links)}".encode()) if links else (404, b"")

    def close(self):
        self._server.shutdown()
        self._server.server_close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def _digest(data):
    return "sha256=" + base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
