# SPDX-License-Identifier: Apache-2.0
"""Lists the files of a virtual environment that go into its archive, and rewrites those that hold its path.

Symbolic links are followed, so an installation that links to its cache gives the same archive as one that copies.
Those within the archive then become links again (entry.py).
Folders have no entries of their own. __pycache__ is ignored: archive.py compiles every source.
"""
from __future__ import annotations

import csv
import io
import os
import re
import stat
import sys

from . import BUILD_INSTEAD, Refusal, layers
from .distribution import Distribution, read_text
from .editable import Editables, is_inside
from .entry import PYTHON_FOLDER, SITE, Entry, with_links
from .omitted import Omitted

MODULE_END = re.compile(r"(/__init__)?(\.pyc?|(\.[\w-]+)?\.so)$")
# Files that the tools for virtual environments add. The host brings its own interpreter.
OWN_SCRIPT = re.compile(r"(python|pypy|\U0001d70bthon)[\d.]*t?|(de)?activate(_this)?(\.\w+)?|pydoc\.bat", re.IGNORECASE)
HOOK_SCRIPT = re.compile(r"(pre|post)(de)?activate")  # virtualenvwrapper's; people export their passwords there
# Likely to hold secrets: hidden files, lists of variables, and edited copies of the scripts above.
PRIVATE_SCRIPT = re.compile(r"\..*|.*\.env|(pre|post)?(de)?activate(\.\w+)*~?")
OWN_MODULES = "_virtualenv.pth", "_virtualenv.py"
RESERVED_NAMES = "manifest.json", "pyvenv.cfg"  # a wheel's data could have them
# Metadata about this one installation. direct_url.json can hold a password.
LOCAL_METADATA = "direct_url.json", "uv_cache.json", "uv_build.json", "REQUESTED", "SOURCES.txt"
# The first line of a Python script, or the three lines that pip and uv write if the path is long or has a space.
SHEBANG = re.compile(rb"#!/bin/sh\n'''exec' .*python.* \"\$0\" \"\$@\"\n' '''\n"
                     rb"|#! *[\"']?/.*/python[\d.]*t?[\"']?( .*)?\r?\n")
PYTHON_OPTION = re.compile(rb"python[\d.]*t?[\"']? +(-[\w:=., -]*\w)\s")
# Starts the Python beside the script, whose path depends on the worker; for a copy of the script, the one in PATH. More
# lines would displace the script's encoding and docstring. Linux before 5.1 reads only 127 bytes of this one.
NEW_SHEBANG = (b"""#!/usr/bin/env -S/bin/sh -c '_p=$(/bin/realpath "$0");_p=${_p%%/*}/python3;"""
               b"""[ -x "$_p" ]||_p=python3;exec "$_p"%b "$0" "$@"'\n""")
# With editable installs, their modules in the program are importable from any script and working directory. The C
# client lists their folders (cli/program/editable.h). The Python client puts them at the program's top.
PROGRAM_HOOK = {"_millrace_editable.pth": b"import _millrace_editable\n", "_millrace_editable.py": b"""\
import os, sys
top = os.environ.get("HOME", "") + "/work"
try:
    with open(top + "/.millrace-editable/folders", "rb") as file:
        folders = os.fsdecode(file.read()).split("\\0")[:-1]
except OSError:
    folders = []
sys.path += dict.fromkeys(os.path.normpath(f"{top}/{folder}") for folder in [*folders, ""])
"""}


