# SPDX-License-Identifier: Apache-2.0
"""The files that a program wrote are kept beside its result, or with collect=1 in it. The record names those that are
lost, and has the end of standard error."""

import hashlib
import io
import json
import tarfile
import urllib.parse
from pathlib import Path

import pytest
from run_jobs import KEY, SERVE, failed, run, submit

from harness import eventually
from lacking import LANDLOCK
from local_shell import SANDBOXES, no_workers, pack, send  # noqa: F401 (fixture)
from shell_lines import Link

RESULT, OUT, FOLDER = ".millrace/result", ".millrace/out/", None
REMOVED, UNSAVED = ".millrace/removed", ".millrace/unsaved"
SENT = {"a": "one", "b": "two", "old/n": "1", "new/n": "2", "link": Link("a")}
LONG = "n" * 200


@pytest.fixture(scope="module", params=SANDBOXES)
def fleet(no_workers, request):  # noqa: F811 (fixture)
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    worker = no_workers.start_worker(within=SANDBOXES[request.param], MILLRACE_KINDS="run", MILLRACE_SLOTS=1,
                                     MILLRACE_RESULT_MAX="8M")
    yield no_workers
    worker.stop()


def shell(fleet, line, **params):
    record = run(fleet, "sh", "-ec", line, **send(fleet, SENT), **params)
    assert record["state"] == "completed", record
    return record


def changed(name, text):
    return hashlib.sha256(SENT[name].encode()).hexdigest(), text


def entries(fleet, record):
    """By name: the text, "-> TARGET" or FOLDER; in a pair after the digest, if there is one. "*" marks executables."""
    answer, found, digest = fleet.result(record["id"]), {}, None
    assert answer.headers["Content-Type"] == "application/vnd.millrace.files+tar"
    with tarfile.open(fileobj=io.BytesIO(answer.content), mode="r|") as tar:
        for member in tar:
            name, value = member.name, f"-> {member.linkname}" if member.issym() else FOLDER
            if member.isfile():
                name, value = name + "*" * (member.mode & 1), tar.extractfile(member).read().decode()
            if name == ".millrace/sent":
                digest = value
            else:
                assert name not in found
                found[name], digest = (digest, value) if digest else value, None
    assert next(iter(found)) == RESULT
    return found


COLLECTED = {
    "nothing": ("cat a link; ln a .cache", {RESULT: "oneone"}),
    "removed": ("rm old/n link", {REMOVED: "link"}),
    "new": ("mkdir -p r/empty; printf x > r/x; printf y >> a; printf ok",
            {RESULT: "ok", "r/x": "x", "r/empty": FOLDER, "a": changed("a", "oney")}),
    "equal-bytes": ("printf one > a", {"a": changed("a", "one")}),
    "same-size-and-time": ("printf eno > a; touch -r b a", {"a": changed("a", "eno")}),
    "renamed": ("mv a b; rm -r old; mv new old",
                {REMOVED: "a", "b": changed("b", "one"), "old/n": changed("old/n", "2")}),
    "old-time": ("printf x > x; touch -d 1960-01-01 x", {"x": "x"}),
    "executable": ("chmod +x a", {"a*": changed("a", "one")}),
    "other-type": ("rm -r a old; mkdir a; touch a/x old", {"a/x": "", "old": ""}),
    "caches": ("mkdir .cache __pycache__; touch .cache/x __pycache__/x; mkfifo p", {}),
    "zarr": ("mkdir s; touch s/.zarray {out}/.zgroup", {"s/.zarray": "", OUT + ".zgroup": ""}),
    "names": (rf"touch {LONG} $(printf '\377') 'x" + "\ny'", {LONG: "", "\udcff": "", "x\ny": ""}),
    "links": (f"ln -s ../a old/up; ln -sf b link; ln -s {LONG} {LONG}2",
              {"old/up": "-> ../a", "link": "-> b", LONG + "2": "-> " + LONG}),
    "out-file": ("head -c 9000000 /dev/zero; printf r > {out}.txt; touch x", {RESULT: "r", "x": ""}),
    "out-files": ("printf p; touch {out}.a {out}.b", {RESULT: "p", OUT + "result.a": "", OUT + "result.b": ""}),
    "out-folder": ("printf p; cp -p a {out}/; touch {out}/x x",
                   {RESULT: "p", OUT + "a": changed("a", "one"), OUT + "x": "", "x": ""}),
    "out-empty": ("mkdir {out}", {}),
    "background": ("(sleep 0.3; printf late > x) > /dev/null 2>&1 &", {"x": "late"}),
    "large": ("seq 400000 | tee x", dict.fromkeys([RESULT, "x"], "".join(f"{n + 1}\n" for n in range(400000)))),
}


