# SPDX-License-Identifier: Apache-2.0
"""`--collect`, `--tag`, and what the client says about lost files, standard error and numbered files."""

import base64
import csv
import io
import json
import re
import resource
import shlex
import shutil
import signal
import subprocess
import uuid

import pytest

from callers import Caller, KeyFile, start_fleet
from cli import JOB, LOCAL, OK, USAGE, Client
from collecting import CASES, check, tree

SIM = 'mkdir -p results empty; echo "x$1" > results/run_$1.csv; ln -s run_$1.csv results/link_$1; echo saved $1'
needs_parallel = pytest.mark.skipif(not shutil.which("parallel"), reason="needs GNU parallel")


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("keys") / "keys")
    keys.write(keys.line("ann", "admin"))
    return start_fleet(keys, standing_servers, make_standing_fleet)


@pytest.fixture
def here(tmp_path, monkeypatch):
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    return tmp_path / "here"


@pytest.fixture
def client(fleet, here):
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="key-of-ann", XDG_STATE_HOME=here.parent / "state")


@pytest.fixture
def name():
    return f"c{uuid.uuid4().hex[:8]}"


def sweep(client, options, script, *values, **more):
    return client.run("sweep", *options.split(), "--", "sh", "-c", script, "sh", "{1}", ":::", *values, **more)


def warnings(ended):
    return "\n".join(line for line in ended.stderr.splitlines() if line.startswith(("millrace: ", "All results")))


def follow(client, ended, verb, **more):
    """Runs the last command with this verb that the client has suggested."""
    return client.run(*shlex.split(re.findall(f"`millrace ({verb} [^`]*)`", ended.stderr)[-1]), **more)


def parallel(folder, *words):
    return subprocess.check_output(["parallel", "--will-cite", "-k", "-q", *words], cwd=folder,
                                   env={"HOME": str(folder.parent), "PATH": "/usr/bin:/bin"})


# ---- files


@pytest.mark.not_core(but=["edited", "equal_runs", "link_to_a_folder_outside", "hidden", "zarr_rewritten", "private",
                           "overlapping_appends", "new_link_to_a_hidden_name", "zarr_old_chunk"])
@pytest.mark.parametrize("case", CASES)
def test_rules(client, here, case):
    def start(lines, names, options=""):
        options += "".join(f" --with {one}" for one in names)
        return sweep(client, f"{options} --collect .", 'eval "$1"', *lines, status={OK, JOB})

    def outcome(ended):
        return warnings(ended), ended.returncode == JOB

    def detach(lines, names):
        started = start(lines, names, "-d")
        return lambda: outcome(follow(client, started, "results", status={OK, JOB}))
    check(CASES[case], here, lambda lines, names: outcome(start(lines, names)), detach)


@pytest.mark.not_core
def test_new_zarr_array_without_a_ledger__is_not_called_mixed(client, here):
    client.env["XDG_STATE_HOME"] = "/dev/null"
    ended = sweep(client, "--collect .", "mkdir s; touch s/.zarray s/$1", 0, 1)
    assert len(tree(here)) == 3 and not warnings(ended)


@pytest.mark.parametrize(("options", "path"), [([], "x"), (["--with", "."], "{out}/x")])
def test_row_of_the_same_command_line__is_not_replaced_silently(client, here, options, path):
    (here / "other").touch()
    for seed, text, count in (1, "a", 0), (1, "a", 0), (2, "a", 1), (2, "b", 1):
        ended = client.run("run", *options, "--collect", ".", "--set", f"SEED={seed}", "--",
                           "sh", "-c", f"echo $SEED $(cat) >> {path}", input=text)
        assert ended.stderr.count("x is replaced") == count
        assert tree(here) == {"other": "", "x": f"{seed} {text}"}


@pytest.mark.not_core
def test_sent_file_collected_into_another_folder__is_replaced_by_the_next_job(client, here):
    (here / "x").write_text("0")
    for value in "1", "2":
        (here / "row").write_text(value)
        ended = sweep(client, "--with x --with row --collect got", "cat $1 >> x", "row")
    assert tree(here) == {"x": "0", "row": "2", "got/x": "02"} and "x is replaced" in ended.stderr


def test_sent_file_removed_before_a_checkpoint__is_there_again_and_the_sweep_fails(client, here):
    (here / "x").touch()
    script = 'n=$MILLRACE_STATE/n; [ -e $n ] || rm x; printf i >> $n; grep -q iii $n || exit 85; ls -A'
    ended = sweep(client, "--with x --collect .", script, 1, 2, status=JOB)
    assert ended.stdout == "x\nx\n"
    assert ended.stderr.count("resumed from a checkpoint that lacked its change to x,") == 1


