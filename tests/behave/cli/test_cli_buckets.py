# SPDX-License-Identifier: Apache-2.0
"""s3:// addresses in `millrace map` and the other verbs, with real S3 servers."""

import gzip
import hashlib
import io
import json
import os
import tarfile
import uuid
from concurrent.futures import ThreadPoolExecutor

import numpy
import pytest
from cli import JOB, LOCAL, REFUSED, USAGE, Client
from harness import eventually
from PIL import Image
from map_runs import outputs

HASH = "-k", "hash", "-p", "iterations=1"
UPPER = "--", "sh", "-c", "tr a-z A-Z"


@pytest.fixture(scope="module", name="settings")
def _settings(tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    (folder / "keys").write_text("ann:" + hashlib.sha256(b"one").hexdigest() + "\n")
    (folder / "buckets").write_text("[]")
    (folder / "commands").write_text(json.dumps({
        "say": {"argv": ["/bin/echo", "{input}"], "parameters": {"input": {"pattern": "[a-z0-9:/]+"}}},
        "cat": {"argv": ["/bin/cat"]}}))
    return folder


@pytest.fixture(scope="module", name="fleet")
def _fleet(standing_servers, make_standing_fleet, settings):
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=settings / "environments",
                                MILLRACE_PROGRAM_KEY_FILE=settings / "keys",
                                MILLRACE_COMMANDS_FILE=settings / "commands")
    gateway = fleet.start_gateway(MILLRACE_BUCKETS_FILE=settings / "buckets")
    fleet.start_worker(MILLRACE_KINDS="run,hash,image,matrix,command", MILLRACE_SLOTS=4,
                       MILLRACE_GATEWAY_URL=gateway.url)
    return fleet


class User:
    """Has a new bucket, in which the fleet may write, and a client without credentials for it."""

    def __init__(self, fleet, settings, server, folder):
        self.fleet, self.server, self.folder = fleet, server, folder
        self.client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="one", XDG_STATE_HOME=folder / "state")
        self.bucket = f"b-{uuid.uuid4().hex}"
        self.url = f"s3://{self.bucket}"
        server.call("create_bucket", Bucket=self.bucket)
        credentials = settings / f"{server.PROGRAM}.credentials"
        credentials.write_text(f"[default]\naws_access_key_id={server.key_id}\naws_secret_access_key={server.secret}\n")
        entries = [server.entry(prefix, access, credentials=f"file:{credentials}")
                   for prefix, access in ((f"{self.url}/", "write"), (f"{self.url}-read/", "read"))]
        (settings / "draft").write_text(json.dumps(entries))
        (settings / "draft").replace(settings / "buckets")
        eventually(lambda: fleet.call("GET", f"/objects?prefix={self.url}/").status_code == 200, deadline=30)

    def put(self, prefix, files):
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda name: self.server.put(self.bucket, prefix + name, files[name]), files))

    def objects(self, prefix):
        return {key[len(prefix):]: self.server.get(self.bucket, key) for key in self.server.keys(self.bucket, prefix)}

    def accepted(self):
        return self.fleet.stats()["jobs"]["accepted"]

    def run(self, *words, **more):
        return self.client.run(*words, cwd=self.folder, **more)

    def map(self, *words, **more):
        """The summary."""
        return json.loads(self.run("map", "--json", *words, **more).stdout)

    def running(self):
        return self.fleet.call("GET", "/jobs?state=in-progress").json()["jobs"]


@pytest.fixture(name="user")
def _user(fleet, settings, garage, tmp_path):
    return User(fleet, settings, garage, tmp_path)


@pytest.fixture(name="user_of_each")
def _user_of_each(fleet, settings, s3, tmp_path):
    return User(fleet, settings, s3, tmp_path)


def picture(kind):
    file = io.BytesIO()
    Image.new("RGB", (40, 20), "green").save(file, kind)
    return file.getvalue()