@pytest.mark.not_core(but=["namespaces-new", "namespaces-out-folder"])
@pytest.mark.parametrize("name", COLLECTED)
def test_the_result_has_what_the_program_wrote(fleet, name):
    line, expected = COLLECTED[name]
    record = shell(fleet, line, collect=1)
    assert entries(fleet, record) == {RESULT: "", **expected}
    assert not record.keys() & {"lost", "stderr"}


@pytest.mark.not_core
def test_a_warm_interpreter_returns_files_that_it_never_closed(fleet):
    record = run(fleet, "python3", "-c", "import helper; file = open('x', 'w'); file.write('kept'); print(1)",
                 collect=1, **send(fleet, {"helper.py": ""}))
    assert entries(fleet, record) == {RESULT: "1\n", "x": "kept"}


@pytest.mark.not_core(but=["namespaces"])
def test_what_cannot_be_collected_is_named(fleet):
    line = "ln -s /usr abs; ln -s ../in up; ln -s old/../.. via; touch ~/x; mkdir -p $(printf 'z/%.0s' $(seq 70))"
    record = shell(fleet, line, collect=1)
    assert entries(fleet, record) == {RESULT: ""}
    assert record["lost"] == {"count": 5, "skipped": 3, "names": ["abs", "up", "via"]}


@pytest.mark.not_core
def test_hidden_files_are_named_and_a_folder_counts_once(fleet):
    line = "mkdir .millrace; touch .millrace/result .millrace/x old/.x {out}/.y ~/.history"
    record = shell(fleet, line, collect=1)
    assert entries(fleet, record) == {RESULT: ""}
    assert record["lost"] == {"count": 3, "skipped": 3, "names": [".millrace", "old/.x", "{out}/.y"]}


@pytest.mark.not_core(but=["namespaces"])
def test_a_resumed_program_has_the_files_of_zarr_and_no_other_hidden_ones(fleet):
    line = ('mkdir .lock || exit 3; [ -e "$MILLRACE_STATE/n" ] && exit;'
            'printf 1 | tee .lock/pid old/.zarray {out}/.zattrs; touch "$MILLRACE_STATE/n"; exit 85')
    record = shell(fleet, line, collect=1)
    assert entries(fleet, record) == {RESULT: "", "old/.zarray": "1", OUT + ".zattrs": "1", UNSAVED: ".lock"}
    assert "such as .lock" in fleet.call("GET", f"/jobs/{record['id']}/output").text


@pytest.mark.not_core
def test_a_link_in_place_of_the_working_directory_is_not_followed(fleet):
    record = shell(fleet, "touch x; cd ..; mv work moved; ln -s moved work", collect=1)
    assert entries(fleet, record) == {RESULT: ""} and record["lost"]


@pytest.mark.not_core(but=["namespaces"])
def test_a_resumed_program_has_its_earlier_files(fleet):
    line = ('n=$(ls -A "$MILLRACE_STATE" | wc -l); printf $n >> old/n; touch x$n {out}/y$n "$MILLRACE_STATE/$n";'
            "[ $n = 2 ] || exit 85; cat a")
    assert entries(fleet, shell(fleet, line, collect=1)) == {
        RESULT: "one", "old/n": changed("old/n", "1012"),
        **{f"{name}{n}": "" for name in ("x", OUT + "y") for n in "012"}}


