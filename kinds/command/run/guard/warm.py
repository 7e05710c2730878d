# SPDX-License-Identifier: Apache-2.0
"""The warm interpreter for Python: imports the environment's modules once, then forks for each job.

    millrace-exec-command --fd 3--> this process --fork--> the job's program, in its sandbox

A request is JSON with descriptors. The sandbox already exists: the fork joins its namespaces (sandbox.h) or applies its
ruleset (landlock.h). This process reports the fork's wait status. It sees nothing else of a job, not even its
arguments.
"""

import atexit
import contextlib
import ctypes
import gc
import importlib.machinery
import io
import itertools
import json
import locale
import os
import resource
import runpy
import signal
import site
import socket
import struct
import sys
import threading
import time
import types
import weakref
import zipimport
from collections.abc import Iterator
from typing import Any, NamedTuple, NoReturn

REQUEST_FD = 3
PDEATHSIG, DUMPABLE, SECUREBITS, SUBREAPER, NO_NEW_PRIVS = 1, 4, 28, 36, 38  # of prctl
BY_NAMESPACES, BY_LANDLOCK = 0, 1  # enum sandbox_mode
LANDLOCK_RESTRICT_SELF = 446
SET_FILTER, NO_ROOT = 1, 3
DUPFD_CLOEXEC, AFTER_STREAMS = 1030, 5
RUNNER = "millrace_call.py"  # from the Python client; chooses between its own cloudpickle and a preloaded one
LIBC = ctypes.CDLL(None, use_errno=True)
# Libraries read these variables only when they are loaded, so a fork calls their setters instead.
THREAD_SETTERS = {
    "OPENBLAS_NUM_THREADS": ("openblas_set_num_threads", "openblas_set_num_threads64_",
                             "scipy_openblas_set_num_threads", "scipy_openblas_set_num_threads64_"),
    "OMP_NUM_THREADS": ("omp_set_num_threads", "bli_thread_set_num_threads"),
    "MKL_NUM_THREADS": ("MKL_Set_Num_Threads",),
}
loaded_setters: list[tuple[str, Any]] = []  # the variable, and the function
loaded_blas: list[ctypes.CDLL] = []  # copies of OpenBLAS
preloaded: set[str] = set()  # the top-level modules that a new interpreter would have to look for


class Descriptors(NamedTuple):
    """The descriptors of a request."""

    stdin: int
    stdout: int
    stderr: int
    progress: int
    rules: int  # receives the program's pid; replies with the job as a line of JSON, then the seccomp filter
    failed: int
    ended: int
    sandbox: int = -1  # /proc/PID/ns of the init process, or the Landlock ruleset
    proxy: int = -1  # a socket that receives the filter's listener (syscall_proxy.h)
    jobs: int = -1  # the socket of a kept process (kept.h); it is sent last


def serve() -> None:
    for name in sys.argv[1:]:
        try:
            importlib.import_module(name)
        except Exception:  # a program that needs the module will report the error
            pass
    if sys.version_info >= (3, 14):
        importlib.import_module("multiprocessing")  # for prefer_fork
    importlib.invalidate_caches()  # newer Pythons import importlib.metadata for this, which each fork would repeat
    ours = itertools.dropwhile("atexit".__ne__, sys.modules)  # every interpreter has the modules before it
    preloaded.update({name.partition(".")[0] for name in ours} - set(sys.builtin_module_names))
    find_thread_setters()
    forget_own_lines()
    call("prctl", SUBREAPER, 1, 0, 0, 0)
    gc.collect()
    gc.freeze()  # keeps the existing objects' pages shared with the forks
    requests = socket.socket(fileno=REQUEST_FD)
    for path in installed_paths():
        requests.send(os.fsencode(os.path.abspath(path)))
    requests.send(b"ready")
    while True:
        request, fds, _, _ = socket.recv_fds(requests, 1 << 10, 16)
        if not request:
            return
        order = json.loads(request)
        jobs = fds.pop() if order["kept"] else -1
        serve_one(order, requests, Descriptors(*fds)._replace(jobs=jobs))


def mapped_files() -> set[str]:
    with open("/proc/self/maps", "rb") as maps:
        return {os.fsdecode(line.split(maxsplit=5)[-1].strip()) for line in maps}