def npy(rows):
    file = io.BytesIO()
    numpy.save(file, numpy.array(rows, dtype=float))
    return file.getvalue()


# ---- map ----


@pytest.mark.not_core(but=["garage"])
def test_map_goes_from_folder_to_bucket_to_bucket_to_folder(user_of_each):
    user = user_of_each
    names = ["a b+c.txt", "100%25.txt", "déjà/vu ☘.txt", "a..b/c?d&e#f.txt", "empty.txt"]
    files = {name: b"" if name == "empty.txt" else b"x" + name.encode() for name in names}
    for name, data in files.items():
        (user.folder / "in" / name).parent.mkdir(parents=True, exist_ok=True)
        (user.folder / "in" / name).write_bytes(data)
    user.map("in", f"{user.url}/one", "--", "cat")
    assert user.objects("one/") == files
    user.put("", {"one/folder/": b"", "one/.hidden": b"no", "one/old/a.txt": b"no", "one-more.txt": b"no"})
    ended = user.run("map", "--exclude", "old", "--joblog", "log", f"{user.url}/one", f"{user.url}/two/", *UPPER)
    upper = {name: data.upper() for name, data in files.items()}
    assert user.objects("two/") == upper
    assert "1 hidden" in ended.stderr and "--exclude: 1" in ended.stderr
    assert len((user.folder / "log").read_text().splitlines()) == 1 + len(files)
    report = ended.stdout.rpartition("report: ")[2].strip()
    assert os.path.isfile(report) and report.startswith(str(user.folder / "state"))
    assert os.path.dirname(report) in ended.stderr
    user.map("--times", f"{user.url}/two/", "out", "--", "cat")
    assert {name: (user.folder / "out" / name).read_bytes() for name in outputs(user.folder / "out")} == upper
    modified = user.server.call("head_object", Bucket=user.bucket, Key="two/empty.txt")["LastModified"]
    assert int((user.folder / "out/empty.txt").stat().st_mtime) == modified.timestamp()


@pytest.mark.not_core
def test_keys_that_are_no_paths_stay_inside_the_output(user):
    """SeaweedFS cannot store these keys."""
    names = {"../up": "%../up", "a//b": "a/%/b", "/root": "%/root", "a/./b": "a/%./b", "a/b": "a/b"}
    user.put("in/", {name: name.encode() for name in [*names, "line\nend"]})
    wanted = {output: name.encode() for name, output in names.items()}
    user.map(f"{user.url}/in", f"{user.url}/out", "--", "cat", status=JOB)
    assert user.objects("out/") == wanted
    summary = user.map(f"{user.url}/in", "out", "--", "cat", status=JOB)
    assert [(one["name"], one["code"]) for one in summary["failures"]] == [("line\nend", "bad-name")]
    assert {name: (user.folder / "out" / name).read_bytes() for name in outputs(user.folder / "out")} == wanted


@pytest.mark.not_core
def test_map_follows_the_pages_of_a_listing(user_of_each):
    user = user_of_each
    names = [f"{number:04} +%é" for number in range(1010)]
    user.put("in/", dict.fromkeys(names, b"x"))
    lines = user.run("map", "--dry-run", "--json", *HASH, f"{user.url}/in", f"{user.url}/out").stdout.splitlines()
    assert [json.loads(line)["name"] for line in lines] == names
    assert not (user.folder / "state").exists()


@pytest.mark.not_core
def test_images_are_named_by_their_format_and_shown_in_the_report(user):
    user.put("in/", {"a.jpg": picture("JPEG"), "a.png": picture("PNG"), "b.gif": picture("GIF"), "bad.png": b"none"})
    summary = user.map("--ops", "fit:10", f"{user.url}/in", f"{user.url}/out", status=JOB)
    assert [one["name"] for one in summary["failures"]] == ["bad.png"]
    images = {name: Image.open(io.BytesIO(data)) for name, data in user.objects("out/").items()}
    assert {name: (one.format, one.width) for name, one in images.items()} == {
        "a.jpg": ("JPEG", 10), "a.png": ("PNG", 10), "b.png": ("PNG", 10)}
    with open(summary["report"], encoding="utf-8") as report:
        assert report.read().count("<img") == 6


