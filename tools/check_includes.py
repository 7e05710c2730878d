#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks every #include, and the Python packages' imports, against the rules of docs/internals/design.md.

LAYERS orders the folders inside each program. RULES says what a file may include from the rest of the project and from
libraries. A library that its rule does not name is forbidden, so each library is used in one place.
"""
import ast
import importlib.util
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
PACKAGE = "clients/python/millrace"
LAUNCHER = "launcher/fleet"

# A row is a layer, the highest first. A folder may include its own headers and those of lower rows, but not those of
# another folder in its row. A word without a slash names a module in the program's top folder, and "*" stands for all
# files that no other word names. The modules of one row may include each other.
LAYERS = {
    "api": [
        "main routes services",
        "schedules/ openapi/",
        "submit/ groups/ jobs/",
        "results/ blobs/ callbacks/ fleet/ repair/ page/",
        "queue/ input/",
        "objects/",
        "auth/",
        "reply/",
        "gateway queues store_clock",
        "http/",
        "*",
    ],
    "worker": [
        "main parts",
        "dispatch leave report/ executor/",
        "slot/",
        "inbox/",
        "*",
        "objects/",
        "process/",
        "frame",
    ],
    "cli": [
        "main",
        "verbs/ map/ place/ sweep/",
        "program/ results/",
        "client/",
        "*",
    ],
    "common": [
        "unbundle/ reclaim/ voucher/",
        "broker/ store/ blob/",
        "s3/",
        "job/ net/ sys/",
        "*",
    ],
    "kinds/command/run": [
        "run sent build kept integrity locale launch launch_impl memory failure failed_files collecting remarks "
        "keeping kept_copy disk_fault buffers oom_victim in_place in_place_variables stop",
        "guard/",
        "sandbox/ output/",
        "files/",
    ],
    PACKAGE: [
        "__init__ executor session pool joblib django named named_ends named_results spawned spawn_options inline",
        "_executor/",
        "_program/",
        "unpacking",
        "_worker/",
        "_pickles/",
        "client job group many matmul parameters",
        "_http/",
        "errors current durations futures progress rebuild _memory _durable _version _warn",
        "packer/",
    ],
    LAUNCHER: [
        "__init__ __main__ cli",
        "up down join invite demo demo_burst",
        "supervisor joining/",
        "*",
        "access/",
        "flags settings folder machine",
        "disk host_file layout lines modes process",
    ],
}

GROUND = r"common/((job|net|sys)/)?[a-z0-9_]+\.(h|def)"
SPECS = r"kinds/(kind\.h|batch\.h|bind\.h|decode\.h|media\.h|render\.h|unknown\.h|kinds\.def|programs\.def|command/spec/(list|sent|language|manifest|needs|variables|build|data|in_place)\.h)"
S3 = r"common/s3/(s3|transfer|threads)\.h"
VOUCHER = r"common/voucher/voucher\.h"
# KIND is that of the file the rule is about: no kind knows another.
RUNS = rf"{GROUND}|{SPECS}|kinds/(task|raw|crew|checkpoint_files)\.h|kinds/KIND/.*"

# First match wins: (files, project headers allowed, library headers allowed).
RULES = [
    (r"common/broker/.*", rf"{GROUND}|common/broker/.*", r"amqp.*|uv\.h"),
    (r"common/store/.*", rf"{GROUND}|common/store/.*", r"hiredis/.*|uv\.h|jansson\.h"),
    (r"common/s3/.*", rf"{GROUND}|common/s3/.*", r"uv\.h|openssl/.*|expat\.h|jansson\.h"),
    (r"common/blob/remote\.c", rf"{GROUND}|{S3}|common/blob/.*", r"uv\.h|jansson\.h"),
    (r"common/blob/.*", rf"{GROUND}|{S3}|common/blob/.*", r"uv\.h|openssl/.*|jansson\.h"),
    (r"common/unbundle/.*", rf"{GROUND}|common/(store|broker)/(store|broker)\.h|common/unbundle/.*", r"(?!)"),
    (r"common/reclaim/.*", rf"{GROUND}|common/(store|blob)/(store|blob)\.h|common/reclaim/.*", r"(?!)"),
    (r"common/voucher/.*", rf"{GROUND}|{VOUCHER}", r"openssl/.*|jansson\.h"),
    (r"common/net/curl\.[ch]", GROUND, r"curl/.*"),
    (r"common/checksum\.c", GROUND, r"xxhash\.h|xxh_x86dispatch\.h"),
    (r"common/(base64|sha256|net/tls)\.c", GROUND, r"openssl/.*"),
    (r"common/(ticker|net/evictor)\.[ch]", GROUND, r"uv\.h"),
    (r"common/(job/msg|job/input_objects|member|verbatim)\.[ch]", GROUND, r"jansson\.h"),
    (r"common/sys/compat_seccomp\.h", GROUND, r"seccomp\.h"),
    (r"common/inflate\.c", GROUND, r"zlib\.h"),
    (r"common/.*", GROUND, r"(?!)"),
    # What every program links (spec) knows nothing of what the executor alone links (run).
    (r"kinds/matrix/spec/npz\.c", rf"{GROUND}|kinds/matrix/spec/.*", r"zlib\.h"),
    (r"kinds/\w+/spec(?:\.c|/.*)", rf"{GROUND}|{SPECS}|kinds/KIND/(\w+\.h|spec/.*)", r"jansson\.h"),
    (r"kinds/hash/run/.*", RUNS, r"openssl/.*"),
    (r"kinds/matrix/run/blas\.c", RUNS, r"cblas\.h|blis\.h"),
    (r"kinds/image/run/metadata/png\.c", RUNS, r"zlib\.h"),
    (r"kinds/image/run/(?:sniff\.|gamma\.|metadata/).*", RUNS, r"(?!)"),
    (r"kinds/image/run/lossless\.[ch]", RUNS, r"turbojpeg\.h"),
    (r"kinds/image/run/.*", RUNS, r"vips/.*"),
    (r"kinds/command/run/sandbox/walls\.c", rf"{GROUND}|kinds/command/run/sandbox/(walls|descriptors)\.h", r"(?!)"),
    (r"kinds/command/run/files/platform\.c", RUNS, r"jansson\.h"),
    (r"kinds/command/run/in_place\.c", rf"{RUNS}|{VOUCHER}", r"(?!)"),
    (r"kinds/\w+/.*", RUNS, r"(?!)"),
    (r"kinds/.*", rf"{GROUND}|{SPECS}|kinds/(task|raw|crew|checkpoint_files)\.h", r"jansson\.h"),
    (r"api/http/(http|request)\.c|api/http/http_impl\.h", rf"{GROUND}|api/.*", r"microhttpd\.h|uv\.h"),
    (r"api/http/(certificate|tls)\.[ch]", rf"{GROUND}|api/http/(certificate|tls)\.h", r"gnutls/.*"),
    (r"api/auth/auth\.c", rf"{GROUND}|api/.*", r"openssl/.*"),
    (r"api/.*", rf"{GROUND}|common/(store|broker|blob|reclaim)/(store|store_gateway|record|quota|tally|broker|browse|blob|reading|grant|reclaim)\.h|{S3}|{SPECS}|api/.*", r"uv\.h|jansson\.h"),
    (r"cli/client/(http|exchange)\.[ch]", rf"{GROUND}|cli/.*", r"curl/.*|jansson\.h"),
    (r"cli/map/core/.*", rf"{GROUND}|cli/(markers|messages|progress|query|replace|scratch)\.h|cli/map/core/.*", r"jansson\.h"),
    (r"cli/.*", rf"{GROUND}|{VOUCHER}|kinds/kinds\.def|cli/.*", r"jansson\.h"),
    (r"worker/executor/.*", rf"{GROUND}|{SPECS}|kinds/(task|crew|checkpoint_files|matrix/run/kernel|image/run/prepare|command/run/(launch|files/folder|guard/tree|sandbox/(installation|sandbox)))\.h|worker/frame\.h|worker/executor/.*",
     r"(?!)"),
    (r"worker/objects/.*", rf"{GROUND}|common/s3/(transfer|threads|retry)\.h|{SPECS}|kinds/command/run/files/(cache|shared|unpack)\.h|worker/(?!executor).*",
     r"uv\.h|jansson\.h"),
    (r"worker/report/probe\.c", rf"{GROUND}|worker/report/probe\.h", r"microhttpd\.h|uv\.h"),
    (r"worker/report/pod\.c", rf"{GROUND}|worker/report/pod\.h", r"uv\.h"),
    (r"worker/slot/disk_probe\.c", rf"{GROUND}|kinds/command/run/files/cache\.h|worker/slot/.*", r"(?!)"),
    (r"worker/slot/in_place\.c", rf"{GROUND}|{VOUCHER}|worker/slot/.*", r"(?!)"),
    (r"worker/.*", rf"{GROUND}|common/(store|broker|blob|unbundle|reclaim)/(store|store_worker|record|tally|broker|blob|unbundle|reclaim)\.h|common/s3/(transfer|threads|retry)\.h|{SPECS}|worker/(?!executor).*",
     r"uv\.h|jansson\.h"),
]
LIBRARIES = re.compile(r"(amqp|hiredis|microhttpd|jansson|uv\.h|openssl|gnutls|cblas|blis|seccomp|curl|xxh|vips|turbojpeg|zlib|expat)")


def program_of(name):
    return next((program for program in LAYERS if name.startswith(program + "/")), None)


def place(name):
    """Returns (row, folder) of a file in its program's LAYERS, or None. The folder is "" for a module and for "*"."""
    program = program_of(name)
    word = re.match(r"[^/.]+/?", name.removeprefix(program + "/"))[0]
    rows = {listed: (row, listed if listed.endswith("/") else "")
            for row, layer in enumerate(LAYERS[program]) for listed in layer.split()}
    return rows.get(word, rows.get("*"))