def installed_paths() -> set[str]:
    """If one of these changes, a new interpreter would load other code. The standard library changes only together with
    the executable. Other folders of sys.path are left out, because results may be written there all the time."""
    standard = getattr(sys, "stdlib_module_names", ())
    # getattr would make a lazy module load itself.
    files = [object.__getattribute__(module, "__dict__").get("__file__") for name, module in list(sys.modules.items())
             if issubclass(type(module), types.ModuleType) and name.partition(".")[0] not in standard]
    shadowing = [os.path.join(folder, name.partition(".")[0] + ending)
                 for folder in sys.path for name in sys.argv[1:] for ending in (".py", "/__init__.py")]
    libraries = [path for path in mapped_files() if ".so" in os.path.basename(path)]
    return {sys.executable, *site.getsitepackages(), *shadowing, *libraries,
            *(path for path in files if isinstance(path, str))}


def find_thread_setters() -> None:
    for path in mapped_files():
        if any(part in os.path.basename(path) for part in ("openblas", "omp", "blis", "mkl_rt")):
            with contextlib.suppress(OSError):  # not a library
                library = ctypes.CDLL(path, os.RTLD_NOLOAD)
                if "openblas" in os.path.basename(path):
                    loaded_blas.append(library)
                loaded_setters.extend((variable, getattr(library, name)) for variable, names in THREAD_SETTERS.items()
                                      for name in names if hasattr(library, name))


def set_threads() -> None:
    for variable, setter in loaded_setters:
        count = os.environ.get(variable, "")
        if count.isdecimal() and int(count) > 1:
            setter(int(count))


def serve_one(request: dict[str, Any], requests: socket.socket, fds: Descriptors) -> None:
    try:
        if request["apart"] == BY_NAMESPACES:
            join_namespaces(fds.sandbox, "pid")  # applies to children, until the next request
        else:
            call("prctl", PDEATHSIG, signal.SIGTERM, 0, 0, 0)
        program = os.fork()
        if program == 0:
            os.close(requests.detach())
            become_program(request, fds)
    except OSError as error:
        report_fault(request, fds.failed, error)
        sys.exit(1)  # the next job starts a new interpreter
    # Without namespaces we outlive a killed executor until the guard has killed the program's descendants.
    signal.signal(signal.SIGTERM, lambda *_: LIBC.kill(-program, signal.SIGKILL))
    for fd in set(fds) - {fds.ended, -1}:
        os.close(fd)
    reap(program, fds)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)


def reap(program: int, fds: Descriptors) -> None:
    """Waits for the program and, without namespaces, for all its orphans."""
    with contextlib.suppress(ChildProcessError):
        while True:
            pid, status, usage = os.wait3(0)
            if pid != program:
                continue
            program = 0  # an orphan may reuse the pid
            signal.signal(signal.SIGTERM, lambda *_: None)  # another job may reuse it too, so kill nothing
            os.write(fds.ended, struct.pack("=iq", status, usage.ru_maxrss))
    os.close(fds.ended)


def report_fault(request: dict[str, Any], failed: int, error: BaseException) -> None:
    fault = struct.pack("i", request["io"]) + f"the warm interpreter: {error}".encode()[:1000]
    os.write(failed, fault.ljust(request["fault"], b"\0"))


def call(name: str, *arguments: Any) -> int:
    result: int = getattr(LIBC, name)(*arguments)
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, f"{name}: {os.strerror(code)}")
    return result


def join_namespaces(folder: int, *names: str) -> None:
    """Joins them one by one, because setns takes a pidfd only since Linux 5.8."""
    for fd in [os.open(name, os.O_RDONLY, dir_fd=folder) for name in names]:
        call("setns", fd, 0)
        os.close(fd)


