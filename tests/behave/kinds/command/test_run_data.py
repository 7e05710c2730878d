# SPDX-License-Identifier: Apache-2.0
"""Large data on gateway and hosts: upload, its files in both sandboxes, the cache and its limits."""

import fcntl
import hashlib
import io
import os
import shutil
import tarfile

import pytest
from run_jobs import KEY, SERVE, start_gateway

from blob_bucket_fleet import files_of
from data_jobs import MTIME, cached, error_of, post, printed, submit, tar_of, text_of, upload
from harness import eventually, refused
from lacking import LANDLOCK, lacking
from run_workers import small_disk, start_worker  # noqa: F401 (fixtures)
from users import as_nobody

MIB = 1 << 20
IMAGES = {f"set/images/{number % 2}/{number}": b"x" for number in range(1002)}
ATTACKS = """import contextlib, os, sys
from _posixshmem import shm_open
for file in sys.argv[1:]:
    for change in ["os.chmod(file, 0o666)", "os.fchmod(os.open(file, os.O_RDONLY), 0o666)", "os.utime(file, (1, 1))",
                   "open(file, 'w')", "os.truncate(file, 0)", "os.open(file, os.O_RDONLY | os.O_TRUNC)",
                   "os.link(file, 'mine'), os.chmod('mine', 0o666), open('mine', 'w')",
                   "os.link(file, '../.shm/mine'), os.write(shm_open('/mine', os.O_RDWR | os.O_TRUNC), b'!')",
                   "os.chmod(os.path.dirname(file), 0o777), os.remove(file)",
                   "fd = os.open(file, os.O_RDONLY); os.remove(file); os.fchmod(fd, 0o666)"]:
        with contextlib.suppress(OSError):
            exec(change)
"""


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    return start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("data"))


class TestGateway:
    def test_tar_is_named_by_its_digest_and_stored_once(self, no_workers):
        tar = tar_of({"new": b"1"})
        expected = {"id": hashlib.sha256(tar).hexdigest(), "size": len(tar)}
        refused(no_workers.call("GET", f"/data/{expected['id']}", headers=KEY), 404, "not-found", "PUT /data")
        refused(post(no_workers, "true", expected["id"]), 422, "no-blob", "PUT /data")
        for status in 201, 200:
            answer = no_workers.call("PUT", "/data", data=tar, headers=KEY)
            assert (answer.status_code, answer.json()) == (status, expected)
        assert no_workers.call("GET", answer.headers["Location"], headers=KEY).json() == expected
        refused(no_workers.call("PUT", "/data", data=tar_of({"../x": b""}), headers=KEY), 400, "bad-body")

    @pytest.mark.not_core
    def test_limit_is_that_of_an_upload(self, no_workers):
        gateway = no_workers.start_gateway(MILLRACE_PROGRAM_MAX="1K", MILLRACE_UPLOAD_MAX="1M")
        limits = no_workers.call("GET", "/environments", gateway).json()
        assert (limits["program_max"], limits["data_max"]) == (1024, MIB)
        assert no_workers.call("PUT", "/data?name=a", gateway, data=bytes(MIB), headers=KEY).status_code == 201
        refused(no_workers.call("PUT", "/data?name=a", gateway, data=bytes(MIB + 1), headers=KEY), 413, "too-large",
                "MILLRACE_UPLOAD_MAX")

    @pytest.mark.not_core
    @pytest.mark.parametrize("data, word", [
        ("ref.fa", "PUT /data"), ("s3://b/..", "relative path"), ("/a=s3://b/c", "relative path"),
        ("a/../../b=s3://b/c", "relative path"), ("=s3://b/c", "relative path"), ("s3://b/" + "x" * 256, "255"),
        (["s3://b/1/c", "s3://b/2/c"], "same path"), (["s3://b/c", "c/d=s3://b/d"], "same path"),
        ([f"s3://b/{number}" for number in range(17)], "one archive")], ids=range(9))
    def test_value_that_cannot_work_is_refused(self, no_workers, data, word):
        refused(post(no_workers, "true", data), 400, "bad-parameter", word)