@pytest.mark.not_core
def test_a_pause_saves_the_files_written_since_the_last_checkpoint(fleet):
    line = '[ -e "$MILLRACE_STATE/n" ] || { touch "$MILLRACE_STATE/n"; sleep 7; touch x; exit 85; }'  # one every 5 s
    assert entries(fleet, shell(fleet, line, collect=1)) == {RESULT: "", "x": ""}


@pytest.mark.not_core
def test_without_collect_a_pause_names_the_lost_files_in_the_output(fleet):
    record = shell(fleet, '[ -e "$MILLRACE_STATE/n" ] || { touch "$MILLRACE_STATE/n" part1; exit 85; }')
    assert "such as part1" in fleet.call("GET", f"/jobs/{record['id']}/output").text
    assert record["lost"]["names"] == ["part1"] and "files" not in record


@pytest.mark.not_core
def test_an_idle_server_with_an_open_log_is_killed_and_reported(fleet):
    record = shell(fleet, "python3 -c 'import signal; signal.pause()' > log 2>&1 &", collect=1)
    assert entries(fleet, record) == {RESULT: "", "log": ""} and "killed 'python3'" in record["stderr"]["tail"]


@pytest.mark.not_core
def test_large_data_is_neither_collected_nor_lost(fleet):
    files = {"in/big": "data", **{f"many/{n}": "" for n in range(1001)}}
    data = fleet.call("PUT", "/data", data=pack(files), headers=KEY).json()["id"]

    def with_data(line, **params):
        query = urllib.parse.urlencode({"arg": ["sh", "-ec", line], "data": data, **params}, doseq=True)
        return fleet.wait_end(fleet.call("POST", f"/jobs/run?{query}", headers=KEY).json()["id"])

    assert with_data("cat in/big many/7 > x")["files"]["names"] == ["x"]
    line = '[ -e in/copy ] || { cp -p in/big in/copy; touch "$MILLRACE_STATE/n"; exit 85; }; cat in/big'
    assert entries(fleet, with_data(line, collect=1)) == {RESULT: "data", "in/copy": "data"}
    assert entries(fleet, with_data("touch x in/x; rm in/big || printf mounted", collect=1)) in (
        {"x": "", "in/x": "", **more} for more in ({RESULT: "mounted"}, {RESULT: "", REMOVED: "in/big"}))


@pytest.mark.not_core
def test_reuse_tells_a_collecting_job_from_another(fleet):
    ids = [submit(fleet, "touch", "x", reuse=1, **more).json()["id"] for more in ({}, {"collect": 1}, {"collect": 1})]
    assert ids[0] != ids[1] == ids[2]


@pytest.mark.not_core
def test_new_files_alone_do_not_continue_a_program(fleet):
    failed(fleet, "command-failed", "status 85", collect=1,
           arguments=["sh", "-c", 'echo >> x; cd "$MILLRACE_STATE"; [ -e n ] || touch n; exit 85'])


@pytest.mark.not_core
@pytest.mark.parametrize("line", ["truncate -s 5M x y", "head -c 9M /dev/zero", "head -c 9M /dev/zero; mkdir {out}"])
def test_too_large_a_result_names_the_remedies(fleet, line):
    failed(fleet, "result-too-large", "$TMPDIR", "MILLRACE_RESULT_MAX", arguments=["sh", "-c", line], collect=1)


@pytest.mark.not_core
def test_a_missing_out_still_fails(fleet):
    failed(fleet, "command-failed", "left no file", arguments=["sh", "-c", "touch x; : {out}"], collect=1)


@pytest.mark.not_core
@pytest.mark.parametrize("params", [{"output": "tar"}, {"output": "s3://lab/x"}, {"process": "p"}, {"collect": 2}])
def test_parameters_that_contradict_collect_are_refused(no_workers, params):  # noqa: F811 (fixture)
    answer = submit(no_workers, "touch", "{out}", **{"collect": 1, **params})
    assert answer.status_code == 400 and "collect" in answer.text