@pytest.mark.not_core
def test_a_tar_under_another_name_is_reported(user):
    user.put("in/", {"a.txt": b"a"})
    program = "--", "sh", "-c", "mkdir -p {out}; cd {out}; touch x y"
    assert "a.txt is a tar file" in user.run("map", f"{user.url}/in", f"{user.url}/one", *program).stderr
    assert "lack" not in user.run("map", "--extension", "tar", f"{user.url}/in", f"{user.url}/two", *program).stderr
    with tarfile.open(fileobj=io.BytesIO(user.objects("two/")["a.tar"])) as tar:
        assert tar.getnames() == ["x", "y"]
    refused = user.run("map", "--resume", "--extension", "zip", f"{user.url}/in", f"{user.url}/two", status=USAGE)
    assert f"remove {user.folder}/state/" in refused.stderr


@pytest.mark.not_core
def test_resume_does_what_is_new_changed_or_lost_and_reads_no_outputs(user_of_each):
    user = user_of_each
    user.put("", {"same": b"1", "changed": b"2", "lost": b"3", "cut": b"4"})
    words = user.url, f"{user.url}/out"
    user.map(*HASH, *words)
    assert "--resume" in user.run("map", *HASH, *words, status=USAGE).stderr
    user.put("", {"changed": b"5", "new": b"6", "out/cut.bin": b"short"})
    user.server.delete(user.bucket, "out/lost.bin")
    summary = user.map("--resume", *words)
    assert (summary["files"], summary["ended_now"]) == (5, 4)
    inputs = {"same": b"1", "changed": b"5", "lost": b"3", "cut": b"4", "new": b"6"}
    assert user.objects("out/") == {f"{name}.bin": hashlib.sha512(data).digest() for name, data in inputs.items()}
    assert user.map("--resume", *words)["ended_now"] == 0


def is_upload(request):
    return request.is_presigned and request.method == "PUT"


@pytest.mark.not_core
def test_resume_after_kill_9_submits_no_file_twice(user):
    files = {f"{number}.txt": b"leaf %d" % number for number in range(12)}
    user.put("in/", files)
    before = user.accepted()
    with user.server.relay.hold(lambda request: is_upload(request) and request.path.endswith("/5.txt")) as held:
        with user.client.start("map", "-j", 3, f"{user.url}/in", f"{user.url}/out", *UPPER) as client:
            held.wait()
            client.kill()
    assert user.map("--resume", f"{user.url}/in", f"{user.url}/out")["done"] == len(files)
    assert user.objects("out/") == {name: data.upper() for name, data in files.items()}
    assert user.accepted() - before == len(files)


def test_the_job_of_an_older_input_does_not_overwrite_the_output(user):
    user.put("in/", {"a.txt": b"old"})
    with user.server.relay.hold(is_upload, at_most=1) as held:
        with user.client.start("map", f"{user.url}/in", f"{user.url}/out", *UPPER) as client:
            held.wait()
            client.kill()
        (earlier,) = user.running()
        user.put("in/", {"a.txt": b"new"})
        user.map("--resume", f"{user.url}/in", f"{user.url}/out")
    assert user.fleet.wait_end(earlier["id"])["state"] == "cancelled"
    assert user.objects("out/") == {"a.txt": b"NEW"}