def breaks_layers(name, used):
    if not program_of(name) or program_of(name) != program_of(used):
        return False
    source, target = place(name), place(used)
    return None not in (source, target) and source != target and target[0] <= source[0]


def include_faults(path, name):
    rule = next((r for r in RULES if re.fullmatch(r[0], name)), None)
    if rule is None:
        return
    mine = rule[1].replace("KIND", name.split("/")[1])
    for number, line in enumerate(path.read_text().splitlines(), 1):
        found = re.match(r'\s*#\s*include\s+(["<])([^">]+)', line)
        if not found:
            continue
        quote, header = found.groups()
        if quote == '"' and not re.fullmatch(mine, header):
            yield f"{name}:{number}: may not include {header}"
        elif quote == '"' and breaks_layers(name, header):
            yield f"{name}:{number}: {header} is not in a lower layer"
        if quote == "<" and LIBRARIES.match(header) and not re.fullmatch(rule[2], header):
            yield f"{name}:{number}: may not use the library of {header}"


def imports(node, package):
    """Yields (line, absolute dotted name) of all that is imported below an AST node, except for type checkers."""
    if isinstance(node, ast.Import):
        yield from ((node.lineno, alias.name) for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        module = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
        yield from ((node.lineno, f"{module}.{alias.name}") for alias in node.names)
    is_for_types = isinstance(node, ast.If) and ast.unparse(node.test) in ("TYPE_CHECKING", "typing.TYPE_CHECKING")
    for child in node.orelse if is_for_types else ast.iter_child_nodes(node):
        yield from imports(child, package)


def import_faults(path, name):
    program = program_of(name)
    folder = ROOT / program
    package = ".".join(path.parent.relative_to(folder.parent).parts)
    for number, dotted in imports(ast.parse(path.read_text()), package):
        top, word, *_ = *dotted.split("."), "__init__"
        used = next(file for file in (f"{word}/", f"{word}.py", "__init__.py") if (folder / file).exists())
        if top == folder.name and breaks_layers(name, f"{program}/{used}"):
            yield f"{name}:{number}: {dotted} is not in a lower layer"


def faults():
    for pattern, check in (("*/**/*.[ch]", include_faults), (f"{PACKAGE}/**/*.py", import_faults),
                           (f"{LAUNCHER}/**/*.py", import_faults)):
        for path in sorted(ROOT.glob(pattern)):
            name = path.relative_to(ROOT).as_posix()
            if program_of(name) and not place(name):
                yield f"{name}: is in no layer; add it to LAYERS in tools/check_includes.py"
            yield from check(path, name)


if __name__ == "__main__":
    found = list(faults())
    print("\n".join(found) or "all includes and imports follow the rules")
    sys.exit(bool(found))
