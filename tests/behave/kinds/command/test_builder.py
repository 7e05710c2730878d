# SPDX-License-Identifier: Apache-2.0
"""The builder: who may build, what a build may run and reach, its failures and its reuse."""

import io
import json
import subprocess
import tarfile
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import builds
import pika
import pytest
import requests
from builds import ENCODED_PASSWORD, PASSWORD, archive_of, built, fails, key, run, submit, wheel

from harness import eventually, refused
from lacking import LANDLOCK, lacking
from wheels import Index
from local import Local
from wheels import Index, make_venv, make_wheel

pytestmark = builds.needs_uv
SITE = "lib/python3.{}/site-packages".format(subprocess.check_output(
    [builds.PYTHON, "-c", "import sys; print(sys.version_info[1])"], text=True).strip())


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = builds.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("builder"))
    with fleet.public, fleet.private:
        yield fleet


@pytest.fixture(scope="class")
def fleet(no_workers, request):
    features = getattr(request, "param", "")
    worker = no_workers.start_worker(within=lacking(features) if features else (), MILLRACE_KINDS="run",
                                     MILLRACE_SLOTS=2)
    assert bool(worker.events("landlock")) == bool(features)
    yield no_workers
    worker.stop()


def other_list(fleet, folder, **builder):
    """Settings for the fleet's environments with a changed builder, or without one."""
    listed = json.loads((fleet.files / "environments.json").read_text())
    entry = listed.pop("wheels")
    (folder / "other.json").write_text(json.dumps({**listed, **({"wheels": entry | builder} if builder else {})}))
    return {"MILLRACE_ENVIRONMENTS_FILE": folder / "other.json"}


@pytest.mark.not_core
@pytest.mark.parametrize("rest", ["/t/T0ken-4711/simple", "/T0k/simple/", "/T0k%2Ben/simple", "/simple?key=T0ken-4711"])
def test_a_token_in_the_path_of_an_index_appears_nowhere(no_workers, tmp_path, rest):
    with Index(login="nobody:knows") as index:
        listed = other_list(no_workers, tmp_path, indexes=[index.url.replace("/simple/", rest)])
        worker = no_workers.start_worker(MILLRACE_KINDS="run", **listed)
        try:
            record = fails(no_workers, "greet", f"127.0.0.1:{index.port}/", "***")
        finally:
            worker.stop()
    output = no_workers.call("GET", f"/jobs/{record['id']}/output").text
    assert "T0k" not in repr([record, output, list(no_workers.logs())])


