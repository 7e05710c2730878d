# SPDX-License-Identifier: Apache-2.0
"""The client in a web process: its start without a fleet, its patience, a deployment, its package, and uploads."""
import asyncio
import concurrent.futures
import os
import socket
import tempfile
import threading
import time

import pytest
from spawners import connect, executor, fleet, requests, run, start  # noqa: F401 (fixtures)

from python_client import millrace

PACKAGE = """
import os, pathlib, subprocess, warnings
warnings.simplefilter("ignore")
def write(files):
    for name, text in files.items():
        pathlib.Path(name).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(name).write_text(text)
"""


def test_requests_that_wait_for_each_other_share_the_patience(requests, monkeypatch):
    sleeps, sleep = [], time.sleep
    monkeypatch.setattr(time, "sleep", lambda seconds: sleeps.append(seconds) or sleep(seconds))
    with socket.socket() as nobody, concurrent.futures.ThreadPoolExecutor(8) as threads:
        nobody.bind(("127.0.0.1", 0))
        absent = millrace.Executor(f"http://127.0.0.1:{nobody.getsockname()[1]}", "key", patience=1)
        assert not requests
        errors = [one.exception() for one in [threads.submit(absent.spawn, abs, 1) for _ in range(8)]]
    assert all(isinstance(error, millrace.GatewayAway) for error in errors) and sum(sleeps) < 3


def test_a_spawn_gives_up_on_a_quota(connect):
    tight = connect("tight", patience=1, delay=3600)
    first = tight.spawn(abs, 1)
    with pytest.raises(millrace.Refused, match="over-limit"):
        tight.spawn(abs, 1)
    first.cancel()


def test_the_awaits_of_a_call_share_a_thread(executor):
    async def main():
        call = await executor.options(delay=3600).spawn_async(abs, 1)
        for _ in range(20):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(call, 0.01)
        return sum(thread.name == "millrace-await" for thread in threading.enumerate()), call.cancel()
    assert asyncio.run(main()) == (1, True)


@pytest.mark.parametrize("size", [10, 2_000_000])
def test_an_upload_passes_with_its_position(executor, size):
    with tempfile.SpooledTemporaryFile(1000) as upload:
        upload.write(bytes(size))
        upload.seek(3)
        assert executor.spawn(lambda file: len(file.read()), upload).result(120) == size - 3 == len(upload.read())


@pytest.mark.parametrize("before", ["", "fleet.spawn(abs, 1)"], ids=["first spawn", "later spawn"])
@pytest.mark.parametrize("lines", ["import shop.tasks; fleet = millrace.Executor()",
                                   "fleet = millrace.Executor(); import shop.tasks"])
def test_a_call_runs_the_imported_code_after_a_deployment(run, lines, before):
    assert run(PACKAGE + f"""
write({{"shop/__init__.py": "", "shop/old.py": "UNIT = 'euros'", "shop/a.css": "",
       "shop/tasks.py": "from . import old\\ndef unit(): return old.UNIT"}})
{lines}
{before}
write({{"shop/tasks.py": "def unit(): return 'cents'", "shop/a.css": "new"}}), os.remove("shop/old.py")
print(fleet.spawn(shop.tasks.unit).result(120))
""") == ["euros"]


def test_a_call_runs_the_imported_extension_after_a_deployment(run):
    assert run(PACKAGE + """
import sysconfig
def deploy(rate):
    source = f'''#include <Python.h>
        static PyObject *rate(PyObject *self, PyObject *none) {{ return PyLong_FromLong({rate}); }}
        static PyMethodDef methods[] = {{{{"rate", rate, METH_NOARGS}}, {{}}}};
        static PyModuleDef module = {{PyModuleDef_HEAD_INIT, "fast", NULL, -1, methods}};
        PyMODINIT_FUNC PyInit_fast() {{ return PyModule_Create(&module); }}'''
    subprocess.run(["cc", "-shared", "-fPIC", "-I", sysconfig.get_path("include"), "-xc", "-", "-o", "new"],
                   input=source, text=True, check=True)
    os.replace("new", "shop/fast.so")
write({"shop/__init__.py": "from . import fast\\ndef rate(): return fast.rate()"})
deploy(5)
fleet = millrace.Executor()
import shop
deploy(7)
print(fleet.spawn(shop.rate).result(120))
""") == ["5"]