@pytest.mark.not_core
def test_the_new_group_of_a_resumed_run_does_not_count_deleted_inputs(user):
    user.put("in/", dict.fromkeys("abcd", b"old"))
    words = "-j", 1, f"{user.url}/in", f"{user.url}/out"
    with user.server.relay.hold(is_upload, at_most=1) as held:
        with user.client.start("map", "--name", user.bucket, *words, *UPPER) as client:
            held.wait()
            client.kill()
    user.put("in/", {"a": b"new"})
    for name in "bc":
        user.server.delete(user.bucket, f"in/{name}")
    assert user.map("--resume", *words)["done"] == 2
    user.run("wait", user.bucket)
    assert user.run("results", user.bucket).stdout == f"{user.url}/out/a\n{user.url}/out/d\n"


@pytest.mark.not_core
def test_an_object_that_changes_or_goes_during_the_run_fails_alone(user_of_each):
    user = user_of_each
    user.put("in/", {"a": b"a", "b": b"b", "c": b"c"})
    with user.server.relay.hold(lambda request: request.method == "GET" and request.path.endswith("/in/a")) as held:
        client = user.client.start("map", "--json", "-j", 1, f"{user.url}/in", f"{user.url}/out", *UPPER)
        held.wait()
        user.put("in/", {"a": b"z"})
        user.server.delete(user.bucket, "in/b")
    failures = json.loads(client.communicate()[0])["failures"]
    assert {one["name"]: one["code"] for one in failures} == {"a": "object-changed", "b": "no-object"}
    user.map("--resume-failed", f"{user.url}/in", f"{user.url}/out")
    assert user.objects("out/") == {"a": b"Z", "c": b"C"}


def test_resume_failed_uses_the_changed_program(user):
    user.put("in/", {"a": b"good", "b": b"bad"})
    (user.folder / "fit.sh").write_text("grep good")
    user.map("--with", "fit.sh", f"{user.url}/in", f"{user.url}/out", "--", "sh", "fit.sh", status=JOB)
    (user.folder / "fit.sh").write_text("echo new")
    user.map("--resume-failed", f"{user.url}/in", f"{user.url}/out")
    assert user.objects("out/") == {"a": b"good\n", "b": b"new\n"}


def test_access_is_checked_before_anything_is_submitted(user):
    user.put("in/", {"a": b"a"})
    user.server.call("create_bucket", Bucket=f"{user.bucket}-read")
    before = user.accepted()
    for words in (f"{user.url}/in", f"{user.url}-read"), (f"{user.url}/in", "s3://other"), ("s3://other", "out"):
        assert "MILLRACE_BUCKETS_FILE" in user.run("map", *HASH, *words, status=REFUSED).stderr
    assert user.accepted() == before and not os.listdir(user.folder)


def test_starting_anew_begins_with_cancelling_the_earlier_jobs(user):
    user.put("in/", {"a.txt": b"old"})
    words = "map", f"{user.url}/in", f"{user.url}/out", *UPPER
    with user.server.relay.hold(is_upload) as held:
        with user.client.start(*words) as client:
            held.wait()
            client.kill()
        (earlier,) = user.running()
        assert f"`millrace cancel {earlier['group']}`, and then remove /" in user.run(*words, status=USAGE).stderr
        user.run("cancel", earlier["group"])
    assert user.fleet.wait_end(earlier["id"])["state"] == "cancelled"


# ---- the other verbs ----


@pytest.mark.not_core(but=["garage"])
def test_hash_and_run_take_objects(user_of_each):
    user = user_of_each
    user.put("", {"a b+%.txt": b"oak"})
    source = f"{user.url}/a b+%.txt"
    assert user.run("hash", source).stdout.strip() == hashlib.sha512(b"oak").hexdigest()
    assert user.run("run", "-f", source, *UPPER).stdout == "OAK"
    ended = user.run("run", "-o", f"{user.url}/out/a", *UPPER, input="elm")
    assert (ended.stdout, ended.stderr, user.objects("out/")) == ("", "", {"a": b"ELM"})


