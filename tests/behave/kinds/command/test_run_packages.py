# SPDX-License-Identifier: Apache-2.0
"""Packages on gateway and hosts: upload, the virtual environment in both sandboxes, the cache and its limits.

The archives are made with tarfile here, so that these tests hold for any client."""

import fcntl
import gzip
import hashlib
import json
import os
import platform
import random

import pytest
from run_jobs import KEY, PYTHON, SERVE, failed, output, python, start_gateway, submit

from harness import eventually, refused
from lacking import LANDLOCK, lacking
from package_uploads import ABI, MIB, SITE, archive, cached, pear, upload
from run_workers import small_disk, start_worker  # noqa: F401 (fixtures)
from wheels import make_venv, pack

SHOW = "import pear; print(pear.version)"


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    return start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("packages"))


class TestUpload:
    def test_archive__is_named_by_its_digest_and_stored_once(self, no_workers):
        data = archive({"share/noise": random.Random(1).randbytes(MIB)})
        expected = {"id": hashlib.sha256(data).hexdigest(), "size": len(data)}
        refused(no_workers.call("GET", f"/packages/{expected['id']}", headers=KEY), 404, "not-found", "PUT /packages")
        refused(submit(no_workers, "true", packages=expected["id"]), 422, "no-blob", "PUT /packages")
        for status in 201, 200:
            answer = no_workers.call("PUT", "/packages", data=data, headers=KEY)
            assert (answer.status_code, answer.json()) == (status, expected)
        assert no_workers.call("GET", answer.headers["Location"], headers=KEY).json() == expected
        refused(no_workers.call("PUT", "/packages", data=data), 401, "no-key")

    @pytest.mark.parametrize("data, word", [
        (b"", "manifest.json"), (b"numpy==2\n", "manifest.json"), (gzip.compress(bytes(MIB)), "manifest.json"),
        (archive({})[:60], "manifest.json"), (archive({}, format=2), "upgrade"), (archive({}, files=-1), "malformed"),
        (archive({}, abi=None), "malformed"), (archive({}, abi="x" * 64), "malformed")], ids=range(8))
    def test_body_that_is_no_such_archive__is_refused(self, no_workers, data, word):
        refused(no_workers.call("PUT", "/packages", data=data, headers=KEY), 400, "bad-body", word)

    def test_archive_beyond_a_limit__is_refused_with_the_setting(self, no_workers):
        limits = no_workers.call("GET", "/environments").json()["packages"]
        for claim, setting in ({"bytes": limits["unpacked_max"] + 1}, "MILLRACE_PACKAGES_UNPACKED_MAX"), (
                {"files": limits["files_max"] + 1}, "MILLRACE_PACKAGES_FILES_MAX"):
            answer = no_workers.call("PUT", "/packages", data=archive({}, **claim), headers=KEY)
            refused(answer, 413, "too-large", setting)
        gateway = no_workers.start_gateway(MILLRACE_PACKAGES_MAX="1K")
        data = archive({"share/noise": random.Random(1).randbytes(2000)})
        refused(no_workers.call("PUT", "/packages", gateway, data=data, headers=KEY), 413, "too-large",
                "MILLRACE_PACKAGES_MAX")

    def test_environment_without_python__takes_no_packages(self, no_workers):
        refused(submit(no_workers, "true", env="sh", packages=pear(no_workers, 1)), 400, "bad-parameter", "Python")


