# SPDX-License-Identifier: Apache-2.0
"""Jobs get all their files, and spend no attempt, whatever a cleaner or a power cut has done to a worker's caches."""

import json
import os
import shutil
import subprocess
import sys
import uuid

import pytest
from run_jobs import SERVE, start_gateway

import package_uploads
from data_jobs import cached, printed, submit, text_of, upload
from harness import eventually
from lacking import LANDLOCK, lacking
from run_workers import start_worker  # noqa: F401 (fixture)

MANY = {f"set/{folder}{number}": b"x" for folder in ("", "inner/") for number in range(600)}
COUNT = "find set -type f | wc -l"
WAIT = "touch started; while [ -e started ]; do sleep 0.05; done"
CLEANERS = ["-name part -delete", "-name part -exec chmod u+w {} ; -exec truncate -s 0 {} ;", "-type f -delete",
            "-name inventory -exec truncate -s 20 {} ;", "-path */files* -delete", "-mindepth 1 -delete", "-delete"]


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    return start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("damage"))


@pytest.fixture(params=["namespaces", "landlock"])
def worker(request, start_worker, tmp_path):
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    return start_worker(within=lacking("namespaces") if request.param == "landlock" else (), TMPDIR=scratch(tmp_path))


def scratch(tmp_path):
    (tmp_path / "tmp").mkdir(exist_ok=True)
    return tmp_path / "tmp"


def clean(folder, expression):
    subprocess.run(["find", folder, *expression.split()], check=True)


def remove_as_systemd_does(file):
    """It restores the times of the folder."""
    before = file.parent.stat()
    file.parent.chmod(0o700)
    file.unlink()
    file.parent.chmod(before.st_mode)
    os.utime(file.parent, ns=(before.st_atime_ns, before.st_mtime_ns))


def started(folder):
    """The file whose removal lets a job get past WAIT."""
    return eventually(lambda: list(folder.glob("millrace-run-*/work/started")), 60)[0]


def test_program_packages_and_data_are_fetched_again(no_workers, start_worker, tmp_path):
    worker = start_worker(TMPDIR=scratch(tmp_path))
    sent = {"program": upload(no_workers, {"a/part": b"1"}, "/programs"), "data": upload(no_workers, {"b/part": b"2"}),
            "packages": package_uploads.upload(no_workers, package_uploads.archive({"c/part": "3"}))}
    script = "cat a/* b/* $VIRTUAL_ENV/c/*; true"
    assert printed(no_workers, script, **sent) == "123" and not worker.events("cache-damaged")
    for cleaner in CLEANERS:
        clean(scratch(tmp_path), cleaner)
        assert printed(no_workers, script, attempts=1, **sent) == "123", cleaner
        assert not list(tmp_path.glob("tmp/*/.damaged-*"))
    assert "b/part: No such file" in worker.events("cache-damaged")[0]["reason"]


@pytest.mark.not_core
def test_entry_of_an_earlier_boot_is_not_used(no_workers, start_worker, tmp_path):
    """The file keeps its size and time, as when only the journal has reached the disk."""
    if os.geteuid():
        pytest.skip("only root can mount another boot id")
    (tmp_path / "boot").write_text(f"{uuid.uuid4()}\n")
    other_boot = ["unshare", "-m", "sh", "-c", 'mount --bind $0 /proc/sys/kernel/random/boot_id && exec "$@"',
                  str(tmp_path / "boot")]
    worker = start_worker(within=other_boot, TMPDIR=scratch(tmp_path))
    program = upload(no_workers, {"part": b"1"}, "/programs")
    printed(no_workers, "true", [], program=program)
    worker.stop()
    [file] = tmp_path.glob("tmp/*/*/files/part")
    before = file.stat()
    file.write_bytes(b"\0")
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    start_worker(TMPDIR=scratch(tmp_path))
    assert printed(no_workers, "cat part", [], program=program) == "1"