def test_a_spawn_raises_if_the_imported_code_is_gone(run):
    assert run("""
open("tasks.py", "w").write("def predict(): return 'new'")
try:
    millrace.Executor().spawn(tasks.predict)
except millrace.DiffersFromLocal as error:
    print("tasks.py has changed" in str(error))
""") == ["True"]


def test_what_git_ignores_in_a_package_stays_unless_it_is_code_and_changes_no_program(run):
    sent = "__init__.py _version.py data.csv de.mo forced.db lazy.py lib.so tasks.py"
    assert run(PACKAGE + """
write({".gitignore": "uploads/\\nmade/\\n*.db\\n*.so\\n*.mo\\n_version.py",
       **dict.fromkeys("blog/__init__.py blog/_version.py blog/data.csv blog/locale/de.mo blog/forced.db blog/lib.so "
                       "blog/made/lazy.py blog/site.db blog/uploads/a.jpg".split(), ""),
       "blog/tasks.py": "import os\\ndef names(): return sorted(name for folder, _, names in "
                        "os.walk(os.path.dirname(__file__)) for name in names if not name.endswith('.pyc'))"})
subprocess.run("git init -q && git add -f blog/forced.db", shell=True, check=True)
import blog.tasks
fleet = millrace.Executor()
print(*fleet.spawn(blog.tasks.names).result(120))
archive = fleet._session.delivery.sources.current().archive()
write(dict.fromkeys(["blog/uploads/b.jpg", "blog/site.db", "blog/other.db"], "new"))
assert fleet._session.delivery.sources.current().archive() is archive
write({"blog/data.csv": "new"})
assert fleet._session.delivery.sources.current().archive().digest != archive.digest
""") == sent.split()


@pytest.mark.parametrize("change, before", [("CENTS = 100", ""), ("return 5", "sys.dont_write_bytecode = True")])
def test_a_change_before_the_first_executor_is_refused(run, change, before):
    assert run(PACKAGE + f"""
import sys
sys.dont_write_bytecode = False
{before}
text = "import functools\\nCENTS = 100\\n@functools.cache\\ndef rate(): return 5\\n"
write({{"prices.py": text}})
import prices
write({{"prices.py": text.replace({change!r}, {change + "0"!r})}})
try:
    millrace.Executor().spawn(prices.rate)
except millrace.DiffersFromLocal as error:
    print("has changed" in str(error))
""") == ["True"]


def test_modules_that_a_deployment_has_removed_still_travel(run):
    assert run(PACKAGE + """
import shutil
write({"prices.py": "def rate(): return 5", "shop/__init__.py": "",
       "shop/tasks.py": "import prices\\ndef total(): return 2 * prices.rate()"})
import shop.tasks
fleet = millrace.Executor()
os.remove("prices.py")
shutil.rmtree("shop")
print(fleet.spawn(shop.tasks.total).result(120))
""") == ["10"]


def test_a_call_that_misses_a_file_of_an_ignored_folder_fails(run):
    assert run(PACKAGE + """
write({".gitignore": "data/", "shop/data/rates.json": "{}",
       "shop/__init__.py": "import pathlib\\ndef has(): return (pathlib.Path(__file__).parent / 'data' / 'rates.json')"
                           ".exists()"})
subprocess.run(["git", "init", "-q"], check=True)
import shop
print(millrace.Executor().spawn(shop.has).job.wait(120).state)
""") == ["failed"]


def test_a_large_upload_of_flask_passes_with_its_name(executor):
    from werkzeug.datastructures import FileStorage
    with tempfile.SpooledTemporaryFile(1000) as stream:
        stream.write(bytes(2000))
        stream.seek(0)
        call = executor.spawn(lambda file: (file.filename, len(file.read())), FileStorage(stream, "a.csv"))
        assert call.result(120) == ("a.csv", 2000)


def test_tiny_jobs_leave_a_warm_process(fleet, connect):
    fleet.workers[0].stop()
    worker = fleet.start_worker(MILLRACE_KINDS="run,hash", MILLRACE_SLOTS=2)
    try:
        sender = connect(initializer=lambda: setattr(os, "loaded", os.urandom(8)))
        first = sender.spawn(lambda: os.loaded).result(120)
        for _ in range(10):
            sender._session.client.submit("hash", b"a", iterations=1).wait(120)
        assert sender.spawn(lambda: os.loaded).result(120) == first
    finally:
        worker.stop()
        fleet.workers[0].start()