class TestInBothSandboxes:
    @pytest.fixture(scope="class", params=["namespaces", "landlock"])
    def fleet(self, no_workers, request):
        if request.param == "landlock" and LANDLOCK < 1:
            pytest.skip("this kernel has no Landlock")
        worker = no_workers.start_worker(within=lacking("namespaces") if request.param == "landlock" else (),
                                         MILLRACE_KINDS="run", MILLRACE_SLOTS=1, MILLRACE_UNFIT_SECONDS=0)
        yield no_workers
        worker.stop()

    @pytest.mark.not_core
    def test_fleet__reports_its_platform(self, fleet):
        found = eventually(lambda: fleet.call("GET", "/environments").json()["environments"][0]["platform"], 60)
        assert found == {"abi": ABI, "machine": platform.machine(), "glibc": platform.libc_ver()[1]}

    @pytest.mark.not_core(but=["namespaces-0"])
    @pytest.mark.parametrize("command", [
        ["python3", "-c", SHOW], ["python", "-c", SHOW], [PYTHON, "-c", SHOW], ["show"], ["sh", "-c", "show"],
        [os.path.realpath(PYTHON), "-c", SHOW],
        ["python3", "-c", f"import subprocess, sys; subprocess.run([sys.executable, '-c', {SHOW!r}])"]], ids=range(7))
    def test_python_by_name_or_path_and_scripts__find_the_packages(self, fleet, command):
        files = {SITE + "deep/pear.py": "version = 7", SITE + "pear.pth": "deep\n",
                 "bin/show": f"#!/usr/bin/env python3\n{SHOW}"}
        assert output(fleet, *command, packages=upload(fleet, archive(files))).text == "7\n"

    @pytest.mark.not_core
    def test_links_and_scripts_of_the_packer__work_without_a_search_path(self, fleet, tmp_path):
        venv, long = make_venv(tmp_path / "venv", python=PYTHON), "x" * 120
        (venv / SITE / long).write_text("version = 7")
        (venv / SITE / "pear.py").symlink_to(long)
        (venv / "bin/data").symlink_to(venv / SITE / long)
        (venv / "bin/show").write_text(f"#!{venv}/bin/python\n{SHOW}")
        line = f'cd "$VIRTUAL_ENV"; test bin/data -ef {SITE}pear.py && env -i "$PWD/bin/show"'
        assert output(fleet, "sh", "-c", line, packages=upload(fleet, pack(venv, tmp_path / "packed"))).text == "7\n"

    @pytest.mark.not_core
    def test_packages_of_the_system__are_hidden_even_if_they_are_preloaded(self, fleet):
        code = "import numpy; print(numpy.__version__)"
        assert python(fleet, code, env="numpy") != "mine\n"
        mine = upload(fleet, archive({SITE + "numpy.py": "__version__ = 'mine'"}))
        assert python(fleet, code, env="numpy", packages=mine) == "mine\n"
        failed(fleet, "command-failed", "No module named 'pytest'", arguments=["python3", "-c", "import pytest"],
               packages=mine)

    @pytest.mark.not_core(but=["namespaces"])
    def test_pth_file__runs_only_inside_the_sandbox(self, fleet):
        mark = fleet.folder / "escaped"
        files = {SITE + "a.pth": f"import os; print('ran'); os.system('echo > {mark}')\n"}
        assert "ran\n" in python(fleet, "", packages=upload(fleet, archive(files)))
        assert python(fleet, "") == "" and not mark.exists()

    @pytest.mark.not_core(but=["namespaces"])
    def test_program__cannot_change_its_packages_or_read_others(self, fleet):
        other, packages = pear(fleet, "other"), pear(fleet, "fixed")
        python(fleet, SHOW, packages=other)
        code = f"""import contextlib, os, pear, sys
file = pear.__file__
for change in ["os.chmod(file, 0o666)", "os.fchmod(os.open(file, os.O_RDONLY), 0o666)", "open(file, 'w')",
               "os.truncate(file, 0)", "os.link(file, 'mine'), os.chmod('mine', 0o666), open('mine', 'w')",
               "os.rename(file, file + 'x')", "os.remove(file)", "os.mkdir(sys.prefix + '/new')",
               "print(open('{cached(fleet.scratch, other)[0]}/files/{SITE}pear.py').read())"]:
    with contextlib.suppress(OSError):
        eval(change)
"""
        assert python(fleet, code, packages=packages) == ""
        assert python(fleet, SHOW, packages=packages) == "fixed\n"
        files = cached(fleet.scratch, packages)[0] / "files"
        assert (files / SITE / "pear.py").stat().st_mode & 0o777 == 0o444 and not (files / "new").exists()

    @pytest.mark.not_core(but=["namespaces"])
    def test_kept_process__serves_only_jobs_with_its_packages(self, fleet):
        code = "import os, pear; os.environ['A'] = str(pear.version)\n" + SERVE
        assert [python(fleet, code, process="t", packages=pear(fleet, version)) for version in (1, 1, 2)] == [
            "1 1", "1 2", "2 1"]

    @pytest.mark.not_core(but=["namespaces"])
    def test_archive_with_its_own_interpreter_files__cannot_replace_those_of_the_host(self, fleet):
        files = {SITE + "pear.py": "version = 3", "bin/python3": "",
                 "pyvenv.cfg": "include-system-site-packages = true"}
        code = SHOW + "; import importlib.util; print(importlib.util.find_spec('pytest'))"
        assert python(fleet, code, packages=upload(fleet, archive(files))) == "3\nNone\n"

    @pytest.mark.not_core(but=["namespaces-0"])
    @pytest.mark.parametrize("data, code, word", [
        (archive({}, abi="cpython-27-sparc"), "bad-parameter", "requirements.txt"),
        (archive({}, glibc="2.999"), "bad-parameter", "glibc 2.999"),
        (archive({"../x": "1"}), "bad-body", "../x"), (archive({}, [("lib", "/etc")]), "bad-body", "link"),
        (archive({"x/y": ""}, [("bin", "x")]), "bad-body", "bin/python3"),
        (archive({"a": bytes(MIB)}, bytes=1), "bad-body", "announces"),
        (archive({"a": "", "b": ""}, files=1), "bad-body", "announces"),
        (archive({f"{number}/" + "a/" * 400 + "b": "" for number in range(9)}), "bad-body", "folders"),
        (archive({}) + gzip.compress(bytes(8 * MIB)), "bad-body", "announces"),
        (archive({"a": random.Random(1).randbytes(9000)})[:-500], "bad-body", "cut short")], ids=range(10))
    def test_archive_that_cannot_work__fails_the_job_once_and_leaves_nothing(self, fleet, data, code, word):
        packages = upload(fleet, data)
        assert len(failed(fleet, code, word, arguments=["true"], packages=packages)["attempts"]) == 1
        assert not cached(fleet.scratch, "*" + packages)