@pytest.mark.not_core
def test_file_that_a_late_run_has_lost__fails_wait(client, name):
    sweep(client, f"--detach --name {name}", "[ $1 != 1100 ] || touch ../late", *range(1, 1101))
    for _ in "while it runs", "afterwards":
        assert "../late" in client.run("wait", name, status=JOB).stderr


@pytest.mark.not_core
def test_hidden_file__does_not_use_up_the_warning_of_lost_files(client, name):
    sweep(client, f"--name {name}", "touch $1", ".one", ".one", "../two", status=JOB)
    told = client.run("results", name, status=JOB).stderr
    assert told.count("not kept: .one; hidden") == told.count("not kept: ../two. Only") == 1


@pytest.mark.not_core
@needs_parallel
def test_folder_and_output__are_those_of_gnu_parallel(client, here):
    (here / "sim.sh").write_text(SIM + "; echo : > tool_$1; chmod +x tool_$1")
    local = shutil.copytree(here, here.parent / "local")
    words = "sh", "sim.sh", "{1}", ":::", "1", "2"
    ended = client.run("sweep", "--with", ".", "--collect", ".", "--", *words)
    assert (ended.stdout.encode(), warnings(ended)) == (parallel(local, *words), "")
    assert tree(here) == tree(local)
    modes = [{path.relative_to(top): path.lstat().st_mode for path in top.rglob("*")} for top in (here, local)]
    assert modes[0] == modes[1]


def test_detached_sweep__keeps_its_files_for_results(client, here, name):
    started = client.run("sweep", "--name", name, "-d", "--collect", "runs/{seed}-{1}", "--params", "-", "--",
                         "sh", "-c", "echo {seed} | tee x", "--rate", "{1}", ":::", "a", input="seed\n7\n8\n")
    for verb in "results", "result":
        ended = client.run(verb, name, "--wait")
        assert ended.stdout == "7\n8\n" and "the files of 2 runs wait" in ended.stderr
    assert not list(here.iterdir())
    for state in "one", "one", "another":
        client.env["XDG_STATE_HOME"] = str(here.parent / state)
        assert not warnings(follow(client, started, "results"))
        assert tree(here) == {"runs/7-a/x": "7", "runs/8-a/x": "8"}


@pytest.mark.not_core
def test_retry__adds_its_files_and_replaces_none_of_another_run(client, here, name):
    (here / "s").write_text("echo $1 > x; test $1 = b")
    ended = sweep(client, f"--name {name} --with s --collect got", ". ./s", "a", "b", status=JOB)
    (here / "s").write_text("echo $1 > x")
    client.run("retry", name, "--with", "s")
    for _ in range(2):
        assert "several runs wrote got/x," in follow(client, ended, "results").stderr
        assert tree(here / "got") == {"x.run-1": "a", "x.run-2": "b"}


@pytest.mark.not_core
def test_files__are_replaced_only_by_their_own_command_line(client, here):
    script = "od -N8 /dev/urandom | tee -a x y"
    for value, status, replaced in ("a", OK, 0), ("a", OK, 1), ("b", JOB, 0):
        for ended in (client.run("run", "--collect", "r", "--", "sh", "-c", script, value, input="", status=status),
                      sweep(client, "--collect s", script, value, status=status)):
            assert ended.stderr.count("is replaced") == replaced
    assert tree(here).keys() == {f"{folder}/{name}{end}" for folder in "rs" for name in "xy" for end in ("", ".run-1")}


@pytest.mark.not_core
def test_file_edited_after_it_was_sent__is_kept(client, here):
    (here / "x").write_text("sent")
    started = sweep(client, "-d --with x --collect .", "echo $1 > x", "run")
    (here / "x").write_text("edited")
    assert "differs from what was sent" in follow(client, started, "results", status=JOB).stderr
    assert tree(here) == {"x": "edited", "x.run-1": "run"}


@pytest.mark.not_core
def test_file_behind_a_link__is_kept_and_the_link_named_as_the_cause(client, here):
    (here.parent / "real").write_text("sent\n")
    (here / "x").symlink_to(here.parent / "real")
    assert "x is a link" in sweep(client, "--with . --collect .", "echo $1 >> x", "run", status=JOB).stderr
    assert [(here / file).read_text() for file in ("x", "x.run-1")] == ["sent\n", "sent\nrun\n"]


@pytest.mark.not_core
def test_equal_rows_without_a_ledger__are_all_kept(client, here):
    client.env["XDG_STATE_HOME"] = "/dev/null"
    sweep(client, "--collect .", "echo row >> x", 1, 2)
    assert tree(here) == {"x.run-1": "row", "x.run-2": "row"}