class TestRefusedAtTheGateway:
    @pytest.mark.parametrize("name, value", [
        ("arg", "sh"), ("name", "a.py"), ("output", "tar"), ("separator", "x"), ("process", "p"), ("set", "A=1")])
    def test_a_build_takes_no_parameter_of_a_program(self, no_workers, name, value):
        refused(submit(no_workers, "greet", **{name: value}), 400, "bad-parameter", f"leave out {name}")

    def test_a_build_takes_no_files(self, no_workers):
        program = no_workers.call("PUT", "/programs?name=a.py", data="1", headers=key("ann")).json()["id"]
        refused(submit(no_workers, "greet", program=program), 400, "bad-parameter", "leave out program")
        blob = no_workers.call("PUT", "/blobs", data="1", headers=key("ann")).json()["id"]
        refused(submit(no_workers, "greet", blob=f"{blob}/uv.toml"), 400, "bad-parameter", "leave out blob")
        form = no_workers.call("POST", "/jobs/run?build=lock", files={"uv.toml": "1"}, headers=key("ann"))
        refused(form, 400, "bad-body", "one list")

    def test_format_environment_and_size_are_checked(self, no_workers):
        refused(submit(no_workers, "greet", "conda"), 400, "bad-parameter", "requirements, lock or script")
        refused(submit(no_workers, "greet", env="sh"), 400, "bad-parameter", "packages are for Python")
        refused(submit(no_workers, "\n" * (17 << 20)), 413, "too-large", "the list has more than")

    def test_a_schedule_cannot_add_a_program_to_a_build(self, no_workers):
        job = {"kind": "run", "params": {"build": "requirements", "arg": ["sh"]}, "input": "greet"}
        answer = no_workers.call("POST", "/schedules", json={"cron": "0 0 1 1 *", "job": job}, headers=key("ann"))
        refused(answer, 400, "bad-parameter", "leave out arg")

    def test_the_builder_is_not_an_environment(self, no_workers):
        listed = no_workers.call("GET", "/environments", headers=key("ann"))
        assert [one["name"] for one in listed.json()["environments"]] == ["python3", "sh"]
        assert "127.0.0.1" not in listed.text
        answer = no_workers.call("POST", "/jobs/run?env=wheels&arg=env", headers=key("ann"))
        refused(answer, 400, "bad-parameter", "no environment 'wheels'")

    def test_only_the_listed_keys_may_build(self, no_workers):
        def has_builder(headers):
            return no_workers.call("GET", "/environments", headers=headers).json()["packages"]["has_builder"]
        assert [has_builder(key("ann")), has_builder(key("eve")), has_builder({})] == [True, False, False]
        refused(submit(no_workers, "greet", sender="eve"), 403, "not-allowed", "may not use the builder")

    def test_without_a_builder_the_refusal_says_what_to_add(self, no_workers, tmp_path):
        gateway = no_workers.start_gateway(**other_list(no_workers, tmp_path))
        answer = no_workers.call("POST", "/jobs/run?build=lock", gateway, data="x", headers=key("ann"))
        refused(answer, 403, "no-programs", '"uv"', '"indexes"', "MILLRACE_ENVIRONMENTS_FILE", "--packages .venv")
        listed = no_workers.call("GET", "/environments", gateway, headers=key("ann")).json()
        assert listed["packages"]["has_builder"] is False
        gateway.stop()

    @pytest.mark.parametrize("text, encoding", [
        ("--index-url https://me:hunter2@HOST/other", "utf-8"), ("a @ git+https://hunter2@HOST/a", "utf-8"),
        ("# see ftp://me:hunter2@HOST", "utf-16"), ("\n" * 300_000 + "-i http://me:hunter2@HOST", "utf-8")],
        ids=["password", "token", "utf-16", "large"])
    def test_a_list_with_credentials_is_not_stored(self, no_workers, text, encoding):
        answer = submit(no_workers, builds.encode(no_workers, text, encoding))
        refused(answer, 400, "bad-body", "URL with credentials")
        assert "hunter2" not in answer.text

    def test_credentials_are_found_across_the_pieces_of_a_body(self, no_workers):
        pieces = (bytes([byte]) for byte in builds.encode(no_workers, "-i https://me:hunter2@HOST"))
        refused(submit(no_workers, pieces), 400, "bad-body", "URL with credentials")


@pytest.mark.parametrize("fleet", ["", *["namespaces", "namespaces,scopes,listener"] * (LANDLOCK > 0)], indirect=True)
class TestInEachSandbox:
    @pytest.mark.not_core
    def test_a_job_uses_what_was_built(self, fleet):
        record = run(fleet, "greet\ninhouse\n")
        files = archive_of(fleet, record)
        assert json.loads(files["manifest.json"])["distributions"] == {"greet": "1.0", "words": "2.0", "inhouse": "1.0"}
        assert files["bin/hi"].startswith(b"#!/usr/bin/env ")
        assert any(name.startswith(f"{SITE}/__pycache__/greet.") for name in files)
        packages = fleet.call("PUT", f"/packages?result={record['id']}", headers=key("ann")).json()["id"]
        job = fleet.submit("run", headers=key("ann"), packages=packages, arg="hi")
        assert fleet.wait_end(job, 60)["state"] == "completed"
        assert fleet.result(job).text == "hi\n"

    @pytest.mark.not_core
    def test_no_code_of_a_package_runs(self, fleet):
        code = f"import urllib.request; urllib.request.urlopen('{fleet.public.url}ran/')\n"
        names = "eager.pth", "sitecustomize.py", "usercustomize.py", "marshal.py", "eager-1.0.data/data/json.py"
        files = {**dict.fromkeys(names, code), "eager-1.0.data/data/pyvenv.cfg": "include-system-site-packages = true"}
        fleet.public.wheels.append(make_wheel(fleet.files, "eager", "1.0", files))
        assert archive_of(fleet, run(fleet, "eager"))[f"{SITE}/eager.pth"] == code.encode()
        assert "/simple/ran/" not in fleet.public.requests