def become_program(request: dict[str, Any], fds: Descriptors) -> NoReturn:
    try:
        os.write(fds.rules, struct.pack("i", os.getpid()))
        line, _, rules = b"".join(iter(lambda: os.read(fds.rules, 1 << 16), b"")).partition(b"\n")
        request.update(json.loads(line))
        statm = open_statm() if loaded_blas and request["blas"][0] else -1
        call("prctl", NO_NEW_PRIVS, 1, 0, 0, 0)
        if request["apart"] == BY_NAMESPACES:
            join_namespaces(fds.sandbox, "user", "mnt", "ipc")
            call("prctl", SECUREBITS, NO_ROOT, 0, 0, 0)
        elif request["apart"] == BY_LANDLOCK:
            call("syscall", LANDLOCK_RESTRICT_SELF, fds.sandbox, 0)
        confine(request, fds, rules, statm)
    except BaseException as error:
        report_fault(request, fds.failed, error)
        os._exit(1)
    if needs_new_interpreter(request["argv"]):
        os.execv(sys.executable, [sys.executable, *request["argv"][1:]])
    prefer_fork()
    if statm >= 0:  # not earlier: an exec would drop the buffers and keep the higher limit
        reserve_blas_buffers(statm, *request["blas"])
        os.close(statm)
    set_threads()  # last: a thread started before the seccomp filter would escape it
    ctypes.pythonapi.exit(run(request["argv"]))  # C's exit, in which native libraries flush their files
    raise AssertionError("exit has returned")


def open_statm() -> int:
    """Landlock refuses that later."""
    with open("/proc/self/statm", "rb") as file:
        return call("fcntl", file.fileno(), DUPFD_CLOEXEC, AFTER_STREAMS)


def reserved_bytes(statm: int) -> int:
    return int(os.pread(statm, 256, 0).split()[5]) * resource.getpagesize()


def reserve_blas_buffers(statm: int, threads: int, most_bytes: int) -> None:
    """Raises the limit by what they and the threads' stacks take, which differs between builds. See buffers.c."""
    soft, hard = resource.getrlimit(resource.RLIMIT_DATA)
    if soft + threads * most_bytes > hard:
        return
    with contextlib.suppress(AttributeError):  # some builds hide these functions
        allocate, free = loaded_blas[0].blas_memory_alloc, loaded_blas[0].blas_memory_free
        allocate.restype = ctypes.c_void_p
        before = reserved_bytes(statm)
        resource.setrlimit(resource.RLIMIT_DATA, (hard, hard))
        for address in [allocate(0) for _ in range(threads)]:
            free(ctypes.c_void_p(address))  # OpenBLAS keeps it for later
        stacks = (threads - 1) * max(resource.getrlimit(resource.RLIMIT_STACK)[0], 0)
        soft += min(reserved_bytes(statm) - before + stacks, threads * most_bytes)
    resource.setrlimit(resource.RLIMIT_DATA, (soft, hard))


def set_limits(request: dict[str, Any]) -> None:
    for number, soft, spare in request["limits"]:
        allowed = resource.getrlimit(number)[1]
        hard = soft + spare if allowed == resource.RLIM_INFINITY else min(soft + spare, allowed)
        resource.setrlimit(number, (min(soft, hard), hard))