def test_the_description_of_an_output_object_is_never_saved_as_the_result(user):
    user.put("", {"a": b"oak"})
    address = f"{user.url}/out/a"
    job = user.run("submit", "hash", "iterations=1", "-f", f"{user.url}/a", "-o", address).stdout.strip()
    shown = user.run("result", "-w", job)
    assert shown.stdout == address + "\n" and "only its address" in shown.stderr
    assert user.client.json("result", job)["size"] == 64
    assert address in user.run("result", job, "-o", "saved", status=USAGE).stderr
    assert f"64 bytes, {address}" in user.run("status", job).stdout
    assert user.run("wait", job).stdout == f"{job} completed\n"
    assert not os.listdir(user.folder)


def test_the_results_of_a_group_are_the_addresses_of_its_objects(user):
    user.put("in/", {"1": b"oak", "2": b"elm"})
    user.run("submit", "--array", "1-2", "--name", user.bucket, f"input={user.url}/in/{{index}}",
             "-o", f"{user.url}/out/{{index}}", *UPPER)
    shown = user.run("results", "--wait", user.bucket)
    assert shown.stdout == f"{user.url}/out/1\n{user.url}/out/2\n" and "addresses" in shown.stderr
    assert user.objects("out/") == {"1": b"OAK", "2": b"ELM"}
    assert f"completed,{user.url}/out/2," in user.run("results", "--csv", user.bucket).stdout
    assert f"{user.url}/out/1" in user.run("results", "-o", "saved", user.bucket, status=USAGE).stderr
    assert not os.listdir(user.folder / "saved")
    assert "local folder" in user.run("results", "-o", f"{user.url}/a", user.bucket, status=USAGE).stderr


def test_matmul_takes_objects_and_files_in_any_mix(user):
    user.put("", {"a.npy": npy([[1, 2], [3, 4]])})
    (user.folder / "b.npy").write_bytes(npy([[5], [6]]))
    user.run("matmul", f"{user.url}/a.npy", "b.npy", "-o", f"{user.url}/out/c.npy")
    assert numpy.load(io.BytesIO(user.objects("out/")["c.npy"])).tolist() == [[17], [39]]
    user.run("matmul", f"{user.url}/a.npy", f"{user.url}/out/c.npy", "-o", "d.npy")
    assert numpy.load(user.folder / "d.npy").tolist() == [[95], [207]]
    assert ".npy" in user.run("matmul", "b.npy", "b.npy", "-o", f"{user.url}/c.csv", status=USAGE).stderr


@pytest.mark.not_core(but=["array0"])
@pytest.mark.parametrize("array", [(), ("--array", "1-1")])
def test_a_command_keeps_its_own_parameter_input(user, array):
    user.put("", {"a": b"oak"})
    for command, source in ("say", "s3://else/where"), ("cat", f"{user.url}/a"):
        user.run("submit", *array, "command", f"command={command}", f"input={source}", f"output={user.url}/{command}")
    eventually(lambda: user.objects("") == {"a": b"oak", "say": b"s3://else/where\n", "cat": b"oak"}, deadline=30)


def test_a_schedule_takes_objects(user):
    user.put("", {"a": b"oak"})
    words = "--cron", "@yearly", "-f", f"{user.url}/a", "-o", f"{user.url}/out/a"
    schedule = user.run("schedule", "new", *words, *UPPER).stdout.strip()
    user.run("wait", user.run("schedule", "run", schedule).stdout.strip())
    assert user.objects("out/") == {"a": b"OAK"}


def test_a_download_into_a_bucket_is_refused(user):
    job = user.run("submit", "hash", "iterations=1").stdout.strip()
    assert "only local files" in user.run("result", "-w", job, "-o", f"{user.url}/a", status=USAGE).stderr
    assert "millrace result" in user.run("submit", "hash", "-o", "file", status=USAGE).stderr