class Contents:
    """Raises Refusal if prefix is not a self-contained virtual environment of this Python, or OSError.

    with_layers  also packs the layers below it. Not for the builder, where a wheel could name any folder as a layer
    prefixes     prefix, and then those layers
    entries      sorted by name
    editable     absolute paths of the modules and packages to send with the program
    omitted      what was left out of the editable installs that are in the archive
    """

    def __init__(self, prefix: str, *, with_layers: bool = False) -> None:
        self.prefix = os.path.realpath(prefix)
        self.added_sites = layers.added_sites(f"{self.prefix}/{SITE}") if with_layers else []
        lower = map(layers.prefix_of, filter(layers.is_virtual, self.added_sites))
        self.prefixes = list(dict.fromkeys([self.prefix, *lower]))
        self.distributions: list[Distribution] = []
        self.omitted = Omitted()
        self._files: dict[str, Entry] = {}
        self._linked_folders: dict[str, str] = {}
        self._hidden: set[str] = set()  # names without MODULE_END, of what a higher layer has
        listed = [path for layer in self.prefixes for path in self._add_layer(layer)]
        for name in (*OWN_MODULES, layers.OVERLAY) if self.added_sites else OWN_MODULES:
            self._files.pop(f"{SITE}/{name}", None)
        self.editables = Editables(self.distributions)
        self.editable = self._replace_editables(listed)
        for distribution in self.distributions:
            for file in LOCAL_METADATA:
                self._files.pop(_metadata_name(distribution, file), None)
        self.entries = sorted(with_links(self._files, self._linked_folders))

    def final_entries(self) -> list[Entry]:
        """Returns the entries for the archive. Only these have rewritten RECORD files: inspect needs none."""
        records = {_metadata_name(one, "RECORD"): self._record_of(one) for one in self.distributions}
        entries = [entry.with_data(records[entry.name]) if entry.name in records and not entry.target else entry
                   for entry in self.entries]
        return sorted(entries, key=lambda entry: os.fsencode(entry.name))  # in any locale

    def estimate(self) -> dict[str, int]:
        """Returns the manifest's files and bytes, as far as they are known before the sources are compiled."""
        return {"files": sum(1 + entry.is_source for entry in self.entries),
                "bytes": sum(entry.size for entry in self.entries)}

    def name_of(self, path: str) -> str:
        """Returns the name in the archive for a path below a prefix. lib64 is merged into lib."""
        name = min((path.removeprefix(prefix + "/") for prefix in self.prefixes), key=len)
        return "lib" + name[5:] if name.startswith("lib64/") else name

    def _add_layer(self, prefix: str) -> list[str]:
        """Returns the paths in its site-packages. As for an import, a module or package of a higher layer hides all of
        its namesake, and the parts of a namespace package add up."""
        sites = _site_folders(prefix)
        listed = [f"{site}/{name}" for site in sites for name in sorted(os.listdir(site))]
        found = [Distribution(path) for path in listed if path.endswith((".dist-info", ".egg-info"))]
        higher = {one.name_and_version()[0] for one in self.distributions}
        replaced = [one for one in found if higher and one.name_and_version()[0] in higher]
        self.distributions += [one for one in found if one not in replaced]
        self._hidden = {MODULE_END.sub("", name) for name in self._files}
        self._hidden.update(self.name_of(one.folder) for one in replaced)
        for site in sites:
            self._add_tree(SITE, site)
        self._hidden = set()
        self._add_scripts(prefix)
        self._add_data_files(prefix, found)
        return listed

    def _add_tree(self, name: str, path: str, above: tuple[str, ...] = (), *, editable: str = "") -> None:
        """Adds a file, or all below a folder. Skips broken links, links that would loop, and special files.

        above: the real paths of the folders that hold the links which led here.
        editable: the module of an editable install that the path belongs to.
        """
        if editable and (path in self.prefixes or self.omitted.leaves_out(path, editable)):
            return
        if self._hidden and name != SITE and MODULE_END.sub("", name) in self._hidden:
            return
        try:
            status = os.stat(path)
        except OSError:
            if os.path.islink(path) or not os.path.lexists(path):
                return
            raise
        if stat.S_ISREG(status.st_mode):
            # A tool may restore the mtime. But the ctime also changes whenever uv links the file into another folder.
            stamp = status.st_ino, status.st_mtime_ns, status.st_ctime_ns if status.st_nlink == 1 else 0
            self._files.setdefault(name, Entry(name, path, status.st_size, bool(status.st_mode & stat.S_IXUSR), stamp))
        elif stat.S_ISDIR(status.st_mode):
            if os.path.islink(path):
                above = *above, os.path.realpath(os.path.dirname(path))
                if any(is_inside(folder, os.path.realpath(path)) for folder in above):
                    return
                self._linked_folders[name] = self.name_of(os.path.realpath(path))
            for child in os.listdir(path):
                if child != "__pycache__":
                    self._add_tree(f"{name}/{child}", f"{path}/{child}", above, editable=editable)

    def _add_scripts(self, prefix: str) -> None:
        folder = f"{prefix}/bin"
        for file in os.listdir(folder) if os.path.isdir(folder) else []:
            name, path = f"bin/{file}", f"{folder}/{file}"
            if OWN_SCRIPT.fullmatch(file) or name in self._files or not os.path.isfile(path):
                continue
            if HOOK_SCRIPT.fullmatch(file) or PRIVATE_SCRIPT.fullmatch(file) and not os.access(path, os.X_OK):
                continue  # unless a RECORD lists it
            self._add_tree(name, path)
            self._files[name] = self._files[name]._replace(is_executable=True)
            with open(path, "rb") as script:
                head = script.read(3 * 4096)  # has room for any path
                if found := SHEBANG.match(head):
                    option = PYTHON_OPTION.search(found[0])
                    line = NEW_SHEBANG % (b' "%b"' % option[1] if option else b"")
                    self._replace(name, line + head[found.end():] + script.read())

    def _add_data_files(self, prefix: str, distributions: list[Distribution]) -> None:
        """Adds what a RECORD places elsewhere below the prefix, as in share/."""
        for distribution in distributions:
            for path in distribution.outside_paths():
                name = self.name_of(path)
                is_own = name in RESERVED_NAMES or name.startswith("bin/") and OWN_SCRIPT.fullmatch(name.split("/")[1])
                if is_inside(path, prefix) and not is_own and os.path.isfile(path):
                    self._add_tree(name, path)

    def _replace_editables(self, listed: list[str]) -> list[str]:
        """Removes the hooks of editable installs, and returns their modules. listed: the paths in site-packages."""
        editables = self.editables
        for path in listed:
            name = self.name_of(path)
            if name not in self._files or self._files[name].path != path:
                continue
            if name.endswith(".pth"):
                if text := editables.filter_pth(path):
                    self._replace(name, os.fsencode(text))
                else:
                    del self._files[name]
            elif name.endswith(".egg-link"):
                del self._files[name]
                self._add_egg_info(os.path.join(os.path.dirname(path), read_text(path).partition("\n")[0]))
        for path in editables.hooks:
            self._files.pop(self.name_of(path), None)
        sent, renamed = editables.split()
        for relative, path in renamed.items():
            self._add_tree(f"{SITE}/{relative}", path, editable=path)
        for file, data in PROGRAM_HOOK.items() if sent else ():
            self._files[f"{SITE}/{file}"] = Entry(f"{SITE}/{file}", "", len(data), False, (), data)
        return sent

    def _add_egg_info(self, project: str) -> None:
        """`setup.py develop` leaves the metadata in the project's folder."""
        for file in os.listdir(project) if os.path.isdir(project) else []:
            if file.endswith(".egg-info"):
                self._add_tree(f"{SITE}/{file}", f"{project}/{file}")
                self.distributions.append(Distribution(f"{project}/{file}"))

    def _record_of(self, distribution: Distribution) -> bytes:
        """Lists what the archive has, in a fixed order, and without a hash for a rewritten file."""
        rows = [row if entry.data is None else [row[0], "", ""]
                for row, path in zip(distribution.record, distribution.paths)
                if (entry := self._files.get(self.name_of(path)))]
        text = io.StringIO()
        csv.writer(text, lineterminator="\n").writerows(sorted(rows))
        return os.fsencode(text.getvalue())

    def _replace(self, name: str, data: bytes) -> None:
        self._files[name] = self._files[name].with_data(data)