@pytest.mark.not_core
def test_clients_at_once__leave_each_file_once(client, here, name):
    sweep(client, f"-d --name {name} --collect .", "for i in $(seq 50); do echo $1 > $i; done", "a", "b")
    for process in [client.start("results", name, "--wait", "--collect", ".") for _ in range(3)]:
        process.communicate(timeout=120)
        assert process.returncode == 0
    assert tree(here) == {f"{i}{end}": text for i in range(1, 51) for end, text in ((".run-1", "a"), (".run-2", "b"))}


@pytest.mark.not_core
def test_folder_out__has_one_form_for_any_number_of_files(client, here):
    sweep(client, "--collect {1}", "echo t > {out}/t; test $1 = one || { echo p > {out}/p; echo own > p; }",
          "one", "two")
    assert tree(here) == {"one/t": "t", "two/t": "t", "two/p.run-2": "own", "two/p.run-2-2": "p"}


@pytest.mark.not_core
def test_values__do_not_lead_out(client, here):
    ended = sweep(client, "--collect {1}", "echo 1 > x", "..", "a/../../b", here.parent / "abs", "")
    assert set(tree(here)) == {"__/x", "a/__/__/b/x", f"{here.parent}/abs/x"[1:], "x"}
    assert ended.stderr.count("must not lead out") == 1


@pytest.mark.not_core
@pytest.mark.parametrize("size", [0, 3, 400_000])
def test_forms_of_results__have_the_output_and_not_the_archive(client, here, name, size):
    text = "y" * size
    assert sweep(client, f"--name {name} --collect a", "head -c $1 /dev/zero | tr '\\0' y | tee x", size).stdout == text
    assert client.out("results", name, "--csv", "--collect", "b").endswith(f"\n{size},completed,{text},")
    line = client.json("results", name, "--out", "c", "--collect", "d")
    assert base64.b64decode(line["base64"]).decode() == text == client.out("result", line["id"])
    assert tree(here) == dict.fromkeys(["a/x", "b/x", "c/1", "d/x"], text)


@pytest.mark.not_core
def test_run__collects_beside_its_result_and_keeps_modes(client, here):
    (here / "x").touch(0o600)
    ended = client.run("run", "-w", "x", "--collect", ".", "-o", "said", "--", "sh", "-c", "cat > x; echo hi",
                       input="in")
    assert (tree(here), ended.stderr) == ({"x": "in", "said": "hi"}, "")
    assert (here / "x").stat().st_mode & 0o777 == 0o600


@pytest.mark.not_core
def test_file_that_cannot_be_written__leaves_the_old_one_and_the_others_come(client, here):
    def limit():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (100_000, 100_000))
    (here / "big").write_text("old")
    ended = client.run("run", "-w", "big", "--collect", ".", "--", "sh", "-c", "seq 99999 > big; echo 1 > small",
                       input="", preexec_fn=limit, status=LOCAL)
    assert "big: File too large" in ended.stderr and tree(here) == {"big": "old", "small": "1"}
    follow(client, ended, "result")
    assert tree(here)["big"].endswith("99999")


@pytest.mark.not_core
@pytest.mark.parametrize(("options", "status", "told"), [
    ("--collect r/{sed}", USAGE, "{sed} stands for nothing"), ("--collect s3://a/b", USAGE, "local folder"),
    ("--collect --csv", USAGE, "--collect"), ("--collect /dev/null/a", LOCAL, "Not a directory"),
    ("--tag --csv", USAGE, "--tag"), ("--tag -d", USAGE, "--tag")])
def test_wrong_options__are_refused(client, options, status, told):
    assert told in sweep(client, options, "true", 1, status=status).stderr


# ---- remarks


def test_files_without_collect__wait_for_the_command_that_each_verb_names(client, here):
    (here / "in").mkdir()
    (here / "in" / "a").write_text("a")
    ended = sweep(client, "", "echo $1 | tee x$1", 1, 2)
    assert ended.stdout == follow(client, ended, "results").stdout == "1\n2\n"
    follow(client, client.run("run", "--", "sh", "-c", "echo 3 > x3", input=""), "result")
    follow(client, client.run("map", "in", "out", "--", "sh", "-c", "tee x4"), "results")
    assert {name: text for name, text in tree(here).items() if not name.startswith(("in/", "out/"))} == {
        "x1": "1", "x2": "2", "x3": "3", "runs/1/x4": "a"}


@pytest.mark.not_core(but=["outside"])
@pytest.mark.parametrize(("write", "path"), [("touch", "../lost"), ("truncate -s 257M", "lost")],
                         ids=["outside", "large"])