def test_wrapper_script_and_search_path_of_the_operator__do_not_hide_packages(no_workers, start_worker, tmp_path):
    (tmp_path / "pear.py").write_text("version = 'of the operator'")
    (tmp_path / "python3").write_text(f'#!/bin/sh\ntest "$NEEDED" && exec {PYTHON} "$@"\n')
    (tmp_path / "python3").chmod(0o755)
    (tmp_path / "list").write_text(json.dumps({"python3": {
        "interpreter": str(tmp_path / "python3"), "environment": {"PYTHONPATH": str(tmp_path), "NEEDED": "1"}}}))
    start_worker(MILLRACE_ENVIRONMENTS_FILE=tmp_path / "list")
    assert python(no_workers, SHOW) == "of the operator\n"
    assert python(no_workers, SHOW, packages=pear(no_workers, "mine")) == "mine\n"


class TestCache:
    @pytest.mark.not_core
    def test_waiting_for_another_slot_to_unpack__is_not_within_the_time_limit(self, no_workers, start_worker, tmp_path):
        """The test plays the slot that unpacks, and then dies with half of the files written."""
        start_worker(TMPDIR=tmp_path)
        packages = pear(no_workers, "whole")
        python(no_workers, "", packages=packages)
        entry, = cached(tmp_path)
        half = entry.rename(entry.with_name("." + entry.name))
        (half / "files" / SITE / "pear.py").unlink()
        lock = os.open(half, os.O_RDONLY)
        fcntl.flock(lock, fcntl.LOCK_EX)
        show = "sh", "-c", f"cat $VIRTUAL_ENV/{SITE}pear.py"
        job = submit(no_workers, *show, packages=packages, timeout=8, attempts=1)
        no_workers.wait_state(job.json()["id"], "in-progress")
        assert no_workers.call("GET", f"/jobs/{job.json()['id']}?wait=10", timeout=60).json()["state"] == "in-progress"
        os.close(lock)
        assert no_workers.wait_end(job.json()["id"])["state"] == "completed"
        assert no_workers.result(job.json()["id"]).text == "version = 'whole'" and cached(tmp_path) == [entry]
        failed(no_workers, "timeout", arguments=["sleep", "600"], packages=packages, timeout=1, attempts=1)

    @pytest.mark.not_core
    def test_worker_killed_while_it_unpacks__leaves_nothing_in_use(self, no_workers, start_worker, tmp_path):
        worker = start_worker(TMPDIR=tmp_path, MILLRACE_LEASE_SECONDS=3)
        packages = upload(no_workers, archive({f"share/{number // 99}/{number}": "x" for number in range(30_000)}))
        job = submit(no_workers, "sh", "-c", "find $VIRTUAL_ENV/share -type f | wc -l", packages=packages).json()["id"]
        eventually(lambda: list(tmp_path.glob("millrace-packages-*/*/files/share")), 60, every=0.002)
        worker.kill9()
        start_worker(TMPDIR=tmp_path, MILLRACE_LEASE_SECONDS=3)
        assert no_workers.wait_end(job, 120)["state"] == "completed" and no_workers.result(job).text == "30000\n"
        assert [path.name[:64] for path in cached(tmp_path)] == [packages]

    @pytest.mark.not_core
    def test_least_recently_used_packages__are_evicted_unless_in_use(self, no_workers, start_worker, tmp_path):
        start_worker(TMPDIR=tmp_path, MILLRACE_PACKAGES_CACHE_MAX="7M")
        kept, *others = [pear(no_workers, version, 2 * MIB) for version in range(5)]
        python(no_workers, SERVE, packages=kept, process="t")
        for packages in others:
            python(no_workers, SHOW, packages=packages)
        assert {path.name[:64] for path in cached(tmp_path)} == {kept, *others[-2:]}
        failed(no_workers, "bad-parameter", "MILLRACE_PACKAGES_CACHE_MAX", arguments=["true"],
               packages=pear(no_workers, 1, 7 * MIB))

    @pytest.mark.not_core
    def test_file_larger_than_a_result_may_be__is_unpacked(self, no_workers, start_worker, tmp_path):
        start_worker(TMPDIR=tmp_path, MILLRACE_RESULT_MAX="1M")
        assert python(no_workers, SHOW, packages=pear(no_workers, 1, 2 * MIB)) == "1\n"

    @pytest.mark.not_core
    def test_full_disk_for_downloads__costs_no_job_unless_the_archive_is_too_large(self, no_workers, small_disk,
                                                                                   start_worker):
        worker = start_worker(MILLRACE_BLOB_DIR=small_disk / "blobs", MILLRACE_BLOB_URL=no_workers.gateways[0].url)
        large, small = (upload(no_workers, archive({"noise": os.urandom(size * MIB)})) for size in (33, 4))
        failed(no_workers, "disk-full", arguments=["true"], packages=large, attempts=1)
        (small_disk / "filler").write_bytes(bytes(30 * MIB))
        job = submit(no_workers, "true", packages=small, attempts=1).json()["id"]
        eventually(lambda: worker.events("packages-no-space"), 60)
        (small_disk / "filler").unlink()
        assert no_workers.wait_end(job, 60)["state"] == "completed"

    @pytest.mark.not_core
    def test_full_disk__costs_no_job_and_no_attempt(self, no_workers, small_disk, start_worker):
        worker = start_worker(TMPDIR=small_disk, MILLRACE_SLOTS=1)
        for version in range(3):  # each evicts the one before
            assert python(no_workers, SHOW, packages=pear(no_workers, version, 20 * MIB)) == f"{version}\n"
        failed(no_workers, "bad-parameter", "TMPDIR", arguments=["true"], packages=pear(no_workers, 1, 40 * MIB))
        (small_disk / "filler").write_bytes(bytes(10 * MIB))
        job = submit(no_workers, "python3", "-c", SHOW, packages=pear(no_workers, 4, 25 * MIB), attempts=1).json()["id"]
        eventually(lambda: len(worker.events("packages-no-space")) > 1, 60)
        assert python(no_workers, "print('not blocked')") == "not blocked\n"
        (small_disk / "filler").unlink()
        assert no_workers.wait_end(job, 60)["state"] == "completed" and no_workers.result(job).text == "4\n"