def kept(fleet, record):
    answer = fleet.call("GET", f"/jobs/{record['id']}/files")
    assert len(answer.content) == record["files"]["size"]
    with tarfile.open(fileobj=io.BytesIO(answer.content)) as tar:
        return {one.name: tar.extractfile(one).read().decode() for one in tar if one.name != ".millrace/sent"}


KEPT = {
    "new": ("mkdir r; printf x > r/x; printf y >> a; rm b; printf ok", {"r/x": "x", "a": "oney", REMOVED: "b"}),
    "beside-out": ("printf ok > {out}; printf x > x", {"x": "x"}),
    "background": ("printf 1 > x; (sleep 0.3; printf 2 >> x) > /dev/null 2>&1 & printf ok", {"x": "12"}),
    "after-checkpoint": ('[ -e "$MILLRACE_STATE/n" ] || { touch "$MILLRACE_STATE/n"; exit 85; }; touch x; printf ok',
                         {"x": ""}),
}


@pytest.mark.not_core(but=["namespaces-new"])
@pytest.mark.parametrize("name", KEPT)
def test_without_collect_the_files_are_kept_beside_the_result(fleet, name):
    line, expected = KEPT[name]
    record = shell(fleet, line)
    assert (fleet.result(record["id"]).text, kept(fleet, record)) == ("ok", expected) and "lost" not in record


def blobs_of(fleet, record):
    return list(Path(fleet.blob_dir).rglob(record["id"] + "-*"))


@pytest.mark.not_core
@pytest.mark.parametrize(("method", "path"), [("DELETE", "/jobs/{id}/result"), ("POST", "/jobs/forget?group={group}")])
def test_kept_files_go_with_the_result_but_not_with_a_mark(fleet, method, path):
    record = shell(fleet, "touch x", group=fleet.call("POST", "/groups", headers=KEY).json()["id"])
    assert fleet.call("DELETE", f"/jobs/{record['id']}/result?fetched=1", headers=KEY).ok
    assert "fetched" not in fleet.job(record["id"])["result"] and blobs_of(fleet, record)
    assert fleet.call(method, path.format_map(record), headers=KEY).ok
    eventually(lambda: not blobs_of(fleet, record), 60)


@pytest.mark.not_core(but=["namespaces"])
def test_files_beyond_the_limit_of_a_group_are_lost_and_the_result_stays(fleet):
    group = fleet.call("POST", "/groups", headers=KEY).json()["id"]
    first, second = (shell(fleet, "truncate -s 5M x; printf ok", group=group) for _ in range(2))
    alone = shell(fleet, "truncate -s 5M x y; printf ok")
    assert "lost" not in first and first["files"]["names"] == ["x"]
    for record, names in (second, ["x"]), (alone, ["x", "y"]):
        assert record["lost"] == {"count": len(names), "skipped": 0, "names": names} and "files" not in record
        assert fleet.result(record["id"]).text == "ok"
        eventually(lambda record=record: not blobs_of(fleet, record), 60)


@pytest.mark.not_core
def test_files_of_a_process_that_goes_on_writing_are_lost(fleet):
    record = shell(fleet, "touch x; while echo >> x; do sleep 0.1; done > /dev/null 2>&1 &")
    assert record["lost"]["names"] == ["x"] and "may not be whole" in record["stderr"]["tail"]


@pytest.mark.not_core
def test_with_collect_0_files_are_neither_kept_nor_named(fleet):
    record = shell(fleet, "touch x .x ~/x", collect=0)
    assert not record.keys() & {"files", "lost"} and not blobs_of(fleet, record)