def test_lost_files__fail_each_verb_after_the_results(client, here, name, write, path):
    (here / "in").mkdir()
    for one in "ab":
        (here / "in" / one).write_text(one)
    script = f"{write} {path}; echo 1"
    started = sweep(client, f"--name {name}", script, 1, 2, status=JOB)
    ids = re.findall(r'"id":"(.+?)"', client.run("results", name, "--json", status=JOB).stdout)
    for ended in (started, client.run("results", name, "--collect", ".", status=JOB), client.run("status", name),
                  client.run("wait", name, status=JOB), client.run("wait", *ids, status=JOB),
                  client.run("run", "--", "sh", "-c", script, input="", status=JOB),
                  client.run("map", "in", "out", "--", "sh", "-c", script, status=JOB)):
        assert ended.stderr.count(f"not kept: {path}.") == ended.stderr.count("collect=0") == 1
    assert started.stdout == "1\n1\n" and "`--collect .`" in started.stderr
    assert "have lost files" in client.run("map", "in", "out", "--resume", status=JOB).stderr
    assert not warnings(sweep(client, "--param collect=0", script, 1))


@pytest.mark.not_core
@pytest.mark.parametrize(("words", "printed"), [(["results", "--wait"], "first\n"), (["wait"], "2 of 2 done.\n")])
def test_lost_file__is_reported_before_its_result_is_due(client, fleet, name, words, printed):
    ann = Caller(fleet, "ann")
    ann.made("POST", f"/groups?name={name}&size=2")
    ann.made("POST", f"/jobs/run?group={name}&index=2&arg=touch&arg=../x")
    with client.start(*words, name) as process:
        assert any("not kept: ../x" in line for line in process.stderr)
        ann.made("POST", f"/jobs/run?group={name}&index=1&arg=echo&arg=first")
        assert process.communicate(timeout=120)[0] == printed


@pytest.mark.not_core
def test_failed_run__says_how_to_read_its_log(client, here):
    words, script = ("run", "--collect", ".", "--", "sh", "-c"), "echo why > log; false"
    assert follow(client, client.run(*words, script, input="", status=JOB), "logs").stdout.endswith("log:\nwhy\n")
    assert not tree(here)


@pytest.mark.not_core
def test_sweep_that_collects_and_prints_nothing__says_so(client):
    assert "no run left a file" in sweep(client, "--collect .", "touch $TMPDIR/x", 1).stderr
    assert "not kept: .RData" in client.run("run", "--collect", ".", "--", "touch", ".RData", input="").stderr


def test_standard_error__is_reported_once_by_each_verb(client, here, name):
    (here / "in").mkdir()
    (here / "in" / "a").write_text("a")
    script = "cat absent | wc -l"
    for ended in (sweep(client, f"--name {name}", script, 1, 2), client.run("results", name),
                  client.run("run", "--", "sh", "-c", script, input=""),
                  client.run("map", "in", "out", "--", "sh", "-c", script)):
        assert ended.stderr.count("No such file") == 1 and "No such file" not in ended.stdout
        assert "No such file" in follow(client, ended, "logs").stdout
    lines = follow(client, client.run("results", name), "results").stdout.splitlines()
    assert ["No such file" in json.loads(line)["stderr"]["tail"] for line in lines] == [True, True]


# ---- forms


@pytest.mark.not_core
@needs_parallel
@pytest.mark.parametrize("script", [r"printf 'a\n\nb\rc\r\nd'", "true", "seq 60000"])
def test_tag__is_that_of_gnu_parallel(client, here, name, script):
    words = "sh", "-c", script, "{1}", "{2}", ":::", "x y", "", ":::", "it's"
    expected = parallel(here, "--tag", *words)
    assert client.run("sweep", "--name", name, "--tag", "--", *words, text=False).stdout == expected
    assert client.run("results", name, "--tag", text=False).stdout == expected


@pytest.mark.not_core
@pytest.mark.parametrize(("guard", "texts"), [
    ("", ["-inf", "-Infinity", "-nan", "+Inf", "-1.5 2e3 ", "-1,5", "-1\n-2", "-1.5D+03", "-1+2j", "-5%"]),
    ("'", ["-1+2", "-info()", "-nan(A1)", "-1 +A1", "-1,=A1"])])
def test_csv__keeps_numbers_and_reports_what_it_changes(client, guard, texts):
    ended = sweep(client, "--csv", 'printf %s "$1"', *texts)
    assert [row["output"] for row in csv.DictReader(io.StringIO(ended.stdout))] == [guard + text for text in texts]
    assert ended.stderr.count("apostrophe") == len(guard)


@pytest.mark.not_core
def test_numbered_files__warn_if_they_are_not_named_by_index(client, here):
    def told(numbers, *options):
        return warnings(client.run("sweep", "--array", numbers, *options, "--", "echo", "{index}"))
    assert told("0-1", "--out", "a").count("{index}") == 1
    assert tree(here) == {"a/1": "0", "a/2": "1"}
    assert not told("1-2", "--out", "b") + told("0-1", "--out", "c", "--csv")
    assert "d/2 has the result for 1" in sweep(client, "--out d", "echo $1", 0, 1).stderr
