# SPDX-License-Identifier: Apache-2.0
"""millrace map with buckets, against a stand-in gateway: listings that real servers cannot hold, or only slowly."""

import json
import os
import re
import urllib.parse

import pytest
from cli import AWAY, JOB, LOCAL, USAGE, Client
from harness import IS_SANITIZED
from map_runs import outputs
from map_stand_in import MAP, Gateway


class Lister(Gateway):
    """Has the bucket `in`. Its second page is empty."""

    def __init__(self):
        super().__init__(lambda method, path: None)
        self.keys, self.access, self.submits = [], "write", []

    def _answer(self, method, path):
        query = dict(urllib.parse.parse_qsl(path.partition("?")[2]))
        if method == "POST" and path.startswith("/jobs/"):
            self.submits.append(query)
        if not path.startswith("/objects?") or self.refuse(method, path):
            return super()._answer(method, path)
        keys = self.keys if query["prefix"].startswith("s3://in/") else []
        if query.get("after") == "+empty":
            return 200, {"objects": [], "next": "1", "access": self.access}
        start = int(query.get("after", 0))
        end = start + int(query["limit"]) if start else 1
        objects = [{"key": key, "size": 1, "etag": "e", "modified": "2026-01-02T03:04:05.000Z"}
                   for key in keys[start:end]]
        after = None if end >= len(keys) else str(end) if start else "+empty"
        return 200, {"objects": objects, "next": after, "access": self.access}


@pytest.fixture(name="gateway")
def _gateway(tmp_path):
    gateway = Lister()
    gateway.client.env["XDG_STATE_HOME"] = str(tmp_path / "state")
    yield gateway
    gateway.close()


def planned(client, *words):
    lines = client.run("map", "--dry-run", "--json", *words).stdout.splitlines()
    return {one["name"]: one["output"] for one in map(json.loads, lines)}


def test_no_key_leads_out_of_the_output_folder(gateway, tmp_path):
    names = {"../up": "%../up", "a/../../../up": "a/%../%../%../up", "/root": "%/root", "a//b": "a/%/b",
             "a/./b": "a/%./b", "b/..": "b/%..", "a/%/b": "a/%%/b", "%../up": "%%../up", "a/b": "a/b"}
    gateway.keys = ["p/" + name for name in names]
    gateway.result_type = "application/octet-stream"
    output = tmp_path / "x/y/z/out"
    gateway.client.run("map", "--command", "cat", "s3://in/p", output)
    assert set(outputs(output)) == set(names.values())
    assert all(name.startswith("x/y/z/out/") for name in outputs(tmp_path))
    assert {one["job.input_object"] for one in gateway.submits} == {"s3://in/" + key for key in gateway.keys}
    assert ".." not in {one["name"] for one in gateway.submits}


def test_a_name_that_no_file_can_have_fails_alone(gateway, tmp_path):
    gateway.keys = ["a", "a/b", "c", "data/", "line\nend", "n" * 300]
    gateway.result_type = "application/octet-stream"
    summary = gateway.client.json("map", "-j", 1, "--command", "cat", "s3://in", tmp_path / "out", status=JOB)
    codes = {one["name"]: one["code"] for one in summary["failures"]}
    assert codes == {"a/b": "io", "data/": "bad-name", "line\nend": "bad-name", "n" * 300: "io"}
    assert set(outputs(tmp_path / "out")) == {"a", "c"}
    assert max(len(one["name"]) for one in gateway.submits) == 255


def test_a_name_that_no_object_can_have_fails_alone(gateway, tmp_path):
    dataset = tmp_path / "in"
    deep = dataset.joinpath(*["d" * 250] * 5)
    deep.mkdir(parents=True)
    for path in deep / "long", dataset / os.fsdecode(b"latin-\xe9"), dataset / "fine":
        path.write_text("x")
    summary = gateway.client.json(*MAP, dataset, "s3://out", status=JOB, errors="replace")
    assert [one["code"] for one in summary["failures"]] == ["bad-name"] * 2
    assert [one["job.output_object"] for one in gateway.submits] == ["s3://out/fine.bin"]


@pytest.mark.parametrize("status, code", [(422, "no-object"), (403, "bucket-denied")])
def test_an_object_that_is_refused_fails_alone(gateway, tmp_path, status, code):
    gateway.keys = ["a", "bad", "c"]
    gateway.refuse = lambda method, path: (status, code) if "%2Fbad" in path else None
    summary = gateway.client.json(*MAP, "s3://in", tmp_path / "out", status=JOB)
    assert summary["done"] == 2 and [(one["name"], one["code"]) for one in summary["failures"]] == [("bad", code)]


@pytest.mark.parametrize("words, names", [
    (["--ops", "fit:9"], ["a.gif.png", "a.jpg", "b.csv"]),
    (["--ops", "fit:9,convert:webp"], ["a.gif.webp", "a.jpg.webp", "b.webp"]),
    (["--command", "c"], ["a.gif", "a.jpg", "b.csv"]),
    (["--command", "c", "--extension", ".jpg"], ["a.gif.jpg", "a.jpg", "b.jpg"]),
    (["--", "sh", "-c", "draw {in} > '{out}.png'; ls {out}.png"], ["a.gif.png", "a.jpg.png", "b.png"]),
    (["--", "fit", "{out}/a.csv", "{out}/b.csv"], ["a.gif.tar", "a.jpg.tar", "b.tar"]),
    (["-p", "output=tar", "--", "fit", "{out}/a.csv"], ["a.gif.tar", "a.jpg.tar", "b.tar"]),
])
def test_output_objects_get_the_extension_that_the_command_line_tells(gateway, words, names):
    gateway.keys = ["a.gif", "a.jpg", "b.csv"]
    assert list(planned(gateway.client, "s3://in", "s3://out", *words).values()) == names