def test_a_sweep_fills_in_the_addresses_of_its_objects(user):
    user.put("in/", {"a b": b"oak", "c": b"elm"})
    ended = user.run("sweep", "--param", f"input={user.url}/in/{{1}}", "--param",
                     f"output={user.url}/out/{{index}}-{{1}}.txt", "--", "tr", "a-z", "A-Z", ":::", "a b", "c")
    assert user.objects("out/") == {"1-a b.txt": b"OAK", "2-c.txt": b"ELM"} and "has no {1}" not in ended.stderr


def test_a_sweep_takes_whole_addresses_and_writes_tars(user):
    user.put("in/", {"a.csv": b"oak", "b.csv": b"elm"})
    params = "input={1}", "name={1/}", "output=tar", f"output={user.url}/out/{{1/.}}.tar"
    ended = user.run("sweep", *[f"--param={pair}" for pair in params], "--", "cp", "{in}", "{out}/",
                     ":::", f"{user.url}/in/a.csv", f"{user.url}/in/b.csv")
    assert "{1" not in ended.stderr
    for name, data in ("a", b"oak"), ("b", b"elm"):
        with tarfile.open(fileobj=io.BytesIO(user.objects("out/")[f"{name}.tar"])) as tar:
            assert tar.extractfile(f"{name}.csv").read() == data


def test_a_run_whose_object_is_missing_fails_alone_and_can_be_retried(user):
    user.put("", {"mon": b"1", "wed": b"3"})
    line = "sweep", "--name", user.bucket, "--param", f"input={user.url}/{{1}}", "--", "cat", ":::"
    before = user.accepted()
    assert "no-object" in user.run(*line, "sun", "mon", status=REFUSED).stderr and user.accepted() == before
    ended = user.run(*line, "mon", "tue", "wed", "thu", status=JOB)
    assert ended.stdout == "13" and "failed: tue: " in ended.stderr and f"millrace retry {user.bucket}" in ended.stderr
    user.put("", {"tue": b"2", "thu": b"4"})
    user.run("retry", user.bucket)
    assert user.run("results", user.bucket, "--wait").stdout == "1234"


def test_jobs_that_would_write_the_same_object_are_refused(user):
    before = user.accepted()
    for name in "output", "output_object", "job.output_object":
        param = f"{name}={user.url}/{{1}}"
        sweep = "sweep", "--param", param, "--", "echo", "{1}", "{2}", ":::", "a", "b", ":::", "c", "d"
        assert f"runs 1 and 2 would both write {user.url}/a;" in user.run(*sweep, status=USAGE).stderr
        assert "{index}" in user.run("submit", "hash", param, "--array", "2-4", status=USAGE).stderr
    array = "submit", "hash", "iterations={index}", "-o", f"{user.url}/same", "--array"
    assert "{index}" in user.run(*array, "2-4", status=USAGE).stderr
    assert user.accepted() == before
    user.run("wait", user.run(*array, "2-2").stdout.strip())


@pytest.mark.not_core
def test_an_object_in_place_of_a_local_file_is_explained(user):
    address = f"{user.url}/a"
    for words in ("sweep", "--params", address, *UPPER), ("blob", "put", address):
        assert "only local files" in user.run(*words, status=LOCAL).stderr


@pytest.mark.not_core
@pytest.mark.parametrize("s3", ["seaweedfs"], indirect=True)  # Garage takes no anonymous requests
def test_public_bucket__is_listed_and_read_without_credentials(fleet, settings, s3, tmp_path):
    user, public = User(fleet, settings, s3, tmp_path), f"s3://{s3.PUBLIC}"
    s3.call("create_bucket", Bucket=s3.PUBLIC)
    s3.put(s3.PUBLIC, "in/a b+.txt", b"open")
    user.put("", {"a": b"private"})
    entries = [s3.entry(f"{url}/", "read", credentials="none") for url in (public, user.url)]
    (settings / "draft").write_text(json.dumps(entries))
    (settings / "draft").replace(settings / "buckets")
    eventually(lambda: fleet.call("GET", f"/objects?prefix={public}/").ok, deadline=30)
    user.map(f"{public}/in", "out", *UPPER)
    assert [file.read_text() for file in (tmp_path / "out").glob("a b+*")] == ["OPEN"]
    data = "--with", f"{public}/in/", "--with", f"{public}/in/a b+.txt"
    assert user.run("run", *data, "--", "sh", "-c", "cat in/a* a*").stdout == "openopen"
    assert "bucket-denied" in user.run("run", "--with", f"{user.url}/a", *UPPER, status=REFUSED).stderr
    assert "bucket-denied" in user.run("run", "-f", f"{user.url}/a", *UPPER, status=REFUSED).stderr


