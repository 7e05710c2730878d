# SPDX-License-Identifier: Apache-2.0
"""The namespace sandbox keeps its rules when the system calls of newer kernels are refused, and on RHEL's layout."""

import json
import os
import pathlib
import tempfile

import pytest
import run_jobs
from run_jobs import output, python
from suite import conda

import data_jobs
from lacking import lacking
from users import IS_ROOT, as_nobody

pytestmark = pytest.mark.skipif(not IS_ROOT, reason="only root can mount")
warm_and_new = pytest.mark.parametrize("options", [[], ["-E"]], ids=["warm", "new"])

# Below two visible folders: mounts with locked flags, with an escaped name, on top of each other, and covered.
# The worker also inherits a descriptor.
HOST = """set -e
for top in "$1" /usr/local/src; do
    mount -t tmpfs top "$top"; cd "$top"; mkdir -p 'a b' twice covered/gone covered/plain
    mount -t tmpfs -o nodev,noexec,noatime one 'a b'; mount -t tmpfs -o noexec one twice
    for path in twice covered/gone covered/plain covered; do mount -t tmpfs one $path; done
    mkdir covered/plain
done
cd /; shift; exec "$@" 9</etc/passwd"""
MASKED_PROC = ["unshare", "--mount", "sh", "-c", 'mount --bind /dev/null /proc/version && exec "$@"', "-"]
HOSTS = {"4.18": lacking("linux-4.18"), "5.10": lacking("linux-5.10"),
         "4.18-container": MASKED_PROC + lacking("linux-4.18")}  # its sandboxes get no /proc
UNPROTECTED = """import os, sys
both = os.ST_RDONLY | os.ST_NOSUID
print(*(path for path in sys.argv[1:] if os.statvfs(path).f_flag & both != both))"""


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    return run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("old"))


class TestOldKernel:
    @pytest.fixture(scope="class", params=HOSTS)
    def fleet(self, no_workers, request):
        within = ["unshare", "--mount", "sh", "-c", HOST, "-", str(no_workers.folder / "shown"), *HOSTS[request.param]]
        worker = no_workers.start_worker(within=within, MILLRACE_KINDS="run", MILLRACE_MEMORY_MAX="300M")
        yield no_workers
        worker.stop()

    @pytest.mark.parametrize("check", [
        run_jobs.check_a_script_runs_on_a_file, run_jobs.check_program_continues_from_its_state,
        run_jobs.check_program_has_a_network_only_if_its_environment_allows_it])
    def test_behaves_as_a_new_one(self, fleet, check):
        check(fleet)

    def test_python_is_still_preloaded(self, fleet):
        assert python(fleet, "import os, sys; print('json' in sys.modules, os.getcwd())") == "True /job/work\n"

    @warm_and_new
    def test_only_the_folders_of_the_job_are_writable(self, fleet, options):
        paths = [f"{top}/{name}" for top in (fleet.folder / "shown", "/usr/local/src")
                 for name in ("", "a b", "twice", "covered", "covered/plain")]
        found = output(fleet, "python3", *options, "-c", UNPROTECTED, "/", "/usr", "/etc/passwd", "/job", "/tmp",
                       *paths, env="large")
        assert found.text == "/job /tmp\n"

    def test_data_is_read_only(self, fleet):
        data = data_jobs.upload(fleet, {"ref": b"x"})
        assert data_jobs.printed(fleet, ["python3", "-c", UNPROTECTED, "ref", "."], data) == ".\n"

    @warm_and_new
    def test_a_program_gets_only_its_own_descriptors(self, fleet, options):
        code = "import os; print(*filter(os.path.exists, range(200)))"
        assert output(fleet, "python3", *options, "-c", code).text == "0 1 2 3\n"


@pytest.mark.part("systems")
@pytest.mark.skipif(not conda.is_available(), reason="no micromamba")
def test_an_ordinary_user_runs_the_python_of_a_conda_prefix_at_home(no_workers, tmp_path):
    code = "import os, sqlite3, ssl, sys; print(os.listdir(sys.prefix + '/../../..'), os.access(sys.prefix, os.W_OK))"
    with as_nobody() as user:
        prefix = user.home / "miniforge" / "envs" / "lab"
        conda.create(prefix, "python")
        os.chown(prefix, user.home.stat().st_uid, -1)
        (tmp_path / "list").write_text(json.dumps({"python3": {"interpreter": f"{prefix}/bin/python3"}}))
        user.start_run_worker(no_workers, tmp_path / "list", HOSTS["4.18"])
        for options in [], ["-E"]:
            assert output(no_workers, "python3", *options, "-c", code).text == "['miniforge'] False\n"


def test_a_job_finds_what_rhel_keeps_in_etc(no_workers):
    java = "java/java-17-openjdk/java-17-openjdk-17.0.9"
    needed = ["flexiblasrc", "flexiblasrc.d/openblas.conf", f"{java}/conf/security/java.security", "pki/java/cacerts"]
    private = [f"{java}/conf/management/jmxremote.password", "pki/tls/private/host.key"]
    with tempfile.TemporaryDirectory(dir="/dev/shm") as name:
        root = pathlib.Path(name)
        tool = "usr/lib64/tool/bin/show"
        for file in tool, *(f"etc/{one}" for one in needed + private):
            (root / file).parent.mkdir(parents=True, exist_ok=True)
            (root / file).write_text('#!/bin/sh\ncd /etc; ls "$@"; true')
        (root / tool).chmod(0o755)
        for link, target in ("usr/bin/show", "/etc/alternatives/show"), ("etc/alternatives/show", "/" + tool):
            (root / link).parent.mkdir()
            os.symlink(target, root / link)
        overlay = 'for top in /etc /usr; do mount -t overlay -o "lowerdir=$0$top:$top" rhel $top; done; exec "$@"'
        worker = no_workers.start_worker(within=["unshare", "--mount", "sh", "-ec", overlay, name, *HOSTS["4.18"]],
                                         MILLRACE_KINDS="run")
        assert sorted(output(no_workers, "show", *needed, *private).text.split()) == needed
        worker.stop()