LOST = {
    "work": ("mkdir r; touch r/4 r/2 r/3 ../up; printf one > a", ["a", "r/2", "r/3"], 1, 0, ["../up"]),
    "hidden": ("touch .RData old/.zarray ../up", ["old/.zarray"], 2, 1, ["../up", ".RData"]),
    "outside": ("mkdir ../results; touch ../results/x ~/y ../out/z", None, 3, 0, ["../out/z", "../results/x", "../y"]),
    "beside": ("touch {in}.idx {out}/x {out}.log", None, 2, 0, ["../in/input.idx", "../out/result.log"]),
    "names": (rf"touch {LONG} $(printf 'c\033') $TOKEN ~/$TOKEN", ["c?", "n" * 124 + "...", "${TOKEN}"], 1, 0,
              ["../${TOKEN}"]),
}


@pytest.mark.not_core
@pytest.mark.parametrize("name", LOST)
def test_the_record_names_kept_and_lost_files(fleet, name):
    line, kept_names, count, skipped, names = LOST[name]
    record = shell(fleet, line, set="TOKEN=very-secret-text")
    assert record.get("files", {}).get("names") == kept_names
    assert record["lost"] == {"count": count, "skipped": skipped, "names": names}


@pytest.mark.not_core
def test_an_ordinary_job_has_no_remarks(fleet):
    line = "mkdir ~/.cache empty; touch ~/.cache/x $TMPDIR/x x; rm x b; chmod +x a; ln -s {in} data; tee {out} < a"
    assert not shell(fleet, line).keys() & {"files", "lost", "stderr"}


@pytest.mark.not_core
def test_the_record_has_the_end_of_standard_error(fleet):
    assert shell(fleet, "echo 1; echo bad $TOKEN >&2", set="TOKEN=very-secret-text")["stderr"] == {
        "bytes": 21, "tail": "bad ${TOKEN}"}
    assert shell(fleet, "echo oh >&2; seq 9999; touch {out}")["stderr"] == {"bytes": 3, "tail": "oh"}
    assert shell(fleet, "yes '\"\"é' | head -n 9000 >&2")["stderr"] == {"bytes": 45000, "tail": "\n".join(['""é'] * 80)}


@pytest.mark.not_core
def test_with_out_a_failure_still_quotes_standard_output(fleet):
    record = failed(fleet, "command-failed", arguments=["sh", "-c", ": {out}; echo no mesh; exit 1"])
    assert record["error"]["cause"] == "no mesh"


@pytest.mark.not_core
def test_the_notice_of_java_about_our_own_variable_is_not_reported(fleet):
    notice = "echo Picked up JAVA_TOOL_OPTIONS: -Djava.io.tmpdir=$TMPDIR >&2"
    assert "stderr" not in shell(fleet, notice) and "stderr" in shell(fleet, notice + "; echo oh >&2")


@pytest.mark.not_core
@pytest.mark.parametrize("params", [{}, {"collect": 1}])
def test_a_failure_with_out_is_explained_by_both_streams(fleet, params):
    error = run(fleet, "sh", "-c", "seq 99999; echo bad >&2; : {out}; exit 1", **params)["error"]
    assert error["cause"] == "bad" and error["output"].endswith("99999\nbad")


@pytest.mark.not_core
def test_what_a_kept_process_prints_is_not_in_the_record(fleet):
    record = run(fleet, "python3", "-c", SERVE.replace("served += 1", "served += 1; os.write(1, b'hi')"), process="p")
    assert record["state"] == "completed" and "stderr" not in record


@pytest.mark.not_core(but=["namespaces"])
def test_a_groups_results_and_ends_have_the_remarks(fleet):
    group = fleet.call("POST", "/groups", headers=KEY).json()["id"]
    records = [shell(fleet, r"touch x ~/$(printf '\377'); echo oh >&2", group=group, **more)
               for more in ({}, {"collect": 1})]
    lines = [json.loads(line) for line in fleet.call("GET", f"/groups/{group}/results").text.splitlines()]
    assert [(line.get("collected"), line["lost"]["count"]) for line in lines] == [(None, 1), (True, 1)]
    assert lines[0]["files"] == records[0]["files"]
    for others in lines, fleet.call("GET", f"/groups/{group}/ends").json()["ends"]:
        assert [(one["lost"], one["stderr"]) for one in others] == [(one["lost"], one["stderr"]) for one in records]