def _metadata_name(distribution: Distribution, file: str) -> str:
    return f"{SITE}/{os.path.basename(distribution.folder)}/{file}"


def _site_folders(prefix: str) -> list[str]:
    """Returns site-packages, and the one in lib64 if that is another folder, as on Fedora."""
    settings = read_text(f"{prefix}/pyvenv.cfg")
    remedy = f"Install the packages in a virtual environment (python3 -m venv .venv), or {BUILD_INSTEAD}"
    if not settings and os.path.isdir(f"{prefix}/conda-meta"):
        raise Refusal(f"{prefix} is a conda environment, whose packages need libraries outside site-packages. {remedy}")
    if not settings:
        raise Refusal(f"{prefix} is not a virtual environment (it has no pyvenv.cfg), and the packages of a system's "
                      f"Python need that system's libraries. {remedy}")
    if re.search(r"^\s*include-system-site-packages\s*=\s*true", settings, re.MULTILINE | re.IGNORECASE):
        raise Refusal(f"{prefix} includes the system's packages, which cannot be sent. Make a virtual environment "
                      f"without --system-site-packages, or {BUILD_INSTEAD}")
    site, other = f"{prefix}/{SITE}", f"{prefix}/lib64/{PYTHON_FOLDER}/site-packages"
    if not os.path.isdir(site):
        raise Refusal(f"{prefix} has no {SITE}, so it was made for another Python than {sys.executable}: make it again")
    return [site, other] if os.path.isdir(other) and not os.path.samefile(site, other) else [site]