def test_output_of_unknown_type__gets_the_type_of_its_key(user):
    for key, text, expected in (("a.HTML", "<p>", "text/html"), ("a.json", "%PDF-", "application/pdf"),
                                ("a.csv/b", "1", "application/octet-stream")):
        user.run("run", "-o", f"{user.url}/{key}", "--", "echo", text)
        assert user.server.call("head_object", Bucket=user.bucket, Key=key)["ContentType"] == expected


def test_content_encoding__is_refused_unless_the_key_shows_it(user):
    packed, count = gzip.compress(b"1,2\n"), ("--", "wc", "-c")
    for key, encoding in ("in/a.csv", "gzip"), ("in/b.csv", "gzip"), ("c.csv.gz", "gzip"), ("d.csv", "utf-8"):
        user.server.call("put_object", Bucket=user.bucket, Key=key, Body=packed, ContentEncoding=encoding)
    for words in (("run", "-f", f"{user.url}/in/a.csv", *count), ("map", f"{user.url}/in", "out", *count),
                  ("sweep", "-p", f"input={user.url}/in/{{1}}.csv", *count, ":::", "a", "b")):
        assert "Content-Encoding: gzip" in user.run(*words, status=JOB if "map" in words else REFUSED).stderr, words
    late = user.run("run", "-p", "delay=1", "-f", f"{user.url}/in/a.csv", *count, status=JOB)
    assert "Content-Encoding: gzip" in late.stderr
    for key in "c.csv.gz", "d.csv":
        done = user.run("run", "-f", f"{user.url}/{key}", *count)
        assert (int(done.stdout), done.stderr) == (len(packed), "")


def test_folder_markers__are_no_inputs_but_other_empty_objects_are(user):
    markers, empty = ["a", "a-1", "a/b", "c/", "d_$folder$"], ["a-0", "a/b/e", "f", "z"]
    files = ["a-1/x", "a/y", "d/x", "fg/x"]
    user.put("in/", dict.fromkeys(markers + empty, b"") | dict.fromkeys(files, b"1"))
    user.map(f"{user.url}/in", "out", "--", "wc", "-c")
    assert sorted(os.path.splitext(name)[0] for name in outputs(user.folder / "out")) == sorted(empty + files)


def test_batch_whose_jobs_write_one_object__accepts_only_the_first(user):
    def line(key, text="x", reuse=0, **more):
        params = {"iterations": 1, "output_object": f"{user.url}/{key}", "reuse": reuse}
        return json.dumps({"kind": "hash", "input": text, "params": params, **more}) + "\n"

    for body, accepted in ((line("one", array="1-3"), 1), (line("{index}", array="1-3"), 3),
                           (line("same", reuse=1, array="1-3"), 3), (line("other", "{index}", 1, array="1-3"), 1)):
        answers = user.fleet.call("POST", "/jobs", data=body).text
        assert (answers.count('"id"'), answers.count("another job of this batch")) == (accepted, 3 - accepted), body
    (user.folder / "lines").write_text(line("a") + line("b") + line("a"))
    said = user.run("submit", "--jobs", "lines", status=REFUSED).stderr
    assert f"job 3: 400 bad-parameter: another job of this batch writes {user.url}/a;" in said