class TestInBothSandboxes:
    @pytest.fixture(scope="class", params=["namespaces", "landlock"])
    def fleet(self, no_workers, request):
        if request.param == "landlock" and LANDLOCK < 1:
            pytest.skip("this kernel has no Landlock")
        worker = no_workers.start_worker(within=lacking("namespaces") if request.param == "landlock" else (),
                                         MILLRACE_KINDS="run", MILLRACE_SLOTS=1, MILLRACE_RESULT_MAX="1M")
        yield no_workers
        worker.stop()

    @pytest.mark.not_core(but=["namespaces"])
    def test_data_is_ordinary_files_among_those_of_the_program(self, fleet):
        program = upload(fleet, {"in/small": b"1", "both": b"2"}, "/programs")
        data = [upload(fleet, {"in/ref": bytes(2 * MIB), "both": b"-", "tool.sh": b"#!/bin/sh\necho 3",
                               "hard": (tarfile.LNKTYPE, "in/ref"), "soft": (tarfile.SYMTYPE, "in/ref")}),
                upload(fleet, {"results/old": b"", "in/ref": b"-"})]
        script = ("cat in/small both; ./tool.sh; touch in/ref.fai results/new; find * -type f | sort; "
                  "stat -Lc '%s %Y %i' soft")
        found = printed(fleet, script, data, program=program).split()
        assert found[:9] == "123 both hard in/ref in/ref.fai in/small results/new results/old tool.sh".split()
        inode = (cached(fleet.scratch, data[0])[0] / "files/in/ref").stat().st_ino
        assert list(map(int, found[9:])) == [2 * MIB, MTIME, inode]
        eventually(lambda: fleet.runs() == [])

    @pytest.mark.not_core
    def test_folder_with_many_files_is_not_made_again_for_each_job(self, fleet):
        data = upload(fleet, IMAGES)
        script = "touch set/index && find . -type f | wc -l; stat -c '%i %z' set/images/0"
        first = printed(fleet, script, data)
        assert first.startswith("1003\n") and printed(fleet, script, data) == first
        printed(fleet, "mv set old && mkdir -p set/images", data)
        assert printed(fleet, script, data).startswith("1003\n")

    @pytest.mark.not_core
    def test_folder_with_many_files_merges_with_others(self, fleet):
        many, one = upload(fleet, IMAGES), upload(fleet, {"set/images/0/more": b""})
        for data in [many, one], [one, many], [many, one, one]:
            assert printed(fleet, "find . -type f | wc -l", data) == "1003\n"

    @pytest.mark.not_core(but=["landlock-warm"])
    @pytest.mark.parametrize("options", [[], ["-B"]], ids=["warm", "new"])
    def test_job_cannot_change_data(self, fleet, options):
        data, files = [upload(fleet, {"ref": b"x"}), upload(fleet, IMAGES)], ["ref", "set/images/0/0"]
        printed(fleet, ["python3", *options, "-c", ATTACKS, *files], data)
        assert printed(fleet, ["stat", "-c", "%s %a %Y", *files], data) == f"1 444 {MTIME}\n" * 2
        assert printed(fleet, ["cat", *files], data) == "xx"

    @pytest.mark.not_core
    def test_job_cannot_read_other_data(self, fleet):
        other = upload(fleet, {"secret": b"x"})
        printed(fleet, "cat secret", other)
        path = cached(fleet.scratch, other)[0] / "files/secret"
        assert printed(fleet, f"cat {path}; ln {path} a; cat a; cat ref", upload(fleet, {"ref": b"mine"})) == "mine"

    @pytest.mark.not_core
    def test_job_that_writes_to_data_is_told_the_remedy(self, fleet):
        data = [upload(fleet, {"ref": b"x"}), upload(fleet, IMAGES)]
        for script in "echo >> ref", "touch set/images/new":
            assert "cat FILE > COPY" in error_of(fleet, script, data)["detail"]
        script = "cat ref > a; cp -p ref b; chmod u+w b; echo y | tee -a a >> b; cat a b"
        assert printed(fleet, script, data) == "xy\nxy\n"

    @pytest.mark.not_core
    def test_only_files_beside_the_data_are_collected(self, fleet):
        files = {"in/ref": b"x", "soft": (tarfile.SYMTYPE, "in/ref"), "empty": (tarfile.DIRTYPE, ""),
                 "filled": (tarfile.DIRTYPE, "")}
        job = submit(fleet, "touch in/ref.fai; cp -p in/ref filled/copy", [upload(fleet, files), upload(fleet, IMAGES)],
                     collect=1)
        text_of(fleet, job)
        with tarfile.open(fileobj=io.BytesIO(fleet.result(job).content)) as tar:
            assert {name for name in tar.getnames() if not name.startswith(".")} == {"in/ref.fai", "filled/copy"}

    @pytest.mark.not_core
    def test_renamed_data_is_collected_or_reported(self, fleet):
        data = upload(fleet, {"in/ref": b"x", "a": b"a", "b": b"b"})
        job = submit(fleet, "mv in moved; ln a link && mv -f a b; true", data, collect=1)
        text_of(fleet, job)
        with tarfile.open(fileobj=io.BytesIO(fleet.result(job).content)) as tar:
            files = {name: tar.extractfile(name).read() for name in tar.getnames() if not name.startswith(".")}
        lost = fleet.call("GET", f"/jobs/{job}", headers=KEY).json().get("lost", {}).get("count")
        assert (files, lost) in [({"moved/ref": b"x", "link": b"a", "b": b"a"}, None), ({}, 1)]

    @pytest.mark.not_core
    def test_kept_process_serves_only_jobs_with_its_data(self, fleet):
        serve = ["python3", "-c", SERVE.replace("os.environ.get('A')", "open('ref').read()")]
        found = [printed(fleet, serve, upload(fleet, {"ref": text}), process="p") for text in (b"a", b"a", b"b")]
        assert found == ["a 1", "a 2", "b 1"]