@pytest.mark.not_core
def test_removal_from_large_data_or_its_spare_tree_is_noticed(no_workers, worker, tmp_path):
    data, removals = upload(no_workers, MANY), 0
    assert printed(no_workers, COUNT, data) == "1200\n"
    for pattern in "files/set/inner/7", "spares-*/*/7", "spares-*/*/inner/7":  # only Landlock has spares
        for file in list(cached(scratch(tmp_path))[0].glob(pattern)):
            remove_as_systemd_does(file)
            removals += 1
        assert printed(no_workers, COUNT, data, attempts=1) == "1200\n", pattern
    assert len(worker.events("cache-damaged")) == removals


@pytest.mark.not_core
@pytest.mark.parametrize("end", ["cat $MILLRACE_STATE/n", "exit 85", "grep 1200 $MILLRACE_STATE/n"],
                         ids=["result", "checkpoint", "error"])
def test_nothing_counts_of_a_run_that_lost_data(no_workers, start_worker, tmp_path, end):
    worker = start_worker(TMPDIR=scratch(tmp_path))
    job = submit(no_workers, f"cat $MILLRACE_STATE/n && exit; {WAIT}; {COUNT} > $MILLRACE_STATE/n; {end}",
                 upload(no_workers, MANY), attempts=1)
    first = started(scratch(tmp_path))
    remove_as_systemd_does(cached(scratch(tmp_path))[0] / "files/set/inner/7")
    first.unlink(missing_ok=True)
    eventually(lambda: worker.events("cache-damaged"), 60)
    started(scratch(tmp_path)).unlink()
    assert text_of(no_workers, job) == "1200\n"


@pytest.mark.not_core
def test_cleaner_of_old_files_spares_new_entries_without_times(no_workers, worker, tmp_path, monkeypatch):
    monkeypatch.setattr("data_jobs.MTIME", 0)  # as from our clients
    sent = {"program": upload(no_workers, {"a": b"1"}, "/programs"), "data": upload(no_workers, {"b": b"2"}),
            "packages": package_uploads.upload(no_workers, package_uploads.archive({"c": "3"}))}
    script = "cat a b $VIRTUAL_ENV/c; stat -c ' %Y' a"
    first = printed(no_workers, script, **sent)
    for cache in tmp_path.glob("tmp/millrace-[dp]*"):
        clean(cache, "-type f -mtime +10 -delete")
    assert printed(no_workers, script, **sent).startswith("123 ") and not worker.events("cache-damaged")
    eventually(lambda: printed(no_workers, script, **sent) != first, what="a copy has the time of its own job")


@pytest.mark.not_core
def test_bytecode_that_python_renews_without_a_sandbox_is_no_damage(no_workers, start_worker, tmp_path):
    listed = tmp_path / "environments.json"
    listed.write_text(json.dumps({"python3": {"interpreter": sys.executable, "keys": ["ann"]}}))
    worker = start_worker(within=lacking("namespaces,landlock"), TMPDIR=scratch(tmp_path),
                          MILLRACE_ENVIRONMENTS_FILE=listed, MILLRACE_ONE_OWNER=1)
    files = {package_uploads.SITE + "pear.py": "print(1)",
             package_uploads.SITE + f"__pycache__/pear.{sys.implementation.cache_tag}.pyc": "outdated"}
    packages = package_uploads.upload(no_workers, package_uploads.archive(files))
    assert printed(no_workers, ["python3", "-c", "import pear"], [], packages=packages, attempts=1) == "1\n"
    assert not worker.events("cache-damaged")


@pytest.mark.not_core
def test_entry_is_replaced_while_another_job_uses_it(no_workers, worker, tmp_path):
    data = upload(no_workers, {"part": b"1"})
    job = submit(no_workers, f"{WAIT}; cat part", data, attempts=1)
    first = started(scratch(tmp_path))
    clean(cached(scratch(tmp_path))[0], "-name part -delete")
    assert printed(no_workers, "cat part", data, attempts=1) == "1"
    eventually(lambda: not first.exists(), 60)  # it is stopped without having ended
    started(scratch(tmp_path)).unlink()
    assert text_of(no_workers, job) == "1" and len(worker.events("data-fetched")) == 2