@pytest.mark.parametrize("words, reason", [
    (["s3://in/p", "s3://in/p/"], "lies in the output"),
    (["s3://in/p/q", "s3://in/p"], "lies in the output"),
    (["s3://", "out"], "is not s3://BUCKET/KEY"),
    (["s3://empty/a.jpg", "out"], "no object below s3://empty/a.jpg/"),
    (["-k", "matrix", "s3://in", "out"], "use millrace matmul"),
    (["--times", "s3://in", "s3://out"], "--times needs a folder"),
    (["--extension", "png", "s3://in", "out"], "--extension needs a bucket"),
    (["--extension", "a/../b", "s3://in", "s3://out"], "--extension is"),
    (["--joblog", "s3://out/log", "s3://in", "s3://out"], "--joblog takes a local file"),
    (["-p", "output=s3://out/a", ".", "../out"], "--param cannot name an object"),
    (["-p", "job.input_object=s3://in/a", ".", "../out"], "--param cannot name an object"),
    ([".", "s3://out"], "set XDG_STATE_HOME"),
])
def test_a_wrong_command_line_submits_nothing(gateway, tmp_path, words, reason):
    gateway.keys = ["p/q/a"]
    assert reason in gateway.client.run(*MAP, *words, status=USAGE, cwd=tmp_path).stderr
    assert not gateway.submits


def test_a_listing_that_breaks_off_leaves_no_run(gateway, tmp_path):
    gateway.keys = ["a", "b"]
    gateway.refuse = lambda method, path: (503, "bucket-down") if "after=1" in path else None
    assert "bucket-down" in gateway.client.run(*MAP, "--patience", 0, "s3://in", tmp_path / "out", status=AWAY).stderr
    gateway.refuse = lambda method, path: None
    assert gateway.client.json(*MAP, "s3://in", tmp_path / "out")["done"] == 2


def test_the_journal_is_below_home_by_default(gateway, tmp_path):
    gateway.keys = ["a"]
    client = Client(gateway.client.env["MILLRACE_URL"], XDG_STATE_HOME="", HOME=tmp_path)
    assert client.json(*MAP, "s3://in", "s3://out/p")["report"].startswith(f"{tmp_path}/.local/state/millrace/map/out-")
    client.env["HOME"] = ""
    assert "XDG_STATE_HOME" in client.run(*MAP, "s3://in", "s3://out/p", status=LOCAL).stderr


def peak_kib(gateway, count, output):
    """Of a client that plans and journals everything, and stops at the first failure; then of one that resumes."""
    gateway.keys = [f"photos/2026/camera-{number % 7}/picture-{number:09}.jpg" for number in range(count)]
    peaks = []

    def refuse(_, path):
        if not path.startswith("/jobs/"):
            return None
        with open(f"/proc/{client.pid}/status", encoding="utf-8") as status:
            peaks.append(int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]))
        return 422, "no-object"

    gateway.refuse = refuse
    for _ in range(2):
        client = gateway.client.start(*MAP, "--json", "--resume", "-j", 1, "--halt", "soon,fail=1", "s3://in", output)
        assert json.loads(client.communicate()[0])["files"] == count
    return max(peaks)


@pytest.mark.not_core
@pytest.mark.skipif(IS_SANITIZED, reason="the sanitizer keeps freed memory")
def test_memory_does_not_grow_with_the_listing(gateway, tmp_path):
    assert peak_kib(gateway, 100_000, tmp_path / "large") < 1.1 * peak_kib(gateway, 10_000, tmp_path / "small")


def test_an_extension_cannot_misname_images(gateway):
    gateway.keys = ["a.jpg"]
    words = "s3://in", "s3://out", "--extension", "png", "--ops"
    for ops in "fit:9", "convert:webp":
        assert "convert:png" in gateway.client.run("map", *words, ops, status=USAGE).stderr
    assert planned(gateway.client, *words, "fit:9,convert:png") == {"a.jpg": "a.png"}


@pytest.mark.parametrize("output", ["s3:/out/x", "S3://out/x", "gs://out/x", "./gs:/out", "s3://out/x"])
def test_a_folder_that_resembles_a_url_gets_a_warning(gateway, tmp_path, output):
    gateway.keys = ["a"]
    ended = gateway.client.run(*MAP, "s3://in", output, cwd=tmp_path)
    assert ("taken as a local folder" in ended.stderr) == (output not in ("./gs:/out", "s3://out/x"))


def test_resume_without_a_journal_says_where_it_is_missing(gateway, tmp_path):
    said = gateway.client.run("map", "--resume", "s3://in", "s3://out", status=USAGE).stderr
    assert "has no journal" in said and str(tmp_path / "state") in said