@pytest.mark.not_core
@pytest.mark.parametrize("within", [(), lacking("namespaces")], ids=["namespaces", "landlock"])
def test_worker_that_is_not_root_protects_and_reuses_data(no_workers, within):
    if within and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    data, files = [upload(no_workers, {"ref": b"x"}), upload(no_workers, IMAGES)], ["ref", "set/images/0/0"]
    script = "cat ref set/images/0/0; stat -c ' %a' ref; stat -c %z set/images/0"
    with as_nobody() as nobody:
        nobody.start_run_worker(no_workers, no_workers.folder / "environments.json", within)
        first = printed(no_workers, script, data)
        printed(no_workers, ["python3", "-c", ATTACKS, *files], data)
        assert first.startswith("xx 444") and printed(no_workers, script, data) == first


@pytest.mark.not_core
def test_batches_reuse_and_results_as_input_keep_the_data(no_workers, start_worker):
    start_worker()
    one, two = (upload(no_workers, {"ref": text}) for text in (b"1", b"2"))
    first = submit(no_workers, "cat ref", one, reuse=1)
    assert text_of(no_workers, first) == "1" and submit(no_workers, "cat ref", one, reuse=1) == first
    assert printed(no_workers, "cat ref", two, reuse=1) == "2"
    assert printed(no_workers, "cat - ref", two, result_of=first) == "12"
    line = {"kind": "run", "params": {"arg": ["cat", "ref"], "data": [two]}}
    assert text_of(no_workers, no_workers.call("POST", "/jobs", json=line, headers=KEY).json()["id"]) == "2"


def test_workers_of_a_host_fetch_once_and_keep_no_second_copy(no_workers, start_worker, tmp_path):
    workers = [start_worker(TMPDIR=tmp_path, MILLRACE_BLOB_DIR=tmp_path / name,
                            MILLRACE_BLOB_URL=no_workers.gateways[0].url) for name in "ab"]
    data = upload(no_workers, {"ref": bytes(MIB)})
    printed(no_workers, "true", data)
    [entry] = cached(tmp_path)
    draft = os.open(entry.rename(entry.with_name("." + entry.name)), os.O_RDONLY)  # as if a third were fetching
    fcntl.flock(draft, fcntl.LOCK_EX)
    shutil.rmtree("files", dir_fd=draft)
    jobs = [submit(no_workers, "wc -c < ref", data) for _ in range(4)]
    eventually(lambda: sum(len(worker.events("job-started")) for worker in workers) == 5, 60)
    os.close(draft)  # and had died
    assert [text_of(no_workers, job) for job in jobs] == [f"{MIB}\n"] * 4
    assert sum(len(worker.events("data-fetched")) for worker in workers) == 2
    eventually(lambda: [files_of(worker) for worker in workers] == [[], []])