@pytest.mark.not_core
def test_job_whose_folder_is_always_removed_fails_with_the_remedy(no_workers, start_worker, tmp_path):
    start_worker(TMPDIR=scratch(tmp_path))
    job = submit(no_workers, WAIT, [], attempts=1)
    for _ in range(21):
        moved = started(scratch(tmp_path)).parents[1].rename(tmp_path / str(uuid.uuid4()))
        shutil.rmtree(moved, ignore_errors=True)
    error = no_workers.wait_end(job)["error"]
    assert error["code"] == "io" and "TMPDIR that nothing cleans" in error["detail"]


@pytest.mark.not_core
def test_kept_process_ends_with_its_entry(no_workers, start_worker, tmp_path):
    start_worker(TMPDIR=scratch(tmp_path))
    serve = ["python3", "-c", SERVE.replace("os.environ.get('A')", "len(os.listdir('set/inner'))")]
    data = upload(no_workers, MANY)
    assert [printed(no_workers, serve, data, process="p") for _ in range(2)] == ["600 1", "600 2"]
    remove_as_systemd_does(cached(scratch(tmp_path))[0] / "files/set/inner/7")
    assert printed(no_workers, serve, data, process="p", attempts=1) == "600 1"


@pytest.mark.not_core
def test_busy_kept_process_ends_when_a_file_of_large_data_is_truncated(no_workers, start_worker, tmp_path):
    worker = start_worker(TMPDIR=scratch(tmp_path))
    serve = ["python3", "-c", SERVE.replace("os.environ.get('A')", "os.path.getsize('set/7')")]
    data = upload(no_workers, MANY)
    assert [printed(no_workers, serve, data, process="p") for _ in range(2)] == ["1 1", "1 2"]
    clean(cached(scratch(tmp_path))[0] / "files/set/7", "-exec chmod u+w {} ; -exec truncate -s 0 {} ;")
    eventually(lambda: printed(no_workers, serve, data, process="p", attempts=1) == "1 1")
    assert worker.events("cache-damaged")


@pytest.mark.not_core
def test_removal_during_the_unpacking_is_noticed(no_workers, start_worker, tmp_path):
    start_worker(TMPDIR=scratch(tmp_path))
    data = upload(no_workers, {"first": b"1"} | {f"set/{number}": b"" for number in range(10_000)})
    submit(no_workers, "true", data)
    [begun] = eventually(lambda: list(tmp_path.glob("tmp/*/*/files/set")), 60, every=0.002)
    entry = os.open(begun.parent, os.O_RDONLY)
    os.unlink("first", dir_fd=entry)
    os.close(entry)
    assert printed(no_workers, "cat first", data, attempts=1) == "1"


@pytest.mark.not_core
def test_copies_of_blobs_are_fetched_again(no_workers, start_worker, tmp_path):
    copies = tmp_path / "copies"
    worker = start_worker(MILLRACE_BLOB_DIR=copies, MILLRACE_BLOB_URL=no_workers.gateways[0].url,
                          TMPDIR=scratch(tmp_path))
    program = upload(no_workers, {"part": b"4"}, "/programs")
    printed(no_workers, "true", [], program=program)
    for cleaner in ("-type f ! -name *.sum -delete", "-name *.sum -delete", "-type f -exec truncate -s 0 {} ;",
                    "-type d -empty -delete", "-delete"):
        eventually(lambda: not list(copies.glob("tmp/*")))
        clean(copies, cleaner)
        clean(scratch(tmp_path), "-path */millrace-programs-* -delete")  # or the job would not need the blob
        assert printed(no_workers, "cat part", [], program=program, attempts=1) == "4", cleaner
    assert worker.events("cache-damaged")