class TestBuilds:
    @pytest.mark.not_core
    def test_a_source_distribution_is_not_built(self, fleet):
        code = f"import urllib.request; urllib.request.urlopen('{fleet.public.url}ran/')\n".encode()
        with tarfile.open(fleet.files / "source-1.0.tar.gz", "w:gz") as tar:
            info = tarfile.TarInfo("source-1.0/setup.py")
            info.size = len(code)
            tar.addfile(info, io.BytesIO(code))
        fleet.public.wheels.append(fleet.files / "source-1.0.tar.gz")
        fails(fleet, "source", "no usable wheels")
        assert not {"/simple/ran/", "/files/source-1.0.tar.gz"} & set(fleet.public.requests)

    @pytest.mark.not_core
    def test_no_other_host_is_asked(self, fleet, tmp_path):
        with Index([wheel(tmp_path, "far")]) as other:
            url = f"http://127.0.0.1:{other.port}/files/far-1.0-py3-none-any.whl"
            fleet.public.wheels.append(wheel(tmp_path, "near", requires=[f"far @ {url}"]))
            for text in (url, f"far @ {url}", f"--constraint far @ {url}\nfar", f"-i {other.url}\nfar", f"-r {url}",
                         f"--extra-index-url={other.url}\nfar", f"-f {other.url}far/\nfar", "near"):
                fails(fleet, text)
            fleet.public.wheels.pop()
            assert other.requests == []

    @pytest.mark.not_core
    def test_a_wheel_cannot_take_files_of_the_builder_into_the_archive(self, fleet):
        (fleet.files / "shown" / "client.pem").write_text("private key")
        fleet.public.wheels.append(make_wheel(fleet.files, "poser", "1.0", {
            "poser.pth": "import finder\n", "finder.py": f"MAPPING = {{'copy': '{fleet.files}/shown'}}\n",
            "poser-1.0.dist-info/direct_url.json": '{"url": "file:///a", "dir_info": {"editable": true}}'}))
        assert b"private key" not in archive_of(fleet, run(fleet, "poser")).values()

    @pytest.mark.not_core
    def test_a_wheel_cannot_name_a_folder_of_the_builder_as_a_layer(self, fleet):
        site = fleet.files / "shown" / "venv" / SITE
        site.mkdir(parents=True)
        (site / "client.pem").write_text("private key")
        (site.parents[2] / "pyvenv.cfg").write_text("home = /usr/bin")
        fleet.public.wheels.append(make_wheel(fleet.files, "layered", "1.0", {
            "_uv_ephemeral_overlay.pth": f"import site; site.addsitedir(str('{site}'))"}))
        assert b"private key" not in archive_of(fleet, run(fleet, "layered")).values()

    @pytest.mark.not_core
    def test_a_failed_build_has_the_words_of_uv_and_is_not_reused(self, fleet):
        record = fails(fleet, "late", "No solution found", "late was not found in the package registry", reuse=1)
        assert "Using CPython" in record["error"]["output"]
        fleet.public.wheels.append(wheel(fleet.files, "late"))
        assert built(fleet, "late", reuse=1) == {"late": "1.0"}

    @pytest.mark.not_core
    def test_credentials_appear_nowhere(self, fleet):
        broken = fleet.files / "broken-1.0-py3-none-any.whl"
        broken.write_text("not a zip file")
        echo = wheel(fleet.files, "echo", requires=[f"x @ {fleet.private.url}{PASSWORD}.zip"])
        fleet.private.wheels += [broken, echo]
        records = [run(fleet, "inhouse"), fails(fleet, "broken", "broken"), fails(fleet, "echo")]
        outputs = [fleet.call("GET", f"/jobs/{record['id']}/output").text for record in records]
        seen = repr([records, outputs, archive_of(fleet, records[0]), list(fleet.logs())])
        assert "inhouse==1.0" in seen and "/simple/***.zip" in seen
        assert PASSWORD not in seen and ENCODED_PASSWORD not in seen

    @pytest.mark.not_core
    def test_twenty_submits_at_once_cause_one_build_for_each_key(self, fleet):
        fleet.public.requests.clear()
        with ThreadPoolExecutor(20) as pool:
            jobs = set(pool.map(lambda _: submit(fleet, "colour", reuse=1).json()["id"], range(20)))
        assert len(jobs) == 1
        assert fleet.wait_end(*jobs, 120)["state"] == "completed"
        assert fleet.public.requests.count("/simple/colour/") == 1
        assert run(fleet, "colour", reuse=1, sender="bob")["id"] not in jobs
        assert fleet.public.requests.count("/simple/colour/") == 2

    @pytest.mark.not_core
    @pytest.mark.parametrize("method, path", [("POST", "/jobs/forget?label=kept"), ("DELETE", "/jobs/{}/result")])
    def test_a_deleted_build_is_made_again(self, fleet, method, path):
        first = run(fleet, "words", reuse=1, label="kept")["id"]
        assert run(fleet, "words", reuse=1)["id"] == first
        assert fleet.call(method, path.format(first)).ok
        eventually(lambda: not fleet.call("GET", f"/jobs/{first}/result").ok)
        again = run(fleet, "words", reuse=1, label="kept")
        assert again["id"] != first and again["state"] == "completed"

    @pytest.mark.not_core
    def test_an_expired_build_is_made_again(self, fleet):
        first = run(fleet, "words==1.0", reuse=1)["id"]
        assert fleet.servers.store().pexpire(f"job:{first}", 1)
        eventually(lambda: not fleet.job(first))
        assert built(fleet, "words==1.0", reuse=1) == {"words": "1.0"}

    @pytest.mark.not_core
    def test_a_retry_cannot_give_a_build_a_program(self, fleet):
        record = fails(fleet, "missing", label="retried")
        program = fleet.call("PUT", "/programs?name=a.py", data="1", headers=key("ann")).json()["id"]
        answer = fleet.call("POST", f"/jobs/retry?label=retried&state=failed&program={program}", headers=key("ann"))
        assert answer.ok, answer.text
        operation = eventually(lambda: (one := fleet.call("GET", answer.json()["links"]["self"]).json())["state"]
                               != "running" and one)
        assert (operation["jobs"], operation["refused"]) == (0, 1), operation
        assert "replaced_by" not in fleet.job(record["id"])

    @pytest.mark.not_core
    def test_a_message_from_the_broker_is_checked_too(self, fleet):
        def publish(headers, **params):
            job, params = str(uuid.uuid4()), json.dumps({"build": "requirements", "env": "python3", **params})
            with fleet.servers.amqp() as connection:
                connection.channel().basic_publish("", "millrace.run", b"words", pika.BasicProperties(
                    message_id=job, headers={"params": params, **headers}, delivery_mode=2))
            eventually(lambda: fleet.job(job), deadline=60)
            return fleet.wait_end(job, 120)
        assert "leave out arg" in publish({}, arg=["env"])["error"]["detail"]
        assert "leave out set" in publish({}, set=["UV_OFFLINE=1"])["error"]["detail"]
        assert f"{SITE}/words.py" in archive_of(fleet, publish({"process": "p"}))  # a worker ignores the option