def confine(request: dict[str, Any], fds: Descriptors, rules: bytes, kept_fd: int) -> None:
    """Applies what walls.h and sandbox.h apply to any program: limits, seccomp filter, no capabilities."""
    os.setsid()
    os.umask(0o022)
    streams = [*fds[:4], fds.jobs] if request["kept"] else fds[:4]
    for target, source in enumerate(streams):
        os.dup2(source, target)
    os.chdir(os.path.join(request["home"], request["work"]))
    set_limits(request)
    os.environ.clear()
    os.environ.update(variable.split("=", 1) for variable in request["environment"])
    reset_inherited_state()
    text = ctypes.create_string_buffer(rules, len(rules))
    rule = struct.pack("HxxxxxxP", len(rules) // 8, ctypes.addressof(text))
    seccomp, flags = request["seccomp"]
    listener = call("syscall", seccomp, SET_FILTER, flags, rule)
    if flags:
        with socket.socket(fileno=fds.proxy) as executor:
            socket.send_fds(executor, [b"\0"], [listener])
    call("capset", struct.pack("Ii", 0x20080522, 0), bytes(24))
    call("prctl", DUMPABLE, 1, 0, 0, 0)
    if kept_fd >= 0:
        os.closerange(len(streams), kept_fd)
    os.closerange(max(len(streams), kept_fd + 1), 1 << 16)


def reset_inherited_state() -> None:
    """Resets the state that a fork inherits but a new interpreter would not have."""
    streams: list[Any] = [sys.__stdout__, sys.__stderr__]
    for one in streams:  # still marked seekable from /dev/null; reinitialised in place, as modules may hold them
        pipe = os.fdopen(one.fileno(), "wb", 0 if one.write_through else -1, closefd=False)
        setattr(getattr(pipe, "raw", pipe), "name", one.name)
        io.TextIOWrapper.__init__(one, pipe, one.encoding, one.errors, "\n", one.line_buffering, one.write_through)
    time.tzset()
    with contextlib.suppress(locale.Error):  # the worker's own LANG may not be installed
        locale.setlocale(locale.LC_CTYPE, "")
    sys.path_importer_cache.clear()
    importlib.invalidate_caches()
    if "tempfile" in sys.modules:
        setattr(sys.modules["tempfile"], "tempdir", None)
    if "numpy.random" in sys.modules:
        sys.modules["numpy.random"].seed()  # Python's own generator reseeds itself after a fork
    if "multiprocessing.process" in sys.modules:
        setattr(sys.modules["multiprocessing.process"], "ORIGINAL_DIR", os.getcwd())


def prefer_fork() -> None:
    """Since Python 3.14 multiprocessing starts a fork server by default, which needs a socket."""
    if sys.version_info >= (3, 14):
        try:
            socket.socket(socket.AF_UNIX).close()
        except PermissionError:  # unlike set_start_method, this leaves the choice to the program
            context = sys.modules["multiprocessing.context"]
            context._default_context._default_context = context.ForkContext()


# ---- when a fork would import different modules than a new interpreter --------------------


def needs_new_interpreter(argv: list[str]) -> bool:
    search = os.environ.get("PYTHONPATH")
    if os.environ.get("PYTHONSAFEPATH") or search and not all(map(os.path.isabs, search.split(":"))):
        return True
    if argv[1] in ("-c", "-m"):
        return not preloaded.isdisjoint(modules_below("."))
    if argv[1].endswith(".pyc") or is_zip(argv[1]):
        return True
    own = argv[1] if os.path.isdir(argv[1]) else os.path.dirname(os.path.realpath(argv[1]))
    names = {name for folder in {os.getcwd(), own} for name in modules_below(folder, is_deep=folder == os.getcwd())}
    return bool(preloaded & names - ({"cloudpickle"} if argv[1] == RUNNER else set()))


def modules_below(folder: str, is_deep: bool = True) -> Iterator[str]:
    """The modules and packages in a folder; if deep, also in those below it, which a program may add to sys.path."""
    with contextlib.suppress(OSError), os.scandir(folder) as entries:
        for entry in entries:
            if entry.name.endswith((".py", ".pyc", ".so")):
                yield entry.name.partition(".")[0]
            elif not entry.is_dir() or entry.name == "__pycache__":
                continue
            elif os.path.exists(os.path.join(entry.path, "__init__.py")):
                yield entry.name
            elif is_deep and not entry.is_symlink():
                yield from modules_below(entry.path)


def is_zip(path: str) -> bool:
    try:
        return bool(zipimport.zipimporter(path))
    except ImportError:
        return False


# ---- the program ------------------------------------------------------------------------


def run(argv: list[str]) -> int:
    """Runs the program as the interpreter would, and returns its exit status."""
    try:
        status = execute(argv)
    except SystemExit as end:
        status = status_of(end.code)
    except BaseException as error:
        trace = error.__traceback__ and error.__traceback__.tb_next  # drops our two frames
        error.__traceback__ = trace.tb_next if trace else None
        sys.excepthook(type(error), error, error.__traceback__)
        status = 1
    try:
        threading._shutdown()  # type: ignore[attr-defined]  # as the interpreter does at exit
        atexit._run_exitfuncs()
        finish_files()
        flush_streams()
    except BaseException:
        status = status or 120
    return status


def unload(name: str) -> "weakref.ref[Any]":
    """Removes a module from sys.modules. It then lives as long as its variables do."""
    module = sys.modules.pop(name)
    vars(module)["__itself__"] = module
    return weakref.ref(module)


def is_program_module(module: object) -> bool:
    path = vars(module).get("__file__") if isinstance(module, types.ModuleType) else None
    return isinstance(path, str) and not path.startswith((sys.prefix, sys.base_prefix))


def drop_modules() -> None:
    """Finalizes the objects in the program's own modules, if possible while all their variables still exist."""
    sys.modules.pop("__mp_main__", None)  # it would keep __main__ alive
    later = list(itertools.takewhile("__main__".__ne__, reversed(sys.modules)))
    own = [unload(name) for name in ["__main__", *later] if name == "__main__" or is_program_module(sys.modules[name])]
    gc.collect()
    held = [vars(module) for one in own if (module := one())]  # still referenced by a library or a thread
    for variables in held:
        for name in reversed(list(variables)):  # newest first: it may write to an older one
            if not callable(variables[name]) and not isinstance(variables[name], types.ModuleType):
                del variables[name]
    if held:
        gc.collect()


def finish_files() -> None:
    """Flushes the files that the program left open. A normal interpreter shutdown would do that too, but would
    touch, and so copy, all memory shared with the parent."""
    threading.excepthook = lambda _: None  # daemon threads fail once their variables are gone
    # These references keep the files open while finalizers write to them.
    left: list[Any] = [one for one in gc.get_objects() if issubclass(type(one), io.IOBase.__bases__)]
    drop_modules()
    packed = [one for one in left if type(one).__module__ in ("gzip", "bz2", "lzma")]  # closing writes the trailer
    for finish in [*(one.flush for one in left), *(one.close for one in packed)]:
        with contextlib.suppress(Exception):  # as the interpreter does
            finish()


def flush_streams() -> None:
    for stream in sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__:
        with contextlib.suppress(ValueError):  # closed
            if stream:
                stream.flush()


def status_of(code: object) -> int:
    if code is None or isinstance(code, int):
        return (code or 0) & 0xFF
    print(code, file=sys.stderr)
    return 1


def forget_own_lines() -> None:
    """Since Python 3.13, tracebacks quote the text of -c for any code from a string. Here that text is this file."""
    if linecache := sys.modules.get("linecache"):
        linecache.cache.pop("<string>", None)
        getattr(linecache, "_interactive_cache", {}).clear()


def register_command(code: types.CodeType, text: str) -> None:
    """Lets tracebacks quote the job's text of -c, as Python does since 3.13."""
    linecache = sys.modules.get("linecache")
    if register := getattr(linecache, "_register_code", None):
        register(code if hasattr(linecache, "_interactive_cache") else "<string>", text, "<string>")


def execute(argv: list[str]) -> int:
    main = start_main()
    sys.argv = argv[1:]
    setattr(sys, "orig_argv", argv)
    if argv[1] == "-m":
        sys.argv = argv[1:2] + argv[3:]
        sys.path[0] = os.getcwd()
        runpy._run_module_as_main(argv[2])  # type: ignore[attr-defined]  # what -m calls
        return 0
    if argv[1] == "-c":
        sys.argv = argv[1:2] + argv[3:]
        sys.path[0] = ""
        code = compile(argv[2], "<string>", "exec", dont_inherit=True)
        register_command(code, argv[2])
    elif os.path.isdir(argv[1]):
        sys.path[0] = os.path.abspath(argv[1])
        runpy._run_module_as_main("__main__", False)  # type: ignore[attr-defined]
        return 0
    else:
        sys.path[0] = os.path.dirname(os.path.realpath(argv[1]))
        try:
            with open(argv[1], "rb") as file:
                text = file.read()
        except OSError as error:
            print(f"{argv[0]}: can't open file {os.path.abspath(argv[1])!r}: [Errno {error.errno}] {error.strerror}",
                  file=sys.stderr)
            return 2
        path = os.path.abspath(argv[1])
        main.update(__file__=path, __cached__=None, __loader__=importlib.machinery.SourceFileLoader("__main__", path))
        code = compile(text, path, "exec", dont_inherit=True)
    exec(code, main)
    return 0


def start_main() -> dict[str, Any]:
    main = types.ModuleType("__main__")
    main.__dict__.update(__builtins__=__builtins__, __loader__=importlib.machinery.BuiltinImporter)
    del sys.modules["__main__"]
    sys.modules["__main__"] = main  # last, so that all later entries are the program's imports
    if "__mp_main__" in sys.modules:  # an alias that multiprocessing creates on import
        sys.modules["__mp_main__"] = main
    return main.__dict__


serve()