@pytest.mark.not_core
def test_cache_evicts_the_least_recently_used_but_not_data_in_use(no_workers, start_worker, tmp_path):
    start_worker(TMPDIR=tmp_path, MILLRACE_DATA_CACHE_MAX="5M")
    used, old, new = (upload(no_workers, {name: bytes(2 * MIB)}) for name in "abc")
    job = submit(no_workers, "touch started; while [ -e started ]; do sleep 0.1; done", used)
    [started] = eventually(lambda: list(tmp_path.glob("millrace-run-*/work/started")), 60)
    for data in old, new:
        printed(no_workers, "true", data)
    assert {entry.name[:64] for entry in cached(tmp_path)} == {used, new}
    started.unlink()
    text_of(no_workers, job)
    assert "MILLRACE_DATA_CACHE_MAX" in error_of(no_workers, "true", [used, new, old])["detail"]


@pytest.mark.not_core
def test_tiny_entries_are_evicted_by_their_number(no_workers, start_worker, tmp_path):
    limits = {tmp_path / f"millrace-{kind}-{os.geteuid()}": most for kind, most in (("programs", 256), ("data", 4096))}
    for cache, most in limits.items():
        cache.mkdir(mode=0o700)
        for number in range(most + 1):
            (cache / str(number)).mkdir()
            (cache / str(number) / "bytes").touch()
            os.utime(cache / str(number), (number, number))
    start_worker(TMPDIR=tmp_path)
    printed(no_workers, "true", upload(no_workers, {"a": b"1"}), program=upload(no_workers, {"b": b"2"}))
    for cache, most in limits.items():
        assert (len(os.listdir(cache)), min(cache.iterdir(), key=os.path.getmtime).name) == (most, "2")


@pytest.mark.not_core
def test_full_disk_costs_no_job_and_no_attempt(no_workers, small_disk, start_worker):
    worker = start_worker(TMPDIR=small_disk, MILLRACE_SLOTS=1)
    for name in "ab":  # the second evicts the first
        assert printed(no_workers, "ls", upload(no_workers, {name: bytes(20 * MIB)}), attempts=1) == f"{name}\n"
    assert "TMPDIR" in error_of(no_workers, "ls", upload(no_workers, {"c": bytes(33 * MIB)}))["detail"]
    (small_disk / "filler").write_bytes(bytes(10 * MIB))
    job = submit(no_workers, "ls", upload(no_workers, {"d": bytes(25 * MIB)}), attempts=1)
    eventually(lambda: worker.events("packages-no-space"), 60)
    (small_disk / "filler").unlink()
    assert text_of(no_workers, job) == "d\n"


@pytest.mark.not_core
def test_unused_data_gives_way_to_a_download(no_workers, small_disk, start_worker):
    start_worker(TMPDIR=small_disk, MILLRACE_BLOB_DIR=small_disk / "blobs",
                 MILLRACE_BLOB_URL=no_workers.gateways[0].url)
    for name, size in zip("abcdef", (4, 4, 4, 4, 4, 13), strict=True):
        assert printed(no_workers, "ls", upload(no_workers, {name: bytes(size * MIB)}), attempts=1) == f"{name}\n"


@pytest.mark.not_core
@pytest.mark.parametrize("disk", ["tmp_path", "small_disk"])
def test_mapped_data_is_not_the_memory_of_the_job(no_workers, start_worker, request, disk):
    start_worker(TMPDIR=request.getfixturevalue(disk))
    code = ("import mmap, time; own = b'x' * (45 << 20); f = open('ref'); "
            "m = mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ); print(m.find(b'x')); time.sleep(1)")
    data = upload(no_workers, {"ref": bytes(25 * MIB)})
    assert printed(no_workers, ["python3", "-B", "-c", code], data, memory="64M", attempts=1) == "-1\n"