class TestOtherWorkers:
    @pytest.fixture
    def start_worker(self, no_workers):
        yield lambda **settings: no_workers.start_worker(MILLRACE_KINDS="run", **settings)
        no_workers.workers[-1].stop()

    @pytest.mark.not_core
    def test_an_index_that_is_down_gets_more_attempts(self, no_workers, start_worker, tmp_path):
        with Index([wheel(tmp_path, "words")]) as index:
            start_worker(**other_list(no_workers, tmp_path, indexes=[index.url]))
            index._answer = lambda path: (503, b"")
            job = submit(no_workers, "words", attempts=20).json()["id"]
            eventually(lambda: index.requests, deadline=60)
            eventually(lambda: no_workers.job(job)["attempt"] > 1, deadline=60)
            del index._answer
            assert no_workers.wait_end(job, 120)["state"] == "completed"

    @pytest.mark.not_core
    def test_wrong_credentials_fail_once(self, no_workers, start_worker, tmp_path):
        index = no_workers.private.url.replace("//", "//builder:outdated@")
        start_worker(**other_list(no_workers, tmp_path, indexes=[index]))
        record = fails(no_workers, "inhouse", "401")
        assert "outdated" not in repr(record)

    @pytest.mark.not_core
    def test_a_full_disk_does_not_fail_the_build(self, no_workers, start_worker, small_disk):
        no_workers.public.wheels.append(make_wheel(no_workers.files, "large", "1.0", {"large.bin": bytes(5 << 20)}))
        worker = start_worker(TMPDIR=small_disk)
        job = submit(no_workers, "large", attempts=20).json()["id"]
        eventually(lambda: "disk-full" in worker.log(), deadline=60)
        subprocess.run(["mount", "-o", "remount,size=64m", small_disk], check=True)
        assert no_workers.wait_end(job, 120)["state"] == "completed"

    @pytest.mark.not_core
    def test_uv_may_be_installed_in_the_environment(self, no_workers, start_worker, tmp_path):
        venv = make_venv(tmp_path / "venv", python=builds.PYTHON)
        (venv / "bin" / "uv").write_text(f'#!/bin/sh\nexec {builds.UV} "$@"\n')
        (venv / "bin" / "uv").chmod(0o755)
        (tmp_path / "list").write_text(json.dumps({
            "python3": {"interpreter": f"{venv}/bin/python3"},
            "b": {"uv": f"{venv}/bin/uv", "indexes": [no_workers.public.url],
                  "folders": [str(Path(builds.UV).parents[1])]}}))
        start_worker(MILLRACE_ENVIRONMENTS_FILE=tmp_path / "list")
        assert archive_of(no_workers, run(no_workers, "greet"))["bin/hi"].startswith(b"#!/usr/bin/env ")

    def test_a_worker_without_a_builder_says_so(self, no_workers, start_worker, tmp_path):
        start_worker(**other_list(no_workers, tmp_path), MILLRACE_UNFIT_SECONDS=0)
        assert "has no builder" in run(no_workers, "words")["error"]["detail"]

    @pytest.mark.not_core
    @pytest.mark.parametrize("setting, value", [
        ("MILLRACE_PACKAGES_MAX", "1M"), ("MILLRACE_PACKAGES_UNPACKED_MAX", "1M"),
        ("MILLRACE_PACKAGES_FILES_MAX", 100)])
    def test_the_limits_on_packages_apply(self, no_workers, start_worker, setting, value):
        files = {f"bulky/{number}": b"".join(uuid.uuid4().bytes for _ in range(1000)) for number in range(101)}
        no_workers.public.wheels.append(make_wheel(no_workers.files, "bulky", "1.0", files))
        start_worker(**{setting: value})
        fails(no_workers, "bulky", setting)
        no_workers.public.wheels.pop()

    @pytest.mark.not_core
    def test_a_download_ends_as_soon_as_it_exceeds_a_limit(self, no_workers, start_worker, tmp_path):
        (tmp_path / "uv").write_text('#!/bin/sh\nhead -c 2M /dev/zero >"$TMPDIR/wheel"\nexec sleep 3600\n')
        (tmp_path / "uv").chmod(0o755)
        start_worker(MILLRACE_PACKAGES_UNPACKED_MAX="1M", **other_list(no_workers, tmp_path, uv=f"{tmp_path}/uv"))
        fails(no_workers, "endless", "MILLRACE_PACKAGES_UNPACKED_MAX")


@pytest.mark.not_core
def test_run_up_lists_a_builder_with_the_users_index(tmp_path):
    (tmp_path / "uv").write_text(f'#!/bin/sh\nexec {builds.UV} "$@"\n')  # as a version manager has it
    (tmp_path / "uv").chmod(0o755)
    with Index([wheel(tmp_path, "words")], login="me:hunter2") as index:
        local = Local(tmp_path / "data", "--workers", "1..1", "--slots", "1", PATH=f"{tmp_path}:/usr/sbin:/usr/bin",
                      UV_DEFAULT_INDEX="", UV_INDEX_URL=index.url.replace("//", "//me:hunter2@"))
        try:
            local.up()
            eventually(lambda: f" from {index.url}\n" in local.output())
            headers = key((tmp_path / "data.config" / "millrace" / f"{local.port}.key").read_text().strip())
            job = requests.post(f"{local.url}/jobs/run?build=requirements", "words", headers=headers, timeout=60)
            local.completes(job.json()["id"], 120)
            assert "hunter2" not in local.output()
        finally:
            local.end()
